/*
 * parallel.c
 *	  Shares the windows of a backtest with a parallel worker.
 *
 * A feature depends only on the rows of one window.  So windows are divided between the session
 * (the leader) and one of PostgreSQL's parallel workers, by the hash of their entity (needed.h).
 * Both read all rows, under the same snapshot and in the same order.  The worker maintains its
 * windows, and sends the features that it computes from them through a queue.  The leader does all
 * the rest as it would alone: it evaluates the rules, counts, and looks for causes of warnings.
 * Results therefore need no merging, and the worker calls no function of a user while it replays.
 *
 * The period is not divided instead, because each part would need the longest window before it,
 * and some warnings depend on all earlier rows.  There is only one worker, because each further one
 * would read and sort all rows again, and the leader's own work already takes most of the time.
 *
 * In parallel mode trial.c uses no subtransactions (PostgreSQL allows them only from version 17
 * on), so the replay cannot continue past a rule that fails for an event.  After such an error,
 * replay.c starts again without the worker.
 */
#include "postgres.h"

#include "access/parallel.h"
#include "access/xact.h"
#include "common/hashfn.h"
#include "miscadmin.h"
#include "optimizer/cost.h"
#include "optimizer/optimizer.h"
#include "storage/proc.h"
#include "storage/shm_mq.h"
#include "utils/datum.h"

#include "backtest/parallel.h"
#include "features/last.h"
#include "features/spread/placement.h"

#define KEY_TASK	UINT64CONST(1)
#define KEY_QUEUE	UINT64CONST(2)

/* The queue has room for the features of some ten thousand events, to even out the two speeds */
#define QUEUE_SIZE	((Size) 1024 * 1024)

/* The worker collects at least this many bytes for each message but the last */
#define MESSAGE_SIZE (32 * 1024)

/* What the worker has to do */
typedef struct Task
{
	int32		stream_id;
	uint64		signature;		/* of the leader's features */
	int64		from;			/* as in RaHistory */
	int64		to;
	bool		features[FLEXIBLE_ARRAY_MEMBER];	/* as in RaNeeded */
} Task;

/*
 * The first message is empty, and says that the worker is ready.  The others are a series of
 * records, each with a checksum of the rows so far and the serialized features of one lookup.
 */
struct RaParallel
{
	RaFeatureSet *fs;
	const bool *features;		/* which of them are needed */
	shm_mq_handle *queue;

	/* in the leader */
	ParallelContext *context;
	char	   *next;			/* the unread part of the latest message */
	char	   *end;

	/* in the worker */
	StringInfoData message;		/* records that have not been sent yet */
};

static bool are_features_simple(const RaFeatureSet *fs);
static bool launch_worker(RaParallel *parallel, const RaHistory *history);
static bool receive_message(RaParallel *parallel);
static void send_message(RaParallel *parallel);
static uint64 signature_of(const RaFeatureSet *fs);


/*
 * The leader
 */

/*
 * The worker loads the current rule set and sees rows as they are stored, so no expression may read
 * a column that the replay hides (hidden.c).  Rules that wait give an event several results, and a
 * replay that starts again can skip only whole events.
 */
bool
ra_parallel_is_possible(const RaHistory *history)
{
	const RaRuleSet *rs = history->rs;

	return max_parallel_workers_per_gather > 0 && !IsInParallelMode() &&
		!history->inputs.parallel_unsafe && history->inputs.references == 0 &&
		rs->nproblems == 0 && (history->waited == NULL || rs->nwaits == 0) &&
		are_features_simple(&rs->fs) &&
		!bms_overlap(history->late.columns, history->inputs.columns) &&
		bms_is_empty(ra_hidden_by_screen(&rs->fs, history->inputs.columns).columns);
}

/* Is each feature computed from one window of a local table, by expressions that cannot fail? */
static bool
are_features_simple(const RaFeatureSet *fs)
{
	for (int l = 0; l < fs->nlookups; l++)
	{
		if (ra_lookup_has_nested(fs, &fs->lookups[l]))
			return false;
	}
	return !fs->nature.may_fail && fs->computed == NIL && fs->sources == NIL && !ra_is_spread(fs);
}

RaParallel *
ra_parallel_begin(const RaHistory *history, const RaNeeded *needed, double rows)
{
	RaFeatureSet *fs = &history->rs->fs;
	RaParallel *parallel;

	if (rows * cpu_tuple_cost < parallel_setup_cost ||
		memchr(needed->features, true, fs->nfeatures) == NULL)
		return NULL;
	parallel = palloc0(sizeof(RaParallel));
	parallel->fs = fs;
	parallel->features = needed->features;
	EnterParallelMode();
	if (launch_worker(parallel, history) && receive_message(parallel))
	{
		elog(DEBUG1, "the backtest uses a parallel worker");
		return parallel;
	}
	ra_parallel_end(parallel);
	return NULL;
}

/* Create the parallel context and the queue.  Returns false if no worker could be started. */
static bool
launch_worker(RaParallel *parallel, const RaHistory *history)
{
	const RaFeatureSet *fs = parallel->fs;
	ParallelContext *context = CreateParallelContext("risk_alert", "ra_parallel_main", 1);
	Size		size = offsetof(Task, features) + fs->nfeatures * sizeof(bool);
	Task	   *task;
	shm_mq	   *queue;

	parallel->context = context;
	shm_toc_estimate_chunk(&context->estimator, size);
	shm_toc_estimate_chunk(&context->estimator, QUEUE_SIZE);
	shm_toc_estimate_keys(&context->estimator, 2);
	InitializeParallelDSM(context);

	task = shm_toc_allocate(context->toc, size);
	task->stream_id = fs->stream_id;
	task->signature = signature_of(fs);
	task->from = history->from;
	task->to = history->to;
	memcpy(task->features, parallel->features, fs->nfeatures * sizeof(bool));
	shm_toc_insert(context->toc, KEY_TASK, task);
	queue = shm_mq_create(shm_toc_allocate(context->toc, QUEUE_SIZE), QUEUE_SIZE);
	shm_mq_set_receiver(queue, MyProc);
	shm_toc_insert(context->toc, KEY_QUEUE, queue);

	LaunchParallelWorkers(context);
	if (context->nworkers_launched == 0)
		return false;
	parallel->queue = shm_mq_attach(queue, context->seg, context->worker[0].bgwhandle);
	return true;
}

void
ra_parallel_end(RaParallel *parallel)
{
	if (parallel->queue != NULL)
		shm_mq_detach(parallel->queue);
	WaitForParallelWorkersToFinish(parallel->context);
	DestroyParallelContext(parallel->context);
	ExitParallelMode();
}

void
ra_parallel_receive(RaParallel *parallel, uint64 checksum, int lookup)
{
	const RaLookup *from = &parallel->fs->lookups[lookup];
	TupleTableSlot *slot = parallel->fs->values;

	if (parallel->next == parallel->end && !receive_message(parallel))
	{
		/* this raises the worker's error, if it had one */
		WaitForParallelWorkersToFinish(parallel->context);
		elog(ERROR, "the parallel worker of a backtest has read too few rows");
	}

	/*
	 * The worker does not know which rows this transaction has moved, and the records of arrivals
	 * may have been pruned between the two reading them.
	 */
	if (memcmp(parallel->next, &checksum, sizeof(checksum)) != 0)
		elog(ERROR, "the parallel worker of a backtest has found another order of arrival");
	parallel->next += sizeof(checksum);
	for (int i = 0; i < from->nfeatures; i++)
	{
		int			f = from->features[i];

		if (parallel->features[f])
			slot->tts_values[f] = datumRestore(&parallel->next, &slot->tts_isnull[f]);
	}
}

/* Wait for the next message.  Returns false if the worker has ended. */
static bool
receive_message(RaParallel *parallel)
{
	Size		size;
	void	   *data;

	if (shm_mq_receive(parallel->queue, &size, &data, false) != SHM_MQ_SUCCESS)
		return false;
	parallel->next = data;
	parallel->end = parallel->next + size;
	return true;
}


/*
 * The worker
 */

/* Entry point.  If the features have changed since the leader loaded them, it does nothing. */
void
ra_parallel_main(dsm_segment *segment, shm_toc *toc)
{
	const Task *task = shm_toc_lookup(toc, KEY_TASK, false);
	shm_mq	   *queue = shm_toc_lookup(toc, KEY_QUEUE, false);
	RaHistory	history = {.from = task->from, .to = task->to};
	RaParallel	parallel = {.features = task->features};

	shm_mq_set_sender(queue, MyProc);
	parallel.queue = shm_mq_attach(queue, segment, NULL);
	history.rs = ra_ruleset_load(task->stream_id, CurrentMemoryContext);
	if (history.rs != NULL && history.rs->broken == NULL &&
		signature_of(&history.rs->fs) == task->signature)
	{
		parallel.fs = &history.rs->fs;
		for (int f = 0; f < parallel.fs->nfeatures; f++)
		{
			if (task->features[f])
				history.inputs.features = bms_add_member(history.inputs.features, f);
		}
		initStringInfo(&parallel.message);
		send_message(&parallel);
		ra_replay_for_leader(&history, &parallel);
		if (parallel.message.len > 0)
			send_message(&parallel);
	}
	shm_mq_detach(parallel.queue);
}

void
ra_parallel_send(RaParallel *parallel, uint64 checksum, int lookup)
{
	const RaLookup *from = &parallel->fs->lookups[lookup];
	const TupleTableSlot *slot = parallel->fs->values;
	StringInfo	message = &parallel->message;

	appendBinaryStringInfoNT(message, (const char *) &checksum, sizeof(checksum));
	for (int i = 0; i < from->nfeatures; i++)
	{
		int			f = from->features[i];
		const RaFeature *feature = &parallel->fs->features[f];
		int			size;
		char	   *end;

		if (!parallel->features[f])
			continue;
		size = (int) datumEstimateSpace(slot->tts_values[f], slot->tts_isnull[f],
										feature->result_typbyval, feature->result_typlen);
		enlargeStringInfo(message, size);
		end = message->data + message->len;
		datumSerialize(slot->tts_values[f], slot->tts_isnull[f], feature->result_typbyval,
					   feature->result_typlen, &end);
		message->len += size;
	}
	if (message->len >= MESSAGE_SIZE)
		send_message(parallel);
}

/* Send the collected records.  A leader that has detached does not need them. */
static void
send_message(RaParallel *parallel)
{
	(void) shm_mq_send(parallel->queue, parallel->message.len, parallel->message.data, false, true);
	resetStringInfo(&parallel->message);
}

/* Return a number that is equal in two processes only if they have the same features */
static uint64
signature_of(const RaFeatureSet *fs)
{
	uint64		signature = hash_combine64(fs->version, fs->nfeatures);

	for (int f = 0; f < fs->nfeatures; f++)
		signature = hash_combine64(signature, fs->features[f].stamp);
	for (int i = 0; i < fs->nentities; i++)
		signature = hash_combine64(signature, fs->entities[i].layout_hash);
	return signature;
}
