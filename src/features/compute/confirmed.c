/*
 * confirmed.c
 *	  Events that analysts have confirmed as fraud.
 *
 * Table confirmed_event has only the time of such an event and a digest of its key.  A feature with
 * counts => 'confirmed' reads the values from the stream's table, which it has as its source
 * (source.c).  Its windows are never cached, so a verdict counts as soon as it is committed.
 *
 * A window is the intersection of the entity's rows and the stream's confirmed times.  A small
 * entity is scanned for it.  For a large one, each confirmed time is looked up in the table.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/fmgroids.h"
#include "utils/fmgrprotos.h"
#include "utils/rel.h"
#include "utils/timestamp.h"

#include "base/extension.h"
#include "features/compute/confirmed.h"
#include "features/eval/identity.h"
#include "features/load/table_rows.h"

/* An entity with more rows than this is not scanned to its end; its confirmed times are looked up instead */
#define SCANNED_ROWS 1000

/* The columns of table confirmed_event */
enum
{
	STREAM_ID = 1, EVENT_TIME, KEY_DIGEST, CONFIRMED_AT, WITHDRAWN_AT
};

static List *shared_times(const RaConfirmations *confirmations, int entity, RaRebuild *rebuild,
						  int64 upper, int64 *unscanned);
static bool is_fraud(const RaTableRows *rows, const RaRow *row, void *arg);
static int64 next_time(const RaConfirmations *confirmations, int64 from, int64 to, Datum digest);

bool
ra_is_confirmed(const RaConfirmations *confirmations, const RaRow *row, int64 time)
{
	int			level;
	Datum		key;

	if (next_time(confirmations, time, time, 0) != time)
		return false;
	level = ra_settings_enter();
	key = CStringGetTextDatum(ra_key_text(confirmations->fs, row));
	ra_settings_leave(level);
	return next_time(confirmations, time, time, DirectFunctionCall1(sha256_bytea, key)) == time;
}

RaWindow *
ra_confirmed_window(RaConfirmations *confirmations, const RaWindowAccess *look, int lookup,
					int64 lower)
{
	RaFeatureSet *fs = confirmations->fs;
	int			entity = fs->lookups[lookup].entity;
	int64		upper = look->row->time;
	RaRebuild	rebuild = {ra_look_values(fs, look, lookup), lower, .filter = is_fraud,
						   .arg = confirmations,
						   .window = ra_window_empty(&fs->entities[entity].spec, lower)};
	int64		time;
	List	   *times = shared_times(confirmations, entity, &rebuild, upper, &time);
	ListCell   *lc;

	for (; time <= upper; time = next_time(confirmations, time + 1, upper, 0))
		times = lappend(times, memcpy(palloc(sizeof(time)), &time, sizeof(time)));
	foreach(lc, times)
	{
		rebuild.lower = *(int64 *) lfirst(lc) - 1;
		if (ra_look_read(fs, look, lookup, &rebuild, rebuild.lower + 1, confirmations->snapshot,
						 NULL) == NULL)
			return NULL;
	}
	ra_row_store(fs, look->row);
	return rebuild.window;
}

/*
 * Scan the entity's rows, and return the confirmed times that it has, as pointers to int64.  Sets
 * *unscanned to the first confirmed time that the scan has not reached, or to DT_NOEND.
 */
static List *
shared_times(const RaConfirmations *confirmations, int entity, RaRebuild *rebuild, int64 upper,
			 int64 *unscanned)
{
	MemoryContext caller = CurrentMemoryContext;
	List	   *times = NIL;
	RaTableRows *rows;
	int64		next = next_time(confirmations, rebuild->lower + 1, upper, 0);

	*unscanned = next;
	if (next > upper)
		return NIL;
	rebuild->lower = next - 1;
	rows = ra_table_rows_open_narrow(confirmations->fs, entity, 1, rebuild, upper,
									 confirmations->snapshot, false);
	for (int n = 0; n < SCANNED_ROWS && next <= upper; n++)
	{
		int			k;
		const RaRow *row = ra_table_rows_next(rows, &k);

		if (row == NULL)
			next = DT_NOEND;
		else if (row->timed && row->time > next)
			next = next_time(confirmations, row->time, upper, 0);
		if (row != NULL && row->timed && row->time == next)
		{
			MemoryContext reader = MemoryContextSwitchTo(caller);

			times = lappend(times, memcpy(palloc(sizeof(next)), &next, sizeof(next)));
			MemoryContextSwitchTo(reader);
			next = next_time(confirmations, next + 1, upper, 0);
		}
	}
	ra_table_rows_close(rows);
	*unscanned = next;
	return times;
}

/* An RaRowFilter that accepts only confirmed frauds */
static bool
is_fraud(const RaTableRows *rows, const RaRow *row, void *arg)
{
	return ra_is_confirmed(arg, row, row->time);
}

/*
 * Return the first event time in a range for which a confirmation is in force, or DT_NOEND.  Unless
 * "digest" is 0, it must be for the key with this digest.
 */
static int64
next_time(const RaConfirmations *confirmations, int64 from, int64 to, Datum digest)
{
	Relation	table = table_open(ra_extension_relid("confirmed_event"), AccessShareLock);
	Relation	index = index_open(ra_extension_relid("confirmed_event_time"), AccessShareLock);
	int64		found = DT_NOEND;
	ScanKeyData keys[3];
	SysScanDesc scan;
	HeapTuple	tuple;

	CHECK_FOR_INTERRUPTS();
	ScanKeyInit(&keys[0], STREAM_ID, BTEqualStrategyNumber, F_INT4EQ,
				Int32GetDatum(confirmations->fs->stream_id));
	ScanKeyInit(&keys[1], EVENT_TIME, BTGreaterEqualStrategyNumber, F_TIMESTAMPTZ_GE,
				TimestampTzGetDatum(from));
	ScanKeyInit(&keys[2], EVENT_TIME, BTLessEqualStrategyNumber, F_TIMESTAMPTZ_LE,
				TimestampTzGetDatum(to));
	scan = systable_beginscan_ordered(table, index, confirmations->snapshot, lengthof(keys), keys);
	while (found == DT_NOEND &&
		   (tuple = systable_getnext_ordered(scan, ForwardScanDirection)) != NULL)
	{
		Datum		values[WITHDRAWN_AT + 1];
		bool		nulls[WITHDRAWN_AT + 1];

		for (int c = EVENT_TIME; c <= WITHDRAWN_AT; c++)
			values[c] = heap_getattr(tuple, c, RelationGetDescr(table), &nulls[c]);
		if (DatumGetTimestampTz(values[CONFIRMED_AT]) <= confirmations->as_of &&
			(nulls[WITHDRAWN_AT] ||
			 DatumGetTimestampTz(values[WITHDRAWN_AT]) > confirmations->as_of) &&
			(digest == 0 || datum_image_eq(digest, values[KEY_DIGEST], false, -1)))
			found = DatumGetTimestampTz(values[EVENT_TIME]);
	}
	systable_endscan_ordered(scan);
	index_close(index, NoLock);
	table_close(table, NoLock);
	return found;
}
