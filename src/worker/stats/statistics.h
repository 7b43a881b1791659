/*
 * statistics.h
 *	  What the worker counts, on its way to the tables stream_stat and rule_stat.
 */
#ifndef RA_STATISTICS_H
#define RA_STATISTICS_H

#include "postgres.h"

#include "executor/spi.h"
#include "utils/hsearch.h"

#include "worker/batch.h"

/* Prepare this process; what is kept goes into the given context */
extern void ra_statistics_init(MemoryContext cxt);

/*
 * Write what the streams (of RaStream) have counted, and with rules what their
 * rules have, in the current transaction; rules to be suspended are marked.
 */
extern void ra_statistics_write(HTAB *streams, bool rules);

/* The transaction has committed: what was counted is on disk (written, rules) or owed */
extern void ra_statistics_written(HTAB *streams, bool written, bool rules);

/* How often counters of rules were written, by any worker of the database */
extern uint64 ra_rules_written(void);

/* Move a rule set's counters to where they outlive it */
extern void ra_statistics_absorb(RaRuleSet *rs);

/*
 * An UPDATE ... WHERE ctid = ... RETURNING ctid, of a row that changes in each batch: an index
 * or a scan would lead by all versions that an old snapshot keeps.  True if the row was there;
 * place is then its new one, if the transaction commits.
 */
extern bool ra_update_at(ItemPointer place, SPIPlanPtr plan, Datum *values, const char *nulls);

#endif							/* RA_STATISTICS_H */
