/*
 * as_of.c
 *	  A point-in-time window: its contents at the moment an event arrived.
 *
 * A backtest processes events in event-time order.  But some events arrived late, so the worker had
 * not seen them when it scored events with later times.  Each event is therefore scored against a
 * window that holds only the events that arrived before it; ra_as_of_move() arranges that.
 *
 * Each window has two stacks.  "known" holds the window's events in arrival order, the last on top.
 * "late" holds the events that arrived after the current one, the first on top; these are not in
 * the window.  To reach another event's moment of arrival, events move from the top of one stack to
 * the other.  An event that all following rows have seen needs to be on neither stack, so without
 * late arrivals both stay empty.  The same goes for an event whose arrival is not certain.
 *
 * An event whose label was not known yet is added without it.  Its correction waits in a queue
 * until the label delay has passed, and then replaces the event as an UPDATE would.
 */
#include "postgres.h"

#include "backtest/windows/as_of.h"
#include "features/compute/equal_times.h"
#include "features/load/rebuild.h"

typedef struct PastEvent
{
	uint64		number;			/* the event's arrival number */
	RaEvent		event;			/* the event; its values are allocated separately */
} PastEvent;

typedef struct Stack
{
	Size		n;
	Size		room;
	PastEvent  *events;
} Stack;

typedef struct Correction
{
	struct Correction *next;
	bool		removes;		/* true if the correction removes the event, false if it adds it */
	PastEvent	past;			/* the event; its values are NULL if they do not fit a window */
} Correction;

struct RaAsOfWindow
{
	const RaWindowJob *job;
	const RaEntity *entity;
	MemoryContext cxt;
	RaWindow   *window;			/* the window; emptied when an event does not fit */
	int64		latest;			/* time of the last event; PG_INT64_MIN before the first one */
	uint64		first;			/* arrival number of the first event, if certain; else 0 */
	Stack		known;
	Stack		late;
	Correction *corrections;	/* list of the pending corrections, in order of time */
	Correction *last_correction;
};

static void move_to(RaAsOfWindow *as_of, uint64 number);
static void queue_correction(RaAsOfWindow *as_of, const RaVisit *visit);
static void apply_correction(RaAsOfWindow *as_of);
static PastEvent *find_known(const RaAsOfWindow *as_of, const PastEvent *wanted);
static void put_event(RaAsOfWindow *as_of, const RaEvent *event);
static void drop_settled(RaAsOfWindow *as_of, uint64 floor, int64 horizon);
static void push(Stack *stack, PastEvent event);
static void clear_stack(Stack *stack);
static PastEvent copy_event(const RaAsOfWindow *as_of, const RaVisit *visit);
static void free_values(const PastEvent *past);
static RaWindow *new_window(const RaEntity *entity, uint32 capacity, int64 complete_from);


RaAsOfWindow *
ra_as_of_window(const RaWindowJob *job, int entity)
{
	RaAsOfWindow *as_of = palloc(sizeof(RaAsOfWindow));

	*as_of = (RaAsOfWindow) {job, ra_window_entity(job->fs, entity), CurrentMemoryContext,
	.latest = PG_INT64_MIN};
	as_of->window = new_window(as_of->entity, 4, PG_INT64_MIN);
	return as_of;
}

void
ra_as_of_free(RaAsOfWindow *as_of)
{
	while (as_of->corrections != NULL)
	{
		Correction *correction = as_of->corrections;

		as_of->corrections = correction->next;
		free_values(&correction->past);
		pfree(correction);
	}
	clear_stack(&as_of->known);
	clear_stack(&as_of->late);
	pfree(as_of->window);
	pfree(as_of);
}

bool
ra_as_of_move(RaAsOfWindow *as_of, const RaArrival *arrival)
{
	uint64		number = arrival->number != 0 ? arrival->number : PG_UINT64_MAX;
	MemoryContext caller = MemoryContextSwitchTo(as_of->cxt);

	while (as_of->corrections != NULL &&
		   as_of->corrections->past.event.time <= arrival->time - as_of->job->label_delay)
	{
		move_to(as_of, PG_UINT64_MAX);
		apply_correction(as_of);
	}
	move_to(as_of, number);
	MemoryContextSwitchTo(caller);
	return as_of->entity->spec.earliest == 0 || as_of->first <= number;
}

/* Move events between the stacks, so that the window holds those up to this arrival number */
static void
move_to(RaAsOfWindow *as_of, uint64 number)
{
	Stack	   *known = &as_of->known;
	Stack	   *late = &as_of->late;

	while (late->n > 0 && late->events[late->n - 1].number <= number)
	{
		PastEvent	past = late->events[--late->n];

		put_event(as_of, &past.event);
		push(known, past);
	}
	while (known->n > 0 && known->events[known->n - 1].number > number)
	{
		PastEvent	past = known->events[--known->n];

		if (ra_window_remove(as_of->window, &as_of->entity->spec, past.event.time, past.event.key))
			push(late, past);
		else
			free_values(&past);
	}
}

void
ra_as_of_add(RaAsOfWindow *as_of, const RaVisit *visit)
{
	const RaEntity *entity = as_of->entity;
	bool		corrects = (visit->flags & RA_VISIT_CORRECTS) != 0;
	RaValue    *measures = ra_visit_measures(visit);

	/* job->floors covers only the stream's own rows, so a source's window has no floor */
	uint64		floor = as_of->job->fs->entities[visit->entity].source != NULL ? 0 :
		as_of->job->floors[visit->row / RA_FLOOR_ROWS];
	MemoryContext caller;

	if (as_of->latest == PG_INT64_MIN && !corrects && ra_visit_is_certain(visit))
		as_of->first = visit->arrival.number;
	as_of->latest = visit->arrival.time;
	caller = MemoryContextSwitchTo(as_of->cxt);
	if (corrects)
		queue_correction(as_of, visit);
	else
		put_event(as_of, &(RaEvent) {visit->arrival.time, visit->key, measures});

	/*
	 * Push the event on "known", so that it can be taken out for rows that arrived before it.  Skip
	 * this for a window of the earliest events: that window cannot remove an event, so its stack
	 * would only grow.
	 */
	if (!corrects && measures != NULL && ra_visit_is_certain(visit) &&
		visit->arrival.number > floor && entity->spec.earliest == 0)
	{
		if (as_of->known.n == as_of->known.room)
			drop_settled(as_of, floor, visit->arrival.time - entity->max_span);
		push(&as_of->known, copy_event(as_of, visit));
	}
	MemoryContextSwitchTo(caller);
}

/* Append a visit's correction to the queue */
static void
queue_correction(RaAsOfWindow *as_of, const RaVisit *visit)
{
	Correction *correction = palloc(sizeof(Correction));

	*correction = (Correction) {NULL, visit->flags & RA_VISIT_REMOVES, copy_event(as_of, visit)};
	if (as_of->corrections == NULL)
		as_of->corrections = correction;
	else
		as_of->last_correction->next = correction;
	as_of->last_correction = correction;
}

/* Apply the first correction of the queue.  The stack "late" must be empty. */
static void
apply_correction(RaAsOfWindow *as_of)
{
	Correction *correction = as_of->corrections;
	RaEvent    *event = &correction->past.event;
	PastEvent  *known = NULL;

	as_of->corrections = correction->next;
	if (correction->removes)
		(void) ra_window_remove(as_of->window, &as_of->entity->spec, event->time, event->key);
	else
	{
		put_event(as_of, event);
		known = find_known(as_of, &correction->past);
	}
	free_values(known != NULL ? known : &correction->past);
	if (known != NULL)
		known->event = *event;
	pfree(correction);
}

/* Return the event on the stack "known" that has the same arrival, time and key, or NULL */
static PastEvent *
find_known(const RaAsOfWindow *as_of, const PastEvent *wanted)
{
	PastEvent  *events = as_of->known.events;
	Size		lo = 0;

	for (Size hi = as_of->known.n; lo < hi;)
	{
		Size		mid = lo + (hi - lo) / 2;

		if (events[mid].number < wanted->number ||
			(events[mid].number == wanted->number && events[mid].event.time < wanted->event.time))
			lo = mid + 1;
		else
			hi = mid;
	}
	for (; lo < as_of->known.n && events[lo].event.time == wanted->event.time; lo++)
	{
		if (events[lo].event.key == wanted->event.key)
			return &events[lo];
	}
	return NULL;
}

/*
 * Add an event to the window.  If the event does not fit, replace the window with an empty,
 * incomplete one.  Features are then computed from the table.
 */
static void
put_event(RaAsOfWindow *as_of, const RaEvent *event)
{
	const RaEntity *entity = as_of->entity;
	RaWindow   *window = NULL;

	if (event->values != NULL)
	{
		uint32		bytes = ra_window_event_bytes(&entity->spec, event);

		/* drop expired events before enlarging the window, so that its size stays bounded */
		window = as_of->window;
		if (window->count == window->capacity ||
			bytes > window->bytes_capacity - window->bytes_used)
			ra_window_trim(window, &entity->spec, event->time - entity->max_span);
		window = ra_window_append(window, &entity->spec, event);
	}
	if (window == NULL)
	{
		pfree(as_of->window);
		window = new_window(entity, 4, as_of->latest);
		clear_stack(&as_of->known);
		clear_stack(&as_of->late);
	}
	as_of->window = window;
}

RaWindow *
ra_as_of_load(RaAsOfWindow *as_of, const RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
			  int64 needed)
{
	if (as_of == NULL)
		return new_window(&fs->entities[fs->lookups[lookup].entity], 0, PG_INT64_MIN);

	/*
	 * An earlier row can have this row's key if it contains a NULL; as in the worker, only the
	 * latest such row counts.
	 */
	(void) ra_remove_own_row(fs, look, lookup, as_of->window);
	return as_of->window->complete_from <= needed ? as_of->window : NULL;
}

bool
ra_as_of_has_expired(const RaAsOfWindow *as_of, int64 time)
{
	return as_of->latest <= time - as_of->entity->max_span;
}

/*
 * Make room on the full stack "known" by dropping the events that never have to be taken out of the
 * window: those with an arrival number up to "floor", or an event time up to "horizon".  If that
 * frees little room, enlarge the stack, so that the scan is not repeated soon.
 */
static void
drop_settled(RaAsOfWindow *as_of, uint64 floor, int64 horizon)
{
	Stack	   *stack = &as_of->known;
	Size		n = stack->n;

	stack->n = 0;
	for (Size i = 0; i < n; i++)
	{
		if (stack->events[i].number > floor && stack->events[i].event.time > horizon)
			stack->events[stack->n++] = stack->events[i];
		else
			free_values(&stack->events[i]);
	}
	if (stack->n > n - n / 4)
	{
		stack->room *= 2;
		stack->events = repalloc_huge(stack->events, stack->room * sizeof(PastEvent));
	}
}

/* Push an event, enlarging the stack if necessary */
static void
push(Stack *stack, PastEvent event)
{
	if (stack->n == stack->room)
	{
		stack->room = Max(2 * stack->room, 4);
		stack->events = stack->events == NULL ? palloc(stack->room * sizeof(PastEvent)) :
			repalloc_huge(stack->events, stack->room * sizeof(PastEvent));
	}
	stack->events[stack->n++] = event;
}

/* Free a stack's events, and leave it empty */
static void
clear_stack(Stack *stack)
{
	for (Size i = 0; i < stack->n; i++)
		free_values(&stack->events[i]);
	if (stack->events != NULL)
		pfree(stack->events);
	*stack = (Stack) {0};
}

/* Return the event of a visit, with a copy of its values */
static PastEvent
copy_event(const RaAsOfWindow *as_of, const RaVisit *visit)
{
	PastEvent	past = {visit->arrival.number, {visit->arrival.time, visit->key}};

	if (ra_visit_measures(visit) != NULL)
		past.event.values = ra_measures_copy(&as_of->entity->spec, visit->measures);
	return past;
}

/* Free the copy of an event's values, if it has one */
static void
free_values(const PastEvent *past)
{
	if (past->event.values != NULL)
		pfree(unconstify(RaValue *, past->event.values));
}

/* Allocate an empty window with room for that many events */
static RaWindow *
new_window(const RaEntity *entity, uint32 capacity, int64 complete_from)
{
	return ra_window_init(palloc(ra_window_size(&entity->spec, NULL, capacity, 0)), &entity->spec,
						  NULL, capacity, 0, complete_from);
}
