/*
 * broker_list.c
 *	  Lists all locks at the coordination service.  The broker does this on behalf of sessions.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "storage/dsm.h"
#include "storage/latch.h"

#include "cluster/broker/broker_list.h"
#include "cluster/broker/broker_report.h"
#include "cluster/lock/locktable.h"

/* state of the listing in progress; list_target is the request that it answers, or 0 */
static uint64 list_target;
static int	list_size;
static bool list_cut;			/* true if some entries did not fit in the list */
static RaListing *list_found;
static dsm_segment *list_segment;

static bool publish_list(void);

void
ra_broker_list_serve(const RaProviderOps *ops, RaProvider *provider)
{
	uint64		requested;

	if (list_target != 0)
		return;
	LWLockAcquire(ra_cluster->lock, LW_SHARED);
	requested = ra_cluster->list_requested;
	if (requested == ra_cluster->list_done)
		requested = 0;
	LWLockRelease(ra_cluster->lock);
	if (requested == 0)
		return;
	list_target = requested;
	list_size = 64;
	list_cut = false;
	list_found = malloc(offsetof(RaListing, entries) + list_size * sizeof(RaListedEntry));
	if (list_found)
		list_found->n = 0;
	ops->list(provider, NULL);
}

void
ra_broker_list_forget(void)
{
	free(list_found);
	list_found = NULL;
	list_target = 0;
}

void
ra_broker_list_add(void *arg, void *owner, const RaProviderEntry *entry, const char *error)
{
	if (entry)
	{
		RaListedEntry *to;

		/* skip entries that are not user locks, such as the leader's lock */
		if (entry->keylen > (int) sizeof(to->name.data) || entry->keylen < 1 ||
			(entry->key[0] != 't' && entry->key[0] != 'i'))
			return;
		if (list_found && list_found->n == list_size)
		{
			RaListing  *larger = NULL;

			if (list_size < 1000000)
				larger = realloc(list_found, offsetof(RaListing, entries) +
								 (Size) list_size * 2 * sizeof(RaListedEntry));
			if (larger == NULL)
			{
				list_cut = true;
				return;
			}
			list_found = larger;
			list_size *= 2;
		}
		if (list_found == NULL)
			return;
		to = &list_found->entries[list_found->n++];
		to->name.len = entry->keylen;
		memcpy(to->name.data, entry->key, entry->keylen);
		strlcpy(to->node, entry->node, sizeof(to->node));
		to->exclusive = entry->mode == RA_PROVIDER_EXCLUSIVE;
		to->granted = entry->granted;
		to->position = entry->position;
		to->token = entry->token;
		return;
	}

	if (list_found == NULL)
		error = "out of memory";
	else if (!publish_list())
		error = "no shared memory for the list";
	else if (error == NULL && list_cut)
		error = "the list is too long";
	free(list_found);
	list_found = NULL;

	LWLockAcquire(ra_cluster->lock, LW_EXCLUSIVE);
	strlcpy(ra_cluster->list_error, error ? error : "", sizeof(ra_cluster->list_error));
	ra_cluster->list_done = list_target;
	LWLockRelease(ra_cluster->lock);
	list_target = 0;
	ConditionVariableBroadcast(&ra_cluster->list_changed);
	SetLatch(MyLatch);			/* another request may have arrived meanwhile */
}

/* Copy list_found to a DSM segment that sessions can read; return false if that fails */
static bool
publish_list(void)
{
	Size		size = offsetof(RaListing, entries) + list_found->n * sizeof(RaListedEntry);
	dsm_segment *volatile segment = NULL;
	MemoryContext context = CurrentMemoryContext;

	PG_TRY();
	{
		segment = dsm_create(size, DSM_CREATE_NULL_IF_MAXSEGMENTS);
	}
	PG_CATCH();
	{
		MemoryContextSwitchTo(context);
		ra_broker_report_caught();
	}
	PG_END_TRY();
	if (segment == NULL)
		return false;
	memcpy(dsm_segment_address(segment), list_found, size);
	LWLockAcquire(ra_cluster->lock, LW_EXCLUSIVE);
	ra_cluster->list_segment = dsm_segment_handle(segment);
	LWLockRelease(ra_cluster->lock);
	/* sessions that are reading the old segment keep it alive until they detach */
	if (list_segment)
		dsm_detach(list_segment);
	list_segment = segment;
	return true;
}
