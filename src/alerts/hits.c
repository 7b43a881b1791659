/*
 * hits.c
 *	  Hits: the pairs of an event's name and a listed entry, and their clearances.
 *
 * An event has hits if a rule that counts against the event uses a reference that matches by name, and
 * the reference has found a row.  Each hit is a JSON object, called a line here.  It has a digest of
 * the reference, the name, the entity and the entry's version (features/reference/entries.c).
 * Deduplication (alert.c) and snoozes (snooze.c) cover an event only if the earlier alert or the snooze has all of the
 * event's digests.  Entries past the limit, and entries that could not be read, get a line and a digest too, so that
 * they cannot be hidden either.
 *
 * A clearance (sql/install/alerts/hits.sql) makes rules skip an entry for one name.  The line for
 * the entries past the limit can be cleared too.  Its version is a hash of their rows, so it
 * applies only while exactly these rows remain once the other clearances have been applied.
 *
 * Clearances are looked up only when a name has matched.  They are read with SnapshotSelf, which
 * shows what is committed now and takes no predicate locks.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/table.h"
#include "access/tableam.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "nodes/value.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

#include "alerts/hits.h"
#include "alerts/spelling.h"
#include "base/compat.h"
#include "base/extension.h"
#include "features/define/json.h"
#include "features/define/name_score.h"
#include "features/eval/identity.h"
#include "features/eval/trial.h"
#include "features/reference/entries.h"

/* Maximum length of a listed entry's attribute in a hit, in bytes */
#define ATTRIBUTE_MAX 2000

/* Prefix of the version string that stands for all entries past the limit */
#define REST_PREFIX "rest "

/* columns of risk_alert.clearance */
#define Anum_stream_id		2
#define Anum_reference		3
#define Anum_entity			5
#define Anum_entity_hash	6
#define Anum_version		7
#define Anum_pending		8

/* One of an event's entities */
typedef struct Entity
{
	char	   *text;			/* the entity as text */
	int64		hash;			/* hash that is equal for all spellings of the entity; see spelling.c */
} Entity;

/* State for collecting an event's hits.  The fields from "rule" on apply to the lines that are added next. */
typedef struct Collecting
{
	RaRuleSet  *rs;
	const RaScore *score;
	int			limit;			/* maximum number of entries to show for each reference */
	List	   *lines;			/* the hits so far, as Jsonb objects */
	List	   *pairs;			/* the digest of each line, as a C string */

	const RaRule *rule;
	RaReference *reference;
	char	   *name;			/* the name in the event that has matched, or NULL */
	Entity		entity;
	bool		withheld;		/* true if the rule's owner may not read the compared names */
} Collecting;

/* Arguments and result of check_entry() */
typedef struct Checking
{
	int32		stream_id;
	const char *reference;
	RaEntry		entry;
	bool		found;
} Checking;

PG_FUNCTION_INFO_V1(ra_has_entry);

static void try_reference(Collecting *hits);
static void add_entries(Collecting *hits);
static Entity entity_of_hit(const Collecting *hits);
static List *entities_of(const RaRuleSet *rs, List *candidates);
static void add_entry(Collecting *hits, const RaEntry *entry);
static void add_attributes(const Collecting *hits, Jsonb *attributes, JsonbParseState **json);
static JsonbParseState *begin_line(const Collecting *hits);
static void end_line(Collecting *hits, JsonbParseState *json, const char *what);
static void add_member(JsonbParseState **json, const char *key, const char *value);
static List *cleared_versions(RaRuleSet *rs, RaReference *reference);
static bool is_about(TupleTableSlot *clearance, List *entities);
static void check_entry(void *arg);

static inline bool
has_text(const TupleTableSlot *slot, int attno, const char *value)
{
	return strcmp(TextDatumGetCString(slot->tts_values[attno - 1]), value) == 0;
}

/* Return the version string for the entries past the limit.  "hash" is the sum of their rows' hashes. */
static inline char *
version_of_rest(uint64 hash)
{
	return psprintf(REST_PREFIX UINT64_FORMAT, hash);
}


RaHits
ra_hits(RaRuleSet *rs, const RaScore *score, int limit)
{
	Collecting	hits = {rs, score, limit};
	JsonbParseState *json = NULL;
	ArrayBuildState *pairs = NULL;
	uint32		tried = 0;
	uint32		found = 0;
	bool		alone = true;

	for (int i = 0; i < score->nfired; i++)
	{
		hits.rule = &rs->rules[score->fired[i]];
		if (!ra_rule_accuses(hits.rule))
			continue;
		for (int r = 0; r < rs->fs.nreferences; r++)
		{
			int			before = list_length(hits.lines);

			if ((hits.rule->hit_references & ~tried & (1U << r)) == 0)
				continue;
			hits.reference = &rs->fs.references[r];
			try_reference(&hits);
			tried |= 1U << r;
			found |= (uint32) (list_length(hits.lines) > before) << r;
		}
		alone &= (hits.rule->hit_references & found) != 0;
	}
	if (found == 0)
		return (RaHits) {0};

	ra_jsonb_push(&json, WJB_BEGIN_ARRAY, NULL);
	for (int i = 0; i < list_length(hits.lines); i++)
	{
		JsonbValue	line;

		JsonbToJsonbValue(list_nth(hits.lines, i), &line);
		ra_jsonb_push(&json, WJB_ELEM, &line);
		pairs = accumArrayResult(pairs, CStringGetTextDatum(list_nth(hits.pairs, i)), false,
								 TEXTOID, CurrentMemoryContext);
	}
	return (RaHits) {
		JsonbPGetDatum(JsonbValueToJsonb(ra_jsonb_push(&json, WJB_END_ARRAY, NULL))),
		makeArrayResult(pairs, CurrentMemoryContext), alone
	};
}

/* Add the hits of hits->reference.  If that fails, add a line that says so, with a digest unique to the event. */
static void
try_reference(Collecting *hits)
{
	RaTrial		trial;

	hits->name = NULL;
	hits->withheld =
		(hits->rule->readable_hits & (1U << (hits->reference - hits->rs->fs.references))) == 0;
	ra_trial_begin(&trial);
	PG_TRY();
	{
		MemoryContextSwitchTo(trial.cxt);
		add_entries(hits);
		ra_trial_end(&trial);
	}
	PG_CATCH();
	{
		JsonbParseState *json;
		int			errcode = ra_trial_omit(&trial);

		hits->entity = (Entity) {0};
		json = begin_line(hits);
		add_member(&json, "explanation",
				   psprintf("the matching entries could not be read (SQLSTATE %s)",
							unpack_sql_state(errcode)));
		end_line(hits, json, ra_key_text(&hits->rs->fs, NULL));
	}
	PG_END_TRY();
}

/* Add a line for each entry that is not cleared, and one for all that exceed the limit */
static void
add_entries(Collecting *hits)
{
	RaFeatureSet *fs = &hits->rs->fs;
	RaReference *reference = hits->reference;
	const RaEntries *all;
	StringInfo	rest = makeStringInfo();
	int64		omitted;
	uint64		omitted_hash;
	int			shown = 0;
	ListCell   *lc;

	/* a screen that has run out of time leaves further lookups of references to the worker */
	if ((hits->score->partial && reference->row_serial != fs->row_serial) ||
		ra_reference_current(fs, reference) == NULL)
		return;
	hits->entity = entity_of_hit(hits);
	if (ra_reference_current(fs, reference) == NULL)	/* computing the entity may have changed the current row */
		return;
	hits->name = ra_reference_event_name(fs, reference);
	all = ra_reference_entries(fs, reference, RA_MAX_HITS);
	omitted = all->omitted;
	omitted_hash = all->omitted_hash;
	foreach(lc, all->entries)
	{
		const RaEntry *entry = lfirst(lc);

		if (entry->cleared)
			continue;
		if (shown++ < hits->limit)
			add_entry(hits, entry);
		else
		{
			omitted += entry->nrows;
			omitted_hash += entry->hash;
			appendStringInfoString(rest, entry->version);
		}
	}
	if (omitted > 0)
	{
		JsonbParseState *json = begin_line(hits);

		ra_json_string(&json, WJB_KEY, "omitted");
		ra_json_value(&json, Int64GetDatum(omitted), INT8OID, InvalidOid, 0);
		add_member(&json, "version", hits->withheld ? NULL : version_of_rest(omitted_hash));
		add_member(&json, "explanation",
				   psprintf("the limit of %d entries is reached; further listed names that match: "
							INT64_FORMAT, hits->limit, omitted));
		end_line(hits, json, psprintf("%s+" UINT64_FORMAT, rest->data, all->omitted_hash));
	}
}

/*
 * Return the entity that a hit is about: that of the hit's rule, or else that of the stream.  The entities of other
 * rules are not used, since they may be as broad as a country.
 */
static Entity
entity_of_hit(const Collecting *hits)
{
	List	   *entities = entities_of(hits->rs, hits->rule->hit_entities);

	return entities != NIL ? *(Entity *) linitial(entities) : (Entity) {0};
}

/* Return the current event's Entity for each RaColumns in "candidates", except where the event has no value */
static List *
entities_of(const RaRuleSet *rs, List *candidates)
{
	RaExpression *culprit = ra_culprit; /* evaluating a computed entity overwrites ra_culprit */
	int			level = ra_settings_enter();
	List	   *entities = NIL;
	ListCell   *lc;

	foreach(lc, candidates)
	{
		Entity	   *entity = palloc(sizeof(Entity));

		entity->text = ra_columns_text(rs, lfirst(lc), NULL);
		if (entity->text == NULL)
			continue;
		entity->hash = ra_entity_hash(&rs->fs, lfirst(lc), NULL);
		entities = lappend(entities, entity);
	}
	ra_settings_leave(level);
	ra_culprit = culprit;
	return entities;
}

/* Add the line for a listed entry, with only the columns that the rule's owner may read */
static void
add_entry(Collecting *hits, const RaEntry *entry)
{
	const Bitmapset *labels = ra_entry_columns(&hits->rs->fs, hits->reference);
	Oid			relid = hits->reference->relid;
	JsonbParseState *json = begin_line(hits);
	bool		labelled = true;

	for (int attno = -1; (attno = bms_next_member(labels, attno)) >= 0;)
		labelled &= ra_may_read_column(relid, (AttrNumber) attno, hits->rule->hit_reader);
	add_member(&json, "list", labelled ? entry->list : NULL);
	add_member(&json, "entry", labelled ? entry->entry : NULL);
	add_member(&json, "table",
			   quote_qualified_identifier(get_namespace_name(get_rel_namespace(relid)),
										  get_rel_name(relid)));
	add_attributes(hits, entry->attributes, &json);
	if (hits->withheld)
		add_member(&json, "explanation", "the rule's owner may not read the names");
	else
	{
		add_member(&json, "version", entry->version);
		add_member(&json, "listed_name", entry->name);
		add_member(&json, "explanation", entry->explanation);
		add_member(&json, "score", entry->name != NULL ? psprintf("%.3f", entry->score) : NULL);
	}
	end_line(hits, json, entry->version);
}

/* Add the attributes that the rule's owner may read.  A long one becomes a clipped string. */
static void
add_attributes(const Collecting *hits, Jsonb *attributes, JsonbParseState **json)
{
	Oid			relid = hits->reference->relid;
	JsonbIterator *members = JsonbIteratorInit(&attributes->root);
	JsonbValue	value;

	ra_json_string(json, WJB_KEY, "attributes");
	ra_jsonb_push(json, JsonbIteratorNext(&members, &value, true), NULL);
	while (JsonbIteratorNext(&members, &value, true) == WJB_KEY)
	{
		char	   *column = pnstrdup(value.val.string.val, value.val.string.len);
		StringInfo	clipped = makeStringInfo();
		char	   *text;

		(void) JsonbIteratorNext(&members, &value, true);
		if (!ra_may_read_column(relid, get_attnum(relid, column), hits->rule->hit_reader))
			continue;
		text = value.type == jbvString ? pnstrdup(value.val.string.val, value.val.string.len) :
			value.type == jbvBinary ? JsonbToCString(NULL, value.val.binary.data, 0) : "";
		ra_clip(clipped, text, ATTRIBUTE_MAX);
		ra_json_string(json, WJB_KEY, column);
		if (strlen(text) > ATTRIBUTE_MAX)
			ra_json_string(json, WJB_VALUE, clipped->data);
		else
			ra_jsonb_push(json, WJB_VALUE, &value);
	}
	ra_jsonb_push(json, WJB_END_OBJECT, NULL);
}

/* Begin a line's JSON object with the rule, the reference, and the event's name and entity */
static JsonbParseState *
begin_line(const Collecting *hits)
{
	JsonbParseState *json = NULL;

	ra_jsonb_push(&json, WJB_BEGIN_OBJECT, NULL);
	add_member(&json, "rule", hits->rule->expr.name);
	add_member(&json, "reference", hits->reference->name);
	add_member(&json, "name", hits->withheld ? NULL : hits->name);
	add_member(&json, "entity", hits->entity.text);
	if (hits->entity.hash != 0)
		add_member(&json, "entity_hash", psprintf(INT64_FORMAT, hits->entity.hash));
	return json;
}

/* Finish a line, and append it and its digest to "hits".  "what" identifies the listed entry in the digest. */
static void
end_line(Collecting *hits, JsonbParseState *json, const char *what)
{
	const char *parts[] = {
		hits->reference->name, hits->name, what,
		hits->entity.hash != 0 ? psprintf(INT64_FORMAT, hits->entity.hash) : hits->entity.text
	};
	StringInfo	pair = makeStringInfo();

	for (int i = 0; i < lengthof(parts); i++)
		appendStringInfoString(pair, parts[i] != NULL ? quote_literal_cstr(parts[i]) : "-");
	hits->pairs = lappend(hits->pairs, ra_digest(pair->data));
	hits->lines = lappend(hits->lines,
						  JsonbValueToJsonb(ra_jsonb_push(&json, WJB_END_OBJECT, NULL)));
}

/* Add a string to a JSON object, unless it is NULL */
static void
add_member(JsonbParseState **json, const char *key, const char *value)
{
	if (value == NULL)
		return;
	ra_json_string(json, WJB_KEY, key);
	ra_json_string(json, WJB_VALUE, value);
}

bool
ra_pairs_within(Datum pairs, Datum all)
{
	if (pairs == (Datum) 0 || all == (Datum) 0)
		return pairs == (Datum) 0;
	return DatumGetBool(OidFunctionCall2Coll(F_ARRAYCONTAINED, C_COLLATION_OID, pairs, all));
}

const RaReferenceRow *
ra_skip_cleared(RaFeatureSet *fs, RaReference *reference)
{
	List	   *versions = cleared_versions((RaRuleSet *) fs, reference);
	const RaReferenceRow *row = NULL;
	const RaEntries *all;
	bool		has_rest = false;
	uint64		rest = 0;
	ListCell   *lc;

	if (versions == NIL)
		return reference->row;

	/* read extra entries to replace the cleared ones; a clearance of the rest needs all entries */
	foreach(lc, versions)
		has_rest |= strncmp(strVal(lfirst(lc)), REST_PREFIX, strlen(REST_PREFIX)) == 0;
	all = ra_reference_entries(fs, reference,
							   has_rest ? INT_MAX : RA_MAX_HITS + list_length(versions));
	foreach(lc, all->entries)
	{
		RaEntry    *entry = lfirst(lc);

		entry->cleared = list_member(versions, makeString(entry->version));
		if (!entry->cleared && row == NULL)
			row = entry->row;
		rest += entry->cleared ? 0 : entry->hash;
	}
	return list_member(versions, makeString(version_of_rest(rest))) ? NULL : row;
}

/* Return the versions of the entries that are cleared for the current event, as String nodes */
static List *
cleared_versions(RaRuleSet *rs, RaReference *reference)
{
	Oid			index_relid = ra_extension_relid("clearance_key");
	uint32		bit = 1U << (reference - rs->fs.references);
	List	   *candidates = NIL;
	List	   *entities = NIL;
	List	   *versions = NIL;
	char	   *name;
	Relation	table;
	Relation	index;
	TupleTableSlot *slot;
	IndexScanDesc scan;
	ScanKeyData key;

	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if ((rule->hit_references & bit) != 0)
			candidates = list_concat_unique_ptr(candidates, rule->hit_entities);
	}
	name = ra_reference_event_name(&rs->fs, reference);
	table = table_open(ra_extension_relid("clearance"), AccessShareLock);
	index = index_open(index_relid, AccessShareLock);
	slot = table_slot_create(table, NULL);
	scan = ra_index_beginscan(table, index, SnapshotSelf, 1, 0);
	ScanKeyInit(&key, 1, BTEqualStrategyNumber, F_UUID_EQ, UUIDPGetDatum(ra_name_key(name)));
	index_rescan(scan, &key, 1, NULL, 0);
	while (index_getnext_slot(scan, ForwardScanDirection, slot))
	{
		slot_getallattrs(slot);
		if (DatumGetInt32(slot->tts_values[Anum_stream_id - 1]) != rs->fs.stream_id ||
			DatumGetBool(slot->tts_values[Anum_pending - 1]) ||
			!has_text(slot, Anum_reference, reference->name))
			continue;
		if (entities == NIL)
			entities = entities_of(rs, candidates);
		if (is_about(slot, entities))
			versions = lappend(versions,
							   makeString(TextDatumGetCString(slot->tts_values[Anum_version - 1])));
	}
	index_endscan(scan);
	ExecDropSingleTupleTableSlot(slot);
	index_close(index, AccessShareLock);
	table_close(table, AccessShareLock);
	return versions;
}

/* Does the clearance apply to all entities, or to one of "entities" in any spelling? */
static bool
is_about(TupleTableSlot *clearance, List *entities)
{
	ListCell   *lc;

	if (clearance->tts_isnull[Anum_entity - 1])
		return true;
	foreach(lc, entities)
	{
		const Entity *entity = lfirst(lc);

		if (has_text(clearance, Anum_entity, entity->text) ||
			(!clearance->tts_isnull[Anum_entity_hash - 1] &&
			 DatumGetInt64(clearance->tts_values[Anum_entity_hash - 1]) == entity->hash))
			return true;
	}
	return false;
}

/*
 * risk_alert_internal._has_entry(stream_id, reference, list, entry, version): does the reference's table have this
 * entry?  An empty "list" means that the entry has no list.  Returns NULL if the table cannot be read.
 */
Datum
ra_has_entry(PG_FUNCTION_ARGS)
{
	char	   *list = TextDatumGetCString(PG_GETARG_DATUM(2));
	Checking	checking = {
		PG_GETARG_INT32(0), TextDatumGetCString(PG_GETARG_DATUM(1)),
		{*list != '\0' ? list : NULL, TextDatumGetCString(PG_GETARG_DATUM(3)),
		TextDatumGetCString(PG_GETARG_DATUM(4))}
	};

	if (ra_attempt(GetUserId(), check_entry, &checking) != NULL)
		PG_RETURN_NULL();
	PG_RETURN_BOOL(checking.found);
}

/* Look for the entry, and set checking->found; a callback of ra_attempt() */
static void
check_entry(void *arg)
{
	Checking   *checking = arg;
	RaRuleSet  *rs = ra_ruleset_get(checking->stream_id, RA_COMPLETE);

	for (int r = 0; rs != NULL && r < rs->fs.nreferences; r++)
	{
		RaReference *reference = &rs->fs.references[r];

		if (strcmp(reference->name, checking->reference) != 0)
			continue;
		if (reference->error != NULL)
			elog(ERROR, "%s", reference->error);
		checking->found = reference->name_calls != NIL &&
			ra_reference_has_entry(&rs->fs, reference, &checking->entry);
	}
}
