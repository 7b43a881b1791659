/*
 * visit.c
 *	  Copies the bytes that the measures of a visit point to.
 */
#include "postgres.h"

#include "backtest/windows/visit.h"
#include "base/compat.h"

/* Does measure m point to by-reference data? */
static inline bool
has_bytes(const RaWindowSpec *spec, const RaValue *measures, int m)
{
	return spec->measures[m].kind == RA_MEASURE_BYTES && measures[m].state != RA_VALUE_NONE;
}

Size
ra_measures_bytes(const RaWindowSpec *spec, const RaValue *measures)
{
	Size		size = 0;

	for (int m = 0; m < spec->nmeasures; m++)
		size += has_bytes(spec, measures, m) ? MAXALIGN(measures[m].len) : 0;
	return size;
}

char *
ra_measures_move(const RaWindowSpec *spec, RaValue *measures, char *room)
{
	for (int m = 0; m < spec->nmeasures; m++)
	{
		if (!has_bytes(spec, measures, m))
			continue;
		measures[m].v.p = memcpy(room, measures[m].v.p, measures[m].len);
		room += MAXALIGN(measures[m].len);
	}
	return room;
}

const char *
ra_measures_link(const RaWindowSpec *spec, RaValue *measures, const char *bytes)
{
	for (int m = 0; m < spec->nmeasures; m++)
	{
		if (!has_bytes(spec, measures, m))
			continue;
		measures[m].v.p = bytes;
		bytes += MAXALIGN(measures[m].len);
	}
	return bytes;
}

RaValue *
ra_measures_copy(const RaWindowSpec *spec, const RaValue *measures)
{
	Size		size = spec->nmeasures * sizeof(RaValue);
	RaValue    *copy = memcpy(palloc(size + ra_measures_bytes(spec, measures)), measures, size);

	(void) ra_measures_move(spec, copy, (char *) copy + size);
	return copy;
}

RaVisit *
ra_visit_flatten(const RaWindowSpec *spec, const RaVisit *visit)
{
	Size		fixed = ra_visit_size(spec);
	Size		size = fixed + ra_measures_bytes(spec, visit->measures);
	RaVisit    *record = memcpy(palloc(size), visit, fixed);

	SET_VARSIZE(record, size);
	(void) ra_measures_move(spec, record->measures, (char *) record + fixed);
	return record;
}

void
ra_visit_restore(const RaWindowSpec *spec, RaVisit *record)
{
	(void) ra_measures_link(spec, record->measures, (char *) record + ra_visit_size(spec));
}
