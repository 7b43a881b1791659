/*
 * decision_list.c
 *	  Lists the recent commit decisions in ZooKeeper.  The broker does this for recovery.
 *
 * There may be millions of decisions, and every database needs them after a promotion.  So the
 * broker writes them to a file, one "name milliseconds" line each.  A failed listing is retried for
 * as long as a request is unanswered.  If the file is damaged, recovery fails and asks again.
 */
#include "postgres.h"

#include "common/file_perm.h"
#include "miscadmin.h"
#include "storage/fd.h"
#include "utils/timestamp.h"

#include "base/state_file.h"
#include "cluster/decision/decision_list.h"
#include "cluster/lock/locktable.h"
#include "core/gid.h"

/* The list is kept in pg_stat_tmp, because base backups leave that directory out */
#define LIST_FILE "pg_stat_tmp/risk_alert.commits"

#define RETRY_NS UINT64CONST(5000000000)
#define MS_BEFORE_2000 ((int64) (POSTGRES_EPOCH_JDATE - UNIX_EPOCH_JDATE) * SECS_PER_DAY * 1000)

static uint64 ticket = 0;		/* in the recovery process, the number of its pending request, or 0 */

/* state of the broker */
static RaFileWriter list;		/* the file being written; list.file is NULL if no listing is in progress */
static uint64 listing = 0;		/* number of the last request that the current listing answers */
static uint64 retry_at = 0;		/* ra_boottime() before which a failed listing is not retried */
static const char *failure = NULL;	/* last listing's error; a constant string */

bool
ra_decision_list_ready(TimestampTz since)
{
	bool		ready;

	LWLockAcquire(ra_cluster->lock, LW_EXCLUSIVE);
	if (ticket == 0 || since < ra_cluster->commits_since)
	{
		if (ra_cluster->commits_asked == 0 || since < ra_cluster->commits_since)
			ra_cluster->commits_since = since;
		ticket = ++ra_cluster->commits_asked;
	}
	ready = ra_cluster->commits_listed >= ticket;
	LWLockRelease(ra_cluster->lock);
	if (!ready)
		ra_broker_wake(false);
	return ready;
}

void
ra_decision_list_read(RaDecisionVisitor visit, void *arg)
{
	FILE	   *file = ra_file_open(LIST_FILE);
	char		line[RA_GID_SIZE + 32];

	ticket = 0;
	while (file != NULL && fgets(line, sizeof(line), file) != NULL)
	{
		char	   *blank = strchr(line, ' ');

		CHECK_FOR_INTERRUPTS();
		if (blank == NULL)
			continue;
		*blank = '\0';
		visit(line, (strtoi64(blank + 1, NULL, 10) - MS_BEFORE_2000) * 1000, arg);
	}
	if (file == NULL || ferror(file))
		ereport(ERROR,
				(errcode(ERRCODE_IO_ERROR),
				 errmsg("could not read file \"%s\"", LIST_FILE),
				 errdetail("The commits are listed again.")));
	FreeFile(file);
}

void
ra_decision_list_begin(void)
{
	if (list.file != NULL)
		ra_file_abandon(&list);
}

void
ra_decision_list_serve(const RaProviderOps *ops, RaProvider *provider)
{
	static const char *logged = NULL;
	TimestampTz since;

	/* no lock needed: if we miss a request that is just being made, its process sets our latch afterwards */
	if (list.file != NULL ||
		*(volatile uint64 *) &ra_cluster->commits_asked == ra_cluster->commits_listed)
		return;
	if (failure != NULL && failure != logged)
		ereport(LOG,
				(errmsg("risk_alert: could not list the commits in ZooKeeper: %s", failure),
				 errdetail("Attempts go on.")));
	logged = failure;
	if (ops->recall == NULL || ra_cluster->state != RA_BROKER_CONNECTED || ra_boottime() < retry_at)
		return;
	LWLockAcquire(ra_cluster->lock, LW_SHARED);
	listing = ra_cluster->commits_asked;
	since = ra_cluster->commits_since;
	LWLockRelease(ra_cluster->lock);
	if (ra_file_create(&list, LIST_FILE, pg_file_create_mode))
		ops->recall(provider, "commit", since / 1000 + MS_BEFORE_2000);
	else
		retry_at = ra_boottime() + RETRY_NS;
}

/* Callback for each listed decision, and with a NULL name at the end of the listing.  It must not throw. */
void
ra_decision_list_add(void *arg, const char *name, int namelen, int64_t since_ms, const char *error)
{
	RaGid		gid;

	if (name != NULL)
	{
		if (ra_gid_parse(name, namelen, &gid))
			ra_file_printf(&list, "%.*s " INT64_FORMAT "\n", namelen, name, (int64) since_ms);
		return;
	}
	failure = error;
	if (error == NULL && !ra_file_finish(&list, false))
		failure = "file \"" LIST_FILE "\" could not be written";
	if (failure != NULL)
	{
		ra_file_abandon(&list);
		retry_at = ra_boottime() + RETRY_NS;
		return;
	}
	LWLockAcquire(ra_cluster->lock, LW_EXCLUSIVE);
	ra_cluster->commits_listed = listing;
	LWLockRelease(ra_cluster->lock);
}
