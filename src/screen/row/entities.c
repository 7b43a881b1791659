/*
 * entities.c
 *	  Locks that serialize the screening of rows of the same entity.
 *
 * With concurrency=serial a lock is held until commit.  With pending it is held only until the row
 * has been scored and reserved (reserve.c).  These are advisory locks, so the server detects
 * deadlocks, and a prepared transaction keeps its locks through a crash.  The lock of pending is a
 * session lock, which we must release on every path.  The lock of serial belongs to the
 * transaction's resource owner, not to the portal's, since that is where a subtransaction leaves
 * its locks.
 *
 * Two tables whose rules sum each other's rows have a lock in common for each entity.  A source is
 * read from its table, where reservations do not show, so that lock is always held until commit.
 * It is taken first, so that no row waits for a commit while it holds a lock of pending.
 *
 * The server's lock table has room for some thousand locks, shared by all sessions.  A COPY with
 * more entities would fail, and make other sessions' statements fail too.  So a transaction uses
 * only a part of the table.
 */
#include "postgres.h"

#include "access/twophase.h"
#include "access/xact.h"
#include "common/hashfn.h"
#include "miscadmin.h"
#include "storage/lock.h"
#include "utils/builtins.h"
#include "utils/memutils.h"
#include "utils/resowner.h"

#include "base/compat.h"
#include "features/cache/invariants.h"
#include "features/define/placement.h"
#include "rules/newrow/stopping.h"
#include "rules/score/score.h"
#include "screen/row/entities.h"

/* Distinguishes our advisory locks from others; pg_locks shows it as objsubid */
#define SCREEN_LOCK_CLASS 21059

/* This bit is set in all keys except those that two tables have in common */
#define OF_ONE_TABLE (UINT64CONST(1) << 63)

typedef struct Held
{
	LOCKTAG		tag;
	int			level;			/* nesting level of the subtransaction that took the lock */
} Held;

/* Locks in the order of acquisition.  This is a stack, since a nested statement ends first. */
typedef struct HeldLocks
{
	Held	   *locks;
	int			n;
	int			room;
} HeldLocks;

static HeldLocks of_rows;
static HeldLocks of_transaction;	/* the server releases these when the transaction ends */

static bool has_several_shared(const RaFeatureSet *fs, const Bitmapset *lookups);
static bool is_chosen(const RaEntity *entity, const List *chosen);
static bool is_entity(const RaEntity *entity, const List *names);
static void warn_of_unknown(const RaRuleSet *rs, const List *chosen);
static bool has_names(const List *entity, const List *names);
static char *known_entities(const RaRuleSet *rs);
static char *join_names(const List *names);
static void add_key(RaScreenEntities *entities, const RaFeatureSet *fs, const RaEntity *entity,
					const RaColumns *columns, const RaRow *row);
static void add_common_key(RaScreenEntities *entities, const RaFeatureSet *fs,
						   const RaLookup *lookup, const RaRow *row);
static int	compare_keys(const void *a, const void *b);
static void make_room(HeldLocks *held);
static int	taken_before(const HeldLocks *held, int level);

/*
 * Compute the keys that a row must lock.  It locks the entities whose windows the rules read, and
 * the entities to whose windows it adds, so that the readers and writers of a window wait for each
 * other.  Only rules that can deny or hold a row are considered.  If entities are chosen, all rules
 * with points are.  The entities of limits are locked whether or not they are chosen.  Windows of
 * refused rows and of other streams need no lock, because storing this row does not change them,
 * unless the other stream reads ours too.
 */
void
ra_screen_entities(RaRuleSet *rs, const RaRow *row, const List *chosen, bool pending,
				   RaScreenEntities *entities)
{
	int			least = chosen != NIL ? 1 : ra_stopping_points(rs);
	Bitmapset  *lookups = NULL;
	Bitmapset  *limited = NULL;
	int			l = -1;

	entities->combined = false;
	for (int r = 0; r < rs->nrules; r++)
	{
		const RaRule *rule = &rs->rules[r];

		if (rule->is_limit)
			limited = bms_add_members(limited, rule->lookups);
		else if (rule->idle)
			continue;
		if (ra_rule_weight(rule) >= least)
			lookups = bms_add_members(lookups, rule->lookups);
		if (pending && ra_has_shared(&rs->fs) && ra_rule_weight(rule) >= ra_stopping_points(rs))
			entities->combined |= has_several_shared(&rs->fs, rule->lookups);
	}
	entities->reserved = false;
	for (int e = 0; e < rs->fs.nentities && pending; e++)
		entities->reserved |= rs->fs.entities[e].shared && is_chosen(&rs->fs.entities[e], chosen);
	entities->n = 0;
	entities->keys = palloc(Max(2 * rs->fs.nlookups, 1) * sizeof(uint64));
	while ((l = bms_next_member(lookups, l)) >= 0)
	{
		const RaLookup *lookup = &rs->fs.lookups[l];
		const RaEntity *entity = &rs->fs.entities[lookup->entity];

		entities->reserved |= entity->shared && pending && bms_is_member(l, limited);
		if (entity->source != NULL && entity->source->mutual)
			add_common_key(entities, &rs->fs, lookup, row);
		if (entity->counts == RA_COUNTS_REFUSED || !ra_entity_has_windows(entity) ||
			!(is_chosen(entity, chosen) || bms_is_member(l, limited)) || (entity->shared && pending))
			continue;
		add_key(entities, &rs->fs, entity, &lookup->columns, row);
		if (!lookup->own)
			add_key(entities, &rs->fs, entity, &entity->columns, row);
	}
	/* a fixed order prevents deadlocks between rows with several entities */
	qsort(entities->keys, entities->n, sizeof(uint64), compare_keys);
	if (chosen != NIL)
		warn_of_unknown(rs, chosen);
}

/*
 * Simultaneous rows can reach the owners of two shared entities in different orders, so that
 * neither row gets the points of both.  Return true if the rules that can deny read several shared
 * entities, and one of them on a shared entity has fired or has negative points.  That test
 * suffices, because the row that reaches an owner last gets the points of that owner's rules.  So
 * it catches the row that a single server would deny.
 */
bool
ra_screen_sums_owners(RaRuleSet *rs, const RaScore *score)
{
	Bitmapset  *summed = NULL;
	Bitmapset  *against = NULL;

	for (int i = 0; i < score->nfired; i++)
	{
		const RaRule *rule = &rs->rules[score->fired[i]];

		if (ra_rule_weight(rule) >= ra_stopping_points(rs))
			against = bms_add_members(against, rule->lookups);
	}
	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (ra_rule_weight(rule) < ra_stopping_points(rs))
			continue;
		summed = bms_add_members(summed, rule->lookups);
		if (rule->points < 0)
			against = bms_add_members(against, rule->lookups);
	}
	for (int l = -1; (l = bms_next_member(against, l)) >= 0;)
	{
		if (rs->fs.entities[rs->fs.lookups[l].entity].shared)
			return has_several_shared(&rs->fs, summed);
	}
	return false;
}

/* Do the lookups read shared entities that may have different owners? */
static bool
has_several_shared(const RaFeatureSet *fs, const Bitmapset *lookups)
{
	const char *label = NULL;

	for (int l = -1; (l = bms_next_member(lookups, l)) >= 0;)
	{
		const RaEntity *entity = &fs->entities[fs->lookups[l].entity];

		if (entity->shared && label != NULL && strcmp(label, entity->label) != 0)
			return true;
		label = entity->shared ? entity->label : label;
	}
	return false;
}

static bool
is_chosen(const RaEntity *entity, const List *chosen)
{
	ListCell   *lc;

	foreach(lc, chosen)
	{
		if (is_entity(entity, lfirst(lc)))
			return true;
	}
	return chosen == NIL;
}

/* Does the entity consist of exactly these columns, in any order? */
static bool
is_entity(const RaEntity *entity, const List *names)
{
	for (int c = 0; c < entity->columns.n; c++)
	{
		bool		named = false;
		ListCell   *lc;

		foreach(lc, names)
			named = named || strcmp(lfirst(lc), entity->columns.names[c]) == 0;
		if (!named)
			return false;
	}
	return list_length(names) == entity->columns.n;
}

/*
 * Warn of chosen entities that no feature uses.  This is no error, since a feature may have been
 * dropped after the trigger was created.  A session warns once per version of the rule set.
 */
static void
warn_of_unknown(const RaRuleSet *rs, const List *chosen)
{
	static uint64 told = 0;
	uint64		problem = rs->fs.version;
	List	   *unknown = NIL;
	ListCell   *lc;

	foreach(lc, chosen)
	{
		bool		found = false;
		ListCell   *entity;

		foreach(entity, rs->feature_entities)
			found = found || has_names(lfirst(entity), lfirst(lc));
		if (!found)
			unknown = lappend(unknown, join_names(lfirst(lc)));
	}
	foreach(lc, unknown)
		problem = hash_bytes_extended(lfirst(lc), strlen(lfirst(lc)), problem + rs->fs.stream_id);
	if (unknown == NIL || problem == told)
		return;
	told = problem;
	foreach(lc, unknown)
		ereport(WARNING,
				(errmsg("no feature of stream \"%s\" has the entity (%s)", rs->fs.name,
						(char *) lfirst(lc)),
				 errdetail("So rows that have it in common do not wait for each other."),
				 rs->feature_entities == NIL ? 0 :
				 errhint("Entities of features are: %s.", known_entities(rs))));
}

/* Does a member of RaRuleSet.feature_entities have exactly these columns, in any order? */
static bool
has_names(const List *entity, const List *names)
{
	ListCell   *lc;

	foreach(lc, names)
	{
		if (!list_member(entity, makeString(lfirst(lc))))
			return false;
	}
	return list_length(names) == list_length(entity);
}

/* List the entities of all features, for a hint */
static char *
known_entities(const RaRuleSet *rs)
{
	StringInfoData known;
	ListCell   *entity;
	ListCell   *name;

	initStringInfo(&known);
	foreach(entity, rs->feature_entities)
	{
		foreach(name, lfirst(entity))
			appendStringInfo(&known, "%s%s",
							 foreach_current_index(name) > 0 ? ", " : known.len > 0 ? "; " : "",
							 quote_identifier(strVal(lfirst(name))));
	}
	return known.data;
}

/* Format column names as they are written in the trigger's option */
static char *
join_names(const List *names)
{
	StringInfoData joined;
	ListCell   *lc;

	initStringInfo(&joined);
	foreach(lc, names)
		appendStringInfo(&joined, "%s%s", joined.len > 0 ? ", " : "", quote_identifier(lfirst(lc)));
	return joined.data;
}

/*
 * Add the lock key of an entity.  The key must be the same in all processes.  It must also be the
 * same after a restart, since a prepared transaction keeps its locks.
 */
static void
add_key(RaScreenEntities *entities, const RaFeatureSet *fs, const RaEntity *entity,
		const RaColumns *columns, const RaRow *row)
{
	uint64		key = hash_bytes_extended((const unsigned char *) entity->label,
										  strlen(entity->label), fs->stream_id);

	for (int c = 0; c < columns->n; c++)
	{
		bool		isnull;
		Datum		value = ra_row_value(fs, row, columns->attnos[c], &isnull);

		if (isnull)
			return;				/* the row has no such entity */
		key = hash_combine64(key, DatumGetUInt64(FunctionCall2Coll((FmgrInfo *) &columns->hash[c],
																   columns->collations[c], value,
																   Int64GetDatum(0))));
	}
	entities->keys[entities->n++] = key | OF_ONE_TABLE;
}

/*
 * Add the lock key for a lookup in a mutual source.  The source's screen must arrive at the same
 * key, so it depends on neither the names nor the order of the streams and columns.
 */
static void
add_common_key(RaScreenEntities *entities, const RaFeatureSet *fs, const RaLookup *lookup,
			   const RaRow *row)
{
	const RaColumns *columns = &lookup->columns;
	Datum	   *values = ra_lookup_values(fs, columns, row);
	uint64		key = hash_bytes_uint32_extended(fs->stream_id, 0) +
		hash_bytes_uint32_extended(fs->entities[lookup->entity].source->stream_id, 0);

	if (values == NULL)
		return;
	for (int c = 0; c < columns->n; c++)
		key += DatumGetUInt64(FunctionCall2Coll((FmgrInfo *) &columns->hash[c],
												columns->collations[c], values[c],
												Int64GetDatum(0)));
	entities->keys[entities->n++] = key & ~OF_ONE_TABLE;
}

static int
compare_keys(const void *a, const void *b)
{
	uint64		x = *(const uint64 *) a;
	uint64		y = *(const uint64 *) b;

	return x < y ? -1 : x > y;
}

bool
ra_screen_lock(const RaScreenEntities *entities, bool serial)
{
	ResourceOwner caller = CurrentResourceOwner;
	bool		all = true;

	Assert(ra_holds_no_lock());

	CurrentResourceOwner = CurTransactionResourceOwner;
	for (int i = 0; i < entities->n; i++)
	{
		bool		until_commit = serial || (entities->keys[i] & OF_ONE_TABLE) == 0;
		HeldLocks  *held = until_commit ? &of_transaction : &of_rows;
		LOCKTAG		tag;

		/* taken_before() needs the levels in ascending order */
		Assert(held->n == 0 || held->locks[held->n - 1].level <= GetCurrentTransactionNestLevel());
		Assert(i == 0 || entities->keys[i - 1] <= entities->keys[i]);
		if (i > 0 && entities->keys[i - 1] == entities->keys[i])
			continue;
		SET_LOCKTAG_ADVISORY(tag, MyDatabaseId, (uint32) (entities->keys[i] >> 32),
							 (uint32) entities->keys[i], SCREEN_LOCK_CLASS);
		if (ra_lock_held_by_me(&tag, ExclusiveLock))
		{
			/* we may hold it only for the current row, so take it again for the transaction */
			if (until_commit)
				(void) LockAcquire(&tag, ExclusiveLock, false, false);
		}
		else if (of_rows.n + of_transaction.n >= ra_screen_most_locks())
			all = false;
		else
		{
			make_room(held);
			(void) LockAcquire(&tag, ExclusiveLock, !until_commit, false);
			held->locks[held->n++] = (Held) {tag, GetCurrentTransactionNestLevel()};
		}
	}
	CurrentResourceOwner = caller;
	return all;
}

#ifdef USE_ASSERT_CHECKING
bool
ra_screen_is_locked(const RaScreenEntities *entities)
{
	for (int i = 0; i < entities->n; i++)
	{
		LOCKTAG		tag;
		bool		locked;

		SET_LOCKTAG_ADVISORY(tag, MyDatabaseId, (uint32) (entities->keys[i] >> 32),
							 (uint32) entities->keys[i], SCREEN_LOCK_CLASS);
		locked = ra_lock_held_by_me(&tag, ExclusiveLock);

		/* a user's function can release a row's lock with pg_advisory_unlock_all() */
		for (int k = 0; k < of_rows.n && !locked; k++)
			locked = memcmp(&of_rows.locks[k].tag, &tag, sizeof(LOCKTAG)) == 0;
		if (!locked)
			return false;
	}
	return true;
}
#endif

int64
ra_screen_most_locks(void)
{
	return (int64) max_locks_per_xact * (MaxBackends + max_prepared_xacts) / 4 * 3;
}

/* Make room for one more lock */
static void
make_room(HeldLocks *held)
{
	if (held->n == held->room)
	{
		int			room = Max(2 * held->room, 16);

		held->locks = held->locks ? repalloc_huge(held->locks, room * sizeof(Held))
			: MemoryContextAlloc(TopMemoryContext, room * sizeof(Held));
		held->room = room;
	}
}

int
ra_screen_locks(void)
{
	return of_rows.n;
}

void
ra_screen_unlock(int n)
{
	Assert(n >= 0 && n <= of_rows.n);
	while (of_rows.n > n)
		(void) LockRelease(&of_rows.locks[--of_rows.n].tag, ExclusiveLock, true);
}

int
ra_screen_long_locks(void)
{
	return of_transaction.n;
}

void
ra_screen_unlock_long(int n)
{
	ResourceOwner caller = CurrentResourceOwner;

	Assert(n >= 0 && n <= of_transaction.n);
	CurrentResourceOwner = CurTransactionResourceOwner;
	while (of_transaction.n > n)
		(void) LockRelease(&of_transaction.locks[--of_transaction.n].tag, ExclusiveLock, false);
	CurrentResourceOwner = caller;
}

void
ra_screen_entities_xact(XactEvent event)
{
	/* only an error leaves screen() without releasing the row's locks */
	Assert((event != XACT_EVENT_COMMIT && event != XACT_EVENT_PREPARE) || of_rows.n == 0);

	if (event == XACT_EVENT_ABORT || event == XACT_EVENT_COMMIT || event == XACT_EVENT_PREPARE)
	{
		ra_screen_unlock(0);
		of_transaction.n = 0;
	}
}

void
ra_screen_entities_subxact(SubXactEvent event)
{
	int			level = GetCurrentTransactionNestLevel();

	if (event == SUBXACT_EVENT_COMMIT_SUB)
	{
		/* the parent inherits the locks */
		for (int i = taken_before(&of_rows, level); i < of_rows.n; i++)
			of_rows.locks[i].level = level - 1;
		for (int i = taken_before(&of_transaction, level); i < of_transaction.n; i++)
			of_transaction.locks[i].level = level - 1;
	}
	else if (event == SUBXACT_EVENT_ABORT_SUB)
	{
		ra_screen_unlock(taken_before(&of_rows, level));
		of_transaction.n = taken_before(&of_transaction, level);
	}
}

/* Count the locks that were taken outside the subtransaction at this nesting level */
static int
taken_before(const HeldLocks *held, int level)
{
	int			n = held->n;

	while (n > 0 && held->locks[n - 1].level >= level)
		n--;
	return n;
}
