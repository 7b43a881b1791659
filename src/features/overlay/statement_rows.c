/*
 * statement_rows.c
 *	  Rows that a running statement has scored, until their AFTER trigger fires.
 *
 * AFTER triggers report a statement's rows only when it ends, but each row must be scored with the
 * rows before it.  Most rows are certain to be stored as they were scored, unless the statement
 * fails.  The screen records these in unapplied.c at once, so they are measured only once.
 *
 * Another trigger may change or skip a row, and so may ON CONFLICT.  When a window is needed that
 * such a row belongs to, the row is looked up in the table by its key.  If it is found, it is
 * recorded as if the statement had ended.
 */
#include "postgres.h"

#include "access/xact.h"
#include "common/hashfn.h"
#include "utils/datum.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "features/load/rebuild.h"
#include "features/load/table_rows.h"
#include "features/overlay/outdated.h"
#include "features/overlay/statement_rows.h"
#include "features/overlay/unapplied.h"

/* Rows beyond this number are not remembered; windows are then read from the table */
#define MAX_PROPOSED	200000

/* Room for this many rows is kept between transactions */
#define FEW_PROPOSED	64

/* Size of the bitmap of entities with rows that are not looked up yet; a power of two */
#define ENTITY_BITS		65536

/* Maximum number of consecutive skipped rows that ra_proposed_changed() searches past */
#define MAX_SKIPPED		16

typedef struct Proposed
{
	int32		stream_id;		/* the row's stream; 0 once the row has been stored */
	bool		noted;			/* true if a lookup has found the row and recorded it in unapplied.c */
	bool		certain;		/* true if the row will be stored unchanged, unless the statement fails */
	int64		time;
	uint64		key;
	void	   *tag;			/* the caller's pointer, returned by ra_proposed_stored() */
	const RaFeatureSet *fs;
	RaRow	   *row;			/* copy of the row's key columns; NULL once the row has been looked up */
	RaWriter	writer;
	MemoryContext cxt;			/* memory context of the statement */
	uint64	   *found;			/* the statement's counter of rows that are known to be in the table */
	const Bitmapset *unsettled; /* columns that a later trigger may change, or NULL */
	uint64		settled;		/* hash of the captured columns that are not in "unsettled" */
	int			first;			/* index of the first row of the same statement */
	int			expected;		/* in a statement's first row, the index of the next row to be stored */
	int			next;			/* index of an earlier row in the same hash chain, or -1 */
} Proposed;

/* The registered rows, in the order in which they were scored; a nested statement ends before its caller */
static Proposed *proposed;
static int	nproposed;
static int	proposed_alloc;
static int *chains;				/* heads of proposed_alloc hash chains, by row key; -1 if empty */
static int	nlooked_up;			/* all rows before this index have been looked up */
static bool any_forgotten;		/* true if MAX_PROPOSED was exceeded */
static uint64 entity_bits[ENTITY_BITS / 64];
static int	nbits;				/* number of bits set in entity_bits; ENTITY_BITS if too many to list */
static uint16 set_words[FEW_PROPOSED];	/* the words of entity_bits that have these bits, for quick clearing */

static uint64 hash_settled(const RaFeatureSet *fs, const RaRow *row, const Bitmapset *unsettled);
static void *take(Proposed *one);
static void make_room(void);
static int *chain_of(uint64 key);
static RaRow *copy_key(const RaFeatureSet *fs, const RaRow *row, const RaFeatureSet *other,
					   MemoryContext cxt);
static uint32 entity_bit(const RaEntity *entity, RaEntityHash hash);
static void clear_bits(void);
static Proposed *find(const RaFeatureSet *fs, const RaRow *row);
static bool is_latest(int i);
static bool look_up(RaFeatureSet *fs, Proposed *one);

void
ra_proposed_add(const RaFeatureSet *fs, const RaMeasured *scored, bool certain, void *tag,
				const Bitmapset *unsettled, MemoryContext cxt, uint64 *found)
{
	const RaRow *row = scored->row;
	const RaEntityId *ids = scored->ids;

	certain &= nproposed < MAX_PROPOSED;
	for (int i = 0; i < fs->nentities && !certain; i++)
	{
		uint32		bit = entity_bit(&fs->entities[i], ids[i].hash);

		if (!ids[i].present)
			continue;
		entity_bits[bit / 64] |= UINT64CONST(1) << bit % 64;
		if (nbits < FEW_PROPOSED)
			set_words[nbits++] = bit / 64;
		else
			nbits = ENTITY_BITS;
	}
	if (nproposed == MAX_PROPOSED)
	{
		any_forgotten = true;
		return;
	}
	if (nproposed == proposed_alloc)
		make_room();
	proposed[nproposed] = (Proposed) {
		.stream_id = fs->stream_id,
		.certain = certain,
		.time = row->time,
		.key = row->key,
		.tag = tag,
		.fs = fs,
		.row = certain ? NULL : copy_key(fs, row, fs, cxt),
		.writer = ra_writer_self(),
		.cxt = cxt,
		.found = found,
		.unsettled = unsettled,
		.settled = unsettled != NULL ? hash_settled(fs, row, unsettled) : 0,
		.first = nproposed > 0 && proposed[nproposed - 1].cxt == cxt ?
		proposed[nproposed - 1].first : nproposed,
		.expected = nproposed,
		.next = *chain_of(row->key)
	};
	*chain_of(row->key) = nproposed++;
	if (!certain)
		return;
	ra_recent_note(fs, NULL, scored, false, &proposed[nproposed - 1].writer);
	++*found;
}

static uint64
hash_settled(const RaFeatureSet *fs, const RaRow *row, const Bitmapset *unsettled)
{
	uint64		hash = 0;

	for (int i = 0; i < fs->ncaptured; i++)
	{
		Form_pg_attribute att = TupleDescAttr(fs->row->tts_tupleDescriptor, fs->captured[i] - 1);

		if (!bms_is_member(fs->captured[i], unsettled))
			hash = hash_combine64(hash, row->nulls[i] ? PG_UINT64_MAX :
								  datum_image_hash(row->values[i], att->attbyval, att->attlen));
	}
	return hash;
}

static void
make_room(void)
{
	int			alloc = Max(2 * proposed_alloc, FEW_PROPOSED);

	if (proposed_alloc == 0)
	{
		proposed = MemoryContextAlloc(TopMemoryContext, alloc * sizeof(Proposed));
		chains = MemoryContextAlloc(TopMemoryContext, alloc * sizeof(int));
	}
	else
	{
		proposed = repalloc_huge(proposed, alloc * sizeof(Proposed));
		chains = repalloc_huge(chains, alloc * sizeof(int));
	}
	proposed_alloc = alloc;
	memset(chains, -1, alloc * sizeof(int));
	for (int i = 0; i < nproposed; i++)
	{
		proposed[i].next = *chain_of(proposed[i].key);
		*chain_of(proposed[i].key) = i;
	}
}

static int *
chain_of(uint64 key)
{
	return &chains[(key ^ key >> 32) % proposed_alloc];
}

/*
 * Copy the row's key for ra_reread_row(), in the layout of "other", which is fs or another feature
 * set of the stream
 */
static RaRow *
copy_key(const RaFeatureSet *fs, const RaRow *row, const RaFeatureSet *other, MemoryContext cxt)
{
	MemoryContext caller = MemoryContextSwitchTo(cxt);
	RaRow	   *copy = palloc(sizeof(RaRow));
	TupleDesc	desc = other->row->tts_tupleDescriptor;

	*copy = *row;
	copy->values = palloc0(other->ncaptured * sizeof(Datum));
	copy->nulls = palloc(other->ncaptured * sizeof(bool));
	for (int i = 0; i < other->ncaptured; i++)
	{
		Form_pg_attribute att = TupleDescAttr(desc, other->captured[i] - 1);

		copy->nulls[i] = true;
		for (int k = 0; k < other->key.n; k++)
		{
			Datum		value;

			if (other->key.attnos[k] != other->captured[i])
				continue;
			value = ra_row_value(fs, row, other->captured[i], &copy->nulls[i]);
			if (!copy->nulls[i])
				copy->values[i] = datumCopy(value, att->attbyval, att->attlen);
		}
	}
	MemoryContextSwitchTo(caller);
	return copy;
}

/* Return the number of the entity's bit in entity_bits.  A collision only causes needless lookups. */
static uint32
entity_bit(const RaEntity *entity, RaEntityHash hash)
{
	return (uint32) ((hash.h[1] ^ entity->layout_hash) % ENTITY_BITS);
}

static void
clear_bits(void)
{
	if (nbits == ENTITY_BITS)
		memset(entity_bits, 0, sizeof(entity_bits));
	else
		for (int i = 0; i < nbits; i++)
			entity_bits[set_words[i]] = 0;
	nbits = 0;
}

int
ra_proposed_count(void)
{
	return nproposed;
}

bool
ra_proposed_with(const RaFeatureSet *fs)
{
	return nproposed > 0 && proposed[nproposed - 1].fs == fs;
}

void
ra_proposed_settle(int n)
{
	while (nproposed > n)
	{
		nproposed--;
		Assert(*chain_of(proposed[nproposed].key) == nproposed);
		*chain_of(proposed[nproposed].key) = proposed[nproposed].next;
	}
	nlooked_up = Min(nlooked_up, n);
	if (n == 0)
	{
		any_forgotten = false;
		clear_bits();
	}
}

void
ra_proposed_xact(XactEvent event)
{
	if (event != XACT_EVENT_ABORT && event != XACT_EVENT_COMMIT && event != XACT_EVENT_PREPARE)
		return;
	ra_proposed_settle(0);
	if (proposed_alloc > FEW_PROPOSED)
	{
		pfree(proposed);
		pfree(chains);
		proposed = NULL;
		proposed_alloc = 0;
	}
}

bool
ra_proposed_stored(const RaFeatureSet *fs, const RaRow *row, void **tag, bool *noted)
{
	Proposed   *one = find(fs, row);

	if (one == NULL)
		return false;
	*noted = one->noted;
	*tag = take(one);
	return true;
}

void *
ra_proposed_tag(const RaFeatureSet *fs, const RaRow *row)
{
	const Proposed *one = find(fs, row);

	return one != NULL ? one->tag : NULL;
}

/*
 * Find the registered row with this key and time.  If there are several, the first was stored and
 * the others met ON CONFLICT.
 */
static Proposed *
find(const RaFeatureSet *fs, const RaRow *row)
{
	Proposed   *one = NULL;

	for (int i = nproposed > 0 ? *chain_of(row->key) : -1; i >= 0; i = proposed[i].next)
	{
		if (proposed[i].key == row->key && proposed[i].time == row->time &&
			proposed[i].stream_id == fs->stream_id)
			one = &proposed[i];
	}
	return one;
}

/* Return the index of the row that the innermost statement should store next; rows are stored in scoring order */
static inline int
next_expected(void)
{
	return nproposed > 0 ? proposed[proposed[nproposed - 1].first].expected : 0;
}

void *
ra_proposed_next(const RaFeatureSet *fs, RaRow *row)
{
	const Proposed *one = next_expected() < nproposed ? &proposed[next_expected()] : NULL;

	if (one == NULL || !one->certain || one->fs != fs || one->stream_id == 0)
		return NULL;
	row->timed = true;
	row->time = one->time;
	row->key = one->key;
	return one->tag;
}

void
ra_proposed_take_next(void)
{
	(void) take(&proposed[next_expected()]);
}

void *
ra_proposed_changed(const RaFeatureSet *fs, const RaRow *row)
{
	int			expected = next_expected();

	for (int i = expected; i < Min(nproposed, expected + MAX_SKIPPED + 1); i++)
	{
		Proposed   *one = &proposed[i];

		if (one->stream_id == fs->stream_id && one->fs == fs && one->unsettled != NULL &&
			one->settled == hash_settled(fs, row, one->unsettled))
			return take(one);
	}
	return NULL;
}

/* Mark the row as stored, and return its tag */
static void *
take(Proposed *one)
{
	proposed[one->first].expected = (int) (one - proposed) + 1;
	one->stream_id = 0;
	return one->tag;
}

bool
ra_proposed_note(RaFeatureSet *fs, const RaEntityId *lookups, bool all)
{
	const Proposed *latest = nproposed > 0 ? &proposed[nproposed - 1] : NULL;
	bool		concerned;
	bool		any_left = false;

	/* entity_bits was computed with the latest row's rule set, so with another rule set all rows must be looked up */
	if (latest != NULL && latest->stream_id == fs->stream_id && latest->fs != fs)
		all = true;
	concerned = all;

	for (int l = 0; l < fs->nlookups && nbits > 0; l++)
	{
		uint32		bit = entity_bit(&fs->entities[fs->lookups[l].entity], lookups[l].hash);

		concerned |= lookups[l].present &&
			(entity_bits[bit / 64] & UINT64CONST(1) << bit % 64) != 0;
	}
	if (!concerned)
		return true;
	if (any_forgotten)
		return false;

	CommandCounterIncrement();
	for (int i = nlooked_up; i < nproposed; i++)
	{
		if (proposed[i].row == NULL || proposed[i].stream_id != fs->stream_id)
			continue;
		if (look_up(fs, &proposed[i]) || !is_latest(i))
			proposed[i].row = NULL;
		else
			any_left = true;
	}
	while (nlooked_up < nproposed && proposed[nlooked_up].row == NULL)
		nlooked_up++;
	if (!any_left && nlooked_up == nproposed)
		clear_bits();
	return true;
}

/*
 * Is this the latest row of its statement?  It may still be stored, if we were called from another
 * of its triggers.
 */
static bool
is_latest(int i)
{
	return i == nproposed - 1 || proposed[i + 1].cxt != proposed[i].cxt;
}

/* Look the row up in the table and record it; false if it is not there */
static bool
look_up(RaFeatureSet *fs, Proposed *one)
{
	RaRow		row = one->fs == fs ? *one->row :
		*copy_key(one->fs, one->row, fs, CurrentMemoryContext);
	uint32		stamp = ra_outdated_stamp(fs->stream_id);
	Snapshot	snapshot = RegisterSnapshot(GetLatestSnapshot());
	bool		found = ra_reread_row(fs, &row, snapshot);
	RaEntityId *ids;
	RaValue   **measures;

	UnregisterSnapshot(snapshot);
	*one->found += found;
	if (!found || !row.timed)
		return found;
	ra_measure_entities_wide(fs, &row, &ids, &measures);
	ra_recent_note(fs, NULL, &(RaMeasured) {&row, ids, measures, stamp}, false, &one->writer);
	one->noted = true;
	return true;
}
