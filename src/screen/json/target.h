/*
 * target.h
 *	  Builds and runs SQL statements on the rows of a stream's table.
 */
#ifndef RA_SCREEN_TARGET_H
#define RA_SCREEN_TARGET_H

#include "postgres.h"

#include "datatype/timestamp.h"
#include "fmgr.h"
#include "lib/stringinfo.h"
#include "utils/builtins.h"
#include "utils/rel.h"

#include "rules/api/event.h"
#include "screen/row/options.h"

/*
 * Positions of the columns that ra_target_append_answer() selects.  The key's columns start at
 * RA_STORED_KEY.
 */
enum
{
	RA_STORED_RESULT = 1, RA_STORED_DECISION, RA_STORED_SCORE, RA_STORED_KEY
};

/* The stream that is being written */
typedef struct RaTarget
{
	int32		stream_id;
	char	   *name;
	Relation	rel;
	char	   *table;			/* quoted and qualified */
	List	   *key;			/* attribute numbers */
	AttrNumber	time;			/* the event time */
	char	   *payload;		/* the column that stores a new event's whole JSON, or NULL */
	Bitmapset  *marked;			/* the columns that screens and reservations fill in */
	RaScreenOptions screen;		/* options of the last INSERT screen that records its decision */
	bool		screened;		/* true if the table has a screen of any kind */
	bool		locks;			/* true if an INSERT screen locks entities until the commit */
	bool		refuses;		/* true if an INSERT screen has on_deny=skip or on_deny=error */
	bool		skips;			/* true if an INSERT screen has on_deny=skip */
	AttrNumber	reserved;		/* the column that holds a reservation's expiry, or 0 */
	char	   *draft;			/* the life cycle's SQL condition for drafts, or NULL */
	bool		has_lifecycle;	/* if true, a payment may be refused or held whatever the
								 * screen's options */
} RaTarget;

/* A statement that is being built */
typedef struct RaTargetSql
{
	StringInfoData sql;
	List	   *args;			/* RaEventFields */
	bool		unforced;		/* true to bypass the table's forced row-level security */
} RaTargetSql;

/* Return a column of the table */
static inline Form_pg_attribute
ra_target_column(const RaTarget *target, int attno)
{
	return TupleDescAttr(RelationGetDescr(target->rel), attno - 1);
}

/* Return a column's name for a statement, or the text "NULL" if attno is 0 */
static inline const char *
ra_target_quote(const RaTarget *target, int attno)
{
	return attno != 0 ?
		quote_identifier(NameStr(ra_target_column(target, attno)->attname)) : "NULL";
}

/* Add a field to a statement's arguments, and return its number */
static inline int
ra_target_add_argument(RaTargetSql *statement, RaEventField *field)
{
	statement->args = lappend(statement->args, field);
	return list_length(statement->args);
}

/* Find the stream that the first argument names, and lock its table */
extern RaTarget ra_target_open(FunctionCallInfo fcinfo);

/*
 * Fill in the target's fields that describe the table's screens.  Disabled screens decide nothing,
 * unless disabled_too is set.
 */
extern void ra_target_find_screens(RaTarget *target, bool disabled_too);

/*
 * Select the result, decision, score and key of the row with this key, and return false if there is
 * none.  "locking" is appended to the WHERE clause.
 */
extern bool ra_target_select_answer(const RaTarget *target, List *key, const char *locking);

/* Return the event time of the row with this key, or DT_NOBEGIN if it has none */
extern TimestampTz ra_target_select_time(const RaTarget *target, List *key);

/* Return the decision in the row that the latest statement has returned, or NULL */
extern char *ra_target_decision(void);

/* Return a field of a screen's result as text, or NULL */
extern char *ra_target_result_field(Datum result, const char *name);

/* Append a select list of the row's result, decision, score and key */
extern void ra_target_append_answer(const RaTarget *target, RaTargetSql *statement);

/* Append the WHERE clause for the row with these key fields */
extern void ra_target_append_where(const RaTarget *target, RaTargetSql *statement, List *key);

/* Run a statement, and return the number of its rows */
extern uint64 ra_target_run(const RaTarget *target, const RaTargetSql *statement);

/* Return a blessed descriptor of the key's columns */
extern TupleDesc ra_target_key_desc(const RaTarget *target);

/* Parse a key in the form that alerts show, and return its RaEventFields */
extern List *ra_target_parse_key(const RaTarget *target, char *text);

/* Has create_gate() made the table? */
extern bool ra_target_is_gate(const RaTarget *target);

/* Compare two values of a column by its type's equality, or else as texts */
extern bool ra_is_same_value(Form_pg_attribute att, Datum a, Datum b);

#endif							/* RA_SCREEN_TARGET_H */
