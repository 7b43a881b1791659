/*
 * memory_limit.h
 *	  Ends a backtest that needs more than risk_alert.backtest_memory.
 */
#ifndef RA_MEMORY_LIMIT_H
#define RA_MEMORY_LIMIT_H

#include "postgres.h"

#include <limits.h>

#include "utils/guc.h"
#include "utils/memutils.h"

#include "base/guc.h"

/* For ereport(): a hint to raise the limit */
static inline int
ra_errhint_backtest_memory(void)
{
	return errhint("If the server has the memory, run SET risk_alert.backtest_memory = '%dMB' "
				   "and try again.", Min(ra_backtest_memory / 256, MAX_KILOBYTES / 1024));
}

/* Raise an error if a context and its children exceed the limit.  "detail" says what they hold. */
static inline void
ra_check_backtest_memory(MemoryContext cxt, const char *stream, const char *detail)
{
	if (MemoryContextMemAllocated(cxt, true) / 1024 <= (Size) ra_backtest_memory)
		return;
	ereport(ERROR,
			(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
			 errmsg("a backtest of stream \"%s\" needs more than risk_alert.backtest_memory (%dkB)",
					stream, ra_backtest_memory),
			 errdetail_internal("%s", detail),
			 ra_errhint_backtest_memory()));
}

#endif							/* RA_MEMORY_LIMIT_H */
