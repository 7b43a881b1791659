/*
 * list.c
 *	  Named lists of values, for conditions: in_list(list, value).
 *
 * A process keeps each list that it uses as a hash table of the values' bytes,
 * read from risk_alert.list_entry when first needed.  Any change of the lists'
 * tables fires a statement trigger (_config_changed()) that invalidates the relcache
 * entry of the table's primary key everywhere, at commit, and in its own session at once.
 * That raises our generation number, and the next look-up brings the lists up to date before it
 * uses one.  Nothing is in use then: look-ups do not nest, and the call sites compare
 * generations before they follow pointers.
 *
 * What has changed is told by risk_alert.list_change, where triggers note each changed value,
 * or that a list has to be read anew.  We remember which transactions had ended when we read it
 * last, and look up again the values that others have changed since.  Changes of our own
 * transaction may be rolled back, and then nothing tells of them any more: these values are
 * looked up once more when the latest of these changes is no longer there.
 *
 * A value is compared as its type compares (list_type.c).  It is looked up by its usual text, and
 * by the other spellings that the list has for it (list_spellings.c).
 *
 * Tables are read with the catalog snapshot, which shows what is committed now
 * and what the own transaction has done, whatever its isolation level; and by
 * scans that ask for nobody's rights, so that a rule's owner needs none on the tables.
 *
 * No look-up reads more than RA_LIST_BATCH entries, and a later one continues.  Until all are read,
 * values are looked up in the table's index.  Changes are applied to a partial list as to others.
 *
 * A list that is too long to be kept by every process is looked up in the
 * table's index for each value; and so is one that was too long, until all lists are read anew.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/relscan.h"
#include "access/skey.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/pg_type.h"
#include "commands/trigger.h"
#include "common/hashfn.h"
#include "fmgr.h"
#include "nodes/nodeFuncs.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"
#include "utils/xid8.h"

#include "base/compat.h"
#include "base/extension.h"
#include "base/invalidate.h"
#include "capture/later_changes.h"
#include "capture/xidset.h"
#include "features/eval/budget.h"
#include "rules/list/list.h"
#include "rules/list/list_scan.h"
#include "rules/list/list_spellings.h"
#include "rules/load/catalog/config.h"
#include "runtime/announce.h"

/* longer lists are not kept in memory */
#define LIST_MAX_ENTRIES	100000
#define LIST_MAX_BYTES		((Size) 16 * 1024 * 1024)

/* So many look-ups in the index cost about as much as reading RA_LIST_BATCH entries */
#define LOOKUPS_PER_BATCH	64

/* columns of risk_alert.list and risk_alert.list_entry */
#define Anum_list_id		1
#define Anum_list_name		2
#define Anum_entry_list		1
#define Anum_entry_value	2
#define Anum_entry_expires	3

/* columns of risk_alert.list_change */
#define Anum_change_id		1
#define Anum_change_xid		2
#define Anum_change_list	3
#define Anum_change_value	4

/*
 * A value.  Most are short, and lie in the entry itself: a look-up in a long list
 * takes one cache miss instead of two.
 */
#define KEY_INLINE	22
#define KEY_LONG	255			/* len says: elsewhere */

typedef struct ListKey
{
	uint8		len;
	char		data[KEY_INLINE];	/* or a LongValue, unaligned */
} ListKey;

typedef struct LongValue
{
	const char *data;
	uint32		len;
} LongValue;

typedef struct ListEntry
{
	ListKey		key;
	char		status;
	TimestampTz expires;		/* DT_NOEND: never */
} ListEntry;

static ListKey make_key(const char *value, uint32 len);
static uint32 key_hash(const ListKey *key);
static bool key_equal(const ListKey *a, const ListKey *b);

#define SH_PREFIX entries
#define SH_ELEMENT_TYPE ListEntry
#define SH_KEY_TYPE ListKey
#define SH_KEY key
#define SH_HASH_KEY(tb, k) key_hash(&(k))
#define SH_EQUAL(tb, a, b) key_equal(&(a), &(b))
#define SH_SCOPE static inline
#define SH_DECLARE
#define SH_DEFINE
#include "lib/simplehash.h"

typedef struct RaList
{
	struct RaList *next;
	MemoryContext cxt;			/* all of it */
	int32		list_id;
	char	   *name;
	entries_hash *entries;		/* NULL: too long, see the table */
	MemoryContext entries_cxt;	/* holds entries and their long values */
	RaListProgress progress;	/* of reading them */
	uint32		lookups;		/* while they are not all read */
	Size		bytes;			/* of its values */
	bool		ours;			/* read while our transaction had changed lists */
	List	   *spellings;		/* an RaSpellings for each type that needs one */
} RaList;

/* A row of risk_alert.list_change */
typedef struct Change
{
	int64		id;
	uint64		xid;
	int32		list_id;		/* 0: any list */
	text	   *value;			/* NULL: all of them */
} Change;

/* What a call of in_list() in an expression remembers */
typedef struct CallSite
{
	uint64		generation;		/* of list; 0: none yet */
	RaList	   *list;
	RaSpellings *spellings;		/* of list, if type.by_value */
	RaListType	type;			/* of the value */
} CallSite;

/* Bumped by every invalidation; lists of another generation are to be brought up to date */
static uint64 generation = 1;

static RaList *lists = NULL;
static uint64 lists_generation = 0;
static MemoryContext lists_cxt = NULL;

/* Which changes we know of, and which of them may be rolled back; in a context of their own */
static MemoryContext seen_cxt = NULL;
static RaXidSet *seen = NULL;
static List *ours = NIL;

/* whose invalidations concern us */
static Oid	list_relid = InvalidOid;
static Oid	list_index = InvalidOid;
static Oid	entry_relid = InvalidOid;

/* index of list_entry by list and value */
static Oid	entry_index = InvalidOid;

PG_FUNCTION_INFO_V1(ra_in_list);
PG_FUNCTION_INFO_V1(ra_in_list_any);
PG_FUNCTION_INFO_V1(ra_list_spellings);
PG_FUNCTION_INFO_V1(ra_config_changed);

static CallSite *call_site(FunctionCallInfo fcinfo, bool takes_text);
static Oid	uncast_type(Node *argument);
static bool look_up(CallSite *site, text *name, Datum value);
static bool is_listed(const RaList *list, text *name, const char *value, int len);
static RaList *site_list(CallSite *site, text *name);
static RaSpellings *get_spellings(RaList *list, const RaListType *type);
static RaList *list_get(const char *name, int len);
static RaList *list_find(const char *name, int len);
static void catch_up(void);
static List *read_changes(Snapshot snapshot, List **uncommitted);
static const Change *latest_standing(List *changes);
static void apply_change(const Change *change, Snapshot snapshot);
static void check_names(Snapshot snapshot);
static void list_forget(RaList *list);
static bool list_put(RaList *list, HeapTuple tuple, TupleDesc desc);
static RaList *list_create(const char *name, int len);
static void list_load(RaList *list);
static bool list_contains(const RaList *list, const char *value, int len);
static bool list_contains_on_disk(const RaList *list, const char *value, int len);
static void list_invalidate(Oid relid);

/*
 * risk_alert.in_list(list text, value text)
 */
Datum
ra_in_list(PG_FUNCTION_ARGS)
{
	if (PG_ARGISNULL(0) || PG_ARGISNULL(1))
		PG_RETURN_NULL();
	PG_RETURN_BOOL(look_up(call_site(fcinfo, true), PG_GETARG_TEXT_PP(0), PG_GETARG_DATUM(1)));
}

/*
 * risk_alert.in_list(list text, value anyelement)
 */
Datum
ra_in_list_any(PG_FUNCTION_ARGS)
{
	if (PG_ARGISNULL(0) || PG_ARGISNULL(1))
		PG_RETURN_NULL();
	PG_RETURN_BOOL(look_up(call_site(fcinfo, false), PG_GETARG_TEXT_PP(0), PG_GETARG_DATUM(1)));
}

/*
 * risk_alert_internal._list_spellings(list text, value text, type oid, collation oid): spellings of
 * the value, including all that the list has
 */
Datum
ra_list_spellings(PG_FUNCTION_ARGS)
{
	char	   *entry = text_to_cstring(PG_GETARG_TEXT_PP(1));
	ArrayBuildState *result = accumArrayResult(NULL, PG_GETARG_DATUM(1), false, TEXTOID,
											   CurrentMemoryContext);
	CallSite	site = {0};
	Datum		value;
	bool		valid = false;

	ra_list_type_init(&site.type, PG_GETARG_OID(2), PG_GETARG_OID(3), CurrentMemoryContext);
	if (site.type.by_value)
		ra_list_type_parse_all(&site.type, 1, &entry, &value, &valid);
	if (valid)
	{
		List	   *spellings;
		ListCell   *lc;
		char		buf[RA_LIST_TEXT_BUFFER];
		int			len;

		(void) site_list(&site, PG_GETARG_TEXT_PP(0));
		spellings = ra_spellings_find(site.spellings, value, false);
		if (site.type.by_text)
		{
			const char *usual = ra_list_type_text(&site.type, value, buf, &len);

			spellings = lappend(spellings, pnstrdup(usual, len));
		}
		foreach(lc, spellings)
			accumArrayResult(result, CStringGetTextDatum(lfirst(lc)), false, TEXTOID,
							 CurrentMemoryContext);
	}
	return makeArrayResult(result, CurrentMemoryContext);
}

/*
 * risk_alert_internal._config_changed(): trigger for each statement that changes a table
 * which processes keep a copy of
 */
Datum
ra_config_changed(PG_FUNCTION_ARGS)
{
	Oid			index;

	if (!CALLED_AS_TRIGGER(fcinfo))
		ereport(ERROR,
				(errcode(ERRCODE_E_R_I_E_TRIGGER_PROTOCOL_VIOLATED),
				 errmsg("function \"%s\" must be called as a trigger",
						"risk_alert_internal._config_changed")));
	ra_announce_change();
	ra_later_changes_report(InvalidOid);

	/* that of the table would have each statement about it planned anew */
	index = ra_primary_key_index(((TriggerData *) fcinfo->context)->tg_relation);
	if (OidIsValid(index))
		CacheInvalidateRelcacheByRelid(index);
	else
		CacheInvalidateRelcache(((TriggerData *) fcinfo->context)->tg_relation);
	return PointerGetDatum(NULL);
}

/* "takes_text" is true for in_list(text, text), whose argument the parser may have cast */
static CallSite *
call_site(FunctionCallInfo fcinfo, bool takes_text)
{
	FmgrInfo   *function = fcinfo->flinfo;
	CallSite   *site = function->fn_extra;
	Node	   *argument;

	if (site != NULL)
		return site;
	if (function->fn_expr != NULL && IsA(function->fn_expr, FuncExpr))
		argument = lsecond(((FuncExpr *) function->fn_expr)->args);
	else if (function->fn_expr != NULL && IsA(function->fn_expr, OpExpr))
		argument = lsecond(((OpExpr *) function->fn_expr)->args);
	else
		elog(ERROR, "could not determine the type of in_list()'s second argument");
	site = MemoryContextAllocZero(function->fn_mcxt, sizeof(CallSite));
	ra_list_type_init(&site->type, takes_text ? uncast_type(argument) : exprType(argument),
					  exprCollation(argument), function->fn_mcxt);
	function->fn_extra = site;
	return site;
}

/*
 * Return the type that a string had before it was cast to text, or else the argument's type.
 *
 * The parser resolves a call with citext or char(n) to in_list(text, text).  A dump prints the cast
 * that it adds, so an explicit one must mean the same, or views would change with a restore.  Rules
 * call in_list(text, anyelement) for such types, see rules/parse/list_calls.c.
 */
static Oid
uncast_type(Node *argument)
{
	Oid			type = exprType(argument);
	Oid			original;
	char		category;
	bool		preferred;

	if (type != TEXTOID)
		return type;
	while (IsA(argument, RelabelType))
		argument = (Node *) ((RelabelType *) argument)->arg;
	if (IsA(argument, FuncExpr) && ((FuncExpr *) argument)->funcid == F_TEXT_BPCHAR)
		return BPCHAROID;
	original = exprType(argument);
	get_type_category_preferred(original, &category, &preferred);
	return category == TYPCATEGORY_STRING ? original : type;
}

static bool
look_up(CallSite *site, text *name, Datum value)
{
	RaList	   *list = ra_lists_are_past() ? NULL : site_list(site, name);
	List	   *spellings;
	ListCell   *lc;

	if (site->type.by_text)
	{
		char		buf[RA_LIST_TEXT_BUFFER];
		int			len;
		const char *usual = ra_list_type_text(&site->type, value, buf, &len);

		if (is_listed(list, name, usual, len))
			return true;
	}
	else if (list == NULL)
		(void) is_listed(list, name, "", 0);	/* raises an error if there is no such list */
	if (!site->type.by_value)
		return false;

	spellings = ra_spellings_find(list != NULL ? site->spellings :
								  ra_spellings_with_history(name, &site->type), value, true);
	foreach(lc, spellings)
	{
		if (is_listed(list, name, lfirst(lc), strlen(lfirst(lc))))
			return true;
	}
	return false;
}

/* Does the list have exactly this text?  "list" is NULL in a backtest. */
static bool
is_listed(const RaList *list, text *name, const char *value, int len)
{
	if (list == NULL)
		return ra_list_had(VARDATA_ANY(name), VARSIZE_ANY_EXHDR(name), value, len);
	return list_contains(list, value, len);
}

/* The list of that name; usually the one of the call before */
static RaList *
site_list(CallSite *site, text *name)
{
	const char *data = VARDATA_ANY(name);
	int			len = VARSIZE_ANY_EXHDR(name);

	if (site->generation != generation || !site->list->progress.done ||
		strncmp(site->list->name, data, len) != 0 || site->list->name[len] != '\0')
	{
		site->generation = 0;
		site->list = list_get(data, len);
		if (site->type.by_value)
			site->spellings = get_spellings(site->list, &site->type);
		site->generation = lists_generation;
	}
	return site->list;
}

/* Return the list's up-to-date index for the type, without charging the time to the rule */
static RaSpellings *
get_spellings(RaList *list, const RaListType *type)
{
	RaSpellings *volatile spellings;

	ra_budget_pause();
	PG_TRY();
	{
		spellings = ra_spellings_get(&list->spellings, list->cxt, list->list_id, type);
	}
	PG_FINALLY();
	{
		ra_budget_resume();
	}
	PG_END_TRY();
	return spellings;
}

static RaList *
list_get(const char *name, int len)
{
	static bool registered = false;
	RaList	   *volatile list;

	if (!registered)
	{
		ra_on_relcache(list_invalidate);
		lists_cxt = AllocSetContextCreate(TopMemoryContext, "risk_alert lists",
										  ALLOCSET_DEFAULT_SIZES);
		registered = true;
	}

	list = lists_generation == generation ? list_find(name, len) : NULL;
	if (list != NULL && list->progress.done)
		return list;

	/* it is not the time of the rule that is the first to need it */
	ra_budget_pause();
	PG_TRY();
	{
		if (lists_generation != generation)
			catch_up();
		list = list_find(name, len);
		if (list == NULL)
			list = list_create(name, len);

		/*
		 * Should an invalidation arrive while we load, the number has changed at the
		 * next call, and what has changed is looked up again.
		 */
		if (!list->progress.done && list->lookups++ % LOOKUPS_PER_BATCH == 0)
			list_load(list);
	}
	PG_FINALLY();
	{
		ra_budget_resume();
	}
	PG_END_TRY();
	return list;
}

static RaList *
list_find(const char *name, int len)
{
	RaList	   *list = lists;

	while (list != NULL && (strncmp(list->name, name, len) != 0 || list->name[len] != '\0'))
		list = list->next;
	return list;
}

/*
 * Make of all lists what they are now.  After an error it is done again: each step may be
 * repeated.
 */
static void
catch_up(void)
{
	uint64		reached = generation;	/* what changes meanwhile makes us come again */
	MemoryContext cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert list changes",
											  ALLOCSET_SMALL_SIZES);
	Snapshot	snapshot = ra_config_snapshot();
	RaXidSet   *now = NULL;
	List	   *uncommitted = NIL;
	ListCell   *lc;

	/* on a standby, snapshots do not tell which transactions have ended */
	if (snapshot != NULL && !snapshot->takenDuringRecovery)
	{
		now = ra_xidset_from_snapshot(snapshot, cxt);
		if (TransactionIdIsValid(GetTopTransactionIdIfAny()))
			ra_xidset_exclude(now, U64FromFullTransactionId(GetTopFullTransactionId()), cxt);
	}
	if (seen == NULL || now == NULL || ra_extension_relid("list") != list_relid ||
		ra_extension_relid("list_entry") != entry_relid)
	{
		while (lists != NULL)
			list_forget(lists);
	}
	if (lists != NULL || (now != NULL && TransactionIdIsValid(GetTopTransactionIdIfAny())))
	{
		MemoryContext old = MemoryContextSwitchTo(cxt);
		List	   *changes = read_changes(snapshot, &uncommitted);
		const Change *applied = latest_standing(changes);

		if (lists != NULL)
			check_names(snapshot);
		if (applied == NULL)
		{
			for (RaList *list = lists, *next; list != NULL; list = next)
			{
				next = list->next;
				if (list->ours)
					list_forget(list);
			}
			foreach(lc, ours)
				apply_change(lfirst(lc), snapshot);
		}
		foreach(lc, changes)
		{
			const Change *change = lfirst(lc);

			if (applied == NULL || change->xid != applied->xid || change->id > applied->id)
				apply_change(change, snapshot);
		}
		MemoryContextSwitchTo(old);
	}
	if (snapshot != NULL)
		UnregisterSnapshot(snapshot);

	if (seen_cxt != NULL)
		MemoryContextDelete(seen_cxt);
	MemoryContextSetParent(cxt, TopMemoryContext);
	seen_cxt = cxt;
	seen = now;
	ours = uncommitted;
	lists_generation = reached;
}

/* What we have not seen; *uncommitted: what of it is our own transaction's */
static List *
read_changes(Snapshot snapshot, List **uncommitted)
{
	Oid			relid = ra_extension_relid("list_change");
	TransactionId own = GetTopTransactionIdIfAny();
	List	   *changes = NIL;
	Relation	rel;
	SysScanDesc scan;
	HeapTuple	tuple;

	if (!OidIsValid(relid))
		return list_make1(palloc0(sizeof(Change)));
	rel = table_open(relid, AccessShareLock);
	scan = systable_beginscan(rel, InvalidOid, false, snapshot, 0, NULL);
	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		TupleDesc	desc = RelationGetDescr(rel);
		bool		isnull;
		uint64		xid;
		Change	   *change;
		Datum		value;

		xid = U64FromFullTransactionId(DatumGetFullTransactionId(heap_getattr(tuple,
																			  Anum_change_xid,
																			   desc, &isnull)));
		if (seen != NULL && ra_xidset_ended(seen, xid))
			continue;
		change = palloc0(sizeof(Change));
		change->id = DatumGetInt64(heap_getattr(tuple, Anum_change_id, desc, &isnull));
		change->xid = xid;
		change->list_id = DatumGetInt32(heap_getattr(tuple, Anum_change_list, desc, &isnull));
		value = heap_getattr(tuple, Anum_change_value, desc, &isnull);
		if (!isnull)
			change->value = DatumGetTextPCopy(value);
		changes = lappend(changes, change);
		if (TransactionIdIsValid(own) &&
			xid == U64FromFullTransactionId(GetTopFullTransactionIdIfAny()))
			*uncommitted = lappend(*uncommitted, change);
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return changes;
}

/*
 * Return the latest of our own changes that were applied last time, if it is among "changes".  Then
 * none of them has been rolled back, since a rollback would have undone the latest one too.
 */
static const Change *
latest_standing(List *changes)
{
	const Change *latest = NULL;
	ListCell   *lc;

	foreach(lc, ours)
	{
		const Change *change = lfirst(lc);

		if (latest == NULL || change->id > latest->id)
			latest = change;
	}
	foreach(lc, changes)
	{
		const Change *change = lfirst(lc);

		if (latest != NULL && change->id == latest->id && change->xid == latest->xid)
			return change;
	}
	return NULL;
}

/* To find a value of a list in list_entry */
static void
entry_keys(ScanKeyData *keys, Relation rel, int32 list_id, text *value)
{
	ScanKeyInit(&keys[0], Anum_entry_list, BTEqualStrategyNumber, F_INT4EQ, Int32GetDatum(list_id));
	/* the index's order is its column's collation's */
	ScanKeyEntryInitialize(&keys[1], 0, Anum_entry_value, BTEqualStrategyNumber, InvalidOid,
						   TupleDescAttr(RelationGetDescr(rel), Anum_entry_value - 1)->attcollation,
						   F_TEXTEQ, PointerGetDatum(value));
}

static void
apply_change(const Change *change, Snapshot snapshot)
{
	for (RaList *list = lists, *next; list != NULL; list = next)
	{
		next = list->next;
		if (change->list_id != 0 && change->list_id != list->list_id)
			continue;
		if (change->value == NULL)
		{
			list_forget(list);
			continue;
		}
		ra_spellings_note(list->spellings, change->value);
		if (list->entries != NULL)
		{
			Relation	rel = table_open(entry_relid, AccessShareLock);
			ScanKeyData keys[2];
			SysScanDesc scan;
			HeapTuple	tuple;
			bool		fits = true;

			entry_keys(keys, rel, list->list_id, change->value);
			scan = systable_beginscan(rel, entry_index, OidIsValid(entry_index), snapshot, 2, keys);
			tuple = systable_getnext(scan);
			if (HeapTupleIsValid(tuple))
				fits = list_put(list, tuple, RelationGetDescr(rel));
			else
				entries_delete(list->entries, make_key(VARDATA_ANY(change->value),
													   VARSIZE_ANY_EXHDR(change->value)));
			systable_endscan(scan);
			table_close(rel, AccessShareLock);
			if (!fits)
				list_forget(list);	/* it is looked up in the table from now on */
		}
	}
}

/* Forget lists that are gone, or whose name another one has */
static void
check_names(Snapshot snapshot)
{
	Relation	rel = table_open(list_relid, AccessShareLock);
	SysScanDesc scan = systable_beginscan(rel, InvalidOid, false, snapshot, 0, NULL);
	List	   *found = NIL;
	HeapTuple	tuple;

	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		bool		isnull;
		int32		id = DatumGetInt32(heap_getattr(tuple, Anum_list_id, RelationGetDescr(rel),
													&isnull));
		char	   *name = TextDatumGetCString(heap_getattr(tuple, Anum_list_name,
															RelationGetDescr(rel), &isnull));

		for (RaList *list = lists; list != NULL; list = list->next)
		{
			if (list->list_id == id && strcmp(list->name, name) == 0)
				found = lappend(found, list);
		}
		pfree(name);
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);

	for (RaList *list = lists, *next; list != NULL; list = next)
	{
		next = list->next;
		if (!list_member_ptr(found, list))
			list_forget(list);
	}
}

static void
list_forget(RaList *list)
{
	RaList	  **link = &lists;

	while (*link != list)
		link = &(*link)->next;
	*link = list->next;
	MemoryContextDelete(list->cxt);
}

int32
ra_list_id(const char *name, int len)
{
	Relation	rel = table_open(ra_extension_relid("list"), AccessShareLock);
	/* lists are few: no index needed, and none of ours is ordered bytewise */
	SysScanDesc scan = systable_beginscan(rel, InvalidOid, false, NULL, 0, NULL);
	HeapTuple	tuple;
	int32		list_id = 0;

	while (list_id == 0 && HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		bool		isnull;
		text	   *t = DatumGetTextPP(heap_getattr(tuple, Anum_list_name, RelationGetDescr(rel),
													&isnull));

		if (VARSIZE_ANY_EXHDR(t) == len && memcmp(VARDATA_ANY(t), name, len) == 0)
			list_id = DatumGetInt32(heap_getattr(tuple, Anum_list_id, RelationGetDescr(rel), &isnull));
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return list_id;
}

/* Add an empty list of that name to our lists */
static RaList *
list_create(const char *name, int len)
{
	MemoryContext cxt;
	RaList	   *list;
	int32		list_id;

	/* the columns are as this library knows them */
	ra_check_version();

	list_relid = ra_extension_relid("list");
	list_index = ra_extension_relid("list_pkey");
	entry_relid = ra_extension_relid("list_entry");
	entry_index = ra_extension_relid("list_entry_pkey");
	if (!OidIsValid(list_relid) || !OidIsValid(entry_relid))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_TABLE),
				 errmsg("tables of extension \"%s\" are missing", RA_EXTENSION)));
	list_id = ra_list_id(name, len);
	if (list_id == 0)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("list \"%.*s\" does not exist", len, name),
				 errhint("Create it with risk_alert.create_list().")));

	cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert list", ALLOCSET_SMALL_SIZES);
	list = MemoryContextAllocZero(cxt, sizeof(RaList));
	list->cxt = cxt;
	list->list_id = list_id;
	list->name = memcpy(MemoryContextAllocZero(cxt, len + 1), name, len);
	list->entries_cxt = AllocSetContextCreate(cxt, "risk_alert list values", ALLOCSET_DEFAULT_SIZES);
	list->entries = entries_create(list->entries_cxt, 64, NULL);
	MemoryContextSetParent(cxt, lists_cxt);
	list->next = lists;
	lists = list;
	return list;
}

/* Read the list's next entries */
static void
list_load(RaList *list)
{
	Relation	rel;
	SysScanDesc scan;
	HeapTuple	tuple;
	bool		fits = true;
	bool		more = false;

	if (TransactionIdIsValid(GetTopTransactionIdIfAny()))
	{
		List	   *uncommitted = NIL;

		read_changes(NULL, &uncommitted);
		list->ours |= uncommitted != NIL;
	}

	rel = table_open(entry_relid, AccessShareLock);
	scan = ra_list_scan_begin(rel, "list_entry_pkey", list->list_id, &list->progress);
	for (int n = 1; fits && !more && HeapTupleIsValid(tuple = systable_getnext(scan)); n++)
	{
		fits = list_put(list, tuple, RelationGetDescr(rel));
		more = fits && n == RA_LIST_BATCH && scan->irel != NULL;
		if (more)
			ra_list_scan_save(scan, tuple, &list->progress, list->cxt);
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);

	if (!fits)
	{
		list->entries = NULL;
		MemoryContextDelete(list->entries_cxt);
	}
	list->progress.done = !more;
}

/* Put a row of list_entry into the list; false: the list is too long for that */
static bool
list_put(RaList *list, HeapTuple tuple, TupleDesc desc)
{
	bool		isnull;
	Datum		d = heap_getattr(tuple, Anum_entry_value, desc, &isnull);
	text	   *t = DatumGetTextPP(d);
	uint32		len = VARSIZE_ANY_EXHDR(t);
	const char *data = VARDATA_ANY(t);
	ListEntry  *entry = entries_lookup(list->entries, make_key(data, len));
	bool		found;

	if (entry == NULL)
	{
		list->bytes += len;
		if (list->entries->members >= LIST_MAX_ENTRIES || list->bytes > LIST_MAX_BYTES)
			return false;
		if (len > KEY_INLINE)
			data = memcpy(MemoryContextAlloc(list->entries_cxt, len), data, len);
		entry = entries_insert(list->entries, make_key(data, len), &found);
	}
	if ((Pointer) t != DatumGetPointer(d))
		pfree(t);
	d = heap_getattr(tuple, Anum_entry_expires, desc, &isnull);
	entry->expires = isnull ? DT_NOEND : DatumGetTimestampTz(d);
	return true;
}

/* A key of that value, which has to stay where it is if it is a long one */
static ListKey
make_key(const char *value, uint32 len)
{
	ListKey		key;

	if (len <= KEY_INLINE)
	{
		key.len = len;
		memcpy(key.data, value, len);
	}
	else
	{
		LongValue	elsewhere = {value, len};

		key.len = KEY_LONG;
		memcpy(key.data, &elsewhere, sizeof(elsewhere));
	}
	return key;
}

static inline LongValue
key_value(const ListKey *key)
{
	LongValue	value = {key->data, key->len};

	if (key->len == KEY_LONG)
		memcpy(&value, key->data, sizeof(value));
	return value;
}

static uint32
key_hash(const ListKey *key)
{
	LongValue	value = key_value(key);

	return hash_bytes((const unsigned char *) value.data, value.len);
}

static bool
key_equal(const ListKey *a, const ListKey *b)
{
	LongValue	v;
	LongValue	w;

	if (a->len != b->len)
		return false;
	v = key_value(a);
	w = key_value(b);
	return v.len == w.len && memcmp(v.data, w.data, v.len) == 0;
}

static bool
list_contains(const RaList *list, const char *value, int len)
{
	ListEntry  *entry;

	if (list->entries == NULL || !list->progress.done)
	{
		volatile bool result = false;

		/* nor is it the rule's time that the disk needs */
		ra_budget_pause();
		PG_TRY();
		{
			result = list_contains_on_disk(list, value, len);
		}
		PG_FINALLY();
		{
			ra_budget_resume();
		}
		PG_END_TRY();
		return result;
	}
	entry = entries_lookup(list->entries, make_key(value, len));
	return entry != NULL && entry->expires > GetCurrentTransactionStartTimestamp();
}

static bool
list_contains_on_disk(const RaList *list, const char *value, int len)
{
	Relation	rel = table_open(entry_relid, AccessShareLock);
	text	   *t = cstring_to_text_with_len(value, len);
	ScanKeyData keys[2];
	SysScanDesc scan;
	HeapTuple	tuple;
	bool		result = false;

	entry_keys(keys, rel, list->list_id, t);
	scan = systable_beginscan(rel, entry_index, OidIsValid(entry_index), NULL, 2, keys);
	tuple = systable_getnext(scan);
	if (HeapTupleIsValid(tuple))
	{
		bool		isnull;
		Datum		d = heap_getattr(tuple, Anum_entry_expires, RelationGetDescr(rel), &isnull);

		result = isnull || DatumGetTimestampTz(d) > GetCurrentTransactionStartTimestamp();
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	pfree(t);
	return result;
}

static void
list_invalidate(Oid relid)
{
	if (relid == InvalidOid || relid == list_relid || relid == entry_relid ||
		relid == list_index || relid == entry_index)
		generation++;
}
