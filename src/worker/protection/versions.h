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
	TimestampTz read_in;		/* start of the transaction that read it */
	HTAB	   *keys;
} RaVersions;

/* Has the table been read for the reference as it is defined now? */
static inline bool
ra_versions_known(const RaVersions *versions, const RaReference *reference)
{
	return versions->relid == reference->relid && versions->key_attno == reference->shape.key_attno &&
		versions->time_attno == reference->time_attno;
}

/* Read the table again, at most once per transaction.  Returns true if a key has lost its versions to later ones. */
extern bool ra_versions_replaced(RaVersions *versions, const RaReference *reference);

#endif							/* RA_VERSIONS_H */
