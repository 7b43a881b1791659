/*
 * partition.c
 *	  Computes the features of one partition, window by window.
 *
 * The partition's blocks of visits (see visit.h) are read into memory.  Then, for one entity at a
 * time, the visits are unpacked and grouped by window.  sliding.c computes the common aggregates of
 * each window, and by_row.c computes the remaining features.  The results are written out in row
 * order.
 *
 * If the visits need too much memory for that, they are sorted on disk, and by_row.c computes all features.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "port/pg_bitutils.h"

#include "backtest/replay/memory_limit.h"
#include "backtest/spill/block.h"
#include "backtest/windows/by_row.h"
#include "backtest/windows/partition.h"
#include "base/compat.h"

/* The blocks may take a quarter of the memory limit, and an entity's unpacked visits a third */
#define BLOCKS_SHARE 4
#define ARRAYS_SHARE 3

/* The beginning of an RaVisit, which identifies its window */
typedef struct WindowId
{
	uint64		header;
	RaEntityHash hash;
} WindowId;

StaticAssertDecl(offsetof(WindowId, hash) == offsetof(RaVisit, hash),
				 "a WindowId is the beginning of a visit");

/* A buffer that is reused for all partitions, because faulting in new pages is slow */
typedef struct Area
{
	char	   *data;			/* the memory; NULL if none is allocated */
	Size		room;
} Area;

typedef struct RaPartitions
{
	const RaWindowJob *job;
	MemoryContext cxt;
	RaSorter   *results;
	RaByRow    *by_row;
	StringInfoData block;		/* the block that is being written */
	Area		blocks;
	Size		used;			/* number of bytes in use in "blocks" */
	uint64	   *counts;			/* by entity, the number of its visits in "blocks" */
	Area		arrays;
} RaPartitions;

/* The visits of an entity, in RaPartitions.arrays */
typedef struct Unpacked
{
	RaWindowVisits all;			/* the visits of all windows, one window after another */
	uint32	   *places;			/* for each visit in the order of the rows, its index in "all" */
	uint32	   *ends;			/* for each window, the index in "all" after its last visit */
	uint32		nwindows;
	void	   *scratch;		/* working memory for ra_slide() */
} Unpacked;

static void compute_partition(RaPartitions *state, RaSpool *visits, RaSpool *results);
static bool read_blocks(RaPartitions *state, RaSpool *visits);
static bool compute_entity(RaPartitions *state, int entity);
static void find_places(const RaPartitions *state, Unpacked *unpacked);
static void unpack_block(const RaPartitions *state, const RaBlock *block, void *array,
						 const uint32 *places);
static void write_cells(RaPartitions *state, Unpacked *unpacked);
static void sort_block(const RaPartitions *state, const RaBlock *block);
static bool make_room(const RaPartitions *state, Area *area, Size size, int share);
static void free_area(Area *area);

/* Return the block in memory that follows this one, or the first if it is NULL; NULL at the end */
static inline const RaBlock *
next_block(const RaPartitions *state, const RaBlock *block)
{
	Size		at = block == NULL ? 0 : (const char *) block - state->blocks.data + VARSIZE(block);

	return at < state->used ? (const RaBlock *) (state->blocks.data + at) : NULL;
}

/* Loop over an entity's blocks in memory */
#define foreach_block(block, state, e) \
	for (const RaBlock *(block) = NULL; ((block) = next_block(state, block)) != NULL;) \
		if ((block)->head.index == (e))

RaFindings
ra_compute_partitions(const RaWindowJob *job, FileSet *files, RaSpool *spools[RA_PARTITIONS])
{
	MemoryContext cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert partitions",
											  ALLOCSET_DEFAULT_SIZES);
	MemoryContext caller = MemoryContextSwitchTo(cxt);
	RaFindings	findings = ra_no_findings();
	RaPartitions state = {job, cxt, ra_sorter(0)};

	state.by_row = ra_by_row(job, &findings, state.results);
	initStringInfo(&state.block);
	state.counts = palloc(job->fs->nentities * sizeof(uint64));
	MemoryContextSwitchTo(caller);

	for (int p = 0; p < RA_PARTITIONS; p++)
	{
		RaSpool    *visits = spools[p];

		if (visits == NULL)
			continue;
		spools[p] = ra_spool_create(files, RA_RESULTS_SPOOL, p, RA_SPOOL_BLOCK);
		ra_spool_rewind(visits);
		compute_partition(&state, visits, spools[p]);
		ra_spool_rewind(spools[p]);
	}
	MemoryContextDelete(cxt);
	return findings;
}

/*
 * Compute the features of one partition.  "visits" holds RaBlocks in row order, and is deleted
 * afterwards.  The results, which are RaResults and RaBlocks of RaCells, are appended to "results"
 * in row order.
 */
static void
compute_partition(RaPartitions *state, RaSpool *visits, RaSpool *results)
{
	bool		fits = read_blocks(state, visits);
	List	   *too_large = NIL;
	uint64		key;
	ListCell   *lc;

	for (int e = 0; fits && e < state->job->fs->nentities; e++)
	{
		if (state->counts[e] > 0 && !compute_entity(state, e))
			too_large = lappend_int(too_large, e);
	}
	if (!fits || too_large != NIL)
	{
		free_area(&state->arrays);
		foreach(lc, too_large)
		{
			foreach_block(block, state, lfirst_int(lc))
				sort_block(state, block);
		}
		free_area(&state->blocks);
		ra_by_row_sorted(state->by_row);
	}
	for (const void *record; (record = ra_sorter_next(state->results, &key)) != NULL;)
		ra_spool_put(results, record);
}

/* Read the blocks into memory.  If they do not fit, pass them to the sort, and return false. */
static bool
read_blocks(RaPartitions *state, RaSpool *visits)
{
	const RaBlock *block;

	state->used = 0;
	memset(state->counts, 0, state->job->fs->nentities * sizeof(uint64));
	while ((block = ra_spool_next(visits)) != NULL &&
		   make_room(state, &state->blocks, state->used + VARSIZE(block), BLOCKS_SHARE))
	{
		memcpy(state->blocks.data + state->used, block, VARSIZE(block));
		state->used += VARSIZE(block);
		state->counts[block->head.index] += block->n;
	}
	if (block == NULL)
	{
		ra_spool_end(visits);
		return true;
	}
	free_area(&state->arrays);
	for (const RaBlock *held = NULL; (held = next_block(state, held)) != NULL;)
		sort_block(state, held);
	free_area(&state->blocks);
	for (; block != NULL; block = ra_spool_next(visits))
		sort_block(state, block);
	ra_spool_end(visits);
	return false;
}

/* Compute the features for an entity's visits in memory.  Returns false if they do not fit. */
static bool
compute_entity(RaPartitions *state, int entity)
{
	const RaWindowJob *job = state->job;
	uint32		n = (uint32) Min(state->counts[entity], PG_INT32_MAX / 2);
	Unpacked	unpacked = {{entity, n, NULL,
							 ra_visit_size(&ra_window_entity(job->fs, entity)->spec),
							 NULL, job->needed.entities[entity].cells_size}};
	RaWindowVisits *all = &unpacked.all;
	RaWindowVisits window;
	uint32		done = 0;

	if (n < state->counts[entity] ||
		!make_room(state, &state->arrays, ra_sliding_size(n) +
				   n * (all->visit_size + all->cells_size + 2 * sizeof(uint32)), ARRAYS_SHARE))
		return false;
	all->visits = state->arrays.data;
	all->cells = all->visits + n * all->visit_size;
	unpacked.places = (uint32 *) (all->cells + n * all->cells_size);
	unpacked.ends = unpacked.places + n;
	unpacked.scratch = unpacked.ends + n;
	find_places(state, &unpacked);
	foreach_block(block, state, entity)
	{
		unpack_block(state, block, all->visits, unpacked.places + done);
		done += block->n;
	}

	window = *all;
	for (uint32 w = 0, first = 0; w < unpacked.nwindows; first = unpacked.ends[w++])
	{
		window.n = unpacked.ends[w] - first;
		window.visits = (char *) ra_visit_at(all, first);
		window.cells = memset(ra_cells_at(all, first), 0, window.n * all->cells_size);
		ra_slide(job, &window, unpacked.scratch);
		ra_by_row_window(state->by_row, &window);
	}
	write_cells(state, &unpacked);
	ra_progress_add(job->progress, n);
	return true;
}

/*
 * Compute each visit's position when the visits are grouped by window, and where each window's visits end.  The array
 * of visits is used as scratch space.
 */
static void
find_places(const RaPartitions *state, Unpacked *unpacked)
{
	uint32		n = unpacked->all.n;
	uint32		mask = pg_nextpower2_32(2 * n) - 1;
	WindowId   *ids = (WindowId *) unpacked->all.visits;
	RaEntityHash *hashes = (RaEntityHash *) (ids + n);	/* by window */
	uint32	   *slots = memset(hashes + n, 0, ((Size) mask + 1) * sizeof(uint32));
	uint32	   *places = unpacked->places;
	uint32	   *ends = unpacked->ends;
	uint32		done = 0;

	foreach_block(block, state, unpacked->all.entity)
	{
		(void) ra_block_read(block, ids + done, sizeof(WindowId), NULL);
		done += block->n;
	}

	/* number the windows, and count the visits of each */
	for (uint32 i = 0; i < n; i++)
	{
		uint32		slot = (uint32) ids[i].hash.h[0] & mask;

		while (slots[slot] != 0 && !ra_same_entity(hashes[slots[slot] - 1], ids[i].hash))
			slot = (slot + 1) & mask;
		if (slots[slot] == 0)
		{
			hashes[unpacked->nwindows] = ids[i].hash;
			ends[unpacked->nwindows] = 0;
			slots[slot] = ++unpacked->nwindows;
		}
		places[i] = slots[slot] - 1;
		ends[places[i]]++;
	}
	for (uint32 w = 0, first = 0; w < unpacked->nwindows; w++)
	{
		first += ends[w];
		ends[w] = first - ends[w];
	}
	for (uint32 i = 0; i < n; i++)
		places[i] = ends[places[i]]++;
}

/*
 * Unpack a block of visits with ra_block_read(), and make their by-reference measures point into
 * the block.
 */
static void
unpack_block(const RaPartitions *state, const RaBlock *block, void *array, const uint32 *places)
{
	const RaWindowSpec *spec = &ra_window_entity(state->job->fs, block->head.index)->spec;
	const char *bytes = ra_block_read(block, array, block->size, places);
	RaWindowVisits visits = {.visits = array, .visit_size = block->size};

	CHECK_FOR_INTERRUPTS();
	for (uint32 i = 0; i < block->n && bytes < (const char *) block + VARSIZE(block); i++)
		bytes = ra_measures_link(spec,
			ra_visit_at(&visits, places != NULL ? places[i] : i)->measures,
								 bytes);
}

/* Add the filled cells to the results, as one block for each block of visits */
static void
write_cells(RaPartitions *state, Unpacked *unpacked)
{
	const RaWindowVisits *all = &unpacked->all;
	uint32	   *places = unpacked->places;

	foreach_block(block, state, all->entity)
	{
		RaBlock		header = {block->head, 0, (uint32) all->cells_size};

		for (uint32 i = 0; i < block->n; i++)
		{
			if (ra_cells_at(all, places[i])->filled)
				places[header.n++] = places[i];
		}
		if (header.n > 0)
		{
			(void) ra_block_write(&state->block, header, all->cells, places, 0);
			ra_sorter_put(state->results, block->head.row, state->block.data);
		}
		places += block->n;
	}
}

/* Pass the visits of a block to ra_by_row_put() */
static void
sort_block(const RaPartitions *state, const RaBlock *block)
{
	RaWindowVisits visits = {.visits = palloc((Size) block->n * block->size),
							 .visit_size = block->size};

	unpack_block(state, block, visits.visits, NULL);
	for (uint32 i = 0; i < block->n; i++)
		ra_by_row_put(state->by_row, ra_visit_at(&visits, i));
	pfree(visits.visits);
}

/*
 * Enlarge an area to at least "size" bytes, keeping its contents.  Returns false if "size" exceeds
 * risk_alert.backtest_memory divided by "share".
 */
static bool
make_room(const RaPartitions *state, Area *area, Size size, int share)
{
	Size		limit = (Size) ra_backtest_memory * 1024 / share;

	if (size <= area->room)
		return true;
	if (size > limit)
		return false;
	area->room = Min(size + size / 2, limit);
	area->data = area->data == NULL ? MemoryContextAllocHuge(state->cxt, area->room) :
		repalloc_huge(area->data, area->room);
	return true;
}

/* Free an area's memory */
static void
free_area(Area *area)
{
	if (area->data != NULL)
		pfree(area->data);
	*area = (Area) {0};
}
