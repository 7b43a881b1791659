/*
 * time_order.c
 *	  Sorts the events of a large transaction by event time.
 *
 * This is an external merge sort: runs are sorted in memory, appended to a temporary file, and
 * merged when they are read.  The server's tuplesort cannot be used, because the sort has to last
 * for many of the worker's transactions, and no step may take long.
 */
#include "postgres.h"

#include "lib/binaryheap.h"

#include "base/spill_file.h"
#include "worker/large/time_order.h"

/* Number of events in a run, and number that is read from a run at a time */
#define RUN_EVENTS	32768
#define READ_EVENTS 128

/* A sorted run while it is merged */
typedef struct Run
{
	uint64		next;			/* first event in the file that is not read yet */
	uint64		end;
	RaTimedEvent *current;		/* the run's smallest remaining event */
	RaTimedEvent *last;			/* the last of its events that is in memory */
	RaTimedEvent buffer[READ_EVENTS];
} Run;

struct RaTimeOrder
{
	MemoryContext cxt;
	MemoryContextCallback callback;
	File		file;			/* all runs but the last; 0 if there are none */
	uint64		written;		/* events in the file */
	RaTimedEvent *unwritten;	/* the last run */
	int			nunwritten;

	Run		   *runs;			/* NULL until the first rewind */
	binaryheap *heap;			/* the runs that have events left, ordered by "current" */
	uint64		fetched;
};

static void close_file(void *arg);
static void write_run(RaTimeOrder *order);
static bool read_run(const RaTimeOrder *order, Run *run);
static int	compare_events(const void *a, const void *b);
static int	compare_runs(Datum a, Datum b, void *arg);

RaTimeOrder *
ra_time_order_create(MemoryContext cxt)
{
	RaTimeOrder *order = MemoryContextAllocZero(cxt, sizeof(RaTimeOrder));

	order->cxt = cxt;
	order->unwritten = MemoryContextAlloc(cxt, RUN_EVENTS * sizeof(RaTimedEvent));
	order->callback.func = close_file;
	order->callback.arg = order;
	MemoryContextRegisterResetCallback(cxt, &order->callback);
	return order;
}

void
ra_time_order_add(RaTimeOrder *order, const RaTimedEvent *event)
{
	Assert(order->runs == NULL);
	if (order->nunwritten == RUN_EVENTS)
		write_run(order);
	order->unwritten[order->nunwritten++] = *event;
}

void
ra_time_order_rewind(RaTimeOrder *order)
{
	int			nwritten = (int) (order->written / RUN_EVENTS);

	if (order->runs == NULL)
	{
		MemoryContext old = MemoryContextSwitchTo(order->cxt);

		qsort(order->unwritten, order->nunwritten, sizeof(RaTimedEvent), compare_events);
		order->runs = palloc_extended((nwritten + 1) * sizeof(Run), MCXT_ALLOC_HUGE);
		order->heap = binaryheap_allocate(nwritten + 1, compare_runs, NULL);
		MemoryContextSwitchTo(old);
	}
	binaryheap_reset(order->heap);
	for (int i = 0; i < nwritten; i++)
	{
		Run		   *run = &order->runs[i];

		run->next = (uint64) i * RUN_EVENTS;
		run->end = run->next + RUN_EVENTS;
		(void) read_run(order, run);
		binaryheap_add(order->heap, PointerGetDatum(run));
	}
	if (order->nunwritten > 0)
	{
		Run		   *run = &order->runs[nwritten];

		run->next = run->end = 0;
		run->current = order->unwritten;
		run->last = order->unwritten + order->nunwritten - 1;
		binaryheap_add(order->heap, PointerGetDatum(run));
	}
	order->fetched = 0;
}

bool
ra_time_order_next(RaTimeOrder *order, RaTimedEvent *event)
{
	Run		   *run;

	if (binaryheap_empty(order->heap))
		return false;
	run = (Run *) DatumGetPointer(binaryheap_first(order->heap));
	*event = *run->current;
	if (run->current++ < run->last || read_run(order, run))
		binaryheap_replace_first(order->heap, PointerGetDatum(run));
	else
		(void) binaryheap_remove_first(order->heap);
	order->fetched++;
	return true;
}

uint64
ra_time_order_total(const RaTimeOrder *order)
{
	return order->written + order->nunwritten;
}

uint64
ra_time_order_fetched(const RaTimeOrder *order)
{
	return order->fetched;
}

static void
close_file(void *arg)
{
	RaTimeOrder *order = arg;

	if (order->file != 0)
		FileClose(order->file);
}

/* Sort the full run in memory and append it to the file */
static void
write_run(RaTimeOrder *order)
{
	int			bytes = RUN_EVENTS * sizeof(RaTimedEvent);

	qsort(order->unwritten, RUN_EVENTS, sizeof(RaTimedEvent), compare_events);
	ra_spill_write(&order->file, order->unwritten, bytes,
				   (off_t) (order->written * sizeof(RaTimedEvent)), NULL);
	order->written += RUN_EVENTS;
	order->nunwritten = 0;
}

/* Read the next events of a run into its buffer.  Returns false if it has none left. */
static bool
read_run(const RaTimeOrder *order, Run *run)
{
	int			n = (int) Min(run->end - run->next, READ_EVENTS);
	int			bytes = n * (int) sizeof(RaTimedEvent);

	if (n == 0)
		return false;
	ra_spill_read(order->file, run->buffer, bytes, (off_t) (run->next * sizeof(RaTimedEvent)));
	run->next += n;
	run->current = run->buffer;
	run->last = run->buffer + n - 1;
	return true;
}

static int
compare_events(const void *a, const void *b)
{
	const RaTimedEvent *x = a;
	const RaTimedEvent *y = b;

	if (x->time != y->time)
		return x->time < y->time ? -1 : 1;
	return x->arrived < y->arrived ? -1 : x->arrived > y->arrived;
}

/* A binaryheap has its greatest element first, so the comparison is reversed */
static int
compare_runs(Datum a, Datum b, void *arg)
{
	return compare_events(((const Run *) DatumGetPointer(b))->current,
						  ((const Run *) DatumGetPointer(a))->current);
}
