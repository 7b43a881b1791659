/*
 * cache_trust.c
 *	  Decides whether screen() may use a cached window or must read the table.
 *
 * Cached windows lag behind the table by whatever the worker has not processed yet.  Writers record
 * those changes in shared memory (features/overlay/unapplied.h), so a cached window plus its
 * recorded changes equals the table, outside the ranges of time in which changes went unrecorded.
 *
 * For each window, the first line that applies decides:
 *
 *	condition												source
 *	----------------------------------------------------	---------------------------------
 *	1. Our own statement may have made unrecorded changes	table (*)
 *	2. The transaction has kept a window of this entity		that window
 *	3. Changes from before recording began, or that were	table (*)
 *	   lost for lack of room, may not be applied yet
 *	4. The recorded changes include one that cannot be		table
 *	   replayed, or too many of our own (RaRecent.unknown)
 *	5. A range of time is outdated (overlay/outdated.c)		cache before it, then the table
 *	6. otherwise											cache plus recorded changes
 *
 * (*) Windows of refused rows and of sources skip this line: this table does not affect them.
 *
 * A window that is not in the cache, or does not reach back far enough, is read from the table
 * (LOOK_CACHE_MISS in features/compute/look.c), unless the cache knows that it is empty
 * (features/warm/census.c).
 */
#include "postgres.h"

#include "common/hashfn.h"

#include "features/overlay/open_rows.h"
#include "features/overlay/outdated.h"
#include "features/overlay/statement_rows.h"
#include "features/overlay/unrecorded.h"
#include "features/overlay/xact_cache.h"
#include "rules/newrow/cache_trust.h"

/* A transaction with more changes of an entity than this may keep its window (xact_cache.h) */
#define MANY_OWN		8

/* The number of events assumed for a window whose older events are aggregated in buckets */
#define MANY_EVENTS		1000000

static RaOpenPolicy policy_for(const RaNewRow *new, int entity);
static RaWindow *usable_kept(const RaFeatureSet *fs, const RaRow *row, const RaNewRow *new,
							 int lookup, RaEntityId id, RaRecent *recent);
static void collect(const RaFeatureSet *fs, RaNewRow *new, int64 time, int lookup, RaEntityId id,
					RaInstance instance, RaRecent *recent);
static bool is_worth_keeping(const RaEntity *entity, RaEntityHash hash, RaInstance instance,
							 const RaRecent *recent);
static bool own_changes_recorded(RaFeatureSet *fs, const RaNewRow *new, const RaEntityId *lookups);


RaCacheTrust
ra_cache_trust(RaFeatureSet *fs, const RaRow *row, RaNewRow *new,
			   const RaInstance *instances, const RaEntityId *lookups)
{
	RaInstance *trusted = palloc0(Max(fs->nentities, 1) * sizeof(RaInstance));
	RaRecent   *recent = palloc0(Max(fs->nlookups, 1) * sizeof(RaRecent));
	RaCacheTrust trust = {.instances = trusted, .recent = recent};
	bool		recorded = own_changes_recorded(fs, new, lookups);	/* line 1 of the table in the file header */
	bool		any_uncached = false;

	ra_row_store(fs, row);

	/* line 2 of that table; not for an update, since a kept window would include the row that is being replaced */
	if (recorded && new->question->replaced == NULL)
	{
		trust.kept = palloc0(Max(fs->nlookups, 1) * sizeof(RaWindow *));
		for (int l = 0; l < fs->nlookups; l++)
		{
			if (lookups[l].present)
				trust.kept[l] = usable_kept(fs, row, new, l, lookups[l], &recent[l]);
		}
	}

	/* line 3 of the table in the file header */
	for (int i = 0; i < fs->nentities; i++)
	{
		if (fs->entities[i].counts == RA_COUNTS_REFUSED || fs->entities[i].source != NULL ||
			(recorded && ra_recent_suffices(instances[i], fs->version)))
			trusted[i] = instances[i];
		any_uncached |= trusted[i].serial == 0;
	}
	trust.recorded = recorded;
	trust.all_noted = recorded && any_uncached && ra_recent_all_noted();

	/*
	 * Lines 4 to 6 of the table in the file header.  A window that is read from the table needs the recorded changes
	 * too, if uncommitted rows count or if the transaction may keep it for later rows.
	 */
	for (int l = 0; l < fs->nlookups; l++)
	{
		int			entity = fs->lookups[l].entity;

		if (!lookups[l].present)
			continue;
		if (trust.kept != NULL && trust.kept[l] != NULL)
			recent[l].unknown = true;	/* bypass the shared cache */
		else if (trusted[entity].serial != 0 || new->outcome.open_too || trust.all_noted)
			collect(fs, new, row->time, l, lookups[l], trusted[entity], &recent[l]);

		if (recent[l].has_open)
			ra_add_uncertainty(fs, new, entity, &recent[l], &trust);
	}
	return trust;
}

void
ra_add_uncertainty(const RaFeatureSet *fs, const RaNewRow *new, int entity, const RaRecent *recent,
				   RaCacheTrust *trust)
{
	if (trust->uncertain == NULL)
		trust->uncertain = palloc0(fs->nentities * sizeof(uint64));
	trust->uncertain[entity] |= recent->applicable.lowering | recent->applicable.omitted;
	trust->restarts |= recent->may_restart ||
		(new->answer->effects[entity].changed & recent->since) != 0;
	for (int i = 0; i < recent->nwriters && list_length(trust->writers) <= RA_MAX_WRITERS; i++)
		trust->writers = list_append_unique_oid(trust->writers, recent->writers[i]);
}

static RaOpenPolicy
policy_for(const RaNewRow *new, int entity)
{
	uint64		least = new->outcome.least != NULL ? new->outcome.least[entity] : 0;
	RaOpenPolicy policy = {.lowering = least, .omitted = least,
	.as_committed = new->outcome.as_committed};
	ListCell   *lc;

	foreach(lc, new->outcome.rolled_back)
		policy.rolled_back = hash_combine64(policy.rolled_back, lfirst_oid(lc));
	return policy;
}

/* Return the transaction's own window for a lookup, if there is one that can score the row */
static RaWindow *
usable_kept(const RaFeatureSet *fs, const RaRow *row, const RaNewRow *new, int lookup,
			RaEntityId id, RaRecent *recent)
{
	int			i = fs->lookups[lookup].entity;
	const RaEntity *entity = &fs->entities[i];
	RaRecent	found = {0};
	RaWindow   *kept = ra_kept_window(entity, id.hash, new->outcome.open_too, policy_for(new, i),
									  &found);

	if (kept == NULL || kept->complete_from > ra_time_before(row->time, entity->max_span) ||
		ra_window_find(kept, row->time, row->key) >= 0 || !ra_new_row_fits(fs, new, i))
		return NULL;
	*recent = found;
	return kept;
}

/* Collect the changes that the cached window of a lookup lacks, for a row of this time */
static void
collect(const RaFeatureSet *fs, RaNewRow *new, int64 time, int lookup, RaEntityId id,
		RaInstance instance, RaRecent *recent)
{
	int			i = fs->lookups[lookup].entity;
	const RaEntity *entity = &fs->entities[i];
	bool		by_others = false;
	int64		outdated;

	/*
	 * Look at the ranges twice.  One that is removed meanwhile may cover a change that we collect.
	 * One that is published meanwhile is counted in recent->others, so a kept window would miss it.
	 */
	outdated = ra_outdated_from(fs, entity, id.hash, time, &by_others);
	ra_recent_collect(entity, id.hash, new->outcome.open_too, new->outcome.rolled_back, recent);

	/* find an open transaction with unrecorded rows; if it has just committed, the second look finds its range */
	if (new->outcome.open_too && !TransactionIdIsValid(recent->uncounted))
		recent->uncounted = ra_unrecorded_writer(fs->stream_id, entity->identity_hash, id.hash);
	outdated = Min(outdated, ra_outdated_from(fs, entity, id.hash, time, &by_others));
	recent->outdated_from = Min(recent->outdated_from, outdated);
	recent->others_outdate = by_others;

	/* a transaction may have lost changes and committed since ra_cache_trust() checked; then read the table */
	if (instance.serial != 0 && entity->counts != RA_COUNTS_REFUSED &&
		!ra_recent_suffices(instance, fs->version))
		recent->unknown = recent->others_outdate = true;
	if (new->question->replaced != NULL && new->question->replaced->timed &&
		entity->counts != RA_COUNTS_REFUSED)
		ra_recent_remove(recent, new->question->replaced);
	else if (recent->own > MANY_OWN && !by_others &&
			 is_worth_keeping(entity, id.hash, instance, recent))
		recent->unknown = true;
	if (!recent->unknown && recent->outdated_from != PG_INT64_MAX)
		recent->unknown = recent->partly_valid = true;
	if (recent->nopen > 0 || (new->outcome.rolled_back != NIL && recent->nwriters > 0))
		ra_open_rows_prepare(fs, entity, policy_for(new, i), recent);
	new->answer->statements = list_concat(new->answer->statements, recent->statements);
}

/*
 * Should the transaction read the window from the table and keep it?  Replaying its own changes for
 * each row takes quadratic time, so that pays once it has cost as much as reading would.
 */
static bool
is_worth_keeping(const RaEntity *entity, RaEntityHash hash, RaInstance instance,
				 const RaRecent *recent)
{
	bool		wide;
	const RaWindow *window = ra_cache_lock(instance, hash, RA_CACHE_PEEK, &wide);
	int64		events = window == NULL ? 0 : window->past != 0 ? MANY_EVENTS : window->count;

	ra_cache_unlock(instance, hash);
	return (recent->nwriters == 0 || ra_recent_stays_quiet(entity, hash, recent->others)) &&
		(int64) recent->own * recent->own > events;
}

/*
 * Record the rows that the current statement has stored so far, and return whether that accounts
 * for all of its changes.  It does not if the trigger could not follow the statement (see
 * RaQuestion.noted), if too many rows are in flight, or if the statement has stored more rows than
 * were found again in the table.
 */
static bool
own_changes_recorded(RaFeatureSet *fs, const RaNewRow *new, const RaEntityId *lookups)
{
	return new->question->noted && ra_proposed_note(fs, lookups, new->question->stored > 0) &&
		*new->question->found >= new->question->stored;
}
