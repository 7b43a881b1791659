/*
 * members.c
 *	  Which nodes of the cluster are there, as far as this node knows.
 *
 * With a coordination service, those that have an entry there, as its broker
 * heard last (broker.c); each publishes a few words about itself.  Without
 * one, a node that has a name knows itself, and leads itself.  One without a
 * name is no member of anything.  A server in recovery never leads.
 */
#include "postgres.h"

#include <unistd.h>

#include "access/xlog.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "utils/backend_status.h"
#include "utils/timestamp.h"

#include "base/compat.h"
#include "base/extension.h"
#include "base/guc.h"
#include "cluster/lock/locktable.h"
#include "cluster/member/members.h"
#include "cluster/net/options.h"
#include "cluster/node/catchup.h"

static int
compare_names(const void *a, const void *b)
{
	return strcmp(((const RaMember *) a)->name, ((const RaMember *) b)->name);
}

/* The value of word=value in what a member published; NULL: it isn't there */
static const char *
published(const char *data, const char *word)
{
	size_t		len = strlen(word);

	while (data && *data)
	{
		if (strncmp(data, word, len) == 0 && data[len] == '=')
			return data + len + 1;
		data = strchr(data, ' ');
		if (data)
			data++;
	}
	return NULL;
}

/* 0: it isn't there */
static uint64
published_number(const char *data, const char *word)
{
	const char *said = published(data, word);

	return said ? strtou64(said, NULL, 10) : 0;
}

void
ra_member_describe(char *data, Size size, bool leading, uint32 place)
{
	char		run[64];
	int			running = 0;
	int			n;
	int			i;

	pgstat_clear_backend_activity_snapshot();
	n = pgstat_fetch_stat_numbackends();
	for (i = 1; i <= n; i++)
	{
		LocalPgBackendStatus *local = pgstat_get_local_beentry_by_index(i);

		if (local && local->backendStatus.st_backendType == B_BACKEND &&
			local->backendStatus.st_state == STATE_RUNNING)
			running++;
	}
	ra_catch_up_run(run, sizeof(run));
	snprintf(data, size, "version=%s load=%.2f leader=%d run=%s id=" UINT64_FORMAT
			 " place=%u timeline=%u", RA_VERSION,
			 (double) running / Max(1, (int) sysconf(_SC_NPROCESSORS_ONLN)),
			 leading ? 1 : 0, run, GetSystemIdentifier(), place, GetWALInsertionTimeLine());
}

RaPlace
ra_member_leaves_us(const char *data, uint32 place)
{
	uint64		its_place = published_number(data, "place");
	uint64		its_timeline = published_number(data, "timeline");

	if (published_number(data, "id") != GetSystemIdentifier() ||
		place == 0 || its_place == 0 || its_place == place ||
		its_timeline < GetWALInsertionTimeLine())
		return RA_PLACE_OURS;
	return its_timeline > GetWALInsertionTimeLine() ? RA_PLACE_COPY : RA_PLACE_RIVAL;
}

bool
ra_member_says(const RaMember *member, const char *word, const char *value)
{
	const char *said = published(member->data, word);
	size_t		len = strlen(value);

	return said && len > 0 && strncmp(said, value, len) == 0 && (said[len] == ' ' || said[len] == '\0');
}

bool
ra_passive(void)
{
	return ra_cluster != NULL && ra_cluster->passive && !RecoveryInProgress();
}

const char *
ra_show_passive(void)
{
	return ra_passive() ? "on" : "off";
}

void
ra_refuse_passive(void)
{
	if (!ra_passive())
		return;
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("this server takes no part in the cluster"),
			 errdetail("Another server is node \"%s\", or it is not known yet whether one is.",
					   ra_node_name),
			 errhint("Give it a risk_alert.node_name of its own, and restart it.")));
}

const char *
ra_uncoordinated_peer(void)
{
	const char *first = NULL;
	ListCell   *lc;

	if (ra_lock_provider != RA_LOCK_PROVIDER_LOCAL || ra_node_name == NULL || !ra_node_name[0])
		return NULL;
	foreach(lc, ra_node_names())
	{
		ForeignServer *server = ra_node_server(lfirst(lc), true);
		const char *name = server ? ra_option(server->options, "node_name") : NULL;

		if (name == NULL)
			name = lfirst(lc);
		if (strcmp(name, ra_node_name) != 0 && (first == NULL || strcmp(name, first) < 0))
			first = name;
	}
	return first;
}

void
ra_require_coordination(const char *function)
{
	const char *peer = ra_uncoordinated_peer();

	if (peer != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("%s() needs a coordination service in a cluster", function),
				 errdetail("With risk_alert.lock_provider = local, this node cannot know whether "
						   "node \"%s\" is live.", peer),
				 errhint("Set risk_alert.lock_provider to zookeeper or redis on all nodes. "
						 "Without a service, run_once() can run a job on one node.")));
}

bool
ra_member_word(const RaMember *member, const char *word, char *value, Size size)
{
	const char *said = published(member->data, word);

	if (said == NULL || strcspn(said, " ") == 0)
		return false;
	strlcpy(value, said, Min(size, strcspn(said, " ") + 1));
	return true;
}

int
ra_members(RaMember **members, uint64 *version)
{
	RaMember   *list;
	TimestampTz now = GetCurrentTimestamp();
	int			n = 0;
	int			i;

	if (version)
		*version = 0;
	*members = NULL;
	if (ra_node_name == NULL || ra_node_name[0] == '\0')
		return 0;

	if (ra_cluster == NULL || ra_lock_provider == RA_LOCK_PROVIDER_LOCAL)
	{
		list = palloc0(sizeof(RaMember));
		strlcpy(list->name, ra_node_name, NAMEDATALEN);
		list->live = list->self = true;
		list->leader = !RecoveryInProgress() && !ra_passive();
		list->last_seen = now;
		*members = list;
		return 1;
	}

	list = palloc0(RA_MAX_MEMBERS * sizeof(RaMember));
	LWLockAcquire(ra_cluster->lock, LW_SHARED);
	for (i = 0; i < ra_cluster->nmembers; i++)
	{
		const RaMemberSlot *slot = &ra_cluster->members[i];

		strlcpy(list[n].name, slot->name, NAMEDATALEN);
		strlcpy(list[n].data, slot->data, RA_MEMBER_DATA_MAX);
		list[n].live = ra_cluster->state == RA_BROKER_CONNECTED;
		list[n].self = slot->self;
		list[n].last_seen = list[n].live ? now : ra_cluster->since;
		n++;
	}
	if (version)
		*version = ra_cluster->members_version;
	LWLockRelease(ra_cluster->lock);

	for (i = 0; i < n; i++)
	{
		const char *load = published(list[i].data, "load");
		const char *leader = published(list[i].data, "leader");

		list[i].load = load ? strtod(load, NULL) : 0;
		/* of itself a node knows better than what it has published */
		if (list[i].self)
			list[i].leader = ra_epoch_valid(pg_atomic_read_u64(&ra_cluster->leader_epoch));
		else
			list[i].leader = list[i].live && leader && *leader == '1';
	}
	qsort(list, n, sizeof(RaMember), compare_names);
	*members = list;
	return n;
}
