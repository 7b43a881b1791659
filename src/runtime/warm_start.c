/*
 * warm_start.c
 *	  Delays new connections after a restart until their database is ready for payments.
 *
 * They wait first for the extension's update (worker/update.c), and then for large windows.  If the
 * update takes long, it may be waiting for a prepared transaction, which only a session can end.  So connections are
 * let in after some seconds, and then only their payments wait.  Payments also wait in sessions that were opened on a
 * standby before its promotion.  After the restore of an earlier version's dump, connections wait in the same way
 * for the conversion of its streams (migration.c).
 *
 * After a restart all clients come back at once.  Each payment of a large merchant would read the
 * same weeks of rows, take CPU time from the worker that is loading them, and exceed the screen's
 * timeout.  A connection that begins a second later costs the application less than that.
 *
 * Connections arrive before any worker runs, so the need to wait must be known from the previous
 * start.  A worker that has large windows therefore keeps an empty file in the data directory, and
 * sets its modification time when it has loaded them.  A connection waits while such a file of its
 * database is older than the server's start, at the end of the transaction that sets up its
 * session.  All waiting ends risk_alert.startup_wait after the first connection, so that a long
 * recovery does not use up that time.
 *
 * Nothing but speed depends on these files, so errors in handling them are ignored.
 */
#include "postgres.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "common/file_perm.h"
#include "miscadmin.h"
#include "port/atomics.h"
#include "replication/logicalworker.h"
#include "storage/latch.h"
#include "utils/guc.h"
#include "utils/inval.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"
#include "utils/wait_event.h"

#include "base/extension.h"
#include "base/guc.h"
#include "runtime/migration.h"
#include "runtime/shmem.h"
#include "runtime/warm_start.h"

#define POLL_MS 10

/* How long connections and payments wait for the extension's update, counted from the first one that waits */
#define CONNECTION_WAIT_MS 5000
#define PAYMENT_WAIT_MS 60000

/* How long a connection waits for the sessions of a restore to end, which outlive their client by a moment */
#define RESTORE_WAIT_MS 1000

/* How the application_name of a node's connection begins (cluster/net/connect.c) */
#define NODE_APPLICATION "risk_alert "

static TimestampTz started_at;	/* start time, inherited from the postmaster */
static pg_atomic_uint64 *first_connection = NULL;	/* time of the first connection, or 0; in shared memory */

static TimestampTz await_update(int ms);
static bool is_updating(void);
static void await_migration(void);
static void pause_briefly(void);
static bool is_loading(const char *path);
static char *file_name(int share);


static void
init_area(void *memory, LWLockPadded *locks)
{
	first_connection = memory;
	pg_atomic_init_u64(first_connection, 0);
	started_at = GetCurrentTimestamp();
}

const RaShmemArea ra_warm_start_shmem = {
	.name = "risk_alert warm start", .size = sizeof(pg_atomic_uint64), .init = init_area
};

void
ra_warm_start_report(int share, bool large, bool done)
{
	static int	reported = -1;
	int			state = 2 * large + done;
	char	   *path;
	int			fd;

	if (state <= reported || state == 0)
		return;
	reported = state;
	path = file_name(share);
	if (!large)
		(void) unlink(path);
	else if ((fd = open(path, O_WRONLY | O_CREAT | PG_BINARY, pg_file_create_mode)) >= 0)
	{
		if (done)
			(void) futimens(fd, NULL);
		(void) close(fd);
	}
}

void
ra_warm_start_xact(XactEvent event)
{
	TimestampTz until;
	TimestampTz now;

	if (!IsInitProcessingMode() || MyBackendType != B_BACKEND || event != XACT_EVENT_PRE_COMMIT ||
		first_connection == NULL || RecoveryInProgress())
		return;

	/* connections from other nodes must not wait, since shared windows are loaded over them */
	if (strncmp(application_name, NODE_APPLICATION, strlen(NODE_APPLICATION)) == 0)
		return;
	await_migration();
	until = TimestampTzPlusMilliseconds(await_update(CONNECTION_WAIT_MS), ra_startup_wait);
	now = GetCurrentTimestamp();

	/* the second condition means that the clock was set back */
	if (now >= until || now < started_at)
		return;
	for (int share = 0; share < RA_MAX_WORKERS; share++)
	{
		char	   *path = file_name(share);

		while (is_loading(path) && GetCurrentTimestamp() < until)
			pause_briefly();

		/* remove the file, since its worker may be gone for good; a worker that is only slow creates it again */
		if (is_loading(path))
			(void) unlink(path);
	}
}

void
ra_await_update(void)
{
	if (ra_version_differs() && (MyBackendType == B_BACKEND || IsLogicalWorker()) &&
		first_connection != NULL && !RecoveryInProgress())
		(void) await_update(PAYMENT_WAIT_MS);
}

/*
 * Wait for the extension's update, until at most "ms" after the first call in any process.  Returns the time of that
 * first call.
 */
static TimestampTz
await_update(int ms)
{
	uint64		first = 0;
	TimestampTz now = GetCurrentTimestamp();

	if (pg_atomic_compare_exchange_u64(first_connection, &first, now))
		first = now;
	while (now >= started_at && now < TimestampTzPlusMilliseconds((TimestampTz) first, ms) &&
		   is_updating())
	{
		pause_briefly();
		now = GetCurrentTimestamp();
	}
	return (TimestampTz) first;
}

/* Is the extension older than the library, and has the worker not given up updating it? */
static bool
is_updating(void)
{
	RaDatabase *db;
	bool		given_up;

	if (!ra_update_at_start)
		return false;
	LWLockAcquire(ra_shared->lock, LW_SHARED);
	db = ra_slot_find(MyDatabaseId);
	given_up = db != NULL && pg_atomic_read_u32(&db->misfit) != 0;
	LWLockRelease(ra_shared->lock);
	AcceptInvalidationMessages();
	InvalidateCatalogSnapshot();
	return !given_up && ra_extension_is_older();
}

/* Wait for the worker to convert the streams that a restore has loaded, unless the restore is still running */
static void
await_migration(void)
{
	for (int waited = 0; ra_migration_is_due(); waited += POLL_MS)
	{
		if (!ra_migration_is_deferred())
			ra_wake_first_worker();
		else if (waited >= RESTORE_WAIT_MS)
			return;

		/* there may be no worker, so spare later connections the wait */
		if (waited >= CONNECTION_WAIT_MS)
			ra_migration_set_due(false);
		pause_briefly();
	}
}

/* Wait for one interval of polling */
static void
pause_briefly(void)
{
	(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, POLL_MS,
					 PG_WAIT_EXTENSION);
	ResetLatch(MyLatch);
	CHECK_FOR_INTERRUPTS();
}

/* Does the file exist, and is it older than the server's start? */
static bool
is_loading(const char *path)
{
	struct stat file;

	return stat(path, &file) == 0 &&
		time_t_to_timestamptz(file.st_mtim.tv_sec) + file.st_mtim.tv_nsec / 1000 < started_at;
}

/* Return the path of a worker's file, relative to the data directory */
static char *
file_name(int share)
{
	return psprintf("risk_alert.preload.%u.%d", MyDatabaseId, share);
}
