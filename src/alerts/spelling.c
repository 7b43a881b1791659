/*
 * spelling.c
 *	  Entities whose equal values have several spellings.
 *
 * Alerts and snoozes know an entity by its text.  But 'Kim' and 'kim' are one value of type citext,
 * and so are 10.5 and 10.50 of type numeric.  A nondeterministic collation has no canonical
 * spelling at all.  So for such types, alerts and snoozes also store a hash that is the same for
 * equal values.  Before drafts are written, each takes the text of an open alert with its hash.
 * From there on, deduplication compares texts, and analysts see one entity under one name.
 *
 * Alerts and snoozes always match their own spelling too.  That covers a change of the hashes by a
 * collation library, and a stored format: rows of versions 0.1 and 0.2 have no hash.  _migrate()
 * cannot add one, since the rows have only the entity's text, and a snooze must not grow.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/table.h"
#include "access/tableam.h"
#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "utils/datum.h"
#include "utils/fmgroids.h"
#include "utils/hsearch.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

#include "alerts/draft.h"
#include "alerts/spelling.h"
#include "base/compat.h"
#include "base/extension.h"

/* The spelling that all drafts of an entity get */
typedef struct Spelling
{
	int64		key[2];			/* hash key: the stream's ID and the entity's hash */
	Datum		text;
} Spelling;

static bool has_spellings(const RaColumns *entity, int i);
static uint64 hash_cstring(const char *string, uint64 seed);
static Datum open_spelling(const RaAlertDraft *draft);


int64
ra_entity_hash(const RaFeatureSet *fs, const RaColumns *entity, const RaRow *row)
{
	uint64		hash = 0;
	bool		needed = false;

	for (int i = 0; i < entity->n && !needed; i++)
		needed = has_spellings(entity, i);
	if (!needed)
		return 0;
	for (int i = 0; i < entity->n; i++)
	{
		bool		isnull;
		Datum		value = ra_row_value(fs, row, entity->attnos[i], &isnull);

		if (isnull)
			return 0;			/* a computed part has failed this time */
		hash = hash_cstring(entity->names[i], hash);

		/* the text is used where possible: the hash of an enum changes when a dump is restored */
		if (has_spellings(entity, i))
			hash = DatumGetUInt64(FunctionCall2Coll(&entity->hash[i], entity->collations[i], value,
													UInt64GetDatum(hash)));
		else
			hash = hash_cstring(OutputFunctionCall(&entity->output[i], value), hash);
	}
	return hash != 0 ? (int64) hash : 1;
}

void
ra_alerts_respell(RaAlertDraft *const *drafts, int ndrafts)
{
	HTAB	   *spellings = NULL;

	for (int i = 0; i < ndrafts; i++)
	{
		RaAlertDraft *draft = drafts[i];
		int64		key[2] = {draft->stream_id, draft->entity_hash};
		MemoryContext old;
		Spelling   *spelling;
		bool		found;

		if (draft->entity_hash == 0)
			continue;
		if (spellings == NULL)
		{
			HASHCTL		ctl = {.keysize = sizeof(key), .entrysize = sizeof(Spelling),
							   .hcxt = ra_alert_context()};

			spellings = hash_create("risk_alert spellings of a batch", ndrafts, &ctl,
									HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
		}
		old = MemoryContextSwitchTo(ra_alert_context());
		spelling = hash_search(spellings, key, HASH_ENTER, &found);
		if (!found)
			spelling->text = open_spelling(draft);

		/* copy the text into the draft's memory context, since a screen's draft outlives the batch */
		MemoryContextSwitchTo(GetMemoryChunkContext(draft));
		draft->entity = datumCopy(spelling->text, false, -1);
		MemoryContextSwitchTo(old);
	}
}

/* Can equal values of the entity's i-th column have different texts? */
static bool
has_spellings(const RaColumns *entity, int i)
{
	switch (entity->types[i])
	{
		case INT2OID:
		case INT4OID:
		case INT8OID:
		case UUIDOID:
			return false;
		case BPCHAROID:
		case FLOAT4OID:
		case FLOAT8OID:
		case INTERVALOID:
		case NUMERICOID:
			return true;
		default:
			return !ra_text_is_unique(entity->types[i], entity->collations[i]);
	}
}

static uint64
hash_cstring(const char *string, uint64 seed)
{
	return hash_bytes_extended((const unsigned char *) string, (int) strlen(string), seed);
}

/*
 * Return the entity of an open alert with the draft's hash, or else the draft's own entity.  SnapshotSelf shows what is
 * committed now, and takes no predicate locks.
 */
static Datum
open_spelling(const RaAlertDraft *draft)
{
	Relation	table = table_open(ra_extension_relid("alert"), AccessShareLock);
	Relation	index = index_open(ra_extension_relid("alert_spelling"), AccessShareLock);
	TupleTableSlot *slot = table_slot_create(table, NULL);
	IndexScanDesc scan = ra_index_beginscan(table, index, SnapshotSelf, 2, 0);
	Datum		text = draft->entity;
	ScanKeyData keys[2];

	ScanKeyInit(&keys[0], 1, BTEqualStrategyNumber, F_INT4EQ, Int32GetDatum(draft->stream_id));
	ScanKeyInit(&keys[1], 2, BTEqualStrategyNumber, F_INT8EQ, Int64GetDatum(draft->entity_hash));
	index_rescan(scan, keys, lengthof(keys), NULL, 0);
	if (index_getnext_slot(scan, ForwardScanDirection, slot))
	{
		bool		isnull;
		Datum		stored = slot_getattr(slot, get_attnum(RelationGetRelid(table), "entity"),
										  &isnull);

		if (!isnull)
			text = PointerGetDatum(PG_DETOAST_DATUM_COPY(stored));
	}
	index_endscan(scan);
	ExecDropSingleTupleTableSlot(slot);
	index_close(index, NoLock);
	table_close(table, NoLock);
	return text;
}
