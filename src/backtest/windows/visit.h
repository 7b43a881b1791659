/*
 * visit.h
 *	  A visit is what one row does with one window: it reads the window, enters it, or both.
 */
#ifndef RA_VISIT_H
#define RA_VISIT_H

#include "postgres.h"

#include "backtest/order/arrival.h"
#include "backtest/windows/spool.h"
#include "features/feature.h"

/* Bits of RaVisit.flags */
#define RA_VISIT_OWN		0x001	/* the row belongs to the window */
#define RA_VISIT_REFUSED	0x002	/* it is a refused row */
#define RA_VISIT_LOST		0x004	/* its arrival is unknown */
#define RA_VISIT_CLUSTERED	0x008	/* CLUSTER may have moved it */
#define RA_VISIT_SCREENED	0x010	/* it only reads, without the columns that a screen fills in */
#define RA_VISIT_REMOVES	0x020	/* once the label is known, it leaves the window ... */
#define RA_VISIT_RESTORES	0x040	/* ... and enters this one with its present values */
#define RA_VISIT_CORRECTS	(RA_VISIT_REMOVES | RA_VISIT_RESTORES)

typedef struct RaVisit
{
	int32		vl_len_;		/* see ra_spool_append() */
	int16		entity;			/* with "hash", identifies the window */
	int16		nlookups;		/* the number of lookups through which the row reads it */
	RaEntityHash hash;
	uint64		row;			/* the row's number in the order of the replay */
	uint64		key;			/* RaRow.key */
	int64		serial;			/* the key's integer column; without one, a falling counter */
	RaArrival	arrival;
	uint16		flags;
	uint8		kind;			/* RaArrivalKind */
	uint8		inserter_words; /* used by visit.c */
	bool		measured;		/* likewise */

	/* the following are not stored as they are */
	RaInserter	inserter;		/* of a refused row, only "id" is set */
	const int16 *lookups;
	RaValue    *measures;		/* NULL if they are not needed, or do not fit a window */
} RaVisit;

/* Did the row arrive at visit->arrival, and not before? */
static inline bool
ra_visit_is_certain(const RaVisit *visit)
{
	return visit->arrival.number != 0 && ra_arrival_is_certain(visit->kind);
}

/* Append a visit to a spool */
extern void ra_visit_write(RaSpool *spool, const RaFeatureSet *fs, const RaVisit *visit);

/* Decode such a record.  It is changed in the process, and *visit points into it. */
extern void ra_visit_read(void *record, const RaFeatureSet *fs, RaVisit *visit);

/* Copy an entity's measures, with the bytes that they point to, into one new chunk */
extern RaValue *ra_measures_copy(const RaWindowSpec *spec, const RaValue *measures);

#endif							/* RA_VISIT_H */
