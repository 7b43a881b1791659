/*
 * reinsert.c
 *	  Rows that a transaction deletes and inserts again.
 *
 * Maintenance moves rows that way, for example out of a default partition.  Such a row was screened
 * when it first came, and refusing it now would lose it.  It passes unscreened, with the score and
 * decision that it had, if
 *
 * 1. the transaction has deleted a row of the stream with the same key, or has used a
 *	  detached partition (detached.c) that has or had such a row;
 * 2. both agree in all columns that the screen reads; and
 * 3. no row of one of its entities has been admitted since rows were deleted.  That row was scored
 *	  without the deleted ones, and may have taken their room under a limit.
 *
 * The deleted rows are not remembered but looked up in the tables, where they stay until the
 * transaction ends.  So their number has no limit, savepoints need no care, and DELETE and INSERT
 * can be parts of one statement.  The stream's key is unique, so a row cannot come back twice;
 * an UPDATE that frees the key counts as an admission under condition 3.
 */
#include "postgres.h"

#include "access/table.h"
#include "common/hashfn.h"
#include "executor/spi.h"
#include "utils/hsearch.h"
#include "utils/memutils.h"
#include "utils/rel.h"

#include "capture/capture.h"
#include "screen/row/row.h"
#include "screen/stored/reinsert.h"
#include "screen/stored/unique.h"

/* The search for a row's original */
typedef struct Search
{
	const TriggerData *call;
	const RaFeatureSet *fs;
	const Bitmapset *outputs;
	const Bitmapset *inputs;	/* NULL until they are needed */
	Relation	source;			/* the table that is being searched */
	bool		key_found;
	TupleTableSlot *original;	/* the best match so far */
} Search;

/*
 * The set of entities that have had a row admitted since rows were deleted, as entity_key() values.
 * It is in the transaction's memory, and NULL while it is empty.
 */
static HTAB *admitted = NULL;

static bool compare_version(TupleTableSlot *version, void *arg);
static bool has_columns(const Search *search);
static bool has_column(Relation rel, Form_pg_attribute att);
static bool is_displaced(const RaFeatureSet *fs, const RaRow *row);
static uint64 entity_key(const RaFeatureSet *fs, const RaEntity *entity, RaEntityHash hash);
static void forget_admitted(void *arg);


RaOrigin
ra_reinsert_origin(const TriggerData *call, const List *sources, const RaFeatureSet *fs,
				   const RaRow *row, const Bitmapset *outputs, TupleTableSlot **original)
{
	Search		search = {.call = call, .fs = fs, .outputs = outputs};
	bool		done = false;

	for (int i = 0; i < list_length(sources) && !done; i++)
	{
		bool		detached;
		bool		screened;

		/* a detached partition may have been dropped or altered */
		search.source = try_table_open(list_nth_oid(sources, i), AccessShareLock);
		if (search.source == NULL)
			continue;
		detached = ra_capture_stream(RelationGetRelid(search.source), &screened) != fs->stream_id;
		if (!detached || has_columns(&search))
			done = ra_unique_versions(search.source, fs, row, detached, compare_version, &search);
		table_close(search.source, AccessShareLock);
	}
	*original = search.original != NULL && !is_displaced(fs, row) ? search.original : NULL;
	if (*original != NULL)
		return RA_ORIGIN_RESTORED;
	return search.key_found ? RA_ORIGIN_REPLACEMENT : RA_ORIGIN_NEW;
}

/*
 * Keep a deleted version whose screened columns equal the new row's.  Returns true, which ends the
 * search, if its decision is the same too.
 */
static bool
compare_version(TupleTableSlot *version, void *arg)
{
	Search	   *search = arg;
	const TriggerData *call = search->call;
	bool		exact;

	search->key_found = true;
	if (search->inputs == NULL)
		search->inputs = ra_screen_inputs(call, search->fs);
	if (!ra_screen_same(call->tg_relation, search->inputs, call->tg_trigslot, version))
		return false;
	exact = ra_screen_same(call->tg_relation, search->outputs, call->tg_trigslot, version);
	if (exact || search->original == NULL)
		search->original = ra_screen_slot(search->source, ExecCopySlotHeapTuple(version));
	return exact;
}

/* Does the source have the key and the columns that the screen reads or writes? */
static bool
has_columns(const Search *search)
{
	TupleDesc	desc = RelationGetDescr(search->call->tg_relation);
	Bitmapset  *columns = bms_add_members(ra_screen_inputs(search->call, search->fs),
										  search->outputs);

	for (int k = 0; k < search->fs->key.n; k++)
		columns = bms_add_member(columns, SPI_fnumber(desc, search->fs->key.names[k]));
	for (int attno = -1; (attno = bms_next_member(columns, attno)) >= 0;)
	{
		if (!has_column(search->source, TupleDescAttr(desc, attno - 1)))
			return false;
	}
	return true;
}

/* Does the table have a column of this name and type? */
static bool
has_column(Relation rel, Form_pg_attribute att)
{
	int			attno = SPI_fnumber(RelationGetDescr(rel), NameStr(att->attname));

	return attno > 0 && SPI_gettypeid(RelationGetDescr(rel), attno) == att->atttypid;
}

void
ra_reinsert_admitted(const RaFeatureSet *fs, const RaEntityId *ids)
{
	static MemoryContextCallback ended = {.func = forget_admitted};

	if (admitted == NULL)
	{
		HASHCTL		ctl = {.keysize = sizeof(uint64), .entrysize = sizeof(uint64),
						   .hcxt = TopTransactionContext};

		admitted = hash_create("risk_alert admitted entities", 16, &ctl,
							   HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
		MemoryContextRegisterResetCallback(TopTransactionContext, &ended);
	}
	for (int i = 0; i < fs->nentities; i++)
	{
		uint64		key = entity_key(fs, &fs->entities[i], ids[i].hash);

		if (ids[i].present)
			(void) hash_search(admitted, &key, HASH_ENTER, NULL);
	}
}

/* Has a row of one of this row's entities been admitted since rows were deleted? */
static bool
is_displaced(const RaFeatureSet *fs, const RaRow *row)
{
	for (int i = 0; i < fs->nentities && admitted != NULL; i++)
	{
		RaEntityId	id = ra_own_id(fs, &fs->entities[i], row, false);
		uint64		key;

		if (!id.present)
			continue;
		key = entity_key(fs, &fs->entities[i], id.hash);
		if (hash_search(admitted, &key, HASH_FIND, NULL) != NULL)
			return true;
	}
	return false;
}

/* Return a hash of an entity that stays the same when the stream's features change */
static uint64
entity_key(const RaFeatureSet *fs, const RaEntity *entity, RaEntityHash hash)
{
	return hash_bytes_extended((const unsigned char *) entity->label, strlen(entity->label),
							   hash.h[0] + fs->stream_id);
}

static void
forget_admitted(void *arg)
{
	admitted = NULL;
}
