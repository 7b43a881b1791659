/*
 * statistics.h
 *	  What the worker counts, on its way to the tables stream_stat and rule_stat.
 */
#ifndef RA_STATISTICS_H
#define RA_STATISTICS_H

#include "postgres.h"

#include "utils/hsearch.h"

/*
 * Write what the streams (of RaStream) have counted, and with rules what their
 * rules have, in the current transaction; rules to be suspended are marked.
 */
extern void ra_statistics_write(HTAB *streams, bool rules);

/* The transaction has committed: what was counted is on disk (written, rules) or owed */
extern void ra_statistics_written(HTAB *streams, bool written, bool rules);

/* How often counters of rules were written, by any worker of the database */
extern uint64 ra_rules_written(void);

#endif							/* RA_STATISTICS_H */
