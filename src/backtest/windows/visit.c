/*
 * visit.c
 *	  Stores a visit as a record of a spool.
 *
 * A record has the fields of RaVisit up to "inserter", the words of the inserter up to the last one
 * that is not zero, the lookups, the measures, and the bytes that these point to.  Each part is
 * aligned.  The fields of RaInserter from scored_from on are not stored.
 */
#include "postgres.h"

#include "backtest/windows/visit.h"
#include "compat.h"

#define HEADER_SIZE offsetof(RaVisit, inserter)

static int	inserter_words(const RaInserter *inserter);
static Size measures_size(const RaWindowSpec *spec, const RaValue *measures);
static RaValue *place_measures(void *room, const RaWindowSpec *spec, const RaValue *measures);

/* Does the value point to bytes? */
static inline bool
has_bytes(const RaWindowSpec *spec, const RaValue *measures, int m)
{
	return spec->measures[m].kind == RA_MEASURE_BYTES && measures[m].state != RA_VALUE_NONE;
}

void
ra_visit_write(RaSpool *spool, const RaFeatureSet *fs, const RaVisit *visit)
{
	const RaWindowSpec *spec = &fs->entities[visit->entity].spec;
	int			words = inserter_words(&visit->inserter);
	Size		lookups_at = HEADER_SIZE + words * sizeof(uint64);
	Size		measures_at = lookups_at + MAXALIGN(visit->nlookups * sizeof(int16));
	Size		size = visit->measures != NULL ? measures_size(spec, visit->measures) : 0;
	char	   *record = ra_spool_append(spool, measures_at + size);

	memcpy(record + VARHDRSZ, (const char *) visit + VARHDRSZ, lookups_at - VARHDRSZ);
	record[offsetof(RaVisit, inserter_words)] = (char) words;
	record[offsetof(RaVisit, measured)] = (char) (visit->measures != NULL);
	for (int i = 0; i < visit->nlookups; i++)
		((int16 *) (record + lookups_at))[i] = visit->lookups[i];
	if (visit->measures != NULL)
		(void) place_measures(record + measures_at, spec, visit->measures);
}

/* Return the number of words of an inserter that must be stored */
static int
inserter_words(const RaInserter *inserter)
{
	if (inserter->unsure_from != 0 || inserter->unsure_until != 0 || inserter->prepared)
		return offsetof(RaInserter, scored_from) / sizeof(uint64);
	return inserter->id != 0 ? offsetof(RaInserter, unsure_from) / sizeof(uint64) : 0;
}

void
ra_visit_read(void *record, const RaFeatureSet *fs, RaVisit *visit)
{
	char	   *next = (char *) record + HEADER_SIZE;
	const RaWindowSpec *spec;

	memcpy(visit, record, HEADER_SIZE);
	visit->inserter = (RaInserter) {0};
	memcpy(&visit->inserter, next, visit->inserter_words * sizeof(uint64));
	next += visit->inserter_words * sizeof(uint64);
	visit->lookups = (int16 *) next;
	next += MAXALIGN(visit->nlookups * sizeof(int16));
	visit->measures = visit->measured ? (RaValue *) next : NULL;

	spec = &fs->entities[visit->entity].spec;
	next += spec->nmeasures * sizeof(RaValue);
	for (int m = 0; visit->measured && m < spec->nmeasures; m++)
	{
		if (!has_bytes(spec, visit->measures, m))
			continue;
		visit->measures[m].v.p = next;
		next += MAXALIGN(visit->measures[m].len);
	}
}

RaValue *
ra_measures_copy(const RaWindowSpec *spec, const RaValue *measures)
{
	return place_measures(palloc(measures_size(spec, measures)), spec, measures);
}

/* Return the size of measures with their bytes */
static Size
measures_size(const RaWindowSpec *spec, const RaValue *measures)
{
	Size		size = spec->nmeasures * sizeof(RaValue);

	for (int m = 0; m < spec->nmeasures; m++)
		size += has_bytes(spec, measures, m) ? MAXALIGN(measures[m].len) : 0;
	return size;
}

/* Copy measures and their bytes to memory of that size */
static RaValue *
place_measures(void *room, const RaWindowSpec *spec, const RaValue *measures)
{
	RaValue    *copy = room;
	char	   *next = (char *) (copy + spec->nmeasures);

	for (int m = 0; m < spec->nmeasures; m++)
	{
		copy[m] = measures[m];
		if (!has_bytes(spec, measures, m))
			continue;
		copy[m].v.p = memcpy(next, measures[m].v.p, measures[m].len);
		next += MAXALIGN(measures[m].len);
	}
	return copy;
}
