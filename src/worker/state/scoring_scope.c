/*
 * scoring_scope.c
 *	  Prepares the worker for evaluating users' expressions, and cleans up afterwards.
 */
#include "postgres.h"

#include "storage/lock.h"

#include "features/eval/budget.h"
#include "features/eval/identity.h"
#include "worker/state/failure.h"
#include "worker/state/scoring_scope.h"

static int	settings_level;		/* GUC nest level between ra_scoring_begin() and ra_scoring_end() */

void
ra_scoring_begin(void)
{
	/* use fixed settings, since ALTER ROLE may have changed those of the worker's role */
	settings_level = ra_settings_enter_scoring();
	ra_budget_begin();
	ra_failure_begin();
}

void
ra_scoring_end(void)
{
	ra_budget_end();
	ra_settings_leave(settings_level);

	/* a rule's function may have left advisory locks behind */
	LockReleaseSession(USER_LOCKMETHOD);
}
