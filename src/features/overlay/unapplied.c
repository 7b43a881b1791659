/*
 * unapplied.c
 *	  Changes that the worker has not applied to the cached windows yet.
 *
 * The worker lags behind the queue by milliseconds or minutes, but a decision about a payment must
 * count everything committed before it.  So the rows of a table with a screen() trigger are
 * recorded here, in shared memory, as soon as they are stored, updated or deleted: once for each
 * window that changes, with the values that it will hold.  A reader replays them (replay.c).
 *
 * A recorded change needs no work at COMMIT.  It carries the ID of its (sub)transaction, and
 * a reader checks that transaction's status.  So ROLLBACK TO SAVEPOINT, PREPARE TRANSACTION and
 * COMMIT PREPARED in another session need no special handling.
 *
 * A reader collects the changes first and reads the window afterwards.  The worker updates the
 * window first and removes the change afterwards.  So a reader finds a change in at least one
 * place, and recognizes it by its key if it is in both.
 *
 * Of several changes of one row, the latest recorded one counts.  So none is removed before the
 * earlier ones, although the worker may process them in another order.
 *
 * A backlog must neither take the memory of uncommitted rows nor make each payment replay it.  So
 * when a chain gets long or memory short, sessions "shed" the changes of ended transactions: only
 * their range of event times remains (outdated.c), which readers take from the table.
 *
 * If there is still no room for a change, it gets such a range too, and a new row is noted without
 * its values (unrecorded.c).  If there is no room for a range, all entities are read from the table
 * until the worker has processed the transaction.
 *
 * With concurrency=pending, a row is also recorded before it is stored, as a reservation.  Only
 * other transactions count that, and only while the row may still be committed.
 */
#include "postgres.h"

#include "access/transam.h"
#include "access/twophase.h"
#include "access/xact.h"
#include "common/hashfn.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "port/atomics.h"
#include "storage/latch.h"
#include "storage/lwlock.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"
#include "utils/wait_event.h"

#include "base/compat.h"
#include "base/guc.h"
#include "features/cache/invariants.h"
#include "features/define/placement.h"
#include "features/eval/trial.h"
#include "features/overlay/outdated.h"
#include "features/overlay/own_rows.h"
#include "features/overlay/source_changes.h"
#include "features/overlay/unapplied.h"
#include "features/overlay/unrecorded.h"
#include "features/overlay/xact_cache.h"
#include "runtime/shmem.h"

#define CHAINS			8192
#define PARTITIONS		64		/* number of locks that protect the chains */

/*
 * An instance's state holds the drain() ticket that it waits for in the low bits, and the number of
 * losses at that time in the others
 */
#define TICKET_BITS		40
#define TICKET_MASK		((UINT64CONST(1) << TICKET_BITS) - 1)

/* How long a session waits, after a server start, for the rows of prepared transactions */
#define PREPARED_WAIT_MS 5000
#define PREPARED_NAP_MS 10

/* Age, in transactions, from which a 32-bit xid may have been reused */
#define ANCIENT			(UINT64CONST(1) << 31)

/*
 * A reader sheds a chain's changes if other transactions have more new rows than this in it.  Updates
 * do not count: they are scattered over the window, so all of it would have to be read instead.
 */
#define MOST_REPLAYED	256

/* While memory is short, a writer looks at about this many chains and changes for some to shed */
#define SHED_STEPS		64

/* Rows without changes by other sessions that ra_recent_stays_quiet() requires */
#define MANY_QUIET		64

/* A reader that finds this many rolled-back changes of an entity removes them */
#define MANY_ABORTED	16

/* A transaction watches this many windows; any more count as overlapped */
#define MAX_WATCHED		32

/* Replaying this many changes for each screened row costs more than a batch of the worker */
#define MANY_UNAPPLIED	32

/* What a row has changed for one entity */
typedef struct Change
{
	RaOffset	next;
	uint32		size;			/* size of the change in bytes, including the values */
	Oid			dboid;
	int32		stream_id;
	TransactionId xid;			/* the (sub)transaction that made the change */
	uint32		stamp;			/* value of ra_outdated_stamp() before the values were computed */
	uint64		top;			/* the top-level transaction */
	int16		nvalues;		/* number of values of the new version; -1 if the row is removed */
	int16		nbefore;		/* number of values of the old version; -1 if the window had none */
	bool		replaces;		/* true if an UPDATE wrote the row */
	bool		first;			/* true if this must be the transaction's first change of the row (RaMeasured) */
	bool		touch;			/* true if a source's row has changed; "key" then identifies the instance */
	bool		absorbed;		/* true if ra_source_absorb() has applied this touch */
	bool		wide;			/* true if a value does not fit in a window */
	bool		incomplete;		/* true if a transient error may have left values out (ra_values_incomplete) */
	bool		reserved;		/* true for a reservation: the row is not stored yet */
	RaStatementId statement;	/* the statement at whose end the reservation expires, or 0 */
	uint64		identity;		/* RaEntity.identity_hash: the kind of entity */
	uint64		layout;			/* RaEntity.values_hash */
	uint64		sibling_layout; /* values_hash of the entity's counterpart, which has a change of its own; or 0 */
	RaEntityHash entity;
	int64		time;
	uint64		key;
	int64		arrived;		/* when an UPDATE or DELETE arrived, otherwise 0; see RaPastChange */
	/* the new and old values follow, then the bytes that they point to by offsets from here */
} Change;

/* Maximum number of source changes that absorb_in_chain() copies each time it holds the chain's lock */
#define ABSORBED		128

#define CHANGE_VALUES(change) ((RaValue *) ((char *) (change) + MAXALIGN(sizeof(Change))))

/* What has become of a change's transaction */
typedef enum ChangeState
{
	CHANGE_OWN,
	CHANGE_OPEN,
	CHANGE_COMMITTED,
	CHANGE_ABORTED,
	CHANGE_FORGOTTEN			/* ended so long ago that pg_xact no longer has the outcome */
} ChangeState;

typedef struct RecentShared
{
	int			tranche;
	pg_atomic_uint64 bytes;
	pg_atomic_uint64 losses;	/* number of times that changes were lost */
	pg_atomic_uint64 lost;		/* the latest transaction with lost changes */
	pg_atomic_uint32 hand;		/* the chain that is shed next while memory is short */
	pg_atomic_uint32 additions[CHAINS]; /* number of changes ever added to each chain */
	LWLockPadded locks[PARTITIONS];
	RaOffset	chains[CHAINS];
} RecentShared;

static RecentShared *recent_shared = NULL;

/* The number of changes that this process has added to each chain */
static uint32 own_additions[CHAINS];

/* The latest statement that has reservations which expire with it, or 0 */
static RaStatementId reserving = 0;

/* The chains of the windows that this transaction's screens have used; see ra_recent_watch() */
static struct
{
	bool		overlapped;
	int			n;
	uint32		chains[MAX_WATCHED];
	uint32		others[MAX_WATCHED];	/* each chain's count of additions by other processes at that time */
}			watched;

static Size recent_limit(void);
static bool is_addition(const Change *change);
static bool has_room(const Change *change);
static bool has_bytes(const RaEntity *entity, int m, const RaValue *value);
static bool is_in(const RaMeasured *version, int entity);
static bool same_values(const RaEntity *entity, const RaValue *a, const RaValue *b);
static Change *change_make(const RaFeatureSet *fs, const RaEntity *entity, RaEntityHash hash,
						   const RaRow *row, const RaValue *values, const RaValue *before);
static void change_add(Change *change, const RaWriter *writer);
static bool change_share(Change *change, const RaWriter *writer);
static void count_addition(uint32 chain);
static void raise_to(pg_atomic_uint64 *latest, uint64 xid);
static uint32 chain_of(uint64 identity, RaEntityHash hash);
static LWLock *chain_lock(uint32 chain);
static bool change_is_of(const Change *change, const RaEntity *entity, RaEntityHash hash);
static Size copy_changes(const RaEntity *entity, RaEntityHash hash, char *copy, Size room,
						 int *length);
static ChangeState change_state(const Change *change, Snapshot snapshot, uint64 next);
static int	compare_changes(const void *a, const void *b);
static int	find_latest(const RaEntity *entity, Change **changes, int n, RaUnappliedRow **rows,
						bool *unknown);
static void note_open(RaRecent *recent, Change *change);
static RaValue *change_values(const RaEntity *entity, Change *change);
static bool have_ended(uint64 latest);
static bool is_any_prepared(void);
static void await_prepared(bool wait);
static int	shed_chain(uint32 chain, Snapshot snapshot, int least);
static bool is_shed(const Change *change, void *arg);
static void absorb_in_chain(uint32 chain, void *processed);
static void forget_in_chain(uint32 chain, bool (*gone) (const Change *change, void *arg),
							bool (*holds) (const Change *change, void *arg), void *arg);
static bool is_aborted(const Change *change, void *arg);


static void
init_area(void *memory, LWLockPadded *locks)
{
	recent_shared = memory;
	memset(recent_shared, 0, sizeof(RecentShared));
	recent_shared->tranche = ra_new_tranche("risk_alert_recent");
	pg_atomic_init_u64(&recent_shared->bytes, 0);
	pg_atomic_init_u64(&recent_shared->losses, 0);
	pg_atomic_init_u64(&recent_shared->lost, 0);
	pg_atomic_init_u32(&recent_shared->hand, 0);
	for (int i = 0; i < PARTITIONS; i++)
		LWLockInitialize(&recent_shared->locks[i].lock, recent_shared->tranche);
	for (int i = 0; i < CHAINS; i++)
	{
		pg_atomic_init_u32(&recent_shared->additions[i], 0);
		recent_shared->chains[i] = 0;
	}
}

const RaShmemArea ra_recent_shmem = {
	.name = "risk_alert recent changes", .size = sizeof(RecentShared), .init = init_area
};

/* Return the number of bytes that changes may use; they come out of the windows' budget */
static Size
recent_limit(void)
{
	return (Size) ra_feature_memory * 1024 / 4;
}


/*
 * Recording changes
 */

void
ra_recent_note(const RaFeatureSet *fs, const RaMeasured *old, const RaMeasured *new,
			   bool update, const RaWriter *writer)
{
	/* only the worker records for other transactions: those prepared before a restart */
	Assert(writer->level > 0 ?
		   writer->top == U64FromFullTransactionId(GetTopFullTransactionIdIfAny()) :
		   ra_is_worker());

	if (ra_has_shared(fs) && writer->level > 0)
		ra_own_rows_note(fs, old, new, writer->xid);
	for (int i = 0; i < fs->nentities && recent_shared != NULL; i++)
	{
		const RaEntity *entity = &fs->entities[i];
		bool		in_place = is_in(old, i) && is_in(new, i) && old->row->time == new->row->time &&
			old->row->key == new->row->key && ra_same_entity(old->ids[i].hash, new->ids[i].hash);
		Change	   *change;

		if (in_place && same_values(entity, old->measures[i], new->measures[i]))
			continue;
		if (is_in(old, i) && !in_place)
		{
			change = change_make(fs, entity, old->ids[i].hash, old->row, NULL, old->measures[i]);
			change->stamp = old->stamp;
			change->first = old->first;
			change->arrived = new == NULL ? ra_arrival() : 0;
			change_add(change, writer);
			ra_kept_drop(entity, old->ids[i].hash);
		}
		if (!is_in(new, i))
			continue;
		change = change_make(fs, entity, new->ids[i].hash, new->row, new->measures[i],
							 in_place ? old->measures[i] : NULL);
		change->stamp = new->stamp;
		change->replaces = update;
		change->first = new->first || (in_place && old->first);
		change->arrived = in_place ? ra_arrival() : 0;
		if (writer->level > 0 && (new->first || change->wide || change->incomplete))
			ra_kept_drop(entity, new->ids[i].hash);
		else if (writer->level > 0)
			ra_kept_add(entity, new->ids[i].hash,
						&(RaEvent) {new->row->time, new->row->key, new->measures[i]}, update,
						writer->level);
		change_add(change, writer);
	}
}

/* Is this version of a row, which may be NULL, in a window of the entity? */
static bool
is_in(const RaMeasured *version, int entity)
{
	return version != NULL && version->row->timed && version->ids[entity].present;
}

/* Would a window hold exactly the same for two versions of a row? */
static bool
same_values(const RaEntity *entity, const RaValue *a, const RaValue *b)
{
	for (int m = 0; m < entity->spec.nmeasures; m++)
	{
		if (a[m].state != b[m].state || a[m].scale != b[m].scale || a[m].dscale != b[m].dscale ||
			a[m].len != b[m].len ||
			(has_bytes(entity, m, &a[m]) ? memcmp(a[m].v.p, b[m].v.p, a[m].len) != 0 :
			 a[m].v.h != b[m].v.h))
			return false;
	}
	return true;
}

void
ra_recent_reserve(const RaFeatureSet *fs, const RaEntity *entity, RaEntityHash hash,
				  const RaRow *row, const RaValue *values, bool replaces, RaStatementId statement)
{
	RaWriter	writer = ra_writer_self();
	Change	   *change = change_make(fs, entity, hash, row, values, NULL);

	Assert(statement == 0 || ra_running(statement));
	change->replaces = replaces;
	change->reserved = true;
	change->statement = statement;
	if (statement != 0)
		reserving = statement;
	change_add(change, &writer);
}

void
ra_recent_keep_reservations(void)
{
	RaStatementId kept = reserving;

	reserving = 0;
	if (kept == 0 || !ra_running(kept))
		return;
	for (uint32 chain = 0; chain < CHAINS; chain++)
	{
		if (recent_shared->chains[chain] == 0)
			continue;
		LWLockAcquire(chain_lock(chain), LW_EXCLUSIVE);
		for (RaOffset p = recent_shared->chains[chain]; p != 0;)
		{
			Change	   *change = ra_cache_address(p);

			if (change->statement == kept)
				change->statement = 0;
			p = change->next;
		}
		LWLockRelease(chain_lock(chain));
	}
}

bool
ra_recent_touch(int32 stream_id, RaInstance instance, uint64 identity, uint64 layout,
				RaEntityHash hash, int64 time)
{
	RaWriter	writer = ra_writer_self();
	Change		change = {.size = MAXALIGN(sizeof(Change)), .dboid = MyDatabaseId,
		.stream_id = stream_id, .nvalues = -1, .nbefore = -1, .touch = true, .identity = identity,
	.layout = layout, .entity = hash, .time = time};

	change.key = (uint64) instance.slot << 32 | instance.serial;
	return change_share(&change, &writer);
}

RaWriter
ra_writer_self(void)
{
	return (RaWriter) {GetCurrentTransactionId(),
					   U64FromFullTransactionId(GetTopFullTransactionId()),
					   GetCurrentTransactionNestLevel()};
}

/* A transaction is reported only once, because no instance is trusted again before it has ended */
void
ra_recent_lose(uint64 xid)
{
	static uint64 latest = 0;

	if (recent_shared == NULL || latest == xid)
		return;
	latest = xid;
	raise_to(&recent_shared->lost, xid);
	pg_atomic_fetch_add_u64(&recent_shared->losses, 1);
}

static void
raise_to(pg_atomic_uint64 *latest, uint64 xid)
{
	uint64		before = pg_atomic_read_u64(latest);

	while (before < xid && !pg_atomic_compare_exchange_u64(latest, &before, xid))
		;
}

/* Build a change in local memory, with the new and the old values.  Either may be NULL. */
static Change *
change_make(const RaFeatureSet *fs, const RaEntity *entity, RaEntityHash hash, const RaRow *row,
			const RaValue *values, const RaValue *before)
{
	int			n = entity->spec.nmeasures;
	int			total = (values != NULL ? n : 0) + (before != NULL ? n : 0);
	const RaValue *first = values != NULL ? values : before;
	Size		size = MAXALIGN(sizeof(Change)) + total * sizeof(RaValue);
	Size		used = size;
	Change	   *change;

	for (int i = 0; i < total; i++)
	{
		const RaValue *value = i < n ? &first[i] : &before[i - n];

		if (has_bytes(entity, i % n, value))
			size += MAXALIGN(value->len);
	}
	change = palloc(size);
	*change = (Change) {.size = size, .dboid = MyDatabaseId, .stream_id = fs->stream_id,
		.nvalues = values != NULL ? n : -1, .nbefore = before != NULL ? n : -1,
		.wide = values != NULL && !ra_values_fit(entity, values), .identity = entity->identity_hash,
		.layout = entity->values_hash, .sibling_layout = entity->sibling_layout, .entity = hash,
	.time = row->time, .key = row->key, .incomplete = ra_values_incomplete};
	for (int i = 0; i < total; i++)
	{
		RaValue    *value = &CHANGE_VALUES(change)[i];

		*value = i < n ? first[i] : before[i - n];
		if (!has_bytes(entity, i % n, value))
			continue;
		memcpy((char *) change + used, value->v.p, value->len);
		value->v.h = used;
		used += MAXALIGN(value->len);
	}
	return change;
}

/* Does the value point to its data? */
static bool
has_bytes(const RaEntity *entity, int m, const RaValue *value)
{
	return ra_value_is_wide(value) ||
		(entity->spec.measures[m].kind == RA_MEASURE_BYTES && value->state != RA_VALUE_NONE);
}

/*
 * Must other transactions count this uncommitted change to enforce a limit?  True for reservations and new rows.
 * An UPDATE is checked against limits only if it is screened, and in that case it also has a reservation.
 */
static bool
is_addition(const Change *change)
{
	return change->reserved || (change->nvalues >= 0 && !change->replaces);
}

/*
 * Is there memory for the change?  Updates, deletions and changes of sources leave a quarter free for new
 * payments.  One transaction's new rows leave a quarter for other transactions, and its other changes leave
 * half, so that payments can be updated beside a backfill.
 */
static bool
has_room(const Change *change)
{
	static uint64 transaction = 0;
	static Size own_bytes[2];
	bool		adds = is_addition(change);
	Size		eighth = recent_limit() / 8;

	if (transaction != change->top)
		own_bytes[0] = own_bytes[1] = 0;
	transaction = change->top;
	own_bytes[adds] += change->size;
	if (own_bytes[adds] > (adds ? 6 : 4) * eighth)
		return false;
	for (int steps = 0; steps < SHED_STEPS &&
		 pg_atomic_read_u64(&recent_shared->bytes) > Max(5 * eighth, own_bytes[0] + own_bytes[1]);)
		steps += 1 + shed_chain(pg_atomic_fetch_add_u32(&recent_shared->hand, 1) % CHAINS, NULL, 1);
	return pg_atomic_read_u64(&recent_shared->bytes) + change->size <= (adds ? 8 : 6) * eighth;
}

/* Move the change to shared memory, or report it as unrecorded if there is no room */
static void
change_add(Change *change, const RaWriter *writer)
{
	if (!change_share(change, writer))
	{
		if (is_addition(change))
		{
			ra_unrecorded_add(writer->top, change->stream_id, change->identity, change->entity);
			count_addition(chain_of(change->identity, change->entity));
		}
		if (writer->level > 0)
			ra_outdate((RaOutdated) {change->stream_id, 0, change->time, change->time});
		else
			ra_recent_lose(writer->top);
	}
	pfree(change);
}

/* Copy the change to shared memory; false if there is no room */
static bool
change_share(Change *change, const RaWriter *writer)
{
	uint32		chain = chain_of(change->identity, change->entity);
	RaOffset	p = 0;
	Change	   *shared;

	/* readers step through copies of changes by their sizes */
	Assert(change->size >= sizeof(Change) && change->size == MAXALIGN(change->size));

	change->xid = writer->xid;
	change->top = writer->top;
	if (has_room(change))
		p = ra_cache_alloc(change->size);
	if (p == 0)
		return false;
	shared = ra_cache_address(p);
	memcpy(shared, change, change->size);
	pg_atomic_fetch_add_u64(&recent_shared->bytes, change->size);
	LWLockAcquire(chain_lock(chain), LW_EXCLUSIVE);
	shared->next = recent_shared->chains[chain];
	recent_shared->chains[chain] = p;
	count_addition(chain);
	LWLockRelease(chain_lock(chain));
	return true;
}

/* Count a change of a chain's entity, which outdates the windows that other transactions keep */
static void
count_addition(uint32 chain)
{
	pg_atomic_fetch_add_u32(&recent_shared->additions[chain], 1);
	own_additions[chain]++;
}

static uint32
chain_of(uint64 identity, RaEntityHash hash)
{
	return (uint32) (hash.h[0] ^ identity) % CHAINS;
}

static LWLock *
chain_lock(uint32 chain)
{
	return &recent_shared->locks[chain % PARTITIONS].lock;
}

#ifdef USE_ASSERT_CHECKING
bool
ra_recent_holds_lock(void)
{
	return recent_shared != NULL &&
		LWLockAnyHeldByMe(&recent_shared->locks[0].lock, PARTITIONS, sizeof(LWLockPadded));
}
#endif


/*
 * Reading changes
 */

void
ra_recent_prefetch(const RaEntity *entity, RaEntityHash hash)
{
	uint32		chain = chain_of(entity->identity_hash, hash);

	if (recent_shared == NULL)
		return;
	__builtin_prefetch(&recent_shared->chains[chain], 1);
	__builtin_prefetch(&recent_shared->additions[chain], 1);
	__builtin_prefetch(chain_lock(chain), 1);
	__builtin_prefetch(&own_additions[chain], 1);
}

uint64
ra_recent_others(const RaEntity *entity, RaEntityHash hash)
{
	uint32		chain = chain_of(entity->identity_hash, hash);
	RaDatabase *db = ra_my_database();
	uint64		others;

	if (recent_shared == NULL || db == NULL)
		return 0;
	others = (pg_atomic_read_u64(&recent_shared->losses) + ra_outdated_count()) << 32 |
		(pg_atomic_read_u32(&recent_shared->additions[chain]) - own_additions[chain]);

	/* refused rows are not counted by chain, so any of them may belong to this entity */
	if (entity->counts != RA_COUNTS_STORED)
		others = hash_combine64(others, pg_atomic_read_u64(&db->refused_changes));

	/* change_share() links a change before it counts it, so the chain must be read after this */
	pg_read_barrier();
	return others;
}

void
ra_recent_collect(const RaEntity *entity, RaEntityHash hash, bool open_too,
				  const List *rolled_back, RaRecent *recent)
{
	char	   *copy = NULL;
	Size		room = 0;
	Size		used = 0;
	Size		most;
	Snapshot	snapshot;
	uint64		next;
	Change	   *change;
	Change	  **counting;
	int			ncounting = 0;
	ChangeState state = CHANGE_ABORTED;
	const Change *previous = NULL;
	bool		unused = false;
	const Change *aborted[MANY_ABORTED];
	int			naborted = 0;
	int			length;

	*recent = (RaRecent) {.open_too = open_too, .outdated_from = PG_INT64_MAX};
	if (recent_shared == NULL)
		return;

	recent->others = ra_recent_others(entity, hash);

	/*
	 * Most chains are empty, which is tested without the lock.  The pointer is read in one piece
	 * and not followed.  A writer that committed before us has released locks since, so its change
	 * is visible; a change that the worker has removed is in the window, which is read under a
	 * lock.
	 */
	if (recent_shared->chains[chain_of(entity->identity_hash, hash)] == 0)
		return;

	/* taken first, so that we copy all changes of the transactions that count as committed */
	snapshot = GetLatestSnapshot();
	for (;;)
	{
		used = copy_changes(entity, hash, copy, room, &length);
		if (used <= room)
			break;
		room = used + used / 4;
		copy = palloc(room);
	}
	if (length > MOST_REPLAYED)
		(void) shed_chain(chain_of(entity->identity_hash, hash), snapshot, MOST_REPLAYED / 2);
	if (used == 0)
		return;

	next = U64FromFullTransactionId(ReadNextFullTransactionId());
	most = used / sizeof(Change);
	counting = (Change **) palloc(most * sizeof(Change *));
	recent->writers = palloc(most * sizeof(TransactionId));
	recent->open = open_too ? palloc(most * sizeof(RaEvent)) : NULL;
	for (Size at = 0; at < used; at += change->size)
	{
		RaValue    *values;

		change = (Change *) (copy + at);

		/*
		 * A short and a long window share a chain; skip the change that was recorded for the other window of the
		 * pair.
		 */
		if (change->sibling_layout == entity->values_hash)
			continue;
		if (previous == NULL || change->xid != previous->xid || change->top != previous->top)
			state = change_state(change, snapshot, next);
		previous = change;

		/*
		 * Values that are incomplete, or were recorded for other features, are of no use.  Once it has
		 * committed, the row comes from the table: see ra_recent_suffices() and ra_kept_window().
		 */
		if (change->layout != entity->values_hash || change->incomplete)
		{
			if (open_too && state == CHANGE_OPEN && is_addition(change))
				recent->uncounted = (TransactionId) change->top;
			recent->unknown |= change->incomplete && state != CHANGE_OPEN && state != CHANGE_ABORTED;
			if (state == CHANGE_OPEN && !change->reserved)
				note_open(recent, change);
			else if (state != CHANGE_ABORTED && !change->reserved && !change->touch)
				recent->outdated_from = Min(recent->outdated_from, change->time);
			continue;
		}
		values = change_values(entity, change);
		if (state == CHANGE_ABORTED && naborted < MANY_ABORTED)
			aborted[naborted++] = change;
		if (state == CHANGE_OPEN)
		{
			if (open_too || !change->reserved)
				note_open(recent, change);
			recent->open_updates |= change->replaces;
			recent->open_stored |= change->replaces || change->nvalues < 0;
			if (!open_too || change->nvalues < 0 || list_member_oid(rolled_back, change->xid))
				continue;
			recent->unknown |= change->wide;
			recent->open[recent->nopen++] = (RaEvent) {change->time, change->key, values};
			counting[most - recent->nopen] = change;	/* open changes fill the array from its end */
		}
		else if (!change->reserved && state != CHANGE_ABORTED)
		{
			recent->own += state == CHANGE_OWN;
			recent->unknown |= state == CHANGE_FORGOTTEN;
			if (entity->references != 0 && change->stamp != ra_outdated_stamp(change->stream_id))
				recent->outdated_from = Min(recent->outdated_from, change->time);
			counting[ncounting++] = change;
		}
	}
	recent->nrows = find_latest(entity, counting, ncounting, &recent->rows, &recent->unknown);
	if (recent->open_stored && rolled_back == NIL)
		recent->nupdated = find_latest(entity, counting + most - recent->nopen, recent->nopen,
									   &recent->updated, &unused);

	/* the worker would remove them only after their top-level transaction has ended */
	if (naborted == MANY_ABORTED)
		forget_in_chain(chain_of(entity->identity_hash, hash), is_aborted, NULL, aborted);
}

void
ra_recent_remove(RaRecent *recent, const RaRow *row)
{
	RaUnappliedRow *rows = palloc((recent->nrows + 1) * sizeof(RaUnappliedRow));
	int			n = 0;
	int			i = 0;

	for (; i < recent->nrows && recent->rows[i].change.time <= row->time; i++)
	{
		if (recent->rows[i].change.time != row->time || recent->rows[i].change.key != row->key)
			rows[n++] = recent->rows[i];
	}
	rows[n++] = (RaUnappliedRow) {{.time = row->time, .key = row->key}};
	while (i < recent->nrows)
		rows[n++] = recent->rows[i++];
	recent->rows = rows;
	recent->nrows = n;
}

#ifdef USE_ASSERT_CHECKING
bool
ra_recent_is_ready(const RaRecent *recent)
{
	for (int i = 1; i < recent->nrows; i++)
	{
		if (recent->rows[i - 1].change.time > recent->rows[i].change.time)
			return false;
	}

	/* ra_open_rows_prepare() leaves one event per row */
	for (int i = 1; i < recent->nopen; i++)
	{
		const RaEvent *a = &recent->open[i - 1];
		const RaEvent *b = &recent->open[i];

		if (a->time > b->time || (a->time == b->time && a->key >= b->key))
			return false;
	}
	return recent->nopen == 0 || recent->has_open;
}
#endif

/*
 * Set *rows to the latest of these changes for each row, and return their number.  Sets *unknown if
 * they cannot be replayed.
 */
static int
find_latest(const RaEntity *entity, Change **changes, int n, RaUnappliedRow **rows, bool *unknown)
{
	int			nrows = 0;

	qsort((void *) changes, n, sizeof(Change *), compare_changes);
	*rows = palloc(n * sizeof(RaUnappliedRow));
	for (int i = 0; i < n; i++)
	{
		Change	   *change = changes[i];
		const Change *earlier = i > 0 ? changes[i - 1] : NULL;
		bool		only = earlier == NULL || earlier->time != change->time ||
			earlier->key != change->key;
		RaValue    *values = CHANGE_VALUES(change);
		RaValue    *before = change->nbefore >= 0 ? values + Max(change->nvalues, 0) : NULL;

		/*
		 * The old values are unreliable with references: the window may have computed them from another
		 * referenced row.
		 */
		bool		exact = only && entity->references == 0 &&
			(before == NULL || ra_values_fit(entity, before));

		/* the changes of this row were recorded out of order */
		if (!only && earlier->top == change->top &&
			(change->first || (earlier->nvalues >= 0 && change->nvalues >= 0 && before == NULL)))
			*unknown = true;
		*unknown |= change->wide;
		nrows += only;
		(*rows)[nrows - 1] = (RaUnappliedRow) {
			{.time = change->time, .key = change->key, .xid = exact ? change->top : 0,
			.before = before, .after = change->nvalues >= 0 ? values : NULL,
			.arrived = change->arrived},
			.inserted = only && before == NULL
		};
	}
	return nrows;
}

/* qsort comparator: by time and key, and the changes of one row, which were copied latest first, oldest first */
static int
compare_changes(const void *a, const void *b)
{
	const Change *x = *(Change *const *) a;
	const Change *y = *(Change *const *) b;

	if (x->time != y->time)
		return x->time < y->time ? -1 : 1;
	if (x->key != y->key)
		return x->key < y->key ? -1 : 1;
	return (x < y) - (x > y);
}

/* Return the state of a change's transaction.  One that committed after the snapshot counts as open. */
static ChangeState
change_state(const Change *change, Snapshot snapshot, uint64 next)
{
	bool		running;
	ChangeState state = CHANGE_FORGOTTEN;

	Assert(ra_holds_no_lock());
	if (next - change->top >= ANCIENT)
		return CHANGE_FORGOTTEN;

	/* test for "in progress" before reading pg_xact, or a transaction that commits in between would be missed */
	if (TransactionIdIsCurrentTransactionId(change->xid))
		return CHANGE_OWN;
	running = XidInMVCCSnapshot((TransactionId) change->top, snapshot);
	if (running && TransactionIdIsInProgress(change->xid))
		return CHANGE_OPEN;

	/* while no worker runs, a change can outlive its entry in pg_xact */
	LWLockAcquire(XactTruncationLock, LW_SHARED);
	if (!TransactionIdPrecedes((TransactionId) change->top, ra_oldest_clog_xid()))
		state = TransactionIdDidCommit(change->xid) ? CHANGE_COMMITTED : CHANGE_ABORTED;
	LWLockRelease(XactTruncationLock);
	return running && state == CHANGE_COMMITTED ? CHANGE_OPEN : state;
}

/* Remember the transaction of an uncommitted change, and the statement of a reservation */
static void
note_open(RaRecent *recent, Change *change)
{
	if (recent->nwriters == 0 || recent->writers[recent->nwriters - 1] != change->xid)
		recent->writers[recent->nwriters++] = change->xid;
	if (change->statement != 0 &&
		(recent->statements == NIL ||
		 *(RaStatementId *) llast(recent->statements) != change->statement))
		recent->statements = lappend(recent->statements, &change->statement);
}

/* Return the values of a change in local memory, turning their offsets into pointers */
static RaValue *
change_values(const RaEntity *entity, Change *change)
{
	RaValue    *values = CHANGE_VALUES(change);

	Assert(change->nvalues == -1 || change->nvalues == entity->spec.nmeasures);
	Assert(change->nbefore == -1 || change->nbefore == entity->spec.nmeasures);
	for (int i = 0; i < Max(change->nvalues, 0) + Max(change->nbefore, 0); i++)
	{
		if (has_bytes(entity, i % entity->spec.nmeasures, &values[i]))
			values[i].v.p = (char *) change + values[i].v.h;
	}
	return values;
}

bool
ra_recent_stays_quiet(const RaEntity *entity, RaEntityHash hash, uint64 others)
{
	static uint32 seen[CHAINS];
	static uint8 rows[CHAINS];
	uint32		chain = chain_of(entity->identity_hash, hash);

	rows[chain] = seen[chain] == (uint32) others ? Min(rows[chain] + 1, MANY_QUIET) : 0;
	seen[chain] = (uint32) others;
	return rows[chain] == MANY_QUIET;
}

void
ra_recent_watch(const RaEntity *entity, RaEntityHash hash, const RaRecent *recent)
{
	uint32		chain = chain_of(entity->identity_hash, hash);

	watched.overlapped |= recent_shared == NULL || recent->nwriters > 0 || recent->unknown ||
		recent->nrows >= MANY_UNAPPLIED || watched.n == MAX_WATCHED;
	if (watched.overlapped)
		return;
	watched.chains[watched.n] = chain;

	/* for an entity that counts refused rows, recent->others is a hash */
	watched.others[watched.n++] = entity->counts == RA_COUNTS_STORED ? (uint32) recent->others :
		pg_atomic_read_u32(&recent_shared->additions[chain]) - own_additions[chain];
}

bool
ra_recent_overlapped(void)
{
	bool		overlapped = watched.overlapped;

	for (int i = 0; i < watched.n && recent_shared != NULL; i++)
		overlapped |= pg_atomic_read_u32(&recent_shared->additions[watched.chains[i]]) -
			own_additions[watched.chains[i]] != watched.others[i];
	watched.overlapped = false;
	watched.n = 0;
	return overlapped;
}

/*
 * Copy the entity's changes as far as there is room, and return how much is needed.  Sets *length
 * to the number of rows in the whole chain that other transactions have inserted.
 */
static Size
copy_changes(const RaEntity *entity, RaEntityHash hash, char *copy, Size room, int *length)
{
	uint32		chain = chain_of(entity->identity_hash, hash);
	uint64		own = U64FromFullTransactionId(GetTopFullTransactionIdIfAny());
	Size		used = 0;

	Assert(ra_holds_no_lock());
	*length = 0;
	LWLockAcquire(chain_lock(chain), LW_SHARED);
	for (RaOffset p = recent_shared->chains[chain]; p != 0;)
	{
		const Change *change = ra_cache_address(p);

		*length += change->top != own && !change->reserved && !change->touch && is_addition(change);

		/* under the lock, a reservation expires only after the stored row has been recorded */
		if (change_is_of(change, entity, hash) &&
			(change->statement == 0 || ra_running(change->statement)))
		{
			if (used + change->size <= room)
				memcpy(copy + used, change, change->size);
			used += change->size;
		}
		p = change->next;
	}
	LWLockRelease(chain_lock(chain));
	return used;
}

static bool
change_is_of(const Change *change, const RaEntity *entity, RaEntityHash hash)
{
	return change->entity.h[0] == hash.h[0] && change->entity.h[1] == hash.h[1] &&
		change->identity == entity->identity_hash && change->dboid == MyDatabaseId;
}

/*
 * The first reader of an instance requests a drain() ticket.  When the worker has reached that
 * ticket, everything committed before the request is in the windows, and everything later is
 * recorded here.  After a change is lost, a new ticket is needed.  The same goes for a version of
 * the rule set that the worker has skipped, since rows may then have been recorded for other features.
 */
bool
ra_recent_suffices(RaInstance instance, int64 version)
{
	pg_atomic_uint64 *followed = ra_cache_followed(instance);
	RaDatabase *db = ra_my_database();
	uint64		losses;
	uint64		state;

	if (recent_shared == NULL || followed == NULL || db == NULL ||
		version > ra_cache_confirmed(instance, &losses) + 1)
		return false;
	losses = (losses + pg_atomic_read_u64(&recent_shared->losses)) << TICKET_BITS;
	state = pg_atomic_read_u64(followed);
	if (state != 0 && (state & ~TICKET_MASK) == losses)
	{
		RaShare    *share = &db->shares[ra_share_of(db, ra_cache_stream(instance))];

		pg_read_barrier();		/* pairs with publish_division() */
		return pg_atomic_read_u64(&share->drain_done) >= (state & TICKET_MASK);
	}

	/* "lost" is written before "losses", so they must be read in the opposite order */
	pg_read_barrier();

	/* wait for transactions whose changes were lost, or recorded for other features */
	if (!have_ended(Max(pg_atomic_read_u64(&recent_shared->lost),
						ra_cache_noted_elsewhere(instance))))
		return false;
	ra_cache_follow(instance, losses | (pg_atomic_fetch_add_u64(&db->drain_requested, 1) + 1));
	ra_wake_workers_of(RA_STREAM_BIT(ra_cache_stream(instance)));
	return false;
}


bool
ra_recent_all_noted(void)
{
	return recent_shared != NULL && have_ended(pg_atomic_read_u64(&recent_shared->lost));
}

/* Have this transaction and all earlier ones ended? */
static bool
have_ended(uint64 latest)
{
	return latest == 0 || ra_widen_xid(GetLatestSnapshot()->xmin) > latest;
}

static bool
is_any_prepared(void)
{
	bool		any;

	SPI_connect();
	if (SPI_execute("SELECT FROM pg_catalog.pg_prepared_xacts"
					" WHERE database OPERATOR(pg_catalog.=) pg_catalog.current_database()", true,
					1) != SPI_OK_SELECT)
		elog(ERROR, "could not look for prepared transactions");
	any = SPI_processed > 0;
	SPI_finish();
	return any;
}

void
ra_recent_require_prepared(int32 stream_id, bool wait)
{
	RaDatabase *db = ra_my_database();
	TimestampTz begun;

	if (recent_shared == NULL || db == NULL)
		ra_require_preload();

	/* the worker records prepared transactions first, usually within a second of starting */
	if (pg_atomic_read_u32(&db->prepared_noted) != RA_PREPARED_NOTED && max_prepared_xacts > 0 &&
		is_any_prepared())
	{
		uint32		unknown = RA_PREPARED_UNKNOWN;

		begun = GetCurrentTimestamp();
		while (pg_atomic_read_u32(&db->prepared_noted) == RA_PREPARED_UNKNOWN &&
			   !TimestampDifferenceExceeds(begun, GetCurrentTimestamp(), PREPARED_WAIT_MS))
			await_prepared(true);

		/* if no worker starts, later payments must not wait again */
		(void) pg_atomic_compare_exchange_u32(&db->prepared_noted, &unknown, RA_PREPARED_GIVEN_UP);
		if (pg_atomic_read_u32(&db->prepared_noted) != RA_PREPARED_NOTED)
			await_prepared(false);
	}

	/* ra_note_prepared() sets the flag last, so its records must be read after the flag */
	pg_read_barrier();
	for (int naps = 0; ra_unrecorded_is_unread(stream_id); naps++)
		await_prepared(wait && (LockTimeout == 0 || naps < LockTimeout / PREPARED_NAP_MS));
}

/* Give the worker a moment to record prepared transactions, or raise an error if we cannot wait */
static void
await_prepared(bool wait)
{
	if (!wait)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("it is not known yet what prepared transactions have inserted"),
				 errhint("See the worker's state in risk_alert.stat_workers.")));
	(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, PREPARED_NAP_MS,
					 PG_WAIT_EXTENSION);
	ResetLatch(MyLatch);
	CHECK_FOR_INTERRUPTS();
}


/*
 * Removing changes
 */

typedef struct Processed
{
	const RaXidSet *xids;
	const RaXidSet *ended;
	bool		(*waits) (int32 stream_id);
	bool		overtaken;		/* true if is_overtaken() has returned true for some change */
} Processed;

static bool
is_processed(const Change *change, void *arg)
{
	const Processed *processed = arg;

	return ra_xidset_ended(processed->xids, change->top) && !processed->waits(change->stream_id);
}

/* May the change be an earlier one of a row whose later change has been processed? */
static bool
is_overtaken(const Change *change, void *arg)
{
	Processed  *processed = arg;

	if (ra_xidset_ended(processed->xids, change->top) ||
		!ra_xidset_ended(processed->ended, change->top) || processed->waits(change->stream_id))
		return false;
	processed->overtaken = true;
	return true;
}

/* Has the worker processed an outdated range, and all changes that were committed before it? */
static bool
is_range_processed(int32 stream_id, uint64 xid, void *arg)
{
	const Processed *processed = arg;

	return ra_xidset_ended(processed->xids, xid) && !processed->waits(stream_id) &&
		!processed->overtaken;
}

void
ra_recent_forget(const RaXidSet *processed, const RaXidSet *ended, bool (*waits) (int32 stream_id))
{
	Processed	arg = {processed, ended, waits};
	uint32		chains;

	if (recent_shared == NULL)
		return;
	chains = pg_atomic_read_u64(&recent_shared->bytes) > 0 ? CHAINS : 0;
	for (uint32 chain = 0; chain < chains; chain++)
	{
		/* no lock is needed for this test: a change that is being added right now would not be removed anyway */
		if (recent_shared->chains[chain] == 0)
			continue;
		if (ra_source_any_followed())
			absorb_in_chain(chain, &arg);
		forget_in_chain(chain, is_processed, is_overtaken, &arg);
	}
	ra_outdated_forget(is_range_processed, &arg);
}

/* What shed_chain() removes: one stream's changes of ended transactions */
typedef struct Shedding
{
	RaXidSet   *ended;
	uint64		own;			/* our transaction, which a snapshot does not list as running */
	Oid			dboid;
	RaOutdated	range;
} Shedding;

/* May the change be shed?  Changes of sources may not, because no outdated range can replace them. */
static inline bool
can_shed(const Change *change, const Shedding *shedding)
{
	return !change->touch && change->top != shedding->own &&
		ra_xidset_ended(shedding->ended, change->top);
}

/*
 * Replace changes of ended transactions by an outdated range, if the chain has at least "least" of
 * them.  Only one stream is shed: that of the oldest such change, which may be in another database.
 * The range is published first, so a reader finds one or the other.  Returns the chain's former length.
 */
static int
shed_chain(uint32 chain, Snapshot snapshot, int least)
{
	Shedding	shedding = {.own = U64FromFullTransactionId(GetTopFullTransactionIdIfAny())};
	RaOutdated *range = &shedding.range;
	uint64		entities = 0;
	int			length = 0;
	int			found = 0;

	if (recent_shared->chains[chain] == 0)
		return 0;
	shedding.ended = ra_xidset_from_snapshot(snapshot != NULL ? snapshot : GetLatestSnapshot(),
											 CurrentMemoryContext);
	LWLockAcquire(chain_lock(chain), LW_SHARED);
	for (RaOffset p = recent_shared->chains[chain]; p != 0; length++)
	{
		const Change *change = ra_cache_address(p);

		p = change->next;
		if (!can_shed(change, &shedding))
			continue;
		found++;
		shedding.dboid = change->dboid;
		*range = (RaOutdated) {change->stream_id, 0, change->time, change->time};
	}
	for (RaOffset p = recent_shared->chains[chain]; p != 0 && found >= least;)
	{
		const Change *change = ra_cache_address(p);

		p = change->next;
		if (!is_shed(change, &shedding))
			continue;
		range->from = Min(range->from, change->time);
		range->to = Max(range->to, change->time);
		entities |= ra_outdated_entity_bit(change->entity);
	}
	LWLockRelease(chain_lock(chain));
	if (found >= least)
	{
		ra_outdate_ended(shedding.dboid, range, entities);
		forget_in_chain(chain, is_shed, NULL, &shedding);
	}
	if (shedding.ended->running != NULL)
		pfree(shedding.ended->running);
	pfree(shedding.ended);
	return length;
}

/* Is this one of the changes that the Shedding in arg removes? */
static bool
is_shed(const Change *change, void *arg)
{
	const Shedding *shedding = arg;

	return change->dboid == shedding->dboid && change->stream_id == shedding->range.stream_id &&
		can_shed(change, shedding);
}

/* Tell the cached windows of sources about the changes that are going to be removed */
static void
absorb_in_chain(uint32 chain, void *processed)
{
	Change		touches[ABSORBED];
	int			n;

	Assert(ra_holds_no_lock());
	do
	{
		n = 0;
		LWLockAcquire(chain_lock(chain), LW_SHARED);
		for (RaOffset p = recent_shared->chains[chain]; p != 0 && n < ABSORBED;)
		{
			Change	   *change = ra_cache_address(p);

			/* only the stream's worker uses this flag */
			if (change->touch && change->dboid == MyDatabaseId && is_processed(change, processed) &&
				!change->absorbed)
			{
				Assert(ra_is_worker_of(change->stream_id));
				change->absorbed = true;
				touches[n++] = *change;
			}
			p = change->next;
		}
		LWLockRelease(chain_lock(chain));
		for (const Change *touch = touches; touch < touches + n; touch++)
			ra_source_absorb((RaInstance) {(int) (touch->key >> 32), (uint32) touch->key},
							 touch->entity, touch->time);
	} while (n == ABSORBED);
}

/* Is the change of the same subtransaction as one of the MANY_ABORTED changes in arg? */
static bool
is_aborted(const Change *change, void *arg)
{
	const Change **aborted = arg;

	for (int i = 0; i < MANY_ABORTED; i++)
	{
		if (change->xid == aborted[i]->xid && change->top == aborted[i]->top)
			return true;
	}
	return false;
}

static int
compare_xids(const void *a, const void *b)
{
	uint64		x = *(const uint64 *) a;
	uint64		y = *(const uint64 *) b;

	return x < y ? -1 : x > y;
}

/* A sorted array of transactions that have ended */
typedef struct Ended
{
	Size		n;
	uint64	   *xids;
} Ended;

static bool
is_among(const Change *change, void *arg)
{
	const Ended *ended = arg;

	return ra_share_is_mine(change->stream_id) &&
		bsearch(&change->top, ended->xids, ended->n, sizeof(uint64), compare_xids) != NULL;
}

/* Is an outdated range of one of this worker's streams, and has its transaction ended? */
static bool
is_range_ended(int32 stream_id, uint64 xid, void *arg)
{
	return ra_share_is_mine(stream_id) && !ra_transaction_is_open(xid);
}

/* Whether a transaction has ended may have to be read from disk, so no lock is held meanwhile */
void
ra_recent_forget_ended(void)
{
	Ended		ended = {0};
	Size		room;
	Size		found = 0;

	ra_outdated_forget(is_range_ended, NULL);
	if (recent_shared == NULL || pg_atomic_read_u64(&recent_shared->bytes) == 0)
		return;
	room = pg_atomic_read_u64(&recent_shared->bytes) / sizeof(Change);
	ended.xids = palloc_extended((room + 1) * sizeof(uint64), MCXT_ALLOC_HUGE);
	for (uint32 chain = 0; chain < CHAINS; chain++)
	{
		if (recent_shared->chains[chain] == 0)
			continue;
		LWLockAcquire(chain_lock(chain), LW_SHARED);
		for (RaOffset p = recent_shared->chains[chain]; p != 0 && found < room;)
		{
			const Change *change = ra_cache_address(p);

			if (change->dboid == MyDatabaseId)
				ended.xids[found++] = change->top;
			p = change->next;
		}
		LWLockRelease(chain_lock(chain));
	}
	for (Size i = 0; i < found; i++)
	{
		if (!ra_transaction_is_open(ended.xids[i]))
			ended.xids[ended.n++] = ended.xids[i];
	}
	qsort(ended.xids, ended.n, sizeof(uint64), compare_xids);
	for (uint32 chain = 0; chain < CHAINS; chain++)
		forget_in_chain(chain, is_among, NULL, &ended);
	pfree(ended.xids);
}

/*
 * Remove a chain's changes for which gone() is true.  If holds() is given, keep all changes that were recorded
 * after one for which it is true.  Both callbacks run under a lock, so they must not throw or do I/O.
 */
static void
forget_in_chain(uint32 chain, bool (*gone) (const Change *change, void *arg),
				bool (*holds) (const Change *change, void *arg), void *arg)
{
	RaOffset	freed = 0;
	RaOffset   *place = &recent_shared->chains[chain];

	Assert(ra_holds_no_lock());
	LWLockAcquire(chain_lock(chain), LW_EXCLUSIVE);
	for (RaOffset p = *place; holds != NULL && p != 0;)
	{
		Change	   *change = ra_cache_address(p);

		if (change->dboid == MyDatabaseId && holds(change, arg))
			place = &change->next;
		p = change->next;
	}
	while (*place != 0)
	{
		RaOffset	p = *place;
		Change	   *change = ra_cache_address(p);

		if ((change->dboid != MyDatabaseId && gone != is_shed) || !gone(change, arg))
		{
			place = &change->next;
			continue;
		}

		/* any other change must stay until the worker has put it into the window */
		Assert(gone == is_aborted || gone == is_shed || ra_is_worker_of(change->stream_id));
		*place = change->next;
		change->next = freed;
		freed = p;
	}
	LWLockRelease(chain_lock(chain));
	while (freed != 0)
	{
		RaOffset	p = freed;
		Change	   *change = ra_cache_address(p);

		freed = change->next;
		Assert(pg_atomic_read_u64(&recent_shared->bytes) >= change->size);
		pg_atomic_fetch_sub_u64(&recent_shared->bytes, change->size);
		ra_cache_free(p);
	}
}
