/*
 * stop_point.c
 *	  Named points at which a test can stop a process, so that it need not race it.
 *
 * For background processes, a test enables a point by creating a file, because a file takes effect at once, whereas a
 * test cannot tell when such a process has reloaded a setting.  test/README.md lists the points.
 */
#include "postgres.h"

#include <unistd.h>

#include "miscadmin.h"
#include "storage/latch.h"
#include "utils/wait_event.h"

#include "base/guc.h"
#include "base/stop_point.h"

#define POLL_MS 10


void
ra_stop_point(const char *point)
{
	char		file[64];

	if (!ra_debug_stop_points)
		return;
	snprintf(file, sizeof(file), "risk_alert.stop.%s", point);
	if (access(file, F_OK) == 0)
		ra_stop_while_exists(point, file);
}

void
ra_stop_while_exists(const char *point, const char *file)
{
	ereport(LOG, (errmsg("stopped at \"%s\"", point)));
	while (access(file, F_OK) == 0)
	{
		/* neither wait for the latch nor reset it, so that the caller misses no wake-up */
		(void) WaitLatch(MyLatch, WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, POLL_MS, WAIT_EVENT_PG_SLEEP);
		CHECK_FOR_INTERRUPTS();
	}
}
