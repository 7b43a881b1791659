/*
 * details.h
 *	  Compares the columns that an approval covers in addition to a payment's terms.
 */
#ifndef RA_SCREEN_DETAILS_H
#define RA_SCREEN_DETAILS_H

#include "postgres.h"

#include "lib/stringinfo.h"

#include "screen/review/review_table.h"
#include "screen/row/state.h"

/* The size of one item in a review's terms, and the maximum number of items */
#define RA_DETAIL_SIZE 12
#define RA_MOST_DETAILS 200

/* Return the name of a detail that had a value and that the screened UPDATE changes, or NULL */
extern const char *ra_changed_detail(const RaScreen *screen);

/*
 * Append to "terms" an item for each detail of the screened row, and for each list test that is
 * true.  "terms" must already hold the digest of the row's terms.  If "earlier" is not 0, the items
 * of the list tests are copied from it instead of being computed.
 */
extern void ra_append_details(const RaScreen *screen, Datum earlier, StringInfo terms);

/*
 * Does an attempt have the details that were reviewed?  "reviewed" and "attempt" are bytea values
 * from ra_append_details() that begin with the same digest.  If a column of the row differs,
 * *differing is set to its name.
 */
extern bool ra_has_reviewed_details(const RaScreen *screen, Datum reviewed, Datum attempt, const char **differing);

/*
 * Has a party of "row" in a referenced table changed since the review with these terms?  Refuses
 * the row if that table cannot be read.
 */
extern bool ra_joined_party_differs(const RaScreen *screen, const RaRow *row, Datum reviewed);

/*
 * Does a fired rule have a true list test that the review's terms do not record?  "reviewed" is 0
 * if there are no such terms.
 */
extern bool ra_has_new_listing(const RaScreen *screen, Datum reviewed);

#endif							/* RA_SCREEN_DETAILS_H */
