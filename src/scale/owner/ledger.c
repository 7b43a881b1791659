/*
 * ledger.c
 *	  What an owner keeps about a stream besides windows: origins, reservations and running loads.
 *
 * Most reservations last for milliseconds, so they are simply searched in an array.  Even a bulk load makes only a
 * limited number of them (origin.c).  A payment counts the reservations that arrived before its own, so limits
 * apply in order of arrival.
 */
#include "postgres.h"

#include "common/pg_prng.h"
#include "miscadmin.h"
#include "storage/lock.h"
#include "utils/resowner.h"

#include "scale/area.h"
#include "scale/owner/ledger.h"

/* Field 4 of the advisory lock that shows a loading process to be alive */
#define LOADER_LOCK_KIND 0x726c

/* Number of change counters (RaLedger.versions); windows are mapped to them by hash */
#define VERSIONS 256

typedef struct Origin
{
	uint64		ticket;
	bool		in_sync;		/* true if in sync; otherwise "ticket" is on offer, or 0 */
	int64		bound;			/* the origin's ra_activity_bound() when it got in sync */
} Origin;

/* A reservation, a window that is being loaded, or a logged change of such a window */
typedef struct Entry
{
	RaWindowId	window;
	int			who;			/* a reservation's origin; otherwise the loader's PID, or 0 to mark a large window */
	bool		gone;			/* true if sweep() is to remove the entry */
	RaReservation reservation;
	uint64		counts_from;	/* the reservation counts for those whose asked_at is greater than this */
	uint64		asked_at;		/* the ledger's clock when reserved or, if inherited, when first asked; else 0 */
	int64		time;
	uint64		key;
	dsa_pointer values;			/* RaValues, followed by their bytes; may be invalid */
} Entry;

struct RaLedger
{
	uint64		state;
	uint64		clock;
	RaVector	origins;
	RaVector	reserved;		/* "reserved", "loading" and "logged" are vectors of Entry */
	RaVector	loading;
	RaVector	logged;
	uint32		versions[VERSIONS];
};

static Entry *add_entry(RaVector *entries, RaWindowId window, const RaEntity *entity,
						const RaEvent *event);
static RaEvent event_of(const Entry *entry, const RaEntity *entity);
static void sweep(RaVector *entries, bool all);
static int	compare_id(const void *id, const void *cell);
static Entry *find_load(RaLedger *ledger, RaWindowId window);
static void drop_loads(RaLedger *ledger, int pid, const RaWindowId *window);
static bool lock_loader(const RaLedger *ledger, int pid, LOCKMODE mode, bool keep);

/* Loop over a vector of Entries, which must not grow meanwhile, with the variable "entry" */
#define foreach_entry(vector) \
	for (Entry *entry = ra_vector_items(vector), *end = entry + (vector)->n; entry < end; entry++)

/* Does the entry belong to this window? */
static inline bool
is_of(const Entry *entry, RaWindowId window)
{
	return ra_same_entity(entry->window.hash, window.hash) && entry->window.layout == window.layout;
}

/* Return the state of an origin */
static inline Origin *
origin_of(const RaLedger *ledger, int origin)
{
	return (Origin *) ra_vector_items(&ledger->origins) + origin;
}

/* Does a value point to bytes? */
static inline bool
has_bytes(const RaEntity *entity, int m, const RaValue *values)
{
	return entity->spec.measures[m].kind == RA_MEASURE_BYTES && values[m].state != RA_VALUE_NONE;
}

RaLedger *
ra_ledger(int32 stream_id, bool apart)
{
	return ra_area_record(RA_RECORD_LEDGER, stream_id, apart ? "apart" : "", sizeof(RaLedger));
}

bool
ra_ledger_adopt(RaLedger *ledger, uint64 state, int norigins)
{
	if (ledger->state == state && ledger->origins.n == norigins)
		return false;
	ledger->state = state;
	ra_vector_truncate(&ledger->origins, 0);
	sweep(&ledger->reserved, true);
	sweep(&ledger->loading, true);
	sweep(&ledger->logged, true);
	while (ledger->origins.n < norigins)
		(void) ra_vector_append(&ledger->origins, sizeof(Origin));
	return true;
}

bool
ra_ledger_in_sync(const RaLedger *ledger, int origin, uint64 ticket)
{
	return origin >= 0 && origin < ledger->origins.n && origin_of(ledger, origin)->in_sync &&
		(ticket == 0 || origin_of(ledger, origin)->ticket == ticket);
}

bool
ra_ledger_all_in_sync(const RaLedger *ledger)
{
	for (int origin = 0; origin < ledger->origins.n; origin++)
	{
		if (!origin_of(ledger, origin)->in_sync)
			return false;
	}
	return true;
}

bool
ra_ledger_has_state(const RaLedger *ledger, uint64 state)
{
	return ledger->state == state;
}

uint64
ra_ledger_offer(RaLedger *ledger, int origin)
{
	origin_of(ledger, origin)->ticket = pg_prng_uint64(&pg_global_prng_state) | 1;
	origin_of(ledger, origin)->in_sync = false;
	return origin_of(ledger, origin)->ticket;
}

bool
ra_ledger_redeem(RaLedger *ledger, int origin, uint64 ticket)
{
	if (ticket == 0 || origin_of(ledger, origin)->ticket != ticket ||
		origin_of(ledger, origin)->in_sync)
		return false;
	ra_ledger_settle(ledger, origin, NIL, PG_UINT64_MAX);
	sweep(&ledger->loading, true);
	sweep(&ledger->logged, true);
	return true;
}

int64
ra_ledger_synced(RaLedger *ledger, int origin, int64 bound)
{
	origin_of(ledger, origin)->in_sync = true;
	origin_of(ledger, origin)->bound = bound;
	for (int other = 0; other < ledger->origins.n; other++)
		bound = Max(bound, origin_of(ledger, other)->bound);
	return bound;
}

/* Append an entry, with a copy of the event if there is one */
static Entry *
add_entry(RaVector *entries, RaWindowId window, const RaEntity *entity, const RaEvent *event)
{
	dsa_pointer values = InvalidDsaPointer;
	Entry	   *entry;

	if (event != NULL && event->values != NULL)
	{
		StringInfoData packed;

		initStringInfo(&packed);
		appendBinaryStringInfo(&packed, (const char *) event->values,
							   (int) (entity->spec.nmeasures * sizeof(RaValue)));
		for (int m = 0; m < entity->spec.nmeasures; m++)
		{
			if (has_bytes(entity, m, event->values))
				appendBinaryStringInfo(&packed, event->values[m].v.p, (int) event->values[m].len);
		}
		values = ra_area_copy(packed.data, packed.len);
		pfree(packed.data);
	}
	entry = ra_vector_append(entries, sizeof(Entry));
	*entry = (Entry) {window, .time = event != NULL ? event->time : 0,
	.key = event != NULL ? event->key : 0, .values = values};
	return entry;
}

/* Return a private copy of an entry's event */
static RaEvent
event_of(const Entry *entry, const RaEntity *entity)
{
	const char *next = dsa_get_address(ra_area(), entry->values);
	Size		size = entity->spec.nmeasures * sizeof(RaValue);
	RaValue    *values = next != NULL ? memcpy(palloc(size), next, size) : NULL;

	for (int m = 0; values != NULL && m < entity->spec.nmeasures; m++)
	{
		if (!has_bytes(entity, m, values))
			continue;
		values[m].v.p = memcpy(palloc(values[m].len), next + size, values[m].len);
		size += values[m].len;
	}
	return (RaEvent) {entry->time, entry->key, values};
}

/* Remove the entries that are gone, or all */
static void
sweep(RaVector *entries, bool all)
{
	Entry	   *kept = ra_vector_items(entries);
	int			n = 0;

	foreach_entry(entries)
	{
		if (!all && !entry->gone)
			kept[n++] = *entry;
		else if (DsaPointerIsValid(entry->values))
			dsa_free(ra_area(), entry->values);
	}
	ra_vector_truncate(entries, n);
}

void
ra_ledger_reserve(RaLedger *ledger, int origin, const RaReservation *reservation, bool inherited,
				  RaWindowId window, const RaEntity *entity, const RaEvent *event)
{
	Entry	   *added;

	if (!inherited)
	{
		foreach_entry(&ledger->reserved)
		{
			if (entry->reservation.id == reservation->id && entry->who == origin &&
				is_of(entry, window))
				return;
		}
	}
	added = add_entry(&ledger->reserved, window, entity, event);
	added->who = origin;
	added->reservation = *reservation;
	added->counts_from = added->asked_at = inherited ? 0 : ++ledger->clock;
}

void
ra_ledger_settle(RaLedger *ledger, int origin, List *settled, uint64 oldest)
{
	foreach_entry(&ledger->reserved)
	{
		const ListCell *news;

		if (entry->who != origin)
			continue;
		news = settled == NIL ? NULL : bsearch(&entry->reservation.id, settled->elements,
											   list_length(settled), sizeof(ListCell), compare_id);
		entry->reservation.accepted |= news != NULL;
		entry->gone = entry->reservation.id < oldest ||
			(news != NULL && ((const RaReservation *) lfirst(news))->ended);
		ledger->versions[entry->window.hash.h[0] % VERSIONS] += entry->gone;
	}
	sweep(&ledger->reserved, false);
}

/* For bsearch() in a list of RaReservations */
static int
compare_id(const void *id, const void *cell)
{
	uint64		a = *(const uint64 *) id;
	uint64		b = ((const RaReservation *) lfirst((const ListCell *) cell))->id;

	return (a > b) - (a < b);
}

List *
ra_ledger_open_rows(RaLedger *ledger, RaWindowId window, const RaEntity *entity, int origin,
					const RaReservation *own)
{
	uint64		asked_at = PG_UINT64_MAX;
	List	   *others = NIL;
	List	   *rows = NIL;
	ListCell   *lc;

	foreach_entry(&ledger->reserved)
	{
		if (!is_of(entry, window))
			continue;
		if (entry->who != origin || entry->reservation.xid != own->xid)
			others = lappend(others, entry);
		else if (entry->reservation.id == own->id)
		{
			if (entry->asked_at == 0)
				entry->asked_at = ++ledger->clock;
			asked_at = entry->asked_at;
		}
	}
	foreach(lc, others)
	{
		const Entry *entry = lfirst(lc);
		RaOpenRow  *row;

		if (entry->counts_from >= asked_at)
			continue;
		row = palloc(sizeof(RaOpenRow));
		*row = (RaOpenRow) {entry->who, entry->reservation, event_of(entry, entity)};
		rows = lappend(rows, row);
	}
	return rows;
}

uint32
ra_ledger_version(const RaLedger *ledger, RaWindowId window)
{
	return ledger->versions[window.hash.h[0] % VERSIONS];
}

/* Return the entry of a window that is large or being loaded, or NULL */
static Entry *
find_load(RaLedger *ledger, RaWindowId window)
{
	foreach_entry(&ledger->loading)
	{
		if (!is_of(entry, window))
			continue;
		if (entry->who == 0 || entry->who == MyProcPid ||
			!lock_loader(ledger, entry->who, ShareLock, false))
			return entry;

		/* the loading process no longer holds its lock, so it has failed */
		drop_loads(ledger, entry->who, NULL);
		break;
	}
	return NULL;
}

/* Remove loads and their logs: those of "window" if it is given, and otherwise those of process "pid" */
static void
drop_loads(RaLedger *ledger, int pid, const RaWindowId *window)
{
	RaVector   *vectors[] = {&ledger->loading, &ledger->logged};

	for (int v = 0; v < lengthof(vectors); v++)
	{
		foreach_entry(vectors[v])
			entry->gone = window != NULL ? is_of(entry, *window) : entry->who == pid;
		sweep(vectors[v], false);
	}
}

/* Try to take the lock that shows a loading process to be alive.  With "keep", hold it until the transaction ends. */
static bool
lock_loader(const RaLedger *ledger, int pid, LOCKMODE mode, bool keep)
{
	ResourceOwner owner = CurrentResourceOwner;
	LOCKTAG		tag;
	bool		taken;

	SET_LOCKTAG_ADVISORY(tag, MyDatabaseId, ra_record_stream(ledger), pid, LOADER_LOCK_KIND);
	CurrentResourceOwner = TopTransactionResourceOwner;
	taken = LockAcquire(&tag, mode, false, true) != LOCKACQUIRE_NOT_AVAIL;
	if (taken && !keep)
		(void) LockRelease(&tag, mode, false);
	CurrentResourceOwner = owner;
	return taken;
}

bool
ra_ledger_begin_load(RaLedger *ledger, RaWindowId window)
{
	const Entry *entry = find_load(ledger, window);

	if (entry != NULL && entry->who != 0 && entry->who != MyProcPid)
		return false;
	if (entry != NULL)
		drop_loads(ledger, 0, &window);
	(void) lock_loader(ledger, MyProcPid, ExclusiveLock, true);
	add_entry(&ledger->loading, window, NULL, NULL)->who = MyProcPid;
	return true;
}

void
ra_ledger_end_loads(RaLedger *ledger)
{
	drop_loads(ledger, MyProcPid, NULL);
}

bool
ra_ledger_touch(RaLedger *ledger, RaWindowId window)
{
	const Entry *entry = find_load(ledger, window);

	ledger->versions[window.hash.h[0] % VERSIONS]++;
	return entry != NULL && entry->who != 0;
}

void
ra_ledger_log(RaLedger *ledger, RaWindowId window, const RaEntity *entity, const RaEvent *event)
{
	const Entry *load = find_load(ledger, window);

	if (load != NULL)
		add_entry(&ledger->logged, window, entity, event)->who = load->who;
}

void
ra_ledger_spoil(RaLedger *ledger, RaWindowId window)
{
	drop_loads(ledger, 0, &window);
}

bool
ra_ledger_logged(RaLedger *ledger, RaWindowId window, const RaEntity *entity, List **events)
{
	const Entry *load = find_load(ledger, window);

	*events = NIL;
	foreach_entry(&ledger->logged)
	{
		RaEvent    *event;

		if (!is_of(entry, window))
			continue;
		event = palloc(sizeof(RaEvent));
		*event = event_of(entry, entity);
		*events = lappend(*events, event);
	}
	return load != NULL && load->who == MyProcPid;
}

void
ra_ledger_note_large(RaLedger *ledger, RaWindowId window)
{
	drop_loads(ledger, 0, &window);
	(void) add_entry(&ledger->loading, window, NULL, NULL);
}

RaRequestStatus
ra_ledger_need(RaLedger *ledger, RaWindowId window)
{
	const Entry *entry = find_load(ledger, window);

	if (entry == NULL || entry->who == MyProcPid)
		return RA_REQUEST_LOAD;
	return entry->who == 0 ? RA_REQUEST_LARGE : RA_REQUEST_WAIT;
}
