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
	/* SQL conditions on table "t", each preceded by AND, that all rows of the entities meet */
	StringInfoData sql;
	int			nargs;
	Oid		   *types;
	Datum	   *args;

	AttrNumber	link;			/* column by which a reference leads to the entities, or 0 */
	Oid			link_operator;	/* compares "link" with those values */
	Datum		link_values;	/* array of the values of "link" that may lead to the entities */
	HTAB	   *wanted;			/* the wanted entities, keyed by their hash */
} RaEntityFilter;

/* Build the filter for n entities.  Its parameters follow the first "nargs", which are left unset. */
extern RaEntityFilter *ra_entity_filter(RaFeatureSet *fs, const RaEntity *entity, int n,
										const RaRebuild *rebuilds, Snapshot snapshot, int nargs);

/* Return the position of the row's entity among the filter's entities, or -1 if it is not wanted */
extern int	ra_entity_filter_find(const RaEntityFilter *filter, const RaFeatureSet *fs,
								  const RaEntity *entity, const RaRow *row);

/* Does the stream's table have an index on one of the first "before" parts of the entity? */
extern bool ra_own_part_leads(const RaFeatureSet *fs, const RaColumns *columns, int before);

#endif							/* RA_ENTITY_FILTER_H */
