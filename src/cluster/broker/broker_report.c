/*
 * broker_report.c
 *	  Logging for broker callbacks, which must not throw errors.
 */
#include "postgres.h"

#include "miscadmin.h"

#include "cluster/broker/broker_report.h"

/*
 * Log a message from a callback without throwing.  Even a plain message can throw: when memory runs out, in another
 * library's hook, or in the check for interrupts at its end.  An error resets InterruptHoldoffCount.  We restore
 * it, because the caller may hold an LWLock on the lock table.
 */
void
ra_broker_report(int level, const char *message, const char *detail, const char *hint)
{
	MemoryContext context = CurrentMemoryContext;
	uint32		holdoff = InterruptHoldoffCount;

	PG_TRY();
	{
		HOLD_INTERRUPTS();
		ereport(level,
				(errmsg_internal("risk_alert: %s", message),
				 detail ? errdetail_internal("%s", detail) : 0,
				 hint ? errhint("%s", hint) : 0));
	}
	PG_CATCH();
	{
		/* logging failed, so this error cannot be logged either */
		MemoryContextSwitchTo(context);
		FlushErrorState();
	}
	PG_END_TRY();
	InterruptHoldoffCount = holdoff;
}

void
ra_broker_report_caught(void)
{
	PG_TRY();
	{
		EmitErrorReport();
	}
	PG_CATCH();
	{
	}
	PG_END_TRY();
	FlushErrorState();
}
