/*
 * list_rows.c
 *	  INSERT, COPY, UPDATE and DELETE on view risk_alert.list_entries.
 *
 * COPY into a view requires a row-level trigger, and a list may have a million rows.  So the row
 * trigger only validates and buffers each row.  A few bulk statements then write the buffer, so
 * that their own triggers run once for many rows.  Errors are raised while the offending row is
 * being processed, which lets COPY report the line number.
 *
 * The triggers run as the user who modifies the view, which identifies that user.  The functions
 * that write the tables are SECURITY DEFINER and may be called only from here.
 *
 * Statements can nest, since a function in one statement may run another.  The inner statement ends
 * first, so the buffers form a stack.  Within one query, INSERT, UPDATE and DELETE (in WITH) can
 * interleave; each has its own buffer.
 */
#include "postgres.h"

#include "access/detoast.h"
#include "access/htup_details.h"
#include "access/xact.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_type.h"
#include "commands/copy.h"
#include "commands/trigger.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "parser/parse_func.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/timestamp.h"

#include "base/compat.h"
#include "rules/list/list.h"
#include "rules/list/list_value.h"

/* Number of buffered rows that triggers a write */
#define ROWS_AT_A_TIME	100000

/* as in _check_length() */
#define NOTE_MAX_BYTES	100000

/* columns of the view */
enum
{
	COL_LIST, COL_VALUE, COL_EXPIRES, COL_NOTE, COL_ADDED_BY, COL_ADDED_AT, NCOLS
};

/* Columns of the buffer: first those of rows to remove, then those of rows to add or update */
enum
{
	OLD_LIST, OLD_VALUE, NEW_LIST, NEW_VALUE, NEW_EXPIRES, NEW_NOTE, NCOLLECTED
};

static const Oid collected_types[NCOLLECTED] = {
	INT4OID, TEXTOID, INT4OID, TEXTOID, TIMESTAMPTZOID, TEXTOID
};

typedef struct Column
{
	Datum	   *values;
	bool	   *nulls;
	int			n;
	int			room;
} Column;

/* A list that a statement changes */
typedef struct ChangedList
{
	struct ChangedList *next;	/* next list; the most recently used one comes first */
	char	   *name;
	int32		list_id;
	RaListForm *form;			/* the form of the list's values; NULL until the list gets a new value */
} ChangedList;

/* What a statement has changed so far */
typedef struct Changes
{
	struct Changes *outer;
	MemoryContextCallback callback;
	MemoryContext cxt;			/* holds this struct */
	MemoryContext rows_cxt;		/* holds the buffer; reset after each write */
	TriggerEvent operation;
	uint64		row;			/* number of the current row */
	bool		is_copy;		/* true if the statement is COPY FROM */
	Column		columns[NCOLLECTED];
	ChangedList *lists;
} Changes;

static Changes *innermost = NULL;

PG_FUNCTION_INFO_V1(ra_list_rows);

static void begin_changes(TriggerEvent operation);
static void forget_changes(void *arg);
static HeapTuple change_row(Changes *changes, TriggerData *trigger);
static HeapTuple take_new_row(Changes *changes, HeapTuple tuple, HeapTuple old, TupleDesc desc);
static void take_old_row(Changes *changes, HeapTuple tuple, TupleDesc desc);
static void collect(Changes *changes, int column, Datum value, bool isnull);
static void write_changes(Changes *changes);

/*
 * risk_alert_internal._list_rows(): trigger before and after each statement, and instead of each
 * row
 */
Datum
ra_list_rows(PG_FUNCTION_ARGS)
{
	TriggerData *trigger = (TriggerData *) fcinfo->context;
	TriggerEvent operation;
	Changes    *changes;

	if (!CALLED_AS_TRIGGER(fcinfo))
		ereport(ERROR,
				(errcode(ERRCODE_E_R_I_E_TRIGGER_PROTOCOL_VIOLATED),
				 errmsg("function \"%s\" must be called as a trigger",
						"risk_alert_internal._list_rows")));
	operation = trigger->tg_event & TRIGGER_EVENT_OPMASK;
	if (TRIGGER_FIRED_BEFORE(trigger->tg_event))
	{
		begin_changes(operation);
		return PointerGetDatum(NULL);
	}

	changes = innermost;
	while (changes != NULL && changes->operation != operation)
		changes = changes->outer;
	if (changes == NULL)
		elog(ERROR, "triggers of view \"%s\" are incomplete",
			 RelationGetRelationName(trigger->tg_relation));
	if (TRIGGER_FIRED_FOR_ROW(trigger->tg_event))
		return PointerGetDatum(change_row(changes, trigger));
	for (ChangedList *list = changes->lists; list != NULL; list = list->next)
	{
		if (list->form != NULL && changes->is_copy)
			ra_list_value_end(list->form);
	}
	write_changes(changes);
	MemoryContextDelete(changes->cxt);
	return PointerGetDatum(NULL);
}

/* Push a buffer, which is freed when the statement ends or its (sub)transaction aborts */
static void
begin_changes(TriggerEvent operation)
{
	MemoryContext cxt = AllocSetContextCreate(CurTransactionContext, "risk_alert list changes",
											  ALLOCSET_SMALL_SIZES);
	Changes    *changes = MemoryContextAllocZero(cxt, sizeof(Changes));

	changes->cxt = cxt;
	changes->rows_cxt = AllocSetContextCreate(cxt, "risk_alert list rows", ALLOCSET_DEFAULT_SIZES);
	changes->operation = operation;
	changes->outer = innermost;
	changes->callback.func = forget_changes;
	changes->callback.arg = changes;
	MemoryContextRegisterResetCallback(cxt, &changes->callback);
	innermost = changes;
}

static void
forget_changes(void *arg)
{
	Changes   **link = &innermost;

	while (*link != NULL && *link != arg)
		link = &(*link)->outer;
	if (*link != NULL)
		*link = (*link)->outer;
}

static HeapTuple
change_row(Changes *changes, TriggerData *trigger)
{
	TupleDesc	desc = RelationGetDescr(trigger->tg_relation);
	HeapTuple	result = trigger->tg_trigtuple;

	changes->row++;
	changes->is_copy = error_context_stack != NULL &&
		error_context_stack->callback == CopyFromErrorCallback;
	if (TRIGGER_FIRED_BY_DELETE(trigger->tg_event))
		take_old_row(changes, trigger->tg_trigtuple, desc);
	else if (TRIGGER_FIRED_BY_UPDATE(trigger->tg_event))
		result = take_new_row(changes, trigger->tg_newtuple, trigger->tg_trigtuple, desc);
	else
		result = take_new_row(changes, trigger->tg_trigtuple, NULL, desc);

	/* an UPDATE must remove all old rows before it adds any new one */
	if (changes->row % ROWS_AT_A_TIME == 0 && !TRIGGER_FIRED_BY_UPDATE(trigger->tg_event))
		write_changes(changes);
	return result;
}

static ChangedList *
find_list(Changes *changes, const char *name)
{
	ChangedList **link = &changes->lists;
	ChangedList *list;

	while (*link != NULL && strcmp((*link)->name, name) != 0)
		link = &(*link)->next;
	list = *link;
	if (list != NULL)
		*link = list->next;
	else
	{
		int32		list_id = ra_list_id(name, strlen(name));

		if (list_id == 0)
			ereport(ERROR,
					(errcode(ERRCODE_UNDEFINED_OBJECT),
					 errmsg("list \"%s\" does not exist", name),
					 errdetail("Row " UINT64_FORMAT " names it.", changes->row),
					 changes->row == 1 && pg_strcasecmp(name, "list") == 0 ?
					 errhint("If it is a header, leave it out; COPY does WITH (HEADER).") :
					 errhint("SELECT risk_alert.create_list(%s)", quote_literal_cstr(name))));
		list = MemoryContextAllocZero(changes->cxt, sizeof(ChangedList));
		list->name = MemoryContextStrdup(changes->cxt, name);
		list->list_id = list_id;
	}
	list->next = changes->lists;
	changes->lists = list;
	return list;
}

static bool
same_text(Datum a, Datum b)
{
	return DatumGetBool(DirectFunctionCall2Coll(texteq, C_COLLATION_OID, a, b));
}

/* Normalize a new value to the form that in_list() looks up */
static Datum
new_value(Changes *changes, ChangedList *list, Datum value)
{
	text	   *result;
	int			len;

	if (list->form == NULL)
	{
		MemoryContext old = MemoryContextSwitchTo(changes->cxt);

		list->form = ra_list_form(list->name);
		MemoryContextSwitchTo(old);
	}
	result = ra_list_value(list->form, DatumGetTextPP(value), changes->row);
	if (result == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_TEXT_REPRESENTATION),
				 errmsg("a value for list \"%s\" is empty", list->name),
				 errdetail("It is that of row " UINT64_FORMAT ".", changes->row)));

	/* refuse a value that is still in quotes; COPY removes them only in CSV format */
	len = VARSIZE_ANY_EXHDR(result);
	if (ra_list_is_textual(list->form) && len > 1 && VARDATA_ANY(result)[0] == '"' &&
		VARDATA_ANY(result)[len - 1] == '"')
		ra_list_refuse(list->form, text_to_cstring(result), changes->row, "It is in quotes.",
					   "Load the file WITH (FORMAT csv).  If it is meant as it stands, list_add() "
					   "takes it.");
	return PointerGetDatum(result);
}

/* Validate and buffer a new row.  Returns the row as it will be stored, or NULL if it is empty. */
static HeapTuple
take_new_row(Changes *changes, HeapTuple tuple, HeapTuple old, TupleDesc desc)
{
	Datum		values[NCOLS];
	bool		nulls[NCOLS];
	Datum		before[NCOLS] = {0};
	bool		was_null[NCOLS] = {true, true, true, true, true, true};
	ChangedList *list;
	Size		len;

	heap_deform_tuple(tuple, desc, values, nulls);
	if (old != NULL)
		heap_deform_tuple(old, desc, before, was_null);

	/* skip an empty row, which a spreadsheet exports as ",,," */
	if (changes->is_copy && nulls[COL_LIST] && nulls[COL_VALUE] && nulls[COL_EXPIRES] &&
		nulls[COL_NOTE])
		return NULL;

	for (int c = COL_LIST; c <= COL_VALUE; c++)
	{
		if (nulls[c])
			ereport(ERROR,
					(errcode(ERRCODE_NULL_VALUE_NOT_ALLOWED),
					 errmsg("column \"%s\" of view \"%s\" must not be NULL",
							NameStr(TupleDescAttr(desc, c)->attname), "list_entries"),
					 c == COL_LIST ? errdetail("It is NULL in row " UINT64_FORMAT ".", changes->row) :
					 errdetail("It is NULL in row " UINT64_FORMAT ", for list \"%s\".", changes->row,
							   TextDatumGetCString(values[COL_LIST]))));
	}
	for (int c = COL_ADDED_BY; c <= COL_ADDED_AT; c++)
	{
		if (!nulls[c] && (was_null[c] ||
						  (c == COL_ADDED_BY ? strcmp(NameStr(*DatumGetName(values[c])),
													  NameStr(*DatumGetName(before[c]))) != 0 :
						   DatumGetTimestampTz(values[c]) != DatumGetTimestampTz(before[c]))))
			ereport(ERROR,
					(errcode(ERRCODE_GENERATED_ALWAYS),
					 errmsg("column \"%s\" of view \"%s\" cannot be set",
							NameStr(TupleDescAttr(desc, c)->attname), "list_entries"),
					 errdetail("It says who has added the value, and when."),
					 errhint("Name the columns that you give: list, value, expires, note.")));
	}

	values[COL_LIST] = PointerGetDatum(ra_trim(DatumGetTextPP(values[COL_LIST])));
	list = find_list(changes, TextDatumGetCString(values[COL_LIST]));
	if (old == NULL || !same_text(values[COL_LIST], before[COL_LIST]) ||
		!same_text(values[COL_VALUE], before[COL_VALUE]))
	{
		values[COL_VALUE] = new_value(changes, list, values[COL_VALUE]);
		if (old != NULL)
			take_old_row(changes, old, desc);
	}
	collect(changes, NEW_LIST, Int32GetDatum(list->list_id), false);
	collect(changes, NEW_VALUE, values[COL_VALUE], false);
	collect(changes, NEW_EXPIRES, values[COL_EXPIRES], nulls[COL_EXPIRES]);
	len = nulls[COL_NOTE] ? 0 : toast_raw_datum_size(values[COL_NOTE]) - VARHDRSZ;
	if (len > NOTE_MAX_BYTES)
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("note is too long for list \"%s\"", list->name),
				 errdetail("It has %zu bytes in row " UINT64_FORMAT "; at most %d are possible.", len,
						   changes->row, NOTE_MAX_BYTES),
				 errhint("Keep the text elsewhere, and note where.")));
	collect(changes, NEW_NOTE, values[COL_NOTE], nulls[COL_NOTE]);

	/* for RETURNING */
	values[COL_ADDED_BY] = DirectFunctionCall1(namein,
											   CStringGetDatum(GetUserNameFromId(GetUserId(), false)));
	values[COL_ADDED_AT] = TimestampTzGetDatum(GetCurrentTransactionStartTimestamp());
	nulls[COL_ADDED_BY] = nulls[COL_ADDED_AT] = false;
	return heap_form_tuple(desc, values, nulls);
}

static void
take_old_row(Changes *changes, HeapTuple tuple, TupleDesc desc)
{
	Datum		values[NCOLS];
	bool		nulls[NCOLS];
	ChangedList *list;

	heap_deform_tuple(tuple, desc, values, nulls);
	list = find_list(changes, TextDatumGetCString(values[COL_LIST]));
	collect(changes, OLD_LIST, Int32GetDatum(list->list_id), false);
	collect(changes, OLD_VALUE, values[COL_VALUE], false);
}

static void
collect(Changes *changes, int column, Datum value, bool isnull)
{
	Column	   *c = &changes->columns[column];
	MemoryContext old = MemoryContextSwitchTo(changes->rows_cxt);

	if (c->n == c->room)
	{
		c->room = c->room == 0 ? 16 : 2 * c->room;
		c->values = c->values == NULL ? palloc(c->room * sizeof(Datum)) :
			repalloc_huge(c->values, c->room * sizeof(Datum));
		c->nulls = c->nulls == NULL ? palloc(c->room * sizeof(bool)) :
			repalloc_huge(c->nulls, c->room * sizeof(bool));
	}
	if (!isnull && collected_types[column] == TEXTOID)
		value = PointerGetDatum(DatumGetTextPCopy(value));
	c->values[c->n] = value;
	c->nulls[c->n++] = isnull;
	MemoryContextSwitchTo(old);
}

static Datum
collected(const Changes *changes, int column)
{
	const Column *c = &changes->columns[column];
	Oid			type = collected_types[column];
	int			lower = 1;

	return PointerGetDatum(construct_md_array(c->values, c->nulls, 1, unconstify(int *, &c->n), &lower,
											  type, type == INT4OID ? 4 : type == TEXTOID ? -1 : 8,
											  type != TEXTOID,
											  type == TIMESTAMPTZOID ? TYPALIGN_DOUBLE : TYPALIGN_INT));
}

/* Look up one of our SQL functions.  The function manager takes care of SECURITY DEFINER. */
static Oid
find_writer(const char *name, int nargs, const Oid *types)
{
	return LookupFuncName(list_make2(makeString("risk_alert_internal"),
									 makeString(unconstify(char *, name))), nargs, types, false);
}

/* Write the buffered rows and empty the buffer */
static void
write_changes(Changes *changes)
{
	static const Oid removed[] = {INT4ARRAYOID, TEXTARRAYOID, NAMEOID};
	static const Oid put[] = {
		INT4ARRAYOID, TEXTARRAYOID, TIMESTAMPTZARRAYOID, TEXTARRAYOID, NAMEOID, BOOLOID
	};
	MemoryContext old = MemoryContextSwitchTo(changes->rows_cxt);
	Datum		user = DirectFunctionCall1(namein,
										   CStringGetDatum(GetUserNameFromId(GetUserId(), false)));

	if (changes->columns[OLD_LIST].n > 0)
		OidFunctionCall3(find_writer("_remove_entries", lengthof(removed), removed),
						 collected(changes, OLD_LIST), collected(changes, OLD_VALUE), user);
	if (changes->columns[NEW_LIST].n > 0)
		OidFunctionCall6(find_writer("_put_entries", lengthof(put), put),
						 collected(changes, NEW_LIST), collected(changes, NEW_VALUE),
						 collected(changes, NEW_EXPIRES), collected(changes, NEW_NOTE), user,
						 BoolGetDatum(changes->operation == TRIGGER_EVENT_UPDATE));
	MemoryContextSwitchTo(old);
	memset(changes->columns, 0, sizeof(changes->columns));
	MemoryContextReset(changes->rows_cxt);
}
