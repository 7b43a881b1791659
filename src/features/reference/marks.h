/*
 * marks.h
 *	  Tells copies of referenced tables which rows may have changed.
 */
#ifndef RA_REFERENCE_MARKS_H
#define RA_REFERENCE_MARKS_H

#include "postgres.h"

#include "access/attnum.h"

#include "base/shmem_area.h"

struct RaFeatureSet;
struct RaReference;

extern const RaShmemArea ra_reference_shmem;

/*
 * Return the latest transaction that may have changed rows whose first key has this hash.  It need
 * not have committed.
 */
extern uint64 ra_reference_changed(const struct RaReference *reference, uint32 key_hash);

/* May a running statement of ours have changed the table, with the trigger yet to fire? */
extern bool ra_reference_unreported(const struct RaReference *reference);

/* Like ra_reference_unreported(), for any of the references that the feature set's windows depend on */
extern bool ra_references_unreported(const struct RaFeatureSet *fs);

/* Return the transaction ID from which on all changes have left marks; earlier changes may be unknown */
extern uint64 ra_reference_changes_since(void);

/* Note that this transaction writes a row with this key.  Column 0 stands for any change. */
extern void ra_reference_mark(Oid relid, AttrNumber attno, uint32 key_hash);

#endif							/* RA_REFERENCE_MARKS_H */
