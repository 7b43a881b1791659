/*
 * generated.h
 *	  Computes the generated columns of an event that has not been stored.
 */
#ifndef RA_GENERATED_H
#define RA_GENERATED_H

#include "postgres.h"

#include "access/tupdesc.h"
#include "utils/jsonb.h"

#include "features/define/featureset.h"
#include "rules/api/event.h"

/*
 * Compute the stored generated columns that the stream uses and that the row lacks.  "values" and
 * "nulls" are a whole row as "desc" describes it, and are changed in place.  "event" has the fields
 * that the row was made from, by column name, or is NULL.
 */
extern void ra_generate_columns(const RaFeatureSet *fs, TupleDesc desc, Datum *values, bool *nulls,
								Jsonb *event);

/* Return the RaEventFields of the stored generated columns that read only this field's column */
extern List *ra_generate_fields(Relation rel, const RaEventField *field);

/* Return the role that runs the table's own expressions for an event: its owner or the caller */
extern Oid	ra_table_code_role(Oid relid);

#endif							/* RA_GENERATED_H */
