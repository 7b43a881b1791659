/*
 * entity_filter.h
 *	  Finds the rows of entities that are not simply columns of the table.
 */
#ifndef RA_ENTITY_FILTER_H
#define RA_ENTITY_FILTER_H

#include "postgres.h"

#include "lib/stringinfo.h"
#include "utils/hsearch.h"

#include "features/load/rebuild.h"

typedef struct RaEntityFilter
{
	/* conditions on table "t", each after AND, that all rows of the entities meet */
	StringInfoData sql;
	int			nargs;
	Oid		   *types;
	Datum	   *args;

	AttrNumber	link;			/* the column by which a reference leads to them, or 0 ... */
	Datum		link_values;	/* ... and an array of its values that may */
	HTAB	   *wanted;			/* the entities, by hash */
} RaEntityFilter;

/* Build the filter for n entities.  Its parameters follow the first "nargs", which are left unset. */
extern RaEntityFilter *ra_entity_filter(RaFeatureSet *fs, const RaEntity *entity, int n,
										const RaRebuild *rebuilds, Snapshot snapshot, int nargs);

/* Return the index of the row's entity among the n, or -1 if it is another one */
extern int	ra_entity_filter_find(const RaEntityFilter *filter, const RaFeatureSet *fs,
								  const RaEntity *entity, const RaRow *row);

/* Does an index of the stream's table find the rows by a part of the entity that comes before this one? */
extern bool ra_own_part_leads(const RaFeatureSet *fs, const RaColumns *columns, int before);

#endif							/* RA_ENTITY_FILTER_H */
