/*
 * marks.c
 *	  Tells copies of referenced tables (copy.c) which rows may have changed.
 *
 * A mark holds the latest transaction that has written a row whose table and key hash to it.  It is
 * set before that transaction commits and never cleared, so commits, rollbacks and prepared
 * transactions need no further work: a copy is right for a key as long as its mark is older than
 * the copy.
 */
#include "postgres.h"

#include "access/table.h"
#include "access/xact.h"
#include "common/hashfn.h"
#include "miscadmin.h"
#include "port/atomics.h"
#include "utils/rel.h"

#include "base/compat.h"
#include "features/reference/marks.h"
#include "features/reference/reference.h"

#define MARKS 65536

typedef struct Marks
{
	pg_atomic_uint64 since;		/* xid before which changes may be unknown; 0 until first asked for */
	pg_atomic_uint64 latest[MARKS];
} Marks;

static Marks *marks = NULL;

/* The mark of a key's hash in a column; that of column 0 is set by every change of the table */
static inline pg_atomic_uint64 *
mark_of(Oid relid, AttrNumber attno, uint32 hash)
{
	uint32		column = murmurhash32(hash_combine(MyDatabaseId, relid) + attno);

	return &marks->latest[(column + (attno != 0 ? hash : 0)) % MARKS];
}


static void
init_area(void *memory, LWLockPadded *locks)
{
	marks = memory;
	pg_atomic_init_u64(&marks->since, 0);
	for (int i = 0; i < MARKS; i++)
		pg_atomic_init_u64(&marks->latest[i], 0);
}

const RaShmemArea ra_reference_shmem = {
	.name = "risk_alert changed references", .size = sizeof(Marks), .init = init_area
};

uint64
ra_reference_changed(const RaReference *reference, uint32 key_hash)
{
	return pg_atomic_read_u64(mark_of(reference->relid, reference->shape.key_attno, key_hash));
}

/*
 * The trigger fires when the statement that writes the table ends.  Until then that statement has
 * the table open, and its transaction holds a writer's lock.
 */
bool
ra_reference_unreported(const RaReference *reference)
{
	ListCell   *lc;

	foreach(lc, reference->relids)
	{
		LOCKTAG		tag;
		Relation	rel;
		bool		in_use;

		SET_LOCKTAG_RELATION(tag, MyDatabaseId, lfirst_oid(lc));
		if (!ra_lock_held_by_me(&tag, RowExclusiveLock))
			continue;
		rel = table_open(lfirst_oid(lc), NoLock);
		in_use = rel->rd_refcnt > 1;
		table_close(rel, NoLock);
		if (in_use)
			return true;
	}
	return false;
}

bool
ra_references_unreported(const RaFeatureSet *fs)
{
	for (int i = 0; i < fs->nreferences; i++)
	{
		if (fs->references[i].in_windows != NULL && ra_reference_unreported(&fs->references[i]))
			return true;
	}
	return false;
}

/* Transactions that were prepared before the server started have left no marks */
uint64
ra_reference_changes_since(void)
{
	uint64		none = 0;

	if (marks == NULL)
		return PG_UINT64_MAX;
	(void) pg_atomic_compare_exchange_u64(&marks->since, &none,
										  U64FromFullTransactionId(ReadNextFullTransactionId()));
	return pg_atomic_read_u64(&marks->since);
}

void
ra_reference_mark(Oid relid, AttrNumber attno, uint32 key_hash)
{
	pg_atomic_uint64 *mark;
	uint64		xid;
	uint64		before;

	if (marks == NULL)
		return;
	mark = mark_of(relid, attno, key_hash);
	xid = U64FromFullTransactionId(GetTopFullTransactionId());
	before = pg_atomic_read_u64(mark);
	while (before < xid && !pg_atomic_compare_exchange_u64(mark, &before, xid))
		;
}
