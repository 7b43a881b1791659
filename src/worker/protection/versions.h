/*
 * versions.h
 *	  Notices that rows of a table with valid_from were replaced by later versions.
 */
#ifndef RA_VERSIONS_H
#define RA_VERSIONS_H

#include "postgres.h"

#include "datatype/timestamp.h"
#include "utils/hsearch.h"

#include "features/reference/reference.h"

/* What a referenced table held when it was last read; all zeros before that */
typedef struct RaVersions
{
	Oid			relid;
	AttrNumber	key_attno;
	AttrNumber	time_attno;
	bool		changed;		/* true if the table has changed; set by the caller */
	TimestampTz pause_until;	/* to limit the cost, the table is not read again until this time */
	HTAB	   *keys;
} RaVersions;

/*
 * Read the table if it has changed and the pause is over.  Returns true if all versions of some key
 * have been replaced by later ones.
 */
extern bool ra_versions_replaced(RaVersions *versions, const RaReference *reference);

#endif							/* RA_VERSIONS_H */
