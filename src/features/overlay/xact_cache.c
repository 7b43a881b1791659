/*
 * xact_cache.c
 *	  Windows that a transaction caches locally for its own later rows.
 *
 * When a transaction stores thousands of payments of one account, each is scored with all earlier
 * ones, but the shared window gets them only after COMMIT.  So after a few rows the session reads
 * the entity's window from the table, keeps it in local memory, and appends each further row that
 * it stores.
 *
 * Rows that other sessions commit meanwhile are not appended.  Their changes are recorded and
 * counted before they commit (unapplied.c), and if that count has grown, the window is read again.
 * So it is when a transaction ends that had uncommitted changes when the window was read.
 *
 * Uncommitted rows of others can count in several ways (open_rows.c), so an entity can have several
 * windows, one for each policy.
 */
#include "postgres.h"

#include "access/xact.h"
#include "storage/procarray.h"
#include "utils/hsearch.h"
#include "utils/memutils.h"

#include "features/load/rebuild.h"
#include "features/overlay/open_rows.h"
#include "features/overlay/xact_cache.h"
#include "guc.h"

typedef struct KeptKey
{
	uint64		layout;
	RaEntityHash entity;
} KeptKey;

typedef struct Kept
{
	struct Kept *next;			/* another window of the entity */
	uint64		others;			/* ra_recent_others() when it was read */
	RaWindow   *window;
	bool		open_too;		/* these are as in RaRecent */
	bool		has_open;
	RaOpenPolicy applicable;
	RaOpenPolicy policy;
	int			nwriters;
	TransactionId writers[FLEXIBLE_ARRAY_MEMBER];
} Kept;

typedef struct KeptEntry
{
	KeptKey		key;
	Kept	   *first;
} KeptEntry;

static MemoryContext kept_cxt = NULL;
static HTAB *kept = NULL;		/* in kept_cxt; NULL: there are none */
static Size kept_bytes;
static bool full;				/* drop all windows at the next opportunity */
static int	added_level;		/* nest level of the innermost transaction whose rows they have */

static KeptEntry *search_kept(const RaEntity *entity, RaEntityHash hash, HASHACTION action);
static bool is_current(const Kept *one, const RaEntity *entity, RaEntityHash hash);
static bool serves(const Kept *one, bool open_too, RaOpenPolicy policy);
static void remove_kept(Kept **link);
static void initialise(void);

RaWindow *
ra_kept_window(const RaEntity *entity, RaEntityHash hash, bool open_too, RaOpenPolicy policy,
			   RaRecent *recent)
{
	const KeptEntry *entry = search_kept(entity, hash, HASH_FIND);

	for (const Kept *one = entry != NULL ? entry->first : NULL; one != NULL; one = one->next)
	{
		if (serves(one, open_too, policy) && is_current(one, entity, hash))
		{
			recent->has_open = one->has_open;
			recent->applicable = one->applicable;
			return one->window;
		}
	}
	return NULL;
}

static bool
serves(const Kept *one, bool open_too, RaOpenPolicy policy)
{
	return one->open_too == open_too &&
		!ra_open_policies_differ(one->policy, policy, one->applicable);
}

static bool
is_current(const Kept *one, const RaEntity *entity, RaEntityHash hash)
{
	if (one->others != ra_recent_others(entity, hash))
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

	/* other windows may be in use, so they cannot be dropped here */
	full = kept_bytes + window->size > (Size) ra_feature_memory * 1024;
	if (full)
		return;
	if (kept == NULL)
		initialise();
	one = MemoryContextAlloc(kept_cxt, offsetof(Kept, writers) + writers_size);
	one->window = memcpy(MemoryContextAllocHuge(kept_cxt, window->size), window, window->size);
	one->others = recent->others;
	one->open_too = recent->open_too;
	one->has_open = recent->has_open;
	one->applicable = recent->applicable;
	one->policy = recent->policy;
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
	added_level = Max(added_level, level);
}

void
ra_kept_add(const RaEntity *entity, RaEntityHash hash, const RaEvent *event, int level)
{
	KeptEntry  *entry;

	if (full)
		ra_kept_drop_all();
	entry = search_kept(entity, hash, HASH_FIND);
	for (Kept *one = entry != NULL ? entry->first : NULL; one != NULL; one = one->next)
	{
		MemoryContext caller;

		if (ra_window_find(one->window, event->time, event->key) >= 0)
			continue;
		added_level = Max(added_level, level);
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

	if (entry == NULL)
		return;
	while (entry->first != NULL)
		remove_kept(&entry->first);
	(void) search_kept(entity, hash, HASH_REMOVE);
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
	added_level = 0;
}

static KeptEntry *
search_kept(const RaEntity *entity, RaEntityHash hash, HASHACTION action)
{
	KeptKey		key = {entity->layout_hash, hash};
	bool		found;
	KeptEntry  *entry = kept != NULL ? hash_search(kept, &key, action, &found) : NULL;

	if (entry != NULL && !found)
		entry->first = NULL;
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

/* Keep the windows if the aborted subtransaction added no rows, as when a rule has failed */
void
ra_kept_subxact(SubXactEvent event)
{
	int			level = GetCurrentTransactionNestLevel();

	if (event == SUBXACT_EVENT_ABORT_SUB && added_level >= level)
		ra_kept_drop_all();
	if (event == SUBXACT_EVENT_COMMIT_SUB)
		added_level = Min(added_level, level - 1);
}
