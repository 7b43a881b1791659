/*
 * entries.c
 *	  All listed entries that a reference by name matches for an event.
 *
 * Rules read only a reference's first row.  The others are needed just for an alert, or if the name
 * has a clearance (alerts/hits.c), so they are read then, by a second query.
 *
 * The rows with equal values in the columns "list" and "entry" are one entry.  In a table without
 * a column "entry", each row is one.  An entry's version is a digest of the contents of its rows,
 * including those that do not match.  It does not depend on when or in which order they were
 * loaded: it leaves out delisted rows, and the columns that record the loading.
 */
#include "postgres.h"

#include "access/sysattr.h"
#include "access/table.h"
#include "catalog/namespace.h"
#include "common/hashfn.h"
#include "executor/executor.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "rewrite/rewriteHandler.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"

#include "base/extension.h"
#include "features/define/name_score.h"
#include "features/define/owner.h"
#include "features/reference/entries.h"
#include "features/reference/query.h"

/* jsonb_build_object() takes at most 100 arguments */
#define MEMBERS_PER_CALL 50

/* How the entries of a reference's table are read */
typedef struct RaEntryReader
{
	Bitmapset  *columns;		/* the columns that identify an entry; see ra_entry_columns() */
	bool		grouped;		/* true if the table has a column "entry" */

	/* SQL expressions */
	char	   *list;			/* value of the column "list"; NULL if there is no such column */
	char	   *entry;			/* value of the column "entry", else of the primary key, else of the name */
	char	   *labels;			/* "list" and "entry" as text, for a select list */
	char	   *attributes;
	char	   *content;
	char	   *delisted_at;	/* value of the column "delisted_at"; NULL if there is no such column */

	MemoryContext cxt;			/* holds RaReference.entries */
} RaEntryReader;

/* State of a query's receiver */
typedef struct Reading
{
	RaFeatureSet *fs;
	RaReference *reference;
	RaEntryReader *reader;
	int			limit;
	RaEntries	result;
	bool		found;			/* true if the entry, or a call that reads the listed name, was found */
} Reading;

static bool find_calls(Node *node, Reading *reading);
static RaEntryReader *get_reader(RaFeatureSet *fs, RaReference *reference);
static AttrNumber choose_label(const RaReference *reference, Relation rel);
static void describe_columns(const RaReference *reference, Relation rel, RaEntryReader *reader);
static bool records_loading(Relation rel, AttrNumber attno);
static AttrNumber readable_column(const RaReference *reference, const char *name);
static char *value_sql(const RaReference *reference, AttrNumber attno);
static bool take_match(TupleTableSlot *slot, void *arg);
static bool take_name(Reading *reading, const RaReferenceRow *row, RaEntry *entry);
static void read_versions(Reading *reading, RaReferenceReceiver receive);
static bool take_version(TupleTableSlot *slot, void *arg);
static bool compare_version(TupleTableSlot *slot, void *arg);
static char *slot_text(TupleTableSlot *slot, int attno);

static inline bool
same_text(const char *a, const char *b)
{
	return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}


void
ra_reference_find_names(RaFeatureSet *fs, RaReference *reference)
{
	MemoryContext old = MemoryContextSwitchTo(fs->cxt);
	Reading		reading = {fs, reference};

	reference->name_calls = NIL;
	(void) find_calls((Node *) reference->match->expr, &reading);
	if (!reading.found)
		reference->name_calls = NIL;
	MemoryContextSwitchTo(old);
}

/* Tree walker: compile the name-scoring and part_of_hit() calls of the match into name_calls */
static bool
find_calls(Node *node, Reading *reading)
{
	RaReference *reference = reading->reference;
	int			index = (int) (reference - reading->fs->references) + RA_MAX_REFERENCES;
	FuncExpr   *call = (FuncExpr *) node;
	const char *function = "";
	bool		scores;

	if (node == NULL)
		return false;
	if (IsA(node, FuncExpr) && list_length(call->args) >= 2 &&
		get_func_namespace(call->funcid) == get_namespace_oid(RA_EXTENSION, true))
		function = get_func_name(call->funcid);
	scores = strcmp(function, "name_score") == 0 || strcmp(function, "name_score_in_text") == 0;
	if (scores ? ra_reads_row(node, index) : strcmp(function, "part_of_hit") == 0)
	{
		RaNameCall *compiled = palloc0(sizeof(RaNameCall));
		int			listed = !scores || ra_reads_row(lsecond(call->args), index);

		compiled->score = scores ? ExecInitExpr((Expr *) call, NULL) : NULL;
		compiled->event = ExecInitExpr(list_nth(call->args, !listed), NULL);
		compiled->listed = ExecInitExpr(list_nth(call->args, listed), NULL);
		if (list_length(call->args) > 2)
			compiled->version = ExecInitExpr(lthird(call->args), NULL);
		compiled->in_text = strcmp(function, "name_score_in_text") == 0;
		reading->found |= ra_reads_row((Node *) compiled->listed->expr, index);
		reference->name_calls = lappend(reference->name_calls, compiled);
	}
	return expression_tree_walker(node, find_calls, (void *) reading);
}

Bitmapset *
ra_entry_columns(RaFeatureSet *fs, RaReference *reference)
{
	return get_reader(fs, reference)->columns;
}

/* Return reference->reader, which is made on first use */
static RaEntryReader *
get_reader(RaFeatureSet *fs, RaReference *reference)
{
	RaEntryReader *reader;
	MemoryContext old;
	Relation	rel;
	AttrNumber	label;
	AttrNumber	list;

	if (reference->reader != NULL)
		return reference->reader;
	rel = table_open(reference->relid, AccessShareLock);
	old = MemoryContextSwitchTo(fs->cxt);
	reader = palloc0(sizeof(RaEntryReader));
	label = readable_column(reference, "entry");
	list = readable_column(reference, "list");
	reader->grouped = label != 0;
	if (!reader->grouped)
		label = choose_label(reference, rel);
	reader->columns = bms_del_member(bms_add_member(bms_make_singleton(label), list), 0);
	reader->list = value_sql(reference, list);
	reader->entry = value_sql(reference, label);
	reader->delisted_at = value_sql(reference, readable_column(reference, "delisted_at"));
	reader->labels = psprintf("NULLIF(format('%%s', %s), ''), NULLIF(format('%%s', %s), '')",
							  list != 0 ? reader->list : "NULL", reader->entry);
	describe_columns(reference, rel, reader);
	reader->cxt = AllocSetContextCreate(fs->cxt, "risk_alert entries", ALLOCSET_SMALL_SIZES);
	MemoryContextSwitchTo(old);
	table_close(rel, NoLock);
	return reference->reader = reader;
}

/* Return the column that stands in for "entry": a primary key of one column, or else the name */
static AttrNumber
choose_label(const RaReference *reference, Relation rel)
{
	List	   *params = NIL;
	Bitmapset  *key = RelationGetIndexAttrBitmap(rel, INDEX_ATTR_BITMAP_PRIMARY_KEY);
	AttrNumber	label = 0;
	int			member;
	ListCell   *lc;

	if (bms_get_singleton_member(key, &member))
		return (AttrNumber) (member + FirstLowInvalidHeapAttributeNumber);
	foreach(lc, reference->name_calls)
		params = ra_reference_params((Node *) ((RaNameCall *) lfirst(lc))->listed->expr, params);
	foreach(lc, params)
	{
		int			paramid = lfirst_node(Param, lc)->paramid;

		if (label == 0 && ra_paramid_reference(paramid) >= RA_MAX_REFERENCES)
			label = ra_paramid_attno(paramid);
	}
	return label;
}

/* Set the expressions for a row's attributes and content, from all columns that can be read */
static void
describe_columns(const RaReference *reference, Relation rel, RaEntryReader *reader)
{
	StringInfo	object = makeStringInfo();
	StringInfo	ignored = makeStringInfo();
	int			n = 0;

	for (AttrNumber attno = 1; attno <= RelationGetNumberOfAttributes(rel); attno++)
	{
		Form_pg_attribute att = TupleDescAttr(RelationGetDescr(rel), attno - 1);
		char	   *key = quote_literal_cstr(NameStr(att->attname));

		if (readable_column(reference, NameStr(att->attname)) == 0)
			continue;
		if (n++ > 0)
			appendStringInfoString(object, n % MEMBERS_PER_CALL == 1 ?
								   ") || jsonb_build_object(" : ", ");
		appendStringInfo(object, "%s, %s", key, value_sql(reference, attno));
		if (!bms_is_member(attno, reader->columns) && records_loading(rel, attno))
			appendStringInfo(ignored, " - %s", key);
	}
	reader->attributes = psprintf("jsonb_strip_nulls(jsonb_build_object(%s))", object->data);
	reader->content = psprintf("(%s%s)::text COLLATE \"C\"", reader->attributes, ignored->data);
}

/* Does a column tell when or how the row was loaded, like a serial number or a default of now()? */
static bool
records_loading(Relation rel, AttrNumber attno)
{
	const char *name = NameStr(TupleDescAttr(RelationGetDescr(rel), attno - 1)->attname);

	return strcmp(name, "listed_at") == 0 || strcmp(name, "edition") == 0 || strcmp(name, "rare_words") == 0 ||
		(!TupleDescAttr(RelationGetDescr(rel), attno - 1)->attgenerated &&
		 contain_mutable_functions(build_column_default(rel, attno)));
}

/* Return the number of a column, or 0 if there is none that the reference's owner may read */
static AttrNumber
readable_column(const RaReference *reference, const char *name)
{
	AttrNumber	attno = get_attnum(reference->relid, name);

	return attno > 0 && ra_may_read_column(reference->relid, attno, reference->owner) ? attno : 0;
}

/*
 * Return SQL for a column's value, or NULL for number 0.  A value of a user's type becomes text,
 * because the type's casts and operators must not run with the privileges of the reference's owner.
 */
static char *
value_sql(const RaReference *reference, AttrNumber attno)
{
	char	   *column;

	if (attno == 0)
		return NULL;
	column = quote_qualified_identifier(reference->name,
										get_attname(reference->relid, attno, false));
	return getBaseType(get_atttype(reference->relid, attno)) < FirstNormalObjectId ? column :
		psprintf("NULLIF(format('%%s', %s), '')", column);
}

char *
ra_reference_event_name(RaFeatureSet *fs, RaReference *reference)
{
	StringInfo	all = makeStringInfo();
	List	   *operands = NIL;
	int			length = 0;
	RaIdentity	caller;
	ListCell   *lc;

	ra_owner_become(reference->owner, &caller);
	reference->candidate = reference->row;
	foreach(lc, reference->name_calls)
	{
		ExprState  *operand = ((RaNameCall *) lfirst(lc))->event;
		bool		isnull;
		Datum		name;

		if (list_member(operands, operand->expr))
			continue;

		/* an empty value keeps its place, so that a payee is not taken for a payer */
		appendStringInfoString(all, operands != NIL ? " / " : "");
		operands = lappend(operands, operand->expr);
		name = ExecEvalExpr(operand, fs->econtext, &isnull);
		if (isnull || *TextDatumGetCString(name) == '\0')
			continue;
		appendStringInfoString(all, TextDatumGetCString(name));
		length = all->len;
	}
	ra_unbecome(&caller);
	return pnstrdup(all->data, length);
}

RaEntries *
ra_reference_entries(RaFeatureSet *fs, RaReference *reference, int limit)
{
	Reading		reading = {fs, reference, get_reader(fs, reference), limit};
	RaEntryReader *reader = reading.reader;
	RaIdentity	caller;

	if (reference->entries != NULL)
		return reference->entries;
	MemoryContextReset(reader->cxt);
	ra_owner_become(reference->owner, &caller);
	ra_budget_relax();
	PG_TRY();
	{
		ra_reference_query_all(fs, reference, psprintf("%s, %s, %s", reader->labels,
													   reader->attributes, reader->content),
							   take_match, &reading);
		if (reader->grouped)
			read_versions(&reading, take_version);
	}
	PG_FINALLY();
	{
		ra_budget_restore();
	}
	PG_END_TRY();
	ra_unbecome(&caller);
	reference->entries = MemoryContextAlloc(reader->cxt, sizeof(RaEntries));
	*reference->entries = reading.result;
	return reference->entries;
}

/*
 * Add a matching row to its entry.  The slot's last columns are list, entry, attributes and
 * content.
 */
static bool
take_match(TupleTableSlot *slot, void *arg)
{
	Reading    *reading = arg;
	int			last = slot->tts_tupleDescriptor->natts;
	char	   *list = slot_text(slot, last - 3);
	char	   *label = slot_text(slot, last - 2);
	char	   *content = slot_text(slot, last);
	uint64		hash = hash_bytes_extended((unsigned char *) content, (int) strlen(content), 0);
	RaEntry    *entry = NULL;
	const RaReferenceRow *row;
	ListCell   *lc;

	foreach(lc, reading->result.entries)
	{
		RaEntry    *other = lfirst(lc);

		if (reading->reader->grouped && label != NULL ?
			same_text(other->entry, label) && same_text(other->list, list) :
			same_text(other->content, content))
			entry = other;
	}
	if (entry == NULL && list_length(reading->result.entries) == reading->limit)
	{
		reading->result.omitted++;
		reading->result.omitted_hash += hash;
		return true;
	}

	MemoryContextSwitchTo(reading->reader->cxt);
	row = ra_reference_row(reading->reference, slot, CurrentMemoryContext);
	if (entry == NULL)
	{
		entry = palloc(sizeof(RaEntry));
		*entry = (RaEntry) {slot_text(slot, last - 3), slot_text(slot, last - 2), .row = row};
		reading->result.entries = lappend(reading->result.entries, entry);
	}
	if (take_name(reading, row, entry) || entry->nrows == 0)
	{
		entry->attributes = DatumGetJsonbPCopy(slot->tts_values[last - 2]);
		entry->content = pstrdup(content);
		entry->version = ra_digest(content);
	}
	entry->nrows++;
	entry->hash += hash;
	return true;
}

/* Give the entry the row's name, and return true, if that scores better than its names so far */
static bool
take_name(Reading *reading, const RaReferenceRow *row, RaEntry *entry)
{
	ExprContext *econtext = reading->fs->econtext;
	bool		better = false;
	ListCell   *lc;

	reading->reference->candidate = row;
	foreach(lc, reading->reference->name_calls)
	{
		const RaNameCall *call = lfirst(lc);
		RaNameMethod method = call->in_text ? RA_NAME_IN_TEXT : RA_NAME_V3;
		bool		isnull = false;
		Datum		score = call->score != NULL ? ExecEvalExpr(call->score, econtext, &isnull) :
			Float8GetDatum(1);
		Datum		listed;

		if (isnull || (entry->name != NULL && DatumGetFloat8(score) <= entry->score))
			continue;
		if (call->version != NULL)
			method = ra_name_method(DatumGetInt32(ExecEvalExpr(call->version, econtext, &isnull)));
		listed = ExecEvalExpr(call->listed, econtext, &isnull);
		if (isnull)
			continue;
		entry->name = TextDatumGetCString(listed);
		entry->explanation = call->score == NULL ? "exact match" :
			ra_name_explain(ExecEvalExpr(call->event, econtext, &isnull), listed, method,
							&entry->score);
		entry->score = DatumGetFloat8(score);
		better = true;
	}
	return better;
}

/*
 * Pass the list, entry and whole content of the entries in reading->result to a function.  It is
 * one query, so that a table without an index on "entry" is scanned only once.
 */
static void
read_versions(Reading *reading, RaReferenceReceiver receive)
{
	const RaEntryReader *reader = reading->reader;
	StringInfo	tail = makeStringInfo();
	StringInfo	lists = makeStringInfo();
	bool		by_list = reader->list != NULL;
	ListCell   *lc;

	foreach(lc, reading->result.entries)
	{
		const RaEntry *entry = lfirst(lc);

		if (entry->entry == NULL)
			continue;
		by_list &= entry->list != NULL;
		if (by_list)
			appendStringInfo(lists, ", %s", quote_literal_cstr(entry->list));
		appendStringInfo(tail, ", %s", quote_literal_cstr(entry->entry));
	}
	if (tail->len == 0)
		return;
	ra_reference_select(reading->reference,
						psprintf("%s, string_agg(DISTINCT %s, '' ORDER BY %s)", reader->labels,
								 reader->content, reader->content),
						psprintf("WHERE %s IN (%s) AND %s AND %s IS NULL GROUP BY 1, 2, %s",
								 reader->entry, tail->data + 1,
								 by_list ? psprintf("%s IN (%s)", reader->list, lists->data + 1) :
								 "true", reader->delisted_at ? reader->delisted_at : "NULL",
								 reader->grouped ? "2" : reader->content),
						receive, reading);
}

/*
 * Set an entry's version from its whole content.  If that lacks the row that has matched, the row
 * is delisted or has just changed, and its own digest remains.
 */
static bool
take_version(TupleTableSlot *slot, void *arg)
{
	Reading    *reading = arg;
	char	   *list = slot_text(slot, 1);
	char	   *label = slot_text(slot, 2);
	char	   *content = slot_text(slot, 3);
	ListCell   *lc;

	foreach(lc, reading->result.entries)
	{
		RaEntry    *entry = lfirst(lc);

		if (same_text(entry->entry, label) && same_text(entry->list, list) &&
			strstr(content, entry->content) != NULL)
			entry->version = MemoryContextStrdup(reading->reader->cxt, ra_digest(content));
	}
	return true;
}

bool
ra_reference_has_entry(RaFeatureSet *fs, RaReference *reference, const RaEntry *entry)
{
	Reading		reading = {fs, reference, get_reader(fs, reference)};
	RaIdentity	caller;

	reading.result.entries = list_make1(unconstify(RaEntry *, entry));
	ra_owner_become(reference->owner, &caller);
	read_versions(&reading, compare_version);
	ra_unbecome(&caller);
	return reading.found;
}

/* Receiver: set reading->found if the digest of an entry's content equals the version being looked for */
static bool
compare_version(TupleTableSlot *slot, void *arg)
{
	Reading    *reading = arg;
	const RaEntry *entry = linitial(reading->result.entries);

	reading->found |= strcmp(ra_digest(slot_text(slot, 3)), entry->version) == 0;
	return true;
}

/* Return a column of type text as a string, or NULL */
static char *
slot_text(TupleTableSlot *slot, int attno)
{
	bool		isnull;
	Datum		value = slot_getattr(slot, attno, &isnull);

	return isnull ? NULL : TextDatumGetCString(value);
}

char *
ra_digest(const char *text)
{
	Datum		digest = DirectFunctionCall1(sha256_bytea, CStringGetTextDatum(text));
	char	   *hex = palloc0(33);

	(void) hex_encode(VARDATA_ANY(DatumGetPointer(digest)), 16, hex);
	return hex;
}
