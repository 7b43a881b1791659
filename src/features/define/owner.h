/*
 * owner.h
 *	  Checks that the owner of a watched table may read it.
 */
#ifndef RA_OWNER_H
#define RA_OWNER_H

#include "postgres.h"

#include "features/define/featureset.h"
#include "features/eval/identity.h"

/* Why the owner cannot read the table */
typedef struct RaDenial
{
	char	   *reason;			/* the reason, in the words of the server's error message */
	char	   *remedy;			/* statements that grant what is missing; NULL if unknown */
} RaDenial;

/*
 * Quick check: does the owner lack a privilege needed to read the table?  Costs a few cache
 * lookups, and finds the commonly revoked ones: USAGE on a schema, SELECT on the table.  The
 * denial's strings are allocated in the current memory context.
 */
extern bool ra_owner_lacks(const RaFeatureSet *fs, RaDenial *denial);

/* Full check: does the owner lack any privilege?  Starts a query as the owner, but reads no row. */
extern bool ra_owner_denied(const RaFeatureSet *fs, RaDenial *denial);

/* ERROR if ra_owner_lacks() */
extern void ra_owner_check(const RaFeatureSet *fs);

/* Return the table's owner, or InvalidOid if there is no such table */
extern Oid	ra_owner_of(Oid relid);

/*
 * Switch to the owner's role, like ra_become().  The owner sees all rows even under FORCE ROW LEVEL
 * SECURITY, as in the server's foreign key checks.
 */
extern void ra_owner_become(Oid owner, RaIdentity *save);

/* Like ra_owner_become(), but opens a GUC nest level only if nature->by_settings is set */
extern void ra_owner_become_to_evaluate(Oid owner, const RaNature *nature, RaIdentity *save);

#endif							/* RA_OWNER_H */
