/*
 * extension.h
 *	  The extension as installed in this database, and the library's version.
 */
#ifndef RA_EXTENSION_H
#define RA_EXTENSION_H

#include "postgres.h"

#define RA_EXTENSION "risk_alert"

/* The extension version that this library goes with */
#define RA_VERSION "0.7"

/* The previous release.  Nodes of older versions are refused (cluster/net/greeting.c). */
#define RA_PREVIOUS_VERSION "0.6"

/*
 * The extension's OID in this database, or InvalidOid; *version, if wanted: the
 * installed version, palloc'd.  Reads the catalog: not for every row.
 */
extern Oid	ra_extension_oid(char **version);

/*
 * ERROR with a hint when the installed version is not the library's.  Cheap
 * after the first time.
 */
extern void ra_check_version(void);

/* Is the extension installed in another version than the library's?  Cheap if it is not. */
extern bool ra_version_differs(void);

/* Is the extension installed here, in a version before the library's?  Reads the catalog. */
extern bool ra_extension_is_older(void);

/* What to do if the extension is older */
#define RA_UPDATE_HINT \
	"ALTER EXTENSION risk_alert UPDATE -- as a superuser. With risk_alert.update_at_start = on, " \
	"the server does that itself, and payments wait for it."

/* Does it have nothing to say, as far as known without looking? */
extern bool ra_version_fits(void);

/*
 * A table of the extension that each version change or removal of the
 * extension invalidates, so that what is known about the extension can be
 * cached until a relcache callback for it; InvalidOid: don't cache.
 */
extern Oid	ra_extension_marker(void);

/* OID of a table of schema risk_alert, InvalidOid if there is none */
extern Oid	ra_extension_relid(const char *name);

/*
 * Has this database the extension, and is it not the extension's own script that runs?  The
 * first look is at a cache.
 */
extern bool ra_extension_concerned(void);

/* Like ra_extension_concerned(), but also false while the versions differ */
extern bool ra_extension_usable(void);

#endif							/* RA_EXTENSION_H */
