/*
 * batch.c
 *	  Collects the visits of consecutive rows, and writes them to the partitions as blocks.
 */
#include "postgres.h"

#include "utils/memutils.h"
#include "utils/resowner.h"

#include "backtest/spill/block.h"
#include "backtest/windows/batch.h"
#include "base/guc.h"

/* A batch should fit the CPU's cache, and take a small part of risk_alert.backtest_memory */
#define MOST_ROWS 2048
#define MOST_BYTES ((Size) 4 * 1024 * 1024)
#define MEMORY_SHARE 16

/* The visits of one entity */
typedef struct Visits
{
	const RaWindowSpec *spec;
	Size		size;			/* size of each visit, in bytes */
	bool		has_bytes;		/* true if the visits' measures may point to bytes stored elsewhere */
	StringInfoData array;
	uint32		counts[RA_PARTITIONS];
} Visits;

struct RaBatch
{
	const RaWindowJob *job;
	FileSet    *files;
	RaSpool   **partitions;
	MemoryContext caller;
	ResourceOwner owner;
	MemoryContext cxt;			/* holds this struct and the arrays */
	MemoryContext bytes_cxt;	/* holds what measures point to */
	Size		limit;
	Size		used;
	uint64		first_row;
	Visits	   *visits;			/* the visits of each entity */
	StringInfoData block;		/* the block that is being written */
};

static void write_visits(RaBatch *batch, int entity);
static RaSpool *open_partition(RaBatch *batch, int p);

/* Return the partition of a visit's window */
static inline int
partition_of(const RaVisit *visit)
{
	return (int) ((visit->hash.h[1] + visit->entity) % RA_PARTITIONS);
}

/* Return the visit with this index */
static inline RaVisit *
visit_at(const Visits *visits, Size i)
{
	return (RaVisit *) (visits->array.data + i * visits->size);
}

RaBatch *
ra_batch(RaWindowJob *job, FileSet *files, RaSpool *partitions[RA_PARTITIONS])
{
	const RaFeatureSet *fs = job->fs;
	MemoryContext cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert batch of visits",
											  ALLOCSET_DEFAULT_SIZES);
	MemoryContext caller = MemoryContextSwitchTo(cxt);
	RaBatch    *batch = palloc(sizeof(RaBatch));
	Size		row_size = 1;	/* bytes of a row's cells in the third pass */

	*batch = (RaBatch) {job, files, partitions, caller, CurrentResourceOwner, cxt};
	batch->bytes_cxt = AllocSetContextCreate(cxt, "risk_alert bytes of visits",
											 ALLOCSET_DEFAULT_SIZES);
	batch->limit = Min((Size) ra_backtest_memory * 1024 / MEMORY_SHARE, MOST_BYTES);
	initStringInfo(&batch->block);
	batch->visits = palloc0(fs->nentities * sizeof(Visits));
	for (int e = 0; e < fs->nentities; e++)
	{
		Visits	   *visits = &batch->visits[e];

		visits->spec = &ra_window_entity(fs, e)->spec;
		visits->size = ra_visit_size(visits->spec);
		for (int m = 0; m < visits->spec->nmeasures; m++)
			visits->has_bytes |= visits->spec->measures[m].kind == RA_MEASURE_BYTES;
		initStringInfo(&visits->array);
	}
	for (int l = 0; l < fs->nlookups; l++)
		row_size += 2 * (job->needed.entities[fs->lookups[l].entity].cells_size + sizeof(void *));
	job->batch_rows = Min(batch->limit / row_size + 1, MOST_ROWS);
	MemoryContextSwitchTo(caller);
	return batch;
}

/* Write all visits, and begin the next batch with this row */
static void
write_batch(RaBatch *batch, uint64 row)
{
	for (int e = 0; e < batch->job->fs->nentities; e++)
		write_visits(batch, e);
	MemoryContextReset(batch->bytes_cxt);
	batch->used = 0;
	batch->first_row = row;
}

void
ra_batch_begin_row(RaBatch *batch, uint64 row)
{
	if (row - batch->first_row >= batch->job->batch_rows || batch->used >= batch->limit)
		write_batch(batch, row);
}

void
ra_batch_add(RaBatch *batch, const RaVisit *visit)
{
	Visits	   *visits = &batch->visits[visit->entity];
	Size		bytes = visits->has_bytes ? ra_measures_bytes(visits->spec, visit->measures) : 0;
	RaVisit    *copy;

	enlargeStringInfo(&visits->array, (int) visits->size);
	copy = memcpy(visits->array.data + visits->array.len, visit, visits->size);
	if (bytes > 0)
		(void) ra_measures_move(visits->spec, copy->measures,
								MemoryContextAlloc(batch->bytes_cxt, bytes));
	visits->array.len += (int) visits->size;
	visits->counts[partition_of(visit)]++;
	batch->used += visits->size + bytes;
}

/* Write an entity's visits, as one block for each partition */
static void
write_visits(RaBatch *batch, int entity)
{
	Visits	   *visits = &batch->visits[entity];
	uint32		n = (uint32) (visits->array.len / visits->size);
	uint32	   *picks = palloc(n * sizeof(uint32));
	uint32		ends[RA_PARTITIONS] = {0};

	for (int p = 1; p < RA_PARTITIONS; p++)
		ends[p] = ends[p - 1] + visits->counts[p - 1];
	for (uint32 i = 0; i < n; i++)
		picks[ends[partition_of(visit_at(visits, i))]++] = i;
	for (int p = 0; p < RA_PARTITIONS; p++)
	{
		RaBlock		header = {{0, (int16) entity, true, batch->first_row}, visits->counts[p],
							  (uint32) visits->size};
		const uint32 *own = picks + ends[p] - header.n;
		Size		bytes = 0;
		char	   *room;

		if (header.n == 0)
			continue;
		for (uint32 i = 0; visits->has_bytes && i < header.n; i++)
			bytes += ra_measures_bytes(visits->spec, visit_at(visits, own[i])->measures);
		room = ra_block_write(&batch->block, header, visits->array.data, own, bytes);
		for (uint32 i = 0; bytes > 0 && i < header.n; i++)
			room = ra_measures_move(visits->spec, visit_at(visits, own[i])->measures, room);
		ra_spool_put(open_partition(batch, p), batch->block.data);
		visits->counts[p] = 0;
	}
	resetStringInfo(&visits->array);
	pfree(picks);
}

/*
 * Return a partition's spool, creating it if necessary.  The spool gets the batch's resource owner,
 * because it must outlive the current subtransaction.
 */
static RaSpool *
open_partition(RaBatch *batch, int p)
{
	if (batch->partitions[p] == NULL)
	{
		MemoryContext cxt = MemoryContextSwitchTo(batch->caller);
		ResourceOwner trial = CurrentResourceOwner;

		CurrentResourceOwner = batch->owner;
		batch->partitions[p] = ra_spool_create(batch->files, RA_VISITS_SPOOL, p, RA_SPOOL_BLOCK);
		CurrentResourceOwner = trial;
		MemoryContextSwitchTo(cxt);
	}
	return batch->partitions[p];
}

void
ra_batch_end(RaBatch *batch)
{
	write_batch(batch, 0);
	MemoryContextDelete(batch->cxt);
}
