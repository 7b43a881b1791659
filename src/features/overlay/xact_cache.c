/*
 * xact_cache.c
 *	  Windows that a transaction caches locally for its own later rows.
 *
 * When a transaction stores thousands of payments of one account, each is scored with all earlier
 * ones, but the shared window gets them only after COMMIT.  So after a few rows the session reads
 * the entity's window from the table, keeps it in local memory, and appends each further row that
 * it stores.
 *
 * Rows that other sessions commit meanwhile are not appended.  Their changes and outdated ranges are counted
 * before they commit, and if that count has grown, the window is read again.  It is also read again after the
 * end of any transaction that had uncommitted changes when it was read.
 *
 * Uncommitted rows of others can count in several ways (open_rows.c), so an entity can have several
 * windows, one for each policy.
 *
 * Batches often use a savepoint per row.  When one is rolled back, the rows that it has appended
 * are removed again, and only the windows that were read or updated inside it are dropped.
 */
#include "postgres.h"

#include "access/xact.h"
#include "storage/procarray.h"
#include "utils/hsearch.h"
#include "utils/memutils.h"

#include "base/guc.h"
#include "features/cache/invariants.h"
#include "features/load/rebuild.h"
#include "features/overlay/open_rows.h"
#include "features/overlay/xact_cache.h"

typedef struct KeptKey
{
	uint64		layout;
	RaEntityHash entity;
} KeptKey;

typedef struct Kept
{
	struct Kept *next;			/* another window of the entity */
	uint64		others;			/* value of ra_recent_others() when the window was read */
	TimestampTz statement;		/* start time of the statement that read the window */
	RaWindow   *window;
	bool		open_too;		/* this and the following fields are copies of those in RaRecent */
	bool		has_open;
	RaOpenPolicy applicable;
	RaOpenPolicy policy;
	uint64		since;
	bool		may_restart;
	int			nwriters;
	TransactionId writers[FLEXIBLE_ARRAY_MEMBER];
} Kept;

typedef struct KeptEntry
{
	KeptKey		key;
	Kept	   *first;
	const RaWindowSpec *spec;	/* the windows' spec, in a rule set that lives as long as the transaction */
} KeptEntry;

/* What to do with an entity's windows if a subtransaction is rolled back */
typedef struct Undo
{
	int			level;			/* nest level of the subtransaction */
	KeptKey		windows;
	bool		drop;			/* true to drop the windows; false to remove the event with "time" and "key" */
	int64		time;
	uint64		key;
} Undo;

static MemoryContext kept_cxt = NULL;
static HTAB *kept = NULL;		/* the KeptEntry structs, in kept_cxt; NULL if there are none */
static Size kept_bytes;
static bool full;				/* true if all windows are to be dropped at the next opportunity */
static List *undo_log = NIL;	/* list of Undos, in kept_cxt; levels never decrease along the list */

static KeptEntry *search_kept(const RaEntity *entity, RaEntityHash hash, HASHACTION action);
static bool is_current(const Kept *one, const RaEntity *entity, RaEntityHash hash);
static bool serves(const Kept *one, bool open_too, RaOpenPolicy policy);
static void remove_kept(Kept **link);
static void remove_entry(KeptEntry *entry);
static void log_undo(KeptKey windows, const RaEvent *event, int level);
static void apply_undo(const Undo *undo);
static void initialise(void);

RaWindow *
ra_kept_window(const RaEntity *entity, RaEntityHash hash, bool open_too, RaOpenPolicy policy,
			   RaRecent *recent)
{
	const KeptEntry *entry = search_kept(entity, hash, HASH_FIND);

	for (Kept *one = entry != NULL ? entry->first : NULL; one != NULL; one = one->next)
	{
		if (serves(one, open_too, policy) && is_current(one, entity, hash))
		{
			recent->has_open = one->has_open;
			recent->applicable = one->applicable;
			recent->since = one->since;
			recent->may_restart = one->may_restart;
			recent->nwriters = one->nwriters;
			recent->writers = one->writers;
			return one->window;
		}
	}
	return NULL;
}

static bool
serves(const Kept *one, bool open_too, RaOpenPolicy policy)
{
	return one->open_too == open_too &&
		(!one->has_open || !ra_open_policies_differ(one->policy, policy, one->applicable));
}

static bool
is_current(const Kept *one, const RaEntity *entity, RaEntityHash hash)
{
	/* changes on other nodes go unnoticed, so a shared entity is read once per statement */
	if (entity->shared ? one->statement != GetCurrentStatementStartTimestamp() :
		one->others != ra_recent_others(entity, hash))
		return false;
	for (int i = 0; i < one->nwriters; i++)
	{
		if (!TransactionIdIsInProgress(one->writers[i]))
			return false;
	}
	return true;
}

void
ra_kept_keep(const RaEntity *entity, RaEntityHash hash, const RaRecent *recent,
			 const RaWindow *window, int level)
{
	Size		writers_size = recent->nwriters * sizeof(TransactionId);
	KeptEntry  *entry;
	Kept	   *one;

	Assert(ra_window_is_valid(window));

	/* is_current() would not notice that a reservation has expired, or a range is gone */
	Assert(recent->statements == NIL && !recent->others_outdate);

	/* other windows may be in use, so they cannot be dropped here */
	full = kept_bytes + window->size > (Size) ra_feature_memory * 1024;
	if (full)
		return;
	if (kept == NULL)
		initialise();
	log_undo((KeptKey) {entity->layout_hash, hash}, NULL, level);
	one = MemoryContextAlloc(kept_cxt, offsetof(Kept, writers) + writers_size);
	one->window = memcpy(MemoryContextAllocHuge(kept_cxt, window->size), window, window->size);
	one->others = recent->others;
	one->statement = GetCurrentStatementStartTimestamp();
	one->open_too = recent->open_too;
	one->has_open = recent->has_open;
	one->applicable = recent->applicable;
	one->policy = recent->policy;
	one->since = recent->since;
	one->may_restart = recent->may_restart;
	one->nwriters = recent->nwriters;
	if (writers_size > 0)
		memcpy(one->writers, recent->writers, writers_size);

	entry = search_kept(entity, hash, HASH_ENTER);
	for (Kept **link = &entry->first; *link != NULL;)
	{
		if (serves(*link, one->open_too, one->policy) || (*link)->others != one->others)
			remove_kept(link);
		else
			link = &(*link)->next;
	}
	one->next = entry->first;
	entry->first = one;
	kept_bytes += window->size;
}

void
ra_kept_add(const RaEntity *entity, RaEntityHash hash, const RaEvent *event, bool updated,
			int level)
{
	KeptEntry  *entry;

	if (full)
		ra_kept_drop_all();
	entry = search_kept(entity, hash, HASH_FIND);
	if (entry == NULL)
		return;
	log_undo(entry->key, updated ? NULL : event, level);
	for (Kept *one = entry->first; one != NULL; one = one->next)
	{
		MemoryContext caller;

		if (!updated && ra_window_find(one->window, event->time, event->key) >= 0)
			continue;
		kept_bytes -= one->window->size;
		caller = MemoryContextSwitchTo(kept_cxt);
		one->window = ra_window_append(one->window, &entity->spec, event);
		MemoryContextSwitchTo(caller);
		if (one->window == NULL)
		{
			ra_kept_drop(entity, hash);
			return;
		}
		kept_bytes += one->window->size;
	}
}

void
ra_kept_drop(const RaEntity *entity, RaEntityHash hash)
{
	KeptEntry  *entry = search_kept(entity, hash, HASH_FIND);

	if (entry != NULL)
		remove_entry(entry);
}

void
ra_kept_drop_all(void)
{
	if (kept == NULL)
		return;
	MemoryContextReset(kept_cxt);
	kept = NULL;
	kept_bytes = 0;
	full = false;
	undo_log = NIL;
}

static KeptEntry *
search_kept(const RaEntity *entity, RaEntityHash hash, HASHACTION action)
{
	KeptKey		key = {entity->layout_hash, hash};
	bool		found;
	KeptEntry  *entry = kept != NULL ? hash_search(kept, &key, action, &found) : NULL;

	if (entry != NULL && !found)
	{
		entry->first = NULL;
		entry->spec = &entity->spec;
	}
	return entry;
}

/* Unlink and free the window that *link points to */
static void
remove_kept(Kept **link)
{
	Kept	   *one = *link;

	*link = one->next;
	if (one->window != NULL)
	{
		kept_bytes -= one->window->size;
		pfree(one->window);
	}
	pfree(one);
}

static void
remove_entry(KeptEntry *entry)
{
	while (entry->first != NULL)
		remove_kept(&entry->first);
	(void) hash_search(kept, &entry->key, HASH_REMOVE, NULL);
}

/* Record that the subtransaction at this level appends an event; if NULL, the windows must go */
static void
log_undo(KeptKey windows, const RaEvent *event, int level)
{
	int			last = undo_log != NIL ? ((Undo *) llast(undo_log))->level : 0;
	MemoryContext caller;
	Undo	   *undo;

	/* the entries of a subtransaction that has ended were applied or handed to its parent */
	Assert(Max(level, last) <= GetCurrentTransactionNestLevel());

	if (level <= 1)
		return;
	caller = MemoryContextSwitchTo(kept_cxt);
	undo = palloc(sizeof(Undo));

	/* for a row of an outer level, log a drop at the last entry's level, so levels stay sorted */
	*undo = (Undo) {Max(level, last), windows, .drop = event == NULL || level < last};
	if (event != NULL)
	{
		undo->time = event->time;
		undo->key = event->key;
	}
	undo_log = lappend(undo_log, undo);
	MemoryContextSwitchTo(caller);
}

/* This runs during abort, so it must not allocate memory */
static void
apply_undo(const Undo *undo)
{
	KeptEntry  *entry = hash_search(kept, &undo->windows, HASH_FIND, NULL);

	if (entry == NULL)
		return;
	if (undo->drop)
	{
		remove_entry(entry);
		return;
	}
	for (Kept *one = entry->first; one != NULL; one = one->next)
		(void) ra_window_remove(one->window, entry->spec, undo->time, undo->key);
}

static void
initialise(void)
{
	HASHCTL		ctl = {.keysize = sizeof(KeptKey), .entrysize = sizeof(KeptEntry)};

	if (kept_cxt == NULL)
	{
		kept_cxt = AllocSetContextCreate(TopMemoryContext, "risk_alert kept windows",
										 ALLOCSET_DEFAULT_SIZES);
	}
	ctl.hcxt = kept_cxt;
	kept = hash_create("risk_alert kept windows", 16, &ctl, HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
}

void
ra_kept_xact(XactEvent event)
{
	if (event == XACT_EVENT_ABORT || event == XACT_EVENT_COMMIT || event == XACT_EVENT_PREPARE)
		ra_kept_drop_all();
}

/* Undo the changes of a subtransaction that aborts, or hand them to its parent */
void
ra_kept_subxact(SubXactEvent event)
{
	int			level = GetCurrentTransactionNestLevel();

	if (event != SUBXACT_EVENT_ABORT_SUB && event != SUBXACT_EVENT_COMMIT_SUB)
		return;
	for (int i = list_length(undo_log) - 1; i >= 0; i--)
	{
		Undo	   *undo = list_nth(undo_log, i);

		if (undo->level < level)
			break;
		undo->level = level - 1;
		if (event == SUBXACT_EVENT_ABORT_SUB)
			apply_undo(undo);
		if (event == SUBXACT_EVENT_ABORT_SUB || undo->level == 1)
		{
			undo_log = list_delete_last(undo_log);
			pfree(undo);
		}
	}
}
