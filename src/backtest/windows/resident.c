/*
 * resident.c
 *	  Resident windows, which stay in memory while the rows of a backtest are scored.
 *
 * They serve nested features and some features with "last", which the partitions cannot compute;
 * needed.c chooses them.  A window is kept until all its events have expired.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "utils/hsearch.h"

#include "backtest/windows/resident.h"

/* Expired windows are removed when the number of windows exceeds this, and has doubled since the last removal */
#define MIN_FORGET 1000

/* ra_resident_advance() adds at most this many rows to windows, so that its caller can check memory use */
#define PORTION 1000

typedef struct Entry
{
	uint64		entity;			/* index of the entity; forms the hash key together with "hash" */
	RaEntityHash hash;
	RaAsOfWindow *as_of;
} Entry;

struct RaResident
{
	const RaWindowJob *job;
	MemoryContext cxt;
	RaSpool    *visits;
	RaVisit    *next;			/* the record of the next visit, or NULL */
	HTAB	   *windows;
	long		forget_at;
};

static void forget_expired(RaResident *resident, int64 time);


RaResident *
ra_resident(const RaWindowJob *job, RaSpool *visits)
{
	HASHCTL		ctl = {.keysize = offsetof(Entry, as_of), .entrysize = sizeof(Entry),
	.hcxt = CurrentMemoryContext};
	RaResident *resident = palloc(sizeof(RaResident));

	*resident = (RaResident) {job, CurrentMemoryContext, visits, ra_spool_next(visits),
		hash_create("risk_alert resident windows", MIN_FORGET, &ctl,
					HASH_ELEM | HASH_BLOBS | HASH_CONTEXT),
	MIN_FORGET};
	return resident;
}

bool
ra_resident_advance(RaResident *resident, uint64 row)
{
	MemoryContext caller = MemoryContextSwitchTo(resident->cxt);
	int			n = 0;

	for (; resident->next != NULL && resident->next->row < row && n < PORTION; n++)
	{
		RaVisit    *visit = resident->next;
		Entry	   *entry;
		bool		found;

		CHECK_FOR_INTERRUPTS();
		ra_visit_restore(&resident->job->fs->entities[visit->entity].spec, visit);
		forget_expired(resident, visit->arrival.time);
		entry = hash_search(resident->windows, &(Entry) {visit->entity, visit->hash}, HASH_ENTER,
							&found);
		if (!found)
			entry->as_of = ra_as_of_window(resident->job, visit->entity);
		(void) ra_as_of_move(entry->as_of, &visit->arrival);
		ra_as_of_add(entry->as_of, visit);
		resident->next = ra_spool_next(resident->visits);
	}
	MemoryContextSwitchTo(caller);
	return n < PORTION;
}

RaAsOfWindow *
ra_resident_find(const RaResident *resident, int entity, RaEntityHash hash)
{
	const Entry *entry = hash_search(resident->windows, &(Entry) {entity, hash}, HASH_FIND, NULL);

	return entry != NULL ? entry->as_of : NULL;
}

/* Free the windows whose events have all expired, if there are many windows */
static void
forget_expired(RaResident *resident, int64 time)
{
	HASH_SEQ_STATUS seq;
	Entry	   *entry;

	if (hash_get_num_entries(resident->windows) <= resident->forget_at)
		return;
	hash_seq_init(&seq, resident->windows);
	while ((entry = hash_seq_search(&seq)) != NULL)
	{
		if (!ra_as_of_has_expired(entry->as_of, time))
			continue;
		ra_as_of_free(entry->as_of);
		(void) hash_search(resident->windows, entry, HASH_REMOVE, NULL);
	}
	resident->forget_at = Max(2 * hash_get_num_entries(resident->windows), MIN_FORGET);
}
