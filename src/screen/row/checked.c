/*
 * checked.c
 *	  Remembers what the screen has checked, so that a stored row needs no second check.
 *
 * Later BEFORE triggers may change a row, and some rows reach the table without being screened.  So
 * limits and life cycles are checked like constraints, once the row is stored (after_row.c).  Most
 * rows do not need that: the screen remembers a hash of the values that it has checked, and a
 * stored row with the same hash is accepted.
 */
#include "postgres.h"

#include "lib/ilist.h"
#include "utils/hsearch.h"

#include "screen/row/checked.h"

/* The hashes that one check has accepted within a statement or transaction */
typedef struct Checked
{
	RaRowCheck	check;
	MemoryContext lifetime;		/* the memory that holds this struct */
	MemoryContextCallback ended;
	uint64		latest;			/* hash of the latest row, or 0; a single row needs no table */
	int32		exposed_stream; /* of the latest row; see ra_checked_remember() */
	HTAB	   *earlier;		/* the Entry of each earlier hash, or NULL */
	dlist_node	node;
} Checked;

typedef struct Entry
{
	uint64		hash;			/* hash key */
	int64		rows;			/* number of stored rows that it exempts */
} Entry;

static dlist_head all_checked = DLIST_STATIC_INIT(all_checked);

static Checked *find_checked(RaRowCheck check, MemoryContext lifetime);
static void forget_checked(void *arg);
static bool take_hash(Checked *checked, uint64 hash);

void
ra_checked_remember(RaRowCheck check, MemoryContext lifetime, uint64 hash, int32 exposed_stream)
{
	Checked    *checked = find_checked(check, lifetime);

	if (checked->latest != 0)
	{
		Entry	   *entry;
		bool		found;

		if (checked->earlier == NULL)
			checked->earlier = hash_create("risk_alert checked rows", 64,
										   &(HASHCTL) {.keysize = sizeof(uint64),
													   .entrysize = sizeof(Entry),
													   .hcxt = lifetime},
										   HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
		entry = hash_search(checked->earlier, &checked->latest, HASH_ENTER, &found);

		/*
		 * Equal payments each have their own decision, and must not be judged twice.  Checking a
		 * limit twice does no harm, and equal rows may have fitted only because a later trigger has
		 * skipped some of them.
		 */
		entry->rows = found && check != RA_CHECKED_LIMITS ? entry->rows + 1 : 1;
	}
	checked->latest = hash;
	checked->exposed_stream = exposed_stream;
}

bool
ra_checked_take(RaRowCheck check, int32 stream_id, uint64 hash)
{
	bool		found = false;
	dlist_iter	iter;

	dlist_foreach(iter, &all_checked)
	{
		Checked    *checked = dlist_container(Checked, node, iter.cur);

		if (checked->check != check)
			continue;
		if (!found && take_hash(checked, hash))
			found = true;
		else if (checked->exposed_stream == stream_id)
		{
			/*
			 * A trigger that fired for that statement's latest row may have stored this one.  The
			 * screen did not count it then, so that latest row must be checked again.
			 */
			checked->latest = 0;
		}
	}
	return found;
}

/* Find or create the Checked of a check and a memory context */
static Checked *
find_checked(RaRowCheck check, MemoryContext lifetime)
{
	Checked    *checked;
	dlist_iter	iter;

	dlist_foreach(iter, &all_checked)
	{
		checked = dlist_container(Checked, node, iter.cur);
		if (checked->check == check && checked->lifetime == lifetime)
			return checked;
	}
	checked = MemoryContextAlloc(lifetime, sizeof(Checked));
	*checked = (Checked) {check, lifetime, {.func = forget_checked, .arg = checked}};
	MemoryContextRegisterResetCallback(lifetime, &checked->ended);
	dlist_push_head(&all_checked, &checked->node);
	return checked;
}

/* Unlink a Checked when its memory is reset */
static void
forget_checked(void *arg)
{
	dlist_delete(&((Checked *) arg)->node);
}

/* Use up a hash for one row; false if it is not there */
static bool
take_hash(Checked *checked, uint64 hash)
{
	Entry	   *entry;

	if (hash == checked->latest)
	{
		checked->latest = 0;
		return true;
	}
	entry = checked->earlier != NULL ? hash_search(checked->earlier, &hash, HASH_FIND, NULL) : NULL;
	if (entry != NULL && --entry->rows == 0)
		(void) hash_search(checked->earlier, &hash, HASH_REMOVE, NULL);
	return entry != NULL;
}
