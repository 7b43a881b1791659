/*
 * visible.h
 *	  What row-level security lets the current user see of a stored event.
 */
#ifndef RA_VISIBLE_H
#define RA_VISIBLE_H

#include "postgres.h"

#include "features/define/feature.h"

/* May the current user see this stored row? */
extern bool ra_row_is_visible(const RaFeatureSet *fs, const RaRow *row);

/* May the current user see every row of the entities from which this row's features come? */
extern bool ra_entities_are_visible(const RaFeatureSet *fs, const RaRow *row);

/* Return the OIDs of the tables that the stream reads through references and sources */
extern List *ra_joined_tables(const RaFeatureSet *fs);

#endif							/* RA_VISIBLE_H */
