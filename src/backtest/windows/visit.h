/*
 * visit.h
 *	  The record of what one row does with one window, which is called a visit.
 *
 * A row reads a window to get its features, enters the window as an event, or does both.  The first
 * pass of a backtest writes the visits (split.c), and the second pass applies them window by window
 * (partition.c).
 */
#ifndef RA_VISIT_H
#define RA_VISIT_H

#include "postgres.h"

#include "backtest/order/arrival.h"
#include "features/define/feature.h"

/* Bits of RaVisit.flags */
#define RA_VISIT_OWN		0x001	/* the row belongs to the window */
#define RA_VISIT_ENTERS		0x002	/* the visit adds the row to its own window, after the row's
									 * other reads of that window */
#define RA_VISIT_MEASURED	0x004	/* the visit has measures, and they fit a window */
#define RA_VISIT_REFUSED	0x008	/* the row was refused */
#define RA_VISIT_LOST		0x010	/* the row's arrival is unknown */
#define RA_VISIT_CLUSTERED	0x020	/* CLUSTER may have moved the row */
#define RA_VISIT_SCREENED	0x040	/* the visit only reads the window, for the row without the
									 * columns that are set later */
#define RA_VISIT_REMOVES	0x080	/* once the label is known, the row leaves this window */
#define RA_VISIT_RESTORES	0x100	/* once the label is known, the row enters with its present values */
#define RA_VISIT_CORRECTS	(RA_VISIT_REMOVES | RA_VISIT_RESTORES)

typedef struct RaVisit
{
	int32		vl_len_;		/* varlena header; set only in a spooled record, see ra_visit_flatten() */
	int16		entity;			/* index of the entity; together with "hash", it identifies the window */
	int16		lookup;			/* index of the lookup through which the row reads the window, or -1 */
	RaEntityHash hash;
	uint64		row;			/* the row's number in the order of the replay */
	uint64		key;			/* the row's key, as in RaRow.key */
	int64		serial;			/* value of the key's integer column, which hints at the order of
								 * insertion; without one, a negative number that falls with each
								 * row */
	RaArrival	arrival;
	uint16		flags;
	uint8		kind;			/* RaArrivalKind */
	RaInserter	inserter;		/* the row's transaction; for a refused row, only "id" is set */
	RaValue		measures[FLEXIBLE_ARRAY_MEMBER];
} RaVisit;

/* Return the size of a visit, without the bytes that its measures point to */
static inline Size
ra_visit_size(const RaWindowSpec *spec)
{
	return sizeof(RaVisit) + spec->nmeasures * sizeof(RaValue);
}

/* Is visit->arrival the row's actual arrival, and not unknown or just an upper bound? */
static inline bool
ra_visit_is_certain(const RaVisit *visit)
{
	return visit->arrival.number != 0 && ra_arrival_is_certain(visit->kind);
}

/* Return the visit's measures, or NULL if it has none that fit a window */
static inline RaValue *
ra_visit_measures(const RaVisit *visit)
{
	return (visit->flags & RA_VISIT_MEASURED) != 0 ?
		unconstify(RaValue *, &visit->measures[0]) : NULL;
}

/* Return the total size of the by-reference data of the measures, with alignment padding */
extern Size ra_measures_bytes(const RaWindowSpec *spec, const RaValue *measures);

/*
 * Copy the by-reference data of the measures to "room", and make the measures point to the copies.
 * Returns the address after the last copy.
 */
extern char *ra_measures_move(const RaWindowSpec *spec, RaValue *measures, char *room);

/*
 * Make the measures point into "bytes", which was written by ra_measures_move().  Returns the
 * address after their data.
 */
extern const char *ra_measures_link(const RaWindowSpec *spec, RaValue *measures, const char *bytes);

/* Copy measures and their by-reference data into a single palloc'd chunk */
extern RaValue *ra_measures_copy(const RaWindowSpec *spec, const RaValue *measures);

/* Return a copy of a visit as one varlena that includes the by-reference data of its measures */
extern RaVisit *ra_visit_flatten(const RaWindowSpec *spec, const RaVisit *visit);

/* Repair the pointers in a record from ra_visit_flatten(), after the record has been moved */
extern void ra_visit_restore(const RaWindowSpec *spec, RaVisit *record);

#endif							/* RA_VISIT_H */
