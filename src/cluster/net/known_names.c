/*
 * known_names.c
 *	  Server-wide cache of the addresses of other nodes' host names.
 *
 * Cached addresses are used when the name server does not respond.  They are lost when the server
 * stops or crashes.  Nothing is cached if the library is not preloaded, since there is no shared
 * memory.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "storage/lwlock.h"

#include "cluster/lock/locktable.h"
#include "cluster/net/known_names.h"

/* Cache size; the entry that was resolved longest ago is evicted first */
#define MAX_NAMES 64

/* An entry younger than this many milliseconds is used without a new lookup */
#define FRESH 1000

typedef struct KnownName
{
	uint64		answered_at;	/* ra_boottime() of the name server's answer; 0 if the slot is free */
	char		host[256];		/* the host name; DNS names are never longer than this */
	char		addresses[RA_ADDRESSES_MAX];
} KnownName;

typedef struct KnownNames
{
	LWLock	   *lock;			/* protects names */
	KnownName	names[MAX_NAMES];
} KnownNames;

static KnownNames *known = NULL;

static void
init_area(void *memory, LWLockPadded *locks)
{
	known = memory;
	memset(known, 0, sizeof(KnownNames));
	known->lock = &locks->lock;
}

const RaShmemArea ra_known_names_shmem = {
	.name = "risk_alert host names", .size = sizeof(KnownNames), .tranche = "risk_alert_names",
	.nlocks = 1, .init = init_area
};

bool
ra_known_name(const char *host, char *addresses, bool *fresh)
{
	bool		found = false;
	int			i;

	*fresh = false;
	if (known == NULL)
		return false;
	LWLockAcquire(known->lock, LW_SHARED);
	for (i = 0; i < MAX_NAMES && !found; i++)
	{
		const KnownName *name = &known->names[i];

		if (name->answered_at == 0 || strcmp(name->host, host) != 0)
			continue;
		found = true;
		*fresh = ra_boottime() - name->answered_at < (uint64) FRESH * 1000000;
		strlcpy(addresses, name->addresses, RA_ADDRESSES_MAX);
	}
	LWLockRelease(known->lock);
	return found;
}

void
ra_known_name_set(const char *host, const char *addresses)
{
	KnownName  *place;
	int			i;

	if (known == NULL || strlen(host) >= sizeof(place->host))
		return;
	LWLockAcquire(known->lock, LW_EXCLUSIVE);
	place = &known->names[0];
	for (i = 0; i < MAX_NAMES; i++)
	{
		KnownName  *name = &known->names[i];

		if (name->answered_at != 0 && strcmp(name->host, host) == 0)
		{
			place = name;
			break;
		}
		if (name->answered_at < place->answered_at)
			place = name;
	}
	if (addresses[0] != '\0')
	{
		strlcpy(place->host, host, sizeof(place->host));
		strlcpy(place->addresses, addresses, sizeof(place->addresses));
		place->answered_at = ra_boottime();
	}
	else if (i < MAX_NAMES)
		place->answered_at = 0;
	LWLockRelease(known->lock);
}
