/*
 * rename.c
 *	  Expressions follow what is renamed, and columns that get another type.
 *
 * Configuration is stored as text, which names columns, functions and types.
 * Before a command renames one of them, the texts are parsed; afterwards the
 * trees, which know objects by number, are printed again.  What has changed is
 * stored as a change of the stream's configuration like any other, so it gets a
 * version of its own.  Texts that could not be parsed before are left alone.
 *
 * After ALTER COLUMN TYPE the texts are parsed anew, and where that fails, in a way that gives
 * constants the new type (retype.c).  That is so far possible only where the capture trigger does
 * not depend on the column.
 *
 * Parsing needs a lock on the stream's table, so only the streams whose texts mention the renamed
 * object are parsed (mention.c).
 *
 * The caller holds the locks by which nothing else can happen to the names in
 * between.  Of functions, types and schemas nobody can; and nobody who renames
 * one should have to lock all streams.  So streams are read without a lock.  When
 * texts are to be stored, the stream is locked, and if its version is another one
 * than that of the texts, the command fails and can be repeated: with the old names,
 * which the newer texts may have been written with, nothing can be parsed any more.
 */
#include "postgres.h"

#include "access/relation.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "nodes/parsenodes.h"
#include "storage/lmgr.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"

#include "base/compat.h"
#include "base/extension.h"
#include "capture/layout.h"
#include "capture/stream.h"
#include "features/compute/hops.h"
#include "features/define/calendar.h"
#include "features/eval/identity.h"
#include "features/reference/uses.h"
#include "rules/ddl/depend.h"
#include "rules/ddl/mention.h"
#include "rules/ddl/rename.h"
#include "rules/ddl/retype.h"
#include "rules/load/load.h"
#include "rules/parse/reason.h"

/* A text of a feature or rule, with what it parses to */
typedef struct RaRenameText
{
	const char *table;			/* where it is stored ... */
	const char *column;
	int32		id;
	Oid			owner;
	const char *text;
	const char *function;		/* that the text is the value of, or NULL */
	bool		is_reason;		/* else an expression, of this kind: */
	RaExprKind	kind;
	Node	   *expr;			/* NULL: could not be parsed */
	List	   *pieces;			/* of a reason */
	RaNames		names;			/* their table is opened again for printing */
	Oid			relid;
	const RaOldTypes *old;		/* or NULL */
	Oid			result_type;	/* of the function, if there are old types */
} RaRenameText;

/* A list of columns, by number */
typedef struct RaRenameColumns
{
	const char *table;
	const char *column;
	int32		id;
	bool		is_list;		/* name[], else name */
	Oid			relid;			/* whose columns they are */
	List	   *names;
	List	   *attnos;
} RaRenameColumns;

typedef struct RaRenameStream
{
	RaStreamRow *row;
	RaNames		names;			/* for the next text */
	List	   *texts;
	List	   *columns;
	bool		has_source;		/* a feature reads another stream */
	const RaOldTypes *old;		/* of columns; NULL: something is renamed */
	List	   *result_types;	/* then: texts of features that have another one */
} RaRenameStream;

/* A stream whose table is about to get other types of columns */
typedef struct RaRetypedStream
{
	int32		stream_id;
	RaOldTypes	old;
} RaRetypedStream;

/* For expressions over a table whose own columns have kept their types */
static const RaOldTypes no_old_types = {0};

PG_FUNCTION_INFO_V1(ra_retype_stream);

static bool names_in_expressions(ObjectType type);
static bool changes_types(AlterTableStmt *stmt);
static List *begin_retype(AlterTableStmt *stmt);
static void retype(int32 stream_id, const RaOldTypes *old, Oid user);
static List *begin_column(RenameStmt *stmt);
static void check_new_name(const RaRenameStream *stream, const RenameStmt *stmt, const List *relids);
static List *add_referring(List *rows, RangeVar *relation);
static List *lock_streams(RangeVar *relation);
static void add_options(RaRenameStream *stream);
static void add_declarations(RaRenameStream *stream);
static void add_references(RaRenameStream *stream);
static RaRenameText *add_feature(RaRenameStream *stream, const RaFeatureRow *f);
static List *rename_begin(List *rows);
static void rename_end(List *streams);
static void record_column_name(List *streams, const RenameStmt *stmt);
static void rename_lock(int32 stream_id);
static RaRenameStream *prepare(RaStreamRow *row, const RaOldTypes *old);
static RaRenameText *add_text(RaRenameStream *stream, const char *table, const char *column,
							  int32 id,
							  Oid owner, const char *text, bool is_reason, RaExprKind kind,
							  const char *function);
static void parse_text(void *arg);
static void parse_retyped_text(void *arg);
static void find_result_type(void *arg);
static void print_text(void *arg);
static void add_columns(RaRenameStream *stream, const char *table, const char *column, int32 id,
						bool is_list, List *names);
static void finish(RaRenameStream *stream, Oid user);
static void begin_change(RaRenameStream *stream, bool *changed, Oid user);
static bool lock_stream(int32 stream_id, int64 *version);
static void changed_meanwhile(const RaRenameStream *stream);
static void update(const char *table, const char *column, int32 id, Oid type, Datum value);

void
ra_rename_command(RaCommand *command)
{
	Node	   *stmt = command->pstmt->utilityStmt;
	List	   *renames = NIL;
	List	   *retyped = NIL;
	ListCell   *lc;

	switch (nodeTag(stmt))
	{
		case T_RenameStmt:
			if (((RenameStmt *) stmt)->renameType == OBJECT_COLUMN &&
				((RenameStmt *) stmt)->relation != NULL && ra_extension_concerned())
				renames = begin_column((RenameStmt *) stmt);
			else if (names_in_expressions(((RenameStmt *) stmt)->renameType) &&
					 ra_extension_concerned())
				renames = rename_begin(ra_streams_mentioning(stmt));
			break;
		case T_AlterObjectSchemaStmt:
			if (names_in_expressions(((AlterObjectSchemaStmt *) stmt)->objectType) &&
				ra_extension_concerned())
				renames = rename_begin(ra_streams_mentioning(stmt));
			break;
		case T_AlterTableStmt:
			if (changes_types((AlterTableStmt *) stmt) && ra_extension_concerned())
				retyped = begin_retype((AlterTableStmt *) stmt);
			break;
		case T_AlterEnumStmt:
			if (((AlterEnumStmt *) stmt)->oldVal != NULL && ra_extension_concerned())
				renames = rename_begin(ra_streams_mentioning(stmt));
			break;
		default:
			break;
	}

	ra_command_run(command);

	rename_end(renames);
	if (renames != NIL && IsA(stmt, RenameStmt) &&
		((RenameStmt *) stmt)->renameType == OBJECT_COLUMN)
		record_column_name(renames, (RenameStmt *) stmt);
	if (retyped != NIL)
		CommandCounterIncrement();
	foreach(lc, retyped)
	{
		RaRetypedStream *stream = lfirst(lc);

		ra_check_retyped_key(stream->stream_id, &stream->old);
		retype(stream->stream_id, &stream->old, GetUserId());
	}
}

static bool
changes_types(AlterTableStmt *stmt)
{
	ListCell   *lc;

	foreach(lc, stmt->cmds)
	{
		if (lfirst_node(AlterTableCmd, lc)->subtype == AT_AlterColumnType)
			return true;
	}
	return false;
}

/* Note which types the columns of the streams have that the command is about */
static List *
begin_retype(AlterTableStmt *stmt)
{
	List	   *retyped = NIL;
	ListCell   *lc;

	foreach(lc, lock_streams(stmt->relation))
	{
		RaRetypedStream *stream = palloc(sizeof(RaRetypedStream));
		Relation	rel = relation_open(lfirst_oid(lc), NoLock);
		TupleDesc	desc = RelationGetDescr(rel);

		ra_check_version();
		stream->stream_id = ra_stream_by_relid(lfirst_oid(lc));
		stream->old.natts = desc->natts;
		stream->old.types = palloc(desc->natts * sizeof(Oid));
		for (int i = 0; i < desc->natts; i++)
			stream->old.types[i] = TupleDescAttr(desc, i)->atttypid;
		relation_close(rel, NoLock);
		retyped = lappend(retyped, stream);
	}
	return retyped;
}

/*
 * _retype_stream(stream_id int, caller regrole): whatever has changed since the layout was stored
 */
Datum
ra_retype_stream(PG_FUNCTION_ARGS)
{
	RaStreamRow *row = ra_read_stream(PG_GETARG_INT32(0), NULL);
	RaOldTypes	old;

	if (row != NULL && row->layout_id != 0)
	{
		old.types = ra_layout_types(row->layout_id, &old.natts);
		if (old.types != NULL)
			retype(row->stream_id, &old, PG_GETARG_OID(1));
	}
	PG_RETURN_VOID();
}

void
ra_renew_types(int32 stream_id, Oid user)
{
	int			nestlevel = ra_settings_enter();
	RaStreamRow *row = ra_read_stream(stream_id, NULL);
	RaRenameStream *stream = row != NULL ? prepare(row, &no_old_types) : NULL;

	if (stream != NULL)
		finish(stream, user);
	ra_settings_leave(nestlevel);
}

/*
 * The table's columns have other types than the old ones: renew the texts and what is stored about
 * the types.  user: who has changed it
 */
static void
retype(int32 stream_id, const RaOldTypes *old, Oid user)
{
	int			nestlevel = ra_settings_enter();
	RaStreamRow *row = ra_read_stream(stream_id, NULL);
	Relation	rel = row != NULL ? try_relation_open(row->relid, AccessShareLock) : NULL;

	if (rel != NULL)
	{
		bool		differ = ra_types_differ(old, rel);

		relation_close(rel, NoLock);
		if (differ)
		{
			RaRenameStream *stream = prepare(row, old);

			if (stream != NULL)
				finish(stream, user);
		}
	}
	ra_settings_leave(nestlevel);
}

/* Do expressions name objects of this type, other than columns of the table? */
static bool
names_in_expressions(ObjectType type)
{
	switch (type)
	{
		case OBJECT_ATTRIBUTE:
		case OBJECT_COLLATION:
		case OBJECT_DOMAIN:
		case OBJECT_EXTENSION:
		case OBJECT_FUNCTION:
		case OBJECT_OPERATOR:
		case OBJECT_PROCEDURE:
		case OBJECT_ROUTINE:
		case OBJECT_SCHEMA:
		case OBJECT_TSCONFIGURATION:
		case OBJECT_TSDICTIONARY:
		case OBJECT_TYPE:
			return true;
		default:
			return false;
	}
}

/*
 * Prepare the streams whose columns are about to be renamed: the table's own,
 * and those of tables that inherit from it.  Takes the lock that the command will
 * take, since what we read must stay true until then; but not for users whom the command
 * will refuse anyway.
 */
static List *
begin_column(RenameStmt *stmt)
{
	List	   *relids = lock_streams(stmt->relation);
	List	   *rows = NIL;
	List	   *streams;
	ListCell   *lc;

	foreach(lc, relids)
	{
		RaStreamRow *row = ra_read_stream(ra_stream_by_relid(lfirst_oid(lc)), NULL);

		if (row != NULL)
			rows = lappend(rows, row);
	}
	streams = rename_begin(add_referring(rows, stmt->relation));
	foreach(lc, streams)
		check_new_name(lfirst(lc), stmt, relids);
	return streams;
}

/* A feature with "last" cannot name a column of its window's rows that a feature hides */
static void
check_new_name(const RaRenameStream *stream, const RenameStmt *stmt, const List *relids)
{
	ListCell   *lc;

	foreach(lc, stream->texts)
	{
		const RaRenameText *text = lfirst(lc);
		AttrNumber	attno;

		if (!text->names.with_event || !list_member_oid(relids, text->relid))
			continue;
		attno = get_attnum(text->relid, stmt->subname);
		if (attno <= 0 || !bms_is_member(attno, ra_expr_columns(text->expr, NULL)))
			continue;
		for (int f = 0; f < text->names.nfeatures; f++)
		{
			if (strcmp(text->names.features[f].name, stmt->newname) == 0)
				ereport(ERROR,
						(errcode(ERRCODE_DUPLICATE_COLUMN),
						 errmsg("cannot rename column \"%s\" to the name of feature \"%s\"",
								stmt->subname, stmt->newname),
						 errdetail("A feature with \"last\" reads the column, and would read that "
								   "feature instead."),
						 errhint("Choose another name, or drop the feature first.")));
		}
	}
}

/* Add the streams that have a reference to the table, unless they are among the rows already */
static List *
add_referring(List *rows, RangeVar *relation)
{
	Oid			relid = RangeVarGetRelid(relation, NoLock, true);
	List	   *known = NIL;
	ListCell   *lc;

	if (!OidIsValid(relid) || !ra_owns_relation(relid, GetUserId()))
		return rows;
	foreach(lc, rows)
		known = lappend_int(known, ((RaStreamRow *) lfirst(lc))->stream_id);
	foreach(lc, ra_reference_uses(relid))
	{
		int32		stream_id = ((RaReferenceUse *) lfirst(lc))->stream_id;
		RaStreamRow *row;

		if (list_member_int(known, stream_id))
			continue;
		known = lappend_int(known, stream_id);
		if (!XactReadOnly)
			rename_lock(stream_id);
		row = ra_read_stream(stream_id, NULL);
		if (row != NULL)
			rows = lappend(rows, row);
	}
	return rows;
}

/* The tables of streams, each once, that a command about columns of this one changes */
static List *
lock_streams(RangeVar *relation)
{
	Oid			relid = RangeVarGetRelid(relation, NoLock, true);
	List	   *relids;
	List	   *streams = NIL;
	List	   *tables = NIL;
	int32		own;
	ListCell   *lc;

	if (!OidIsValid(relid) || !ra_owns_relation(relid, GetUserId()))
		return NIL;
	own = ra_stream_by_relid(relid);
	if (own == 0 && !has_subclass(relid))
		return NIL;

	/* first the stream, then its table: the order in which configuration functions lock */
	if (own != 0 && !XactReadOnly)
		rename_lock(own);
	LockRelationOid(relid, AccessExclusiveLock);
	if (RangeVarGetRelid(relation, NoLock, true) != relid)
		return NIL;				/* it's another one now: not worth a loop */

	relids = relation->inh ? find_all_inheritors(relid, AccessExclusiveLock, NULL)
		: list_make1_oid(relid);
	foreach(lc, relids)
	{
		int32		stream_id = ra_stream_by_relid(lfirst_oid(lc));

		if (stream_id != 0 && !list_member_int(streams, stream_id))
		{
			streams = lappend_int(streams, stream_id);
			tables = lappend_oid(tables, lfirst_oid(lc));
		}
	}
	return tables;
}

/* Before a command that renames something: parse the texts of the streams, given as RaStreamRows */
static List *
rename_begin(List *rows)
{
	List	   *streams = NIL;
	int			nestlevel;
	ListCell   *lc;

	if (rows != NIL)
		ra_check_version();
	nestlevel = ra_settings_enter();
	foreach(lc, rows)
	{
		RaRenameStream *stream = prepare(lfirst(lc), NULL);

		if (stream != NULL)
			streams = lappend(streams, stream);
	}
	ra_settings_leave(nestlevel);
	return streams;
}

/* After the command: store the texts that it has changed */
static void
rename_end(List *streams)
{
	int			nestlevel;
	ListCell   *lc;

	if (streams == NIL)
		return;
	CommandCounterIncrement();
	nestlevel = ra_settings_enter();

	/* a stream is checked at its end, and its features may use the references of their source */
	foreach(lc, streams)
	{
		if (!((RaRenameStream *) lfirst(lc))->has_source)
			finish(lfirst(lc), GetUserId());
	}
	foreach(lc, streams)
	{
		if (((RaRenameStream *) lfirst(lc))->has_source)
			finish(lfirst(lc), GetUserId());
	}
	ra_settings_leave(nestlevel);
}

/* Record a column's former name for forget() and refused rows, even if no present rule uses it */
static void
record_column_name(List *streams, const RenameStmt *stmt)
{
	static const char sql[] =
		"WITH earlier AS (UPDATE risk_alert.renamed_column SET column_name = $3"
		" WHERE stream = $1 AND column_name = $2)"
		" INSERT INTO risk_alert.renamed_column VALUES ($1, $2, $3)";
	Oid			types[3] = {TEXTOID, TEXTOID, TEXTOID};
	RaIdentity	identity;
	ListCell   *lc;

	ra_become(BOOTSTRAP_SUPERUSERID, &identity);
	(void) ra_settings_enter(); /* safe search_path, until ra_unbecome() */
	SPI_connect();
	foreach(lc, streams)
	{
		const RaStreamRow *row = ((RaRenameStream *) lfirst(lc))->row;
		const char *name = row->name;
		Datum		values[3];

		/* a stream that only refers to the table has no such column, or has one of the old name */
		if (get_attnum(row->relid, stmt->newname) == InvalidAttrNumber ||
			get_attnum(row->relid, stmt->subname) != InvalidAttrNumber)
			continue;
		values[0] = CStringGetTextDatum(name);
		values[1] = CStringGetTextDatum(stmt->subname);
		values[2] = CStringGetTextDatum(stmt->newname);
		if (SPI_execute_with_args(sql, 3, types, values, NULL, false, 0) != SPI_OK_INSERT)
			elog(ERROR, "could not record a renamed column of stream \"%s\"", name);
	}
	SPI_finish();
	ra_unbecome(&identity);
}

/*
 * Before the table of a stream is locked for rename_begin(): lock the stream's
 * row, lest whoever changes the stream waits for the table, and we for him.
 */
static void
rename_lock(int32 stream_id)
{
	Oid			user;
	int			sec_context;
	int64		version;
	int			nestlevel = ra_settings_enter();

	GetUserIdAndSecContext(&user, &sec_context);
	SetUserIdAndSecContext(BOOTSTRAP_SUPERUSERID, sec_context | SECURITY_LOCAL_USERID_CHANGE);
	SPI_connect();
	(void) lock_stream(stream_id, &version);
	SPI_finish();
	SetUserIdAndSecContext(user, sec_context);
	ra_settings_leave(nestlevel);
}

/*
 * What the stream's texts mean before the command, or after columns have got other types; NULL
 * if its table is gone
 */
static RaRenameStream *
prepare(RaStreamRow *row, const RaOldTypes *old)
{
	RaRenameStream *stream = palloc0(sizeof(RaRenameStream));
	List	   *features = ra_read_features(row->stream_id, NULL);
	List	   *rules = ra_read_rules(row->stream_id, NULL);
	Relation	rel = try_relation_open(row->relid, AccessShareLock);
	RaRenameText *text;
	const RaScopeRow *scope = ra_read_scope(row->stream_id, NULL);
	ListCell   *lc;

	if (rel == NULL)
		return NULL;
	stream->row = row;
	stream->old = old;
	ra_names_load(row, features, &stream->names);
	relation_close(rel, AccessShareLock);

	add_columns(stream, "stream", "key", row->stream_id, true, row->key);
	add_columns(stream, "stream", "event_time", row->stream_id, false, list_make1(row->event_time));
	add_columns(stream, "rescore", "columns", row->stream_id, true,
				ra_read_rescored_columns(row->stream_id, NULL));
	if (scope != NULL && scope->distributed_by != NULL)
		add_columns(stream, "cluster_stream", "distributed_by", row->stream_id, false,
					list_make1(scope->distributed_by));
	add_references(stream);
	add_options(stream);
	add_declarations(stream);
	foreach(lc, features)
	{
		RaFeatureRow *f = lfirst(lc);

		text = add_feature(stream, f);

		/* the rules, which come next, see features as they are now */
		if (old != NULL && text != NULL && text->result_type != f->result_type)
		{
			stream->names.features[foreach_current_index(lc)].type = text->result_type;
			stream->result_types = lappend(stream->result_types, text);
		}
	}
	foreach(lc, ra_read_models(row->stream_id, NULL, true))
	{
		const RaModelRow *model = lfirst(lc);
		ListCell   *input;

		foreach(input, model->inputs)
			add_text(stream, "model", psprintf("inputs[%d]", foreach_current_index(input) + 1),
					 model->model_id, model->owner, lfirst(input), false, RA_EXPR_INPUT, NULL);
	}
	foreach(lc, rules)
	{
		RaRuleRow  *r = lfirst(lc);

		add_text(stream, "rule", "condition", r->rule_id, r->owner, r->condition, false,
				 RA_EXPR_CONDITION, NULL);
		add_text(stream, "rule", "reason", r->rule_id, r->owner, r->reason, true, RA_EXPR_CONDITION,
				 NULL);
		add_text(stream, "rule", "former_condition", r->rule_id, r->former_owner,
				 r->former_condition, false, RA_EXPR_CONDITION, NULL);
		add_text(stream, "rule", "entity_sql", r->rule_id, r->owner, r->entity_sql, false,
				 RA_EXPR_ENTITY, NULL);
		if (r->entity != NIL)
			add_columns(stream, "rule", "entity", r->rule_id, true, r->entity);
	}

	foreach(lc, ra_read_null_alarms(row->stream_id, NULL))
	{
		const RaNullAlarmRow *alarm = lfirst(lc);

		add_columns(stream, "alarm", "column_name", alarm->alarm_id, false,
					list_make1(alarm->column));
	}

	/* the command wants no open references to the table */
	relation_close(stream->names.rel, NoLock);
	stream->names.rel = NULL;
	return stream;
}

/* Add a feature's texts, and return that of its value.  All but the lookup speak of its source. */
static RaRenameText *
add_feature(RaRenameStream *stream, const RaFeatureRow *f)
{
	RaStreamRow *source = f->source_id != 0 ? ra_read_stream(f->source_id, NULL) : NULL;
	const RaOldTypes *old = stream->old;
	RaNames		own = stream->names;
	bool		hops = ra_hops_read(f->function, NULL); /* its result type never changes */
	RaRenameText *value;

	stream->has_source |= source != NULL;
	if (f->lookup_sql == NULL)
		add_columns(stream, "feature", "lookup", f->feature_id, true, f->lookup);
	add_text(stream, "feature", "lookup_sql", f->feature_id, f->owner, f->lookup_sql, false,
			 RA_EXPR_ENTITY, NULL);
	if (f->source_id != 0 && (source == NULL || get_rel_name(source->relid) == NULL))
		return NULL;
	if (source != NULL)
		ra_names_load(source, NIL, &stream->names);
	if (source != NULL && old != NULL)
		stream->old = &no_old_types;

	if (f->entity_sql == NULL)
		add_columns(stream, "feature", "entity", f->feature_id, true, f->entity);
	add_text(stream, "feature", "entity_sql", f->feature_id, f->owner, f->entity_sql, false,
			 RA_EXPR_ENTITY, NULL);
	if (ra_calendar_zone_name(f->since) == NULL)
		add_text(stream, "feature", "since", f->feature_id, f->owner, f->since, false,
				 RA_EXPR_FILTER, NULL);
	stream->names.with_event = f->last > 0 || hops;
	value = add_text(stream, "feature", "value", f->feature_id, f->owner, f->value, false,
					 RA_EXPR_VALUE, hops ? NULL : f->function);
	add_text(stream, "feature", "filter", f->feature_id, f->owner, f->filter, false, RA_EXPR_FILTER,
			 NULL);

	if (source != NULL)
		relation_close(stream->names.rel, NoLock);
	stream->names = own;
	stream->old = old;
	return hops ? NULL : value;
}

/* Add the stream's options that name columns.  A label has no owner, and uses only trusted code. */
static void
add_options(RaRenameStream *stream)
{
	int32		id = stream->row->stream_id;
	RaOptionsRow options = ra_read_options(id, NULL);

	if (options.entity != NIL)
		add_columns(stream, "stream_option", "entity", id, true, options.entity);
	if (options.amount != NULL)
		add_columns(stream, "stream_option", "amount", id, false, list_make1(options.amount));
	if (options.currency != NULL)
		add_columns(stream, "stream_option", "currency", id, false, list_make1(options.currency));
	if (options.payload != NULL)
		add_columns(stream, "stream_option", "payload", id, false, list_make1(options.payload));
	if (options.set_later != NIL)
		add_columns(stream, "stream_option", "set_later", id, true, options.set_later);
	if (options.late_in_packs != NIL)
		add_columns(stream, "stream_option", "late_in_packs", id, true, options.late_in_packs);
	add_text(stream, "stream_option", "label", id, BOOTSTRAP_SUPERUSERID, options.label, false,
			 RA_EXPR_LABEL, NULL);
	add_text(stream, "stream_option", "amount_sql", id, BOOTSTRAP_SUPERUSERID, options.amount_sql,
			 false, RA_EXPR_AMOUNT, NULL);
	add_text(stream, "stream_option", "parties", id, BOOTSTRAP_SUPERUSERID, options.parties, false,
			 RA_EXPR_ENTITY, NULL);
	for (int i = 0; i < RA_LIFE_CONDITIONS; i++)
		add_text(stream, "stream_option", ra_life_conditions[i], id, BOOTSTRAP_SUPERUSERID,
				 options.lifecycle[i], false, RA_EXPR_FILTER, NULL);
}

/* Add the arguments of the stream's limits and sanctions checks */
static void
add_declarations(RaRenameStream *stream)
{
	MemoryContext caller = CurrentMemoryContext;
	Oid			type = INT4OID;
	Datum		id = Int32GetDatum(stream->row->stream_id);
	Oid			user;
	int			sec_context;
	SPITupleTable *rows;

	SPI_connect();
	GetUserIdAndSecContext(&user, &sec_context);
	SetUserIdAndSecContext(BOOTSTRAP_SUPERUSERID, sec_context | SECURITY_LOCAL_USERID_CHANGE);
	if (SPI_execute_with_args("SELECT * FROM risk_alert_internal._declared_expressions($1)", 1,
							  &type,
							  &id, NULL, false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read the declarations of stream \"%s\"", stream->row->name);
	SetUserIdAndSecContext(user, sec_context);

	rows = SPI_tuptable;
	MemoryContextSwitchTo(caller);
	for (uint64 i = 0; i < rows->numvals; i++)
	{
		HeapTuple	row = rows->vals[i];
		bool		isnull;
		const char *argument = SPI_getvalue(row, rows->tupdesc, 3);
		RaExprKind	kind = RA_EXPR_VALUE;

		if (strcmp(argument, "entity") == 0)
			kind = RA_EXPR_ENTITY;
		else if (strcmp(argument, "filter") == 0 || strcmp(argument, "since") == 0)
			kind = RA_EXPR_FILTER;
		add_text(stream, "declaration", psprintf("arguments['%s']", argument),
				 DatumGetInt32(SPI_getbinval(row, rows->tupdesc, 1, &isnull)),
				 DatumGetObjectId(SPI_getbinval(row, rows->tupdesc, 2, &isnull)),
				 SPI_getvalue(row, rows->tupdesc, 4), false, kind, NULL);
	}
	SPI_finish();
}

/* Each reference's texts are parsed without the references that follow it */
static void
add_references(RaRenameStream *stream)
{
	int			all = stream->names.nreferences;
	ListCell   *lc;

	foreach(lc, ra_read_references(stream->row->stream_id, NULL))
	{
		const RaReferenceDefinition *row = lfirst(lc);
		RaRenameColumns *c = palloc(sizeof(RaRenameColumns));

		stream->names.nreferences = Min(foreach_current_index(lc) + 1, all);
		add_text(stream, "reference", "match", row->reference_id, row->owner, row->match, false,
				 RA_EXPR_MATCH, NULL);
		add_text(stream, "reference", "order_by", row->reference_id, row->owner, row->order_by,
				 false, RA_EXPR_ORDER, NULL);
		if (row->valid_from == NULL || get_attnum(row->relid, row->valid_from) == InvalidAttrNumber)
			continue;
		*c = (RaRenameColumns) {"reference", "valid_from", row->reference_id, false, row->relid,
			list_make1(row->valid_from), list_make1_int(get_attnum(row->relid, row->valid_from))};
		stream->columns = lappend(stream->columns, c);
	}
	stream->names.nreferences = all;
}

/* NULL: there is no text, or it could not be parsed */
static RaRenameText *
add_text(RaRenameStream *stream, const char *table, const char *column, int32 id,
		 Oid owner, const char *text, bool is_reason, RaExprKind kind, const char *function)
{
	RaRenameText *t = palloc0(sizeof(RaRenameText));

	if (text == NULL)
		return NULL;
	t->table = table;
	t->column = column;
	t->id = id;
	t->owner = owner;
	t->text = text;
	t->is_reason = is_reason;
	t->kind = kind;
	t->names = stream->names;
	t->relid = RelationGetRelid(stream->names.rel);
	t->function = function;
	t->old = stream->old;
	t->names.stored = palloc(sizeof(RaStored));
	if (ra_attempt_stored(t->names.stored, owner, parse_text, t) != NULL &&
		(t->old == NULL || is_reason ||
		 ra_attempt_stored(t->names.stored, owner, parse_retyped_text, t) != NULL))
		return NULL;
	if (t->old != NULL && function != NULL &&
		ra_attempt_stored(t->names.stored, owner, find_result_type, t) != NULL)
		return NULL;
	stream->texts = lappend(stream->texts, t);
	return t;
}

static void
parse_text(void *arg)
{
	RaRenameText *t = arg;

	if (t->is_reason)
		t->pieces = ra_reason_parse_all(&t->names, t->text, t->owner);
	else
		t->expr = ra_expr_parse(&t->names,
								t->old != NULL && t->function != NULL ?
								ra_value_retyped(&t->names, t->text, t->old) : t->text,
								t->kind, t->owner);
}

static void
parse_retyped_text(void *arg)
{
	RaRenameText *t = arg;

	t->expr = ra_expr_parse_retyped(&t->names, t->text, t->kind, t->owner, t->old);
}

/* What the function makes of its value, which may have to be converted for it */
static void
find_result_type(void *arg)
{
	RaRenameText *t = arg;
	char	   *value = ra_expr_print(&t->names, t->expr, t->kind);
	RaAggregateFunction function;
	RaValueClass value_class;
	double		fraction;
	Node	   *filter;

	ra_expr_parse_aggregate(&t->names, ra_aggregate_text(t->function, value), t->owner, &function,
							&fraction, NULL, &t->expr, &filter);
	ra_aggregate_types(function, getBaseType(exprType(t->expr)), &value_class, &t->result_type);
}

static void
print_text(void *arg)
{
	RaRenameText *t = arg;

	t->names.rel = relation_open(t->relid, AccessShareLock);
	t->text = t->is_reason ? ra_reason_print(&t->names, t->pieces) :
		ra_expr_print(&t->names, t->expr, t->kind);
	relation_close(t->names.rel, NoLock);
}

static void
add_columns(RaRenameStream *stream, const char *table, const char *column, int32 id,
			bool is_list, List *names)
{
	RaRenameColumns *c = palloc0(sizeof(RaRenameColumns));
	ListCell   *lc;

	c->table = table;
	c->column = column;
	c->id = id;
	c->is_list = is_list;
	c->relid = RelationGetRelid(stream->names.rel);
	c->names = names;
	foreach(lc, names)
	{
		AttrNumber	attno = ra_column_by_name(stream->names.rel, lfirst(lc));

		if (attno == 0)
			return;				/* broken anyway */
		c->attnos = lappend_int(c->attnos, attno);
	}
	stream->columns = lappend(stream->columns, c);
}

/*
 * Store what reads differently now
 */
static void
finish(RaRenameStream *stream, Oid user)
{
	Oid			current;
	int			sec_context;
	bool		changed = false;
	ListCell   *lc;
	RaStreamRow *row = ra_read_stream(stream->row->stream_id, NULL);
	Relation	rel;

	if (row == NULL)
		return;					/* not watched any more */
	if (row->version != stream->row->version)
		changed_meanwhile(stream);
	rel = try_relation_open(stream->row->relid, AccessShareLock);
	if (rel == NULL)
		return;

	/* whoever may rename a column need not have rights on our tables */
	GetUserIdAndSecContext(&current, &sec_context);
	SetUserIdAndSecContext(BOOTSTRAP_SUPERUSERID, sec_context | SECURITY_LOCAL_USERID_CHANGE);
	SPI_connect();

	foreach(lc, stream->columns)
	{
		RaRenameColumns *c = lfirst(lc);
		int			n = list_length(c->attnos);
		Datum	   *names = palloc(n * sizeof(Datum));
		bool		differs = false;

		for (int i = 0; i < n; i++)
		{
			char	   *name = get_attname(c->relid, list_nth_int(c->attnos, i), false);

			names[i] = DirectFunctionCall1(namein, CStringGetDatum(name));
			if (strcmp(name, list_nth(c->names, i)) != 0)
				differs = true;
		}
		if (!differs)
			continue;
		begin_change(stream, &changed, user);
		if (c->is_list)
			update(c->table, c->column, c->id, NAMEARRAYOID,
				   PointerGetDatum(construct_array(names, n, NAMEOID, NAMEDATALEN, false,
												   TYPALIGN_CHAR)));
		else
			update(c->table, c->column, c->id, NAMEOID, names[0]);
	}

	foreach(lc, stream->texts)
	{
		RaRenameText *t = lfirst(lc);
		const char *old = t->text;

		if (ra_attempt(BOOTSTRAP_SUPERUSERID, print_text, t) != NULL || strcmp(old, t->text) == 0)
			continue;
		begin_change(stream, &changed, user);
		update(t->table, t->column, t->id, TEXTOID, CStringGetTextDatum(t->text));
	}

	foreach(lc, stream->result_types)
	{
		RaRenameText *t = lfirst(lc);

		begin_change(stream, &changed, user);
		update("feature", "result_type", t->id, REGTYPEOID, ObjectIdGetDatum(t->result_type));
	}

	if (!changed && stream->old != NULL)
		ra_stream_refresh(stream->row->stream_id);
	if (changed)
	{
		Oid			type = INT4OID;
		Datum		value = Int32GetDatum(stream->row->stream_id);

		if (SPI_execute_with_args("SELECT risk_alert_internal._end_renaming($1)", 1, &type, &value,
								  NULL, false, 0) != SPI_OK_SELECT)
			elog(ERROR, "could not end the change of stream \"%s\"", stream->row->name);
	}
	SPI_finish();
	SetUserIdAndSecContext(current, sec_context);
	relation_close(rel, NoLock);
}

static void
begin_change(RaRenameStream *stream, bool *changed, Oid user)
{
	Oid			types[2] = {TEXTOID, REGROLEOID};
	Datum		values[2];
	int64		version;

	if (*changed)
		return;
	*changed = true;
	if (!lock_stream(stream->row->stream_id, &version) || version != stream->row->version)
		changed_meanwhile(stream);
	values[0] = CStringGetTextDatum(stream->row->name);
	values[1] = ObjectIdGetDatum(user);
	if (SPI_execute_with_args("SELECT risk_alert_internal._begin_approved($1, $2)", 2, types, values,
							  NULL, false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not change stream \"%s\"", stream->row->name);
}

/*
 * Wait for others that change the stream; false if it is gone then
 */
static bool
lock_stream(int32 stream_id, int64 *version)
{
	Oid			type = INT4OID;
	Datum		value = Int32GetDatum(stream_id);
	bool		isnull;

	if (SPI_execute_with_args("SELECT version FROM risk_alert.stream WHERE stream_id = $1"
							  " FOR UPDATE", 1, &type, &value, NULL, false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not lock stream %d", stream_id);
	if (SPI_processed == 0)
		return false;
	*version = DatumGetInt64(SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1,
										   &isnull));
	return true;
}

static void
changed_meanwhile(const RaRenameStream *stream)
{
	ereport(ERROR,
			(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
			 errmsg("stream \"%s\" has been changed while something was renamed that its rules may "
					"use", stream->row->name),
			 errhint("Repeat the command.")));
}

static void
update(const char *table, const char *column, int32 id, Oid type, Datum value)
{
	Oid			types[2] = {INT4OID, type};
	Datum		values[2] = {Int32GetDatum(id), value};
	bool		by_stream = strcmp(table, "rescore") == 0 || strcmp(table, "cluster_stream") == 0 ||
		strcmp(table, "stream_option") == 0;
	const char *new_value = strcmp(table, "declaration") == 0 ? "pg_catalog.to_jsonb($2)" : "$2";
	char	   *query = psprintf("UPDATE risk_alert.%s SET %s = %s WHERE %s_id = $1",
								 table, column, new_value, by_stream ? "stream" : table);

	if (SPI_execute_with_args(query, 2, types, values, NULL, false, 0) != SPI_OK_UPDATE)
		elog(ERROR, "could not update risk_alert.%s", table);
}
