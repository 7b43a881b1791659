/*
 * uses.h
 *	  Table reference_use: which columns of referenced tables are in use, and for what.
 */
#ifndef RA_REFERENCE_USES_H
#define RA_REFERENCE_USES_H

#include "postgres.h"

#include "features/define/featureset.h"

typedef struct RaReferenceUse
{
	int32		reference_id;	/* the reference's ID; for the table of a source, minus the ID of that stream */
	int32		stream_id;		/* the stream that reads the table; the reference may belong to its source */
	Oid			relid;
	List	   *attnos;			/* all columns that are read */
	List	   *in_windows;		/* the columns that windows depend on */
	AttrNumber	key_attno;		/* the key column, as in RaShape.key_attno; or 0 */
	AttrNumber	time_attno;		/* number of the valid_from column, or 0 */
} RaReferenceUse;

/* Read the committed uses of a table, or of all tables if relid is InvalidOid */
extern List *ra_reference_uses(Oid relid);

/* Store the uses of a stream's references.  The caller may write the extension's tables. */
extern void ra_reference_uses_store(const RaFeatureSet *fs);

#endif							/* RA_REFERENCE_USES_H */
