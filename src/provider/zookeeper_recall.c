/*
 * zookeeper_recall.c
 *	  recall(): list the decision registers that were set to a given value since a given time.
 *
 * Registers are distributed over buckets by name, and a register's creation time is found only in its own znode.
 * So this scans all registers, one bucket at a time.  The scan begins with a sync, since a follower may lag behind.
 * Any unanswered request ends the scan with an error, and the caller starts over.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "zookeeper.h"

struct ZkRecall
{
	char		value[RA_VALUE_MAX];
	int64_t		since;			/* earliest creation time of a listed register, in ms since 1970 */
	unsigned	bucket;			/* bucket being scanned */
	char	  **names;			/* names of the registers in that bucket, in one allocation */
	int			calls;			/* number of requests in flight */
	const char *error;
};

static void list_bucket(RaProvider *p);

void
ra_zk_recall_free(RaProvider *p)
{
	if (p->recall != NULL)
		free(p->recall->names);
	free(p->recall);
	p->recall = NULL;
}

static void
end_recall(RaProvider *p, const char *error)
{
	ra_zk_recall_free(p);
	p->cb.recalled(p->arg, NULL, 0, 0, error);
}

/*
 * Account for a finished request; after the last one of a bucket, continue with the next bucket.  A znode that was
 * deleted or never created is not an error.
 */
static void
finish_call(RaProvider *p, const ZkCall *call)
{
	ZkRecall   *recall = p->recall;

	if (call->rc != ZOK && call->rc != ZNONODE)
		recall->error = zerror(call->rc);
	if (--recall->calls > 0)
		return;
	free(recall->names);
	recall->names = NULL;
	if (recall->error == NULL && ++recall->bucket < ZK_BUCKETS)
		list_bucket(p);
	else
		end_recall(p, recall->error);
}

static void
got_register(RaProvider *p, ZkCall *call)
{
	const char *keyname = call->subject;
	char		name[ZK_KEYNAME_MAX];
	int			namelen = ra_zk_unescape(name, sizeof(name), keyname, (int) strlen(keyname));

	/* skip a register that is stored under a hash, since its name cannot be recovered */
	if (call->rc == ZOK && namelen > 0 && call->stat.ctime >= p->recall->since &&
		strcmp(call->value, p->recall->value) == 0)
		p->cb.recalled(p->arg, name, namelen, call->stat.ctime, NULL);
	finish_call(p, call);
}

static void
got_bucket(RaProvider *p, ZkCall *call)
{
	ZkRecall   *recall = p->recall;
	char		path[ZK_PATH_MAX];

	recall->names = call->names;
	call->names = NULL;
	for (int i = 0; i < call->nnames && recall->error == NULL; i++)
	{
		if (!ra_zk_keyname_valid(recall->names[i]))
			continue;
		snprintf(path, sizeof(path), "/%s/decisions/%03x/%.160s", p->root, recall->bucket,
				 recall->names[i]);
		if (ra_zk_get(p, got_register, recall->names[i], path, NULL))
			recall->calls++;
		else
			recall->error = "a request could not be sent";
	}
	finish_call(p, call);
}

static void
list_bucket(RaProvider *p)
{
	char		path[ZK_PATH_MAX];

	ra_zk_decisions_path(p, p->recall->bucket, path);
	p->recall->calls = 1;
	if (!ra_zk_children(p, got_bucket, NULL, path, NULL))
		end_recall(p, "a request could not be sent");
}

static void
synced(RaProvider *p, ZkCall *call)
{
	if (call->rc == ZOK)
		list_bucket(p);
	else
		end_recall(p, zerror(call->rc));
}

void
ra_zk_recall(RaProvider *p, const char *value, int64_t since_ms)
{
	char		path[ZK_PATH_MAX];

	if (!ra_zk_ready(p))
	{
		end_recall(p, "not connected");
		return;
	}
	p->recall = calloc(1, sizeof(*p->recall));
	snprintf(path, sizeof(path), "/%s", p->root);
	if (p->recall == NULL || !ra_zk_sync(p, synced, NULL, path))
	{
		end_recall(p, "out of memory");
		return;
	}
	snprintf(p->recall->value, sizeof(p->recall->value), "%s", value);
	p->recall->since = since_ms;
}

/* Fail a running recall when the session has ended, since its requests will not be answered */
void
ra_zk_recall_over(RaProvider *p)
{
	if (p->recall != NULL)
		end_recall(p, "the session has ended");
}
