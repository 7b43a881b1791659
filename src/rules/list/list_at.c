/*
 * list_at.c
 *	  Point-in-time lookups in lists, for backtests.
 *
 * Cards are added to a list because of frauds.  A backtest that checked old events against today's
 * list would credit the rule with knowledge that was not available at the time.
 *
 * While a time is set, in_list() calls this file.  Each list is read once, with all versions of its
 * entries (see sql/install/lists/list_history.sql), into an array sorted by value.  The array is
 * kept until the backtest ends.  For the first value that is looked up, only its own current entry
 * is read, because the explanation of one event needs no more.  Tables are read as in list.c.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/skey.h"
#include "access/table.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_type.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/timestamp.h"

#include "base/extension.h"
#include "base/guc.h"
#include "features/eval/budget.h"
#include "rules/list/list.h"
#include "rules/list/list_at.h"

/* columns of risk_alert.list_entry, list_past and list_past_since */
#define Anum_entry_list		1
#define Anum_past_list		1
#define Anum_any_value		2
#define Anum_any_expires	3
#define Anum_any_added_at	6
#define Anum_past_ended_at	7
#define Anum_since			1

/* A value, and a period [from, until) during which it was on the list */
typedef struct Version
{
	const text *value;
	TimestampTz from;
	TimestampTz until;
} Version;

typedef struct PastList
{
	struct PastList *next;
	char	   *name;
	bool		exists;			/* true if the list exists now, or has had entries in the past */
	bool		doubtful;		/* true if a lookup depended on the event's exact time of arrival */
	bool		unconfirmed;	/* true if that happened for an event whose time of arrival is unknown */
	text	   *only;			/* the one value whose versions are complete; NULL if all are */
	Version    *versions;		/* all versions of the list's entries, sorted by value */
	Size		n;				/* number of versions */
	Size		room;			/* allocated length of "versions" */
} PastList;

static bool is_set = false;
static TimestampTz at;

/* The period in which the event really arrived; "at" is an estimate within it */
static TimestampTz earliest;
static TimestampTz latest;
static bool is_unknown;

/* The loaded lists are allocated in cxt */
static MemoryContext cxt = NULL;
static MemoryContextCallback callback;
static PastList *lists = NULL;

static void forget(void *arg);
static PastList *find_list(const char *name, int name_len, const char *value, int len);
static void load_list(PastList *list);
static bool was_listed(PastList *list, const Version *version);
static int	compare(const text *value, const char *other, int len);

void
ra_lists_at(TimestampTz time)
{
	is_set = !ra_backtest_present_lists;
	at = earliest = latest = time;
	is_unknown = false;
}

void
ra_lists_between(TimestampTz from, TimestampTz to, bool unknown)
{
	earliest = from;
	latest = to;
	is_unknown = unknown;
}

List *
ra_lists_in_doubt(bool all)
{
	List	   *names = NIL;

	for (const PastList *list = lists; list != NULL; list = list->next)
	{
		if (all ? list->doubtful : list->unconfirmed)
			names = lcons(list->name, names);
	}
	return names;
}

void
ra_lists_now(void)
{
	is_set = false;
}

void
ra_lists_forget_past(void)
{
	if (cxt != NULL)
		MemoryContextDelete(cxt);
}

TimestampTz
ra_lists_time(void)
{
	return is_set ? at : GetCurrentTimestamp();
}

bool
ra_lists_are_past(void)
{
	return is_set;
}

/* Return the history of the named list, after loading what the lookup of this value needs */
static PastList *
find_list(const char *name, int name_len, const char *value, int len)
{
	PastList   *list;
	PastList   *known;
	MemoryContext old;

	if (cxt == NULL)
	{
		cxt = AllocSetContextCreate(TopTransactionContext, "risk_alert past lists",
									ALLOCSET_DEFAULT_SIZES);
		callback.func = forget;
		MemoryContextRegisterResetCallback(cxt, &callback);
	}
	for (known = lists; known != NULL; known = known->next)
	{
		if (strncmp(known->name, name, name_len) == 0 && known->name[name_len] == '\0')
			break;
	}
	if (known != NULL && (known->only == NULL || compare(known->only, value, len) == 0))
		return known;

	/* load into a new struct, so that an error leaves the known one as it was */
	old = MemoryContextSwitchTo(cxt);
	list = palloc0(sizeof(PastList));
	list->name = pnstrdup(name, name_len);
	list->only = known == NULL ? cstring_to_text_with_len(value, len) : NULL;
	MemoryContextSwitchTo(old);

	/* do not charge the loading time to the rule that first needs the list */
	ra_budget_pause();
	PG_TRY();
	{
		load_list(list);
	}
	PG_FINALLY();
	{
		ra_budget_resume();
	}
	PG_END_TRY();

	if (known == NULL)
	{
		list->next = lists;
		return lists = list;
	}
	known->only = NULL;
	known->versions = list->versions;
	known->n = list->n;
	return known;
}

bool
ra_list_had(const char *name, int name_len, const char *value, int len)
{
	PastList   *list = find_list(name, name_len, value, len);
	Size		low = 0;
	Size		high;
	bool		listed = false;

	if (!list->exists)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("list \"%s\" does not exist", list->name),
				 errhint("Create it with risk_alert.create_list().")));

	/* find the first version of the value by binary search */
	high = list->n;
	while (low < high)
	{
		Size		middle = low + (high - low) / 2;

		if (compare(list->versions[middle].value, value, len) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	for (; low < list->n && compare(list->versions[low].value, value, len) == 0; low++)
		listed |= was_listed(list, &list->versions[low]);
	return listed;
}

/*
 * Was this version on the list at the time "at"?  Marks the list as doubtful if the version began or ended within
 * the period in which the event may have arrived.
 */
static bool
was_listed(PastList *list, const Version *version)
{
	if ((version->from > earliest && version->from <= latest) ||
		(version->until > earliest && version->until <= latest))
	{
		list->doubtful = true;
		list->unconfirmed |= is_unknown;
	}
	return version->from <= at && at < version->until;
}

/* Reset callback of cxt: forget the loaded lists */
static void
forget(void *arg)
{
	cxt = NULL;
	lists = NULL;
}

static int
compare(const text *value, const char *other, int len)
{
	int			own = VARSIZE_ANY_EXHDR(value);
	int			result = memcmp(VARDATA_ANY(value), other, Min(own, len));

	return result != 0 ? result : own - len;
}

static int
compare_versions(const void *a, const void *b)
{
	const text *other = ((const Version *) b)->value;

	return compare(((const Version *) a)->value, VARDATA_ANY(other), VARSIZE_ANY_EXHDR(other));
}

/* Return a timestamptz column of a tuple, with infinity for NULL */
static TimestampTz
time_of(HeapTuple tuple, TupleDesc desc, int column)
{
	bool		isnull;
	Datum		time = heap_getattr(tuple, column, desc, &isnull);

	return isnull ? DT_NOEND : DatumGetTimestampTz(time);
}

/* Return when the recording of history began.  Older entries count as always having existed. */
static TimestampTz
noted_since(void)
{
	Relation	rel = table_open(ra_extension_relid("list_past_since"), AccessShareLock);
	SysScanDesc scan = systable_beginscan(rel, InvalidOid, false, NULL, 0, NULL);
	TimestampTz since = DT_NOEND;
	HeapTuple	tuple;

	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
		since = Min(since, time_of(tuple, RelationGetDescr(rel), Anum_since));
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return since;
}

/* Append the versions that the scan keys select from one table */
static void
read_versions(PastList *list, const char *table, Oid index, int nkeys, ScanKey keys,
			  bool ended, TimestampTz since)
{
	Relation	rel = table_open(ra_extension_relid(table), AccessShareLock);
	TupleDesc	desc = RelationGetDescr(rel);
	SysScanDesc scan = systable_beginscan(rel, index, OidIsValid(index), NULL, nkeys, keys);
	HeapTuple	tuple;

	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		TimestampTz from = time_of(tuple, desc, Anum_any_added_at);
		TimestampTz until = time_of(tuple, desc, Anum_any_expires);
		bool		isnull;

		if (from > until)
			continue;

		/*
		 * The transaction that removed the value may be the one that added it, or have begun
		 * earlier.  Such a version matches at no time, but is kept so that was_listed() can mark the list as doubtful.
		 */
		if (ended)
			until = Min(until, time_of(tuple, desc, Anum_past_ended_at));
		if (list->n == list->room)
		{
			list->room = list->room == 0 ? 64 : 2 * list->room;
			list->versions = list->versions == NULL ? palloc(list->room * sizeof(Version)) :
				repalloc_huge(list->versions, list->room * sizeof(Version));
		}
		list->versions[list->n++] = (Version) {
			.value = DatumGetTextPCopy(heap_getattr(tuple, Anum_any_value, desc, &isnull)),
			.from = from < since ? DT_NOBEGIN : from,
			.until = until
		};
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
}

/* Read the current and past entries of a list */
static void
load_list(PastList *list)
{
	MemoryContext old = MemoryContextSwitchTo(cxt);
	TimestampTz since = noted_since();
	int32		list_id = ra_list_id(list->name, strlen(list->name));
	ScanKeyData keys[2];

	if (list_id != 0)
	{
		ScanKeyInit(&keys[0], Anum_entry_list, BTEqualStrategyNumber, F_INT4EQ,
					Int32GetDatum(list_id));
		ScanKeyEntryInitialize(&keys[1], 0, Anum_any_value, BTEqualStrategyNumber, InvalidOid,
							   DEFAULT_COLLATION_OID, F_TEXTEQ, PointerGetDatum(list->only));
		read_versions(list, "list_entry", ra_extension_relid("list_entry_pkey"),
					  list->only != NULL ? 2 : 1, keys, false, since);
	}
	ScanKeyInit(&keys[0], Anum_past_list, BTEqualStrategyNumber, F_TEXTEQ,
				CStringGetTextDatum(list->name));
	read_versions(list, "list_past", InvalidOid, 1, keys, true, since);
	list->exists = list_id != 0 || list->n > 0;
	qsort(list->versions, list->n, sizeof(Version), compare_versions);
	MemoryContextSwitchTo(old);
}
