/*
 * spelling.h
 *	  Entities whose equal values have several spellings.
 */
#ifndef RA_SPELLING_H
#define RA_SPELLING_H

#include "postgres.h"

#include "alerts/alert.h"

/*
 * Return a hash that is the same for all spellings of the row's entity, none of whose values may be
 * null.  Returns 0 if its types have only one spelling for each value.
 */
extern int64 ra_entity_hash(const RaFeatureSet *fs, const RaColumns *entity, const RaRow *row);

/* Give each draft the spelling that an open alert or an earlier draft has for its entity */
extern void ra_alerts_respell(RaAlertDraft *const *drafts, int ndrafts);

#endif							/* RA_SPELLING_H */
