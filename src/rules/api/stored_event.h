/*
 * stored_event.h
 *	  Finds a stored event by the key recorded in an alert.
 */
#ifndef RA_STORED_EVENT_H
#define RA_STORED_EVENT_H

#include "postgres.h"

#include "features/define/feature.h"
#include "features/define/featureset.h"

/*
 * Read the event with the given key into *row.  The key is the text of the key column, or of a row
 * value if there are several columns.  Returns false if there is no such event.
 */
extern bool ra_stored_event(RaFeatureSet *fs, char *key, RaRow *row);

#endif							/* RA_STORED_EVENT_H */
