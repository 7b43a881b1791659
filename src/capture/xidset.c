/*
 * xidset.c
 *	  Sets of ended transactions, and the widening of transaction IDs to 64 bits.
 */
#include "postgres.h"

#include "access/transam.h"
#include "fmgr.h"
#include "lib/stringinfo.h"

#include "capture/xidset.h"

PG_FUNCTION_INFO_V1(ra_widen_xid_fn);

static int	compare_xids(const void *a, const void *b);
static int	find_running(const RaXidSet *set, uint64 xid, bool *found);
#ifdef USE_ASSERT_CHECKING
static bool is_valid(const RaXidSet *set);
#endif


uint64
ra_widen_xid(TransactionId xid)
{
	return ra_widen_xid_at(xid, U64FromFullTransactionId(ReadNextFullTransactionId()));
}

/* risk_alert_internal._widen_xid(xid): return the 64-bit ID of a recent transaction */
Datum
ra_widen_xid_fn(PG_FUNCTION_ARGS)
{
	TransactionId xid = DatumGetTransactionId(PG_GETARG_DATUM(0));

	PG_RETURN_INT64((int64) ra_widen_xid(xid));
}

/* Convert a snapshot to a set.  Its 32-bit IDs are close to the next ID to be assigned, which tells their epoch. */
RaXidSet *
ra_xidset_from_snapshot(Snapshot snapshot, MemoryContext cxt)
{
	uint64		next = U64FromFullTransactionId(ReadNextFullTransactionId());
	RaXidSet   *set = MemoryContextAllocZero(cxt, sizeof(RaXidSet));
	uint32		i;

	set->xmin = ra_widen_xid_at(snapshot->xmin, next);
	set->xmax = ra_widen_xid_at(snapshot->xmax, next);
	if (snapshot->xcnt > 0)
	{
		set->running = MemoryContextAlloc(cxt, snapshot->xcnt * sizeof(uint64));
		for (i = 0; i < snapshot->xcnt; i++)
			set->running[set->n++] = ra_widen_xid_at(snapshot->xip[i], next);
	}
	if (set->n > 1)
		qsort(set->running, set->n, sizeof(uint64), compare_xids);
	return set;
}

/* Parse the text form of pg_snapshot: xmin:xmax:xip,xip... */
RaXidSet *
ra_xidset_from_text(const char *text, MemoryContext cxt)
{
	RaXidSet   *set = MemoryContextAllocZero(cxt, sizeof(RaXidSet));
	char	   *end;
	int			nalloc = 0;

	set->xmin = strtou64(text, &end, 10);
	if (*end == ':')
		set->xmax = strtou64(end + 1, &end, 10);
	while ((*end == ':' || *end == ',') && end[1] != '\0')
	{
		if (set->n == nalloc)
		{
			nalloc = nalloc ? nalloc * 2 : 16;
			if (set->running)
				set->running = repalloc(set->running, nalloc * sizeof(uint64));
			else
				set->running = MemoryContextAlloc(cxt, nalloc * sizeof(uint64));
		}
		set->running[set->n++] = strtou64(end + 1, &end, 10);
	}
	return set;
}

RaXidSet *
ra_xidset_copy(const RaXidSet *set, MemoryContext cxt)
{
	RaXidSet   *copy = MemoryContextAlloc(cxt, sizeof(RaXidSet));

	*copy = *set;
	copy->running = NULL;
	if (set->n > 0)
	{
		copy->running = MemoryContextAlloc(cxt, set->n * sizeof(uint64));
		memcpy(copy->running, set->running, set->n * sizeof(uint64));
	}
	return copy;
}

RaXidSet *
ra_xidset_before(uint64 xid, MemoryContext cxt)
{
	RaXidSet   *set = MemoryContextAllocZero(cxt, sizeof(RaXidSet));

	set->xmin = set->xmax = xid;
	return set;
}

char *
ra_xidset_to_text(const RaXidSet *set)
{
	StringInfoData buf;
	int			i;

	initStringInfo(&buf);
	appendStringInfo(&buf, UINT64_FORMAT ":" UINT64_FORMAT ":", set->xmin, set->xmax);
	for (i = 0; i < set->n; i++)
		appendStringInfo(&buf, "%s" UINT64_FORMAT, i > 0 ? "," : "", set->running[i]);
	return buf.data;
}

bool
ra_xidset_ended(const RaXidSet *set, uint64 xid)
{
	bool		found;

	if (xid < set->xmin)
		return true;
	if (xid >= set->xmax)
		return false;
	(void) find_running(set, xid, &found);
	return !found;
}

bool
ra_xidset_equal(const RaXidSet *a, const RaXidSet *b)
{
	return a->xmax == b->xmax && a->n == b->n &&
		(a->n == 0 || memcmp(a->running, b->running, a->n * sizeof(uint64)) == 0);
}

void
ra_xidset_exclude(RaXidSet *set, uint64 xid, MemoryContext cxt)
{
	uint64	   *running;
	bool		found;
	int			at;

	if (!ra_xidset_ended(set, xid))
		return;
	at = find_running(set, xid, &found);
	running = MemoryContextAlloc(cxt, (set->n + 1) * sizeof(uint64));
	if (set->n > 0)
	{
		memcpy(running, set->running, at * sizeof(uint64));
		memcpy(running + at + 1, set->running + at, (set->n - at) * sizeof(uint64));
		pfree(set->running);
	}
	running[at] = xid;
	set->running = running;
	set->n++;
	set->xmin = running[0];
	Assert(is_valid(set));
}

void
ra_xidset_include(RaXidSet *set, uint64 xid)
{
	bool		found;
	int			at = find_running(set, xid, &found);

	if (xid == set->xmax)
	{
		/* skip the special IDs at a wraparound, which type pg_snapshot does not accept */
		do
			set->xmax++;
		while (!TransactionIdIsNormal((TransactionId) set->xmax));
	}
	else if (!found)
		return;
	else
	{
		memmove(set->running + at, set->running + at + 1, (set->n - at - 1) * sizeof(uint64));
		set->n--;
	}
	set->xmin = set->n > 0 ? set->running[0] : set->xmax;
	Assert(is_valid(set));
}

RaXidSet *
ra_xidset_advance(const RaXidSet *low, const RaXidSet *high, uint64 cut, MemoryContext cxt)
{
	RaXidSet   *set = MemoryContextAllocZero(cxt, sizeof(RaXidSet));
	int			i;

	set->xmax = Max(low->xmax, Min(cut, high->xmax));
	if (low->n + high->n > 0)
		set->running = MemoryContextAlloc(cxt, (low->n + high->n) * sizeof(uint64));

	/* transactions running in low stay running, unless they are before the cut and have ended in high */
	for (i = 0; i < low->n; i++)
	{
		if (low->running[i] >= cut || !ra_xidset_ended(high, low->running[i]))
			set->running[set->n++] = low->running[i];
	}
	/* add the transactions running in high that began after low */
	for (i = 0; i < high->n; i++)
	{
		if (high->running[i] >= low->xmax && high->running[i] < set->xmax)
			set->running[set->n++] = high->running[i];
	}
	set->xmin = set->n > 0 ? set->running[0] : set->xmax;
	Assert(is_valid(set));
	return set;
}

/* Return the index in set->running at which xid is, or would be inserted */
static int
find_running(const RaXidSet *set, uint64 xid, bool *found)
{
	int			lo = 0;
	int			hi = set->n;

	while (lo < hi)
	{
		int			mid = (lo + hi) / 2;

		if (set->running[mid] < xid)
			lo = mid + 1;
		else
			hi = mid;
	}
	*found = lo < set->n && set->running[lo] == xid;
	return lo;
}

#ifdef USE_ASSERT_CHECKING
/*
 * Are the running IDs sorted, and between xmin and xmax?  A snapshot can list a transaction twice
 * while it is being prepared.
 */
static bool
is_valid(const RaXidSet *set)
{
	uint64		previous = set->xmin;

	for (int i = 0; i < set->n; i++)
	{
		if (set->running[i] < previous || set->running[i] >= set->xmax)
			return false;
		previous = set->running[i];
	}
	return set->xmin <= set->xmax;
}
#endif

static int
compare_xids(const void *a, const void *b)
{
	uint64		x = *(const uint64 *) a;
	uint64		y = *(const uint64 *) b;

	return x < y ? -1 : x > y;
}
