/*
 * no_wait.c
 *	  Runs code that must not wait for a lock.
 */
#include "postgres.h"

#include "storage/proc.h"

#include "base/no_wait.h"

bool		ra_must_not_wait = false;


void
ra_without_waiting(void (*step) (void *arg), void *arg)
{
	int			lock_timeout = LockTimeout;
	bool		outer = ra_must_not_wait;

	LockTimeout = 1;
	ra_must_not_wait = true;
	PG_TRY();
	{
		step(arg);
	}
	PG_FINALLY();
	{
		LockTimeout = lock_timeout;
		ra_must_not_wait = outer;
	}
	PG_END_TRY();
}
