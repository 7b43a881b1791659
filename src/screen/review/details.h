/*
 * details.h
 *	  What an approval covers besides a payment's terms.
 */
#ifndef RA_SCREEN_DETAILS_H
#define RA_SCREEN_DETAILS_H

#include "postgres.h"

#include "lib/stringinfo.h"

#include "screen/review/review_table.h"
#include "screen/row/state.h"

/* The bytes of one detail in the terms of a review, and how many details these can have */
#define RA_DETAIL_SIZE 12
#define RA_MOST_DETAILS 200

/* Return the name of a detail that had a value and that the screened UPDATE changes, or NULL */
extern const char *ra_changed_detail(const RaScreen *screen);

/*
 * Append an item for each detail of the screened row, and for each list test that is true.  "terms"
 * must hold the digest of its terms.  If "earlier" is not 0, the list tests are taken from there.
 */
extern void ra_append_details(const RaScreen *screen, Datum earlier, StringInfo terms);

/*
 * Does an attempt repeat the one whose review has the terms "reviewed"?  Both are bytea from ra_append_details() with
 * the same beginning.  If not, *differing is set to the name of a column that differs, if that is known.
 */
extern bool ra_has_reviewed_details(const RaScreen *screen, Datum reviewed, Datum attempt, const char **differing);

/* Is a list test of a fired rule true that is missing in "reviewed", which may be 0? */
extern bool ra_has_new_listing(const RaScreen *screen, Datum reviewed);

#endif							/* RA_SCREEN_DETAILS_H */
