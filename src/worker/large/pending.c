/*
 * pending.c
 *	  Maps inserted rows, possibly millions, to their place in the order of processing.
 *
 * The map is a hash table with linear probing.  For a large transaction its size is limited to a
 * fraction of risk_alert.feature_memory.  A full table is appended unchanged to a temporary file,
 * and an empty one is started.  A lookup searches memory first, then each table in the file with
 * one small read, latest first.
 */
#include "postgres.h"

#include "utils/memutils.h"

#include "base/guc.h"
#include "base/spill_file.h"
#include "worker/large/pending.h"

/*
 * A worker's hash tables together use at most 1/SHARE of risk_alert.feature_memory.  Each one may
 * have LEAST_BYTES even if that exceeds the limit.
 */
#define SHARE		4
#define LEAST_BYTES ((Size) 2 << 20)

/* Number of slots that one read, or one write, of the file transfers */
#define READ_SLOTS	32
#define WRITE_SLOTS 65536

typedef struct Slot
{
	uint64		key;
	int64		after;			/* the row's place plus 1; 0 if the slot is empty */
} Slot;

struct RaPending
{
	MemoryContextCallback callback;
	uint64		size;			/* number of slots */
	uint64		used;
	File		file;			/* temporary file of full hash tables; 0 if there is none */
	int			written;		/* number of hash tables in the file */
	Slot		slots[FLEXIBLE_ARRAY_MEMBER];
};

static Size taken = 0;			/* bytes used by all hash tables of this worker */

static void end_pending(void *arg);
static void write_table(RaPending *pending);
static int64 place_in_file(const RaPending *pending, int table, uint64 key);

static inline uint64
first_slot(const RaPending *pending, uint64 key)
{
	return (uint64) (uint32) (key ^ (key >> 32)) * pending->size >> 32;
}

/* Return the key's slot, or the empty slot where it would be inserted */
static inline uint64
find_slot(const RaPending *pending, uint64 key)
{
	uint64		i = first_slot(pending, key);

	while (pending->slots[i].after != 0 && pending->slots[i].key != key)
		i = i + 1 < pending->size ? i + 1 : 0;
	return i;
}

RaPending *
ra_pending_create(MemoryContext cxt, uint64 rows, bool large)
{
	Size		share = (Size) ra_feature_memory * 1024 / SHARE;
	Size		room = Max(share - Min(taken, share), LEAST_BYTES);
	uint64		size = Min(rows + rows / 2 + 8, large ? room / sizeof(Slot) : PG_UINT64_MAX);
	RaPending  *pending;

	pending = MemoryContextAllocExtended(cxt, offsetof(RaPending, slots) + size * sizeof(Slot),
										 MCXT_ALLOC_HUGE | MCXT_ALLOC_ZERO);
	pending->size = size;
	pending->callback.func = end_pending;
	pending->callback.arg = pending;
	MemoryContextRegisterResetCallback(cxt, &pending->callback);
	taken += size * sizeof(Slot);
	return pending;
}

static void
end_pending(void *arg)
{
	RaPending  *pending = arg;

	taken -= pending->size * sizeof(Slot);
	if (pending->file != 0)
		FileClose(pending->file);
}

void
ra_pending_note(RaPending *pending, uint64 key, int64 place)
{
	Slot	   *slot;

	if (pending->used >= pending->size - pending->size / 4)
		write_table(pending);
	slot = &pending->slots[find_slot(pending, key)];
	pending->used += slot->after == 0;
	*slot = (Slot) {key, place + 1};
}

static void
write_table(RaPending *pending)
{
	for (uint64 i = 0; i < pending->size; i += WRITE_SLOTS)
	{
		int			bytes = (int) (Min(pending->size - i, WRITE_SLOTS) * sizeof(Slot));
		off_t		offset = (off_t) ((pending->written * pending->size + i) * sizeof(Slot));

		ra_spill_write(&pending->file, &pending->slots[i], bytes, offset, NULL);
	}
	pending->written++;
	pending->used = 0;
	memset(pending->slots, 0, pending->size * sizeof(Slot));
}

int64
ra_pending_place(const RaPending *pending, uint64 key)
{
	int64		place;

	if (pending == NULL)
		return -1;
	place = pending->slots[find_slot(pending, key)].after - 1;
	for (int table = pending->written - 1; table >= 0 && place < 0; table--)
		place = place_in_file(pending, table, key);
	return place;
}

static int64
place_in_file(const RaPending *pending, int table, uint64 key)
{
	for (uint64 i = first_slot(pending, key);;)
	{
		Slot		slots[READ_SLOTS];
		uint64		n = Min(pending->size - i, READ_SLOTS);
		int			bytes = (int) (n * sizeof(Slot));

		ra_spill_read(pending->file, slots, bytes,
					  (off_t) ((table * pending->size + i) * sizeof(Slot)));
		for (uint64 k = 0; k < n; k++)
		{
			if (slots[k].after == 0 || slots[k].key == key)
				return slots[k].after - 1;
		}
		i = (i + n) % pending->size;
	}
}
