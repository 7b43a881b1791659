/*
 * parallel.c
 *	  Computes the partitions of a backtest, with parallel workers if that is worth it.
 *
 * The session and its workers each take the next partition until none is left.  Visits carry the
 * values of all expressions, so a worker evaluates none, and reads no table.  That is why any rule
 * set can use workers: parallel mode allows neither unsafe functions nor the subtransactions that
 * confine an expression's error.
 *
 * A worker could not load a rule set that is only being tried.  It gets a copy of the structures
 * that describe windows and aggregates instead.  Their pointers to expressions and columns are not
 * valid there, and must only be compared with NULL.
 */
#include "postgres.h"

#include "access/parallel.h"
#include "access/xact.h"
#include "optimizer/cost.h"
#include "optimizer/optimizer.h"
#include "pgtime.h"
#include "storage/sharedfileset.h"

#include "backtest/windows/parallel.h"
#include "backtest/windows/partition.h"
#include "features/compute/last.h"

#define KEY_TASK UINT64CONST(1)

/* The state that all processes share */
typedef struct Task
{
	dsm_handle	files;
	pg_atomic_uint32 next;		/* the first partition that nobody has taken */
	bool		has_visits[RA_PARTITIONS];
	RaFindings	findings[RA_PARTITIONS];	/* of the session, then of each worker */
	Size		job_size;
	char		job[FLEXIBLE_ARRAY_MEMBER];
} Task;

/* Serializes a job into "data", or restores one from there */
typedef struct Transfer
{
	StringInfoData data;
	bool		restores;
} Transfer;

static void compute_in_parallel(RaWindowJob *job, RaBacktestFiles files, RaSpool **spools,
								int nworkers, RaFindings *findings);
static void take_partitions(const RaWindowJob *job, Task *task, FileSet *files);
static void add_findings(RaFindings *findings, const RaFindings *more);
static RaWindowJob *transfer_job(Transfer *transfer, RaWindowJob *job);
static RaFeatureSet *transfer_features(Transfer *transfer, RaFeatureSet *fs);
static char *transfer_string(Transfer *transfer, const char *string);
static void *transfer_bytes(Transfer *transfer, void *bytes, Size size);


RaFindings
ra_compute_partitions(RaWindowJob *job, RaBacktestFiles files, RaSpool *spools[RA_PARTITIONS],
					  uint64 rows)
{
	RaFindings	findings = ra_no_findings();
	RaPartitions *state;
	int			nworkers = -1;	/* the session takes a partition too */

	for (int p = 0; p < RA_PARTITIONS; p++)
		nworkers += spools[p] != NULL;
	nworkers = Min(nworkers, max_parallel_workers_per_gather);
	if (nworkers > 0 && (double) rows * cpu_tuple_cost >= parallel_setup_cost &&
		!IsInParallelMode())
	{
		compute_in_parallel(job, files, spools, nworkers, &findings);
		return findings;
	}
	state = ra_partitions_begin(job, &findings);
	for (int p = 0; p < RA_PARTITIONS; p++)
	{
		RaSpool    *visits = spools[p];

		if (visits == NULL)
			continue;
		spools[p] = ra_spool_create(files.files, RA_RESULTS_SPOOL, p, RA_SPOOL_BLOCK);
		ra_spool_rewind(visits);
		ra_partition_compute(state, visits, spools[p]);
		ra_spool_rewind(spools[p]);
	}
	ra_partitions_end(state);
	return findings;
}

/* The same with up to that many workers */
static void
compute_in_parallel(RaWindowJob *job, RaBacktestFiles files, RaSpool **spools, int nworkers,
					RaFindings *findings)
{
	Transfer	transfer = {.restores = false};
	ParallelContext *context;
	Task	   *task;
	Size		size;

	initStringInfo(&transfer.data);
	(void) transfer_job(&transfer, job);
	size = offsetof(Task, job) + transfer.data.len;

	EnterParallelMode();
	context = CreateParallelContext("risk_alert", "ra_parallel_main", nworkers);
	shm_toc_estimate_chunk(&context->estimator, size);
	shm_toc_estimate_keys(&context->estimator, 1);
	InitializeParallelDSM(context);
	task = shm_toc_allocate(context->toc, size);
	task->files = dsm_segment_handle(files.segment);
	pg_atomic_init_u32(&task->next, 0);
	task->job_size = transfer.data.len;
	memcpy(task->job, transfer.data.data, task->job_size);
	for (int p = 0; p < RA_PARTITIONS; p++)
	{
		task->has_visits[p] = spools[p] != NULL;
		task->findings[p] = ra_no_findings();
		if (spools[p] != NULL)
			ra_spool_export(spools[p]);
	}
	shm_toc_insert(context->toc, KEY_TASK, task);

	LaunchParallelWorkers(context);
	elog(DEBUG1, "parallel workers of the backtest: %d", context->nworkers_launched);
	take_partitions(job, task, files.files);
	WaitForParallelWorkersToFinish(context);
	for (int p = 0; p < RA_PARTITIONS; p++)
	{
		spools[p] = task->has_visits[p] ? ra_spool_open(files.files, RA_RESULTS_SPOOL, p) : NULL;
		add_findings(findings, &task->findings[p]);
	}
	DestroyParallelContext(context);
	ExitParallelMode();
}

/* A worker's entry point */
void
ra_parallel_main(dsm_segment *segment, shm_toc *toc)
{
	Task	   *task = shm_toc_lookup(toc, KEY_TASK, false);
	dsm_segment *files = dsm_attach(task->files);
	Transfer	transfer = {.restores = true};
	SharedFileSet *shared;

	/* the session has ended with an error */
	if (files == NULL)
		return;
	shared = dsm_segment_address(files);
	SharedFileSetAttach(shared, files);
	transfer.data.data = memcpy(palloc(task->job_size), task->job, task->job_size);
	take_partitions(transfer_job(&transfer, NULL), task, &shared->fs);
	dsm_detach(files);
}

/* Compute partitions until all are taken */
static void
take_partitions(const RaWindowJob *job, Task *task, FileSet *files)
{
	RaPartitions *state = ra_partitions_begin(job, &task->findings[ParallelWorkerNumber + 1]);

	for (int p; (p = (int) pg_atomic_fetch_add_u32(&task->next, 1)) < RA_PARTITIONS;)
	{
		RaSpool    *results;

		if (!task->has_visits[p])
			continue;
		results = ra_spool_create(files, RA_RESULTS_SPOOL, p, RA_SPOOL_BLOCK);
		ra_partition_compute(state, ra_spool_open(files, RA_VISITS_SPOOL, p), results);
		ra_spool_export(results);
	}
	ra_partitions_end(state);
}

/* Merge findings, keeping the first row of each kind */
static void
add_findings(RaFindings *findings, const RaFindings *more)
{
	findings->first_seen |= more->first_seen;
	for (int i = 0; i < RA_ARRIVAL_KINDS; i++)
		findings->unordered[i] |= more->unordered[i];
	for (int i = 0; i < lengthof(more->overlapping); i++)
		findings->overlapping[i] = Min(findings->overlapping[i], more->overlapping[i]);
	for (int i = 0; i < RA_SCREEN_DOUBTS; i++)
		findings->screened[i] = Min(findings->screened[i], more->screened[i]);
}


/*
 * Copying the job
 */

#define TRANSFER(pointer, n) \
	((pointer) = transfer_bytes(transfer, (pointer), (n) * sizeof(*(pointer))))

/* Serialize a job, which stays unchanged, or restore one.  Both take the same steps. */
static RaWindowJob *
transfer_job(Transfer *transfer, RaWindowJob *job)
{
	RaFeatureSet *fs;

	TRANSFER(job, 1);
	fs = job->fs = transfer_features(transfer, job->fs);
	TRANSFER(job->needed.in_partitions, fs->nfeatures);
	TRANSFER(job->needed.cell_at, fs->nfeatures);
	TRANSFER(job->needed.entities, fs->nentities);
	TRANSFER(job->floors, job->nfloors);
	for (int e = 0; e < fs->nentities; e++)
	{
		if (fs->entities[e].source != NULL && job->needed.entities[e].partitioned)
			fs->entities[e].source = transfer_features(transfer, fs->entities[e].source);
	}
	return job;
}

/* The same for a feature set */
static RaFeatureSet *
transfer_features(Transfer *transfer, RaFeatureSet *fs)
{
	TRANSFER(fs, 1);
	fs->name = transfer_string(transfer, fs->name);
	TRANSFER(fs->entities, fs->nentities);
	TRANSFER(fs->lookups, fs->nlookups);
	TRANSFER(fs->features, fs->nfeatures);
	for (RaEntity *entity = fs->entities; entity < fs->entities + fs->nentities; entity++)
		TRANSFER(entity->measures, entity->spec.nmeasures);
	for (RaLookup *lookup = fs->lookups; lookup < fs->lookups + fs->nlookups; lookup++)
		TRANSFER(lookup->features, lookup->nfeatures);
	for (RaFeature *feature = fs->features; feature < fs->features + fs->nfeatures; feature++)
	{
		if (feature->last != NULL)
			TRANSFER(feature->last, 1);
		if (feature->zone != NULL && transfer->restores)
			feature->zone = pg_tzset(transfer_string(transfer, NULL));
		else if (feature->zone != NULL)
			(void) transfer_string(transfer, pg_get_timezone_name(feature->zone));
	}
	return fs;
}

/* transfer_bytes() for a string */
static char *
transfer_string(Transfer *transfer, const char *string)
{
	if (transfer->restores)
		string = transfer->data.data + transfer->data.cursor;
	return transfer_bytes(transfer, unconstify(char *, string), strlen(string) + 1);
}

/* Append bytes and return them, or return the next bytes of that size */
static void *
transfer_bytes(Transfer *transfer, void *bytes, Size size)
{
	StringInfo	data = &transfer->data;

	if (transfer->restores)
	{
		bytes = data->data + data->cursor;
		data->cursor += (int) MAXALIGN(size);
	}
	else if (size > 0)
	{
		appendBinaryStringInfo(data, bytes, (int) size);
		appendStringInfoSpaces(data, (int) (MAXALIGN(size) - size));
	}
	return bytes;
}
