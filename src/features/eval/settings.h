/*
 * settings.h
 *	  Undoes a session's changes to the settings of extensions and applications.
 */
#ifndef RA_SETTINGS_H
#define RA_SETTINGS_H

#include "postgres.h"

/*
 * Give the settings of other extensions, and a few of the server's, the values that they have for
 * the database as a whole.  With "placeholders", do the same for those that no library defines,
 * such as app.tenant.  If anything changes and *nestlevel is -1, a GUC nest level is opened.
 */
extern void ra_settings_restore(int *nestlevel, bool placeholders);

/*
 * Give all settings the values of a new session of this role, until the present GUC nest level ends.
 * Those that belong to the connection or the transaction are kept.
 */
extern void ra_settings_of_login(Oid role);

/* Return the search_path that applies outside all functions with a SET clause */
extern const char *ra_outer_search_path(void);

/* In the postmaster: remember the settings of the command line */
extern void ra_settings_init(void);

#endif							/* RA_SETTINGS_H */
