/*
 * snooze.c
 *	  Snoozes, which silence rules for one entity (see sql/install/alerts/snooze.sql).
 *
 * Only events that deserve an alert are looked up, through the table's index.  A process remembers
 * only that the table is empty, until a snooze is added (_config_changed()), so a new snooze costs
 * the same however many there are.  A snooze suppresses only the alert: the event's score and
 * decision do not change.
 *
 * A snooze covers all of its rules for its entity, whichever rule leads the next event.  So each
 * entity that the stream's alerts can be about is looked up.  But two entities can have the same text, as account=7
 * does for a payer and for a payee.  So a snooze applies only through the entity that the event's alert would show, the
 * stream's entity, or the entity of one of the snooze's own rules.
 *
 * A snooze has the pairs of its alert's hits (hits.c), and silences no event with another pair.
 *
 * The table is read with SnapshotSelf.  That shows what is committed now, even in a user's
 * transaction with an older snapshot, and takes no predicate locks.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/table.h"
#include "access/tableam.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_type.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "alerts/hits.h"
#include "alerts/snooze.h"
#include "alerts/spelling.h"
#include "base/compat.h"
#include "base/extension.h"
#include "base/invalidate.h"

/* columns of risk_alert.snooze */
#define Anum_stream_id	2
#define Anum_entity		4
#define Anum_rules		5
#define Anum_until		6
#define Anum_entity_hash 11
#define Anum_pairs		12

/* A search for the snoozes of one of an event's entities */
typedef struct Search
{
	const RaRuleSet *rs;
	const RaColumns *columns;
	bool		certain;		/* true if the entity's snoozes count, whichever rules they have */
	Datum		entity;			/* the entity, as text */
	int64		hash;			/* hash that is equal for all spellings of the entity; see spelling.c */
	List	   *rules;			/* fired RaRules that count toward an alert, not yet snoozed */
	Datum		pairs;			/* the event's pairs (hits.c); 0 if it has none, or a snooze has them all */
} Search;

static bool known = false;		/* true if "any" is up to date */
static bool any;				/* true if the table of snoozes has rows */
static bool changed;			/* true if the table was invalidated since it was last checked */
static Oid	pkey_relid = InvalidOid;

static void relation_changed(Oid relid);
static void check_for_snoozes(void);
static void scan_snoozes(Search *search, const char *index_name, Datum hash);
static bool is_about(const Search *search, TupleTableSlot *slot);
static void remove_covered(Search *search, TupleTableSlot *slot);
static bool has_entity_of(const Search *search, const List *names);
static bool is_named(const RaRule *rule, const List *names);

static inline bool
is_covered(const Search *search)
{
	return search->rules == NIL && search->pairs == (Datum) 0;
}

bool
ra_snoozed(const RaRuleSet *rs, const RaScore *score, const RaRow *row, const RaColumns *shown,
		   bool only_shown, Datum pairs)
{
	Search		search = {.rs = rs, .pairs = pairs};
	ListCell   *lc;

	if (!known && rs->entities != NIL)
		check_for_snoozes();
	if (!any)
		return false;
	for (int i = 0; i < score->nfired; i++)
	{
		const RaRule *rule = &rs->rules[score->fired[i]];

		if (ra_rule_accuses(rule))
			search.rules = lappend(search.rules, unconstify(RaRule *, rule));
	}
	if (search.rules == NIL)
		return false;

	foreach(lc, rs->entities)
	{
		char	   *text;

		/* a snooze about all rows must not silence other rules for everybody */
		search.columns = lfirst(lc);
		if (search.columns != shown && (only_shown || search.columns->n == 0))
			continue;
		text = ra_columns_text(rs, search.columns, row);
		if (text == NULL)
			continue;
		search.certain = search.columns == shown || search.columns == rs->entity;
		search.entity = CStringGetTextDatum(text);
		search.hash = ra_entity_hash(&rs->fs, search.columns, row);
		scan_snoozes(&search, "snooze_entity",
					 DirectFunctionCall2Coll(hashtextextended, DEFAULT_COLLATION_OID, search.entity,
											 Int64GetDatum(0)));
		if (search.hash != 0 && !is_covered(&search))
			scan_snoozes(&search, "snooze_spelling", Int64GetDatum(search.hash));
		if (is_covered(&search))
			return true;
	}
	return false;
}

static void
relation_changed(Oid relid)
{
	if (relid == InvalidOid || relid == pkey_relid)
	{
		known = false;
		changed = true;
	}
}

/* Find out whether there is any snooze */
static void
check_for_snoozes(void)
{
	static bool registered = false;
	Relation	table = table_open(ra_extension_relid("snooze"), AccessShareLock);
	SysScanDesc scan;

	if (!registered)
		ra_on_relcache(relation_changed);
	registered = true;

	pkey_relid = ra_primary_key_index(table);
	changed = false;
	scan = systable_beginscan(table, pkey_relid, OidIsValid(pkey_relid), SnapshotSelf, 0, NULL);
	any = HeapTupleIsValid(systable_getnext(scan));
	systable_endscan(scan);
	table_close(table, AccessShareLock);
	known = !changed;
}

/* Apply the unexpired snoozes that have this hash.  The named index is on (hash, until). */
static void
scan_snoozes(Search *search, const char *index_name, Datum hash)
{
	Relation	table = table_open(ra_extension_relid("snooze"), AccessShareLock);
	Relation	index = index_open(ra_extension_relid(index_name), AccessShareLock);
	TupleTableSlot *slot = table_slot_create(table, NULL);
	IndexScanDesc scan = ra_index_beginscan(table, index, SnapshotSelf, 2, 0);
	TimestampTz now = GetCurrentTimestamp();
	ScanKeyData keys[2];

	ScanKeyInit(&keys[0], 1, BTEqualStrategyNumber, F_INT8EQ, hash);
	ScanKeyInit(&keys[1], 2, BTGreaterStrategyNumber, F_TIMESTAMPTZ_GT, TimestampTzGetDatum(now));
	index_rescan(scan, keys, lengthof(keys), NULL, 0);
	while (!is_covered(search) && index_getnext_slot(scan, ForwardScanDirection, slot))
	{
		slot_getallattrs(slot);
		if (DatumGetTimestampTz(slot->tts_values[Anum_until - 1]) > now && is_about(search, slot))
			remove_covered(search, slot);
	}

	ExecDropSingleTupleTableSlot(slot);
	index_endscan(scan);
	index_close(index, AccessShareLock);
	table_close(table, AccessShareLock);
}

/* Is the snooze in the slot about the entity, in any spelling?  Old snoozes have no hash. */
static bool
is_about(const Search *search, TupleTableSlot *slot)
{
	const Datum *values = slot->tts_values;

	if (DatumGetInt32(values[Anum_stream_id - 1]) != search->rs->fs.stream_id)
		return false;
	if (!slot->tts_isnull[Anum_entity_hash - 1] &&
		DatumGetInt64(values[Anum_entity_hash - 1]) == search->hash)
		return true;
	return DatumGetBool(DirectFunctionCall2Coll(texteq, C_COLLATION_OID, values[Anum_entity - 1],
												search->entity));
}

/* Remove the rules and pairs that the snooze in the slot covers */
static void
remove_covered(Search *search, TupleTableSlot *slot)
{
	ArrayType  *array = DatumGetArrayTypeP(slot->tts_values[Anum_rules - 1]);
	List	   *names = NIL;
	Datum	   *elements;
	int			n;
	ListCell   *lc;

	deconstruct_array(array, TEXTOID, -1, false, TYPALIGN_INT, &elements, NULL, &n);
	for (int i = 0; i < n; i++)
		names = lappend(names, TextDatumGetCString(elements[i]));
	if (!search->certain && !has_entity_of(search, names))
		return;
	if (slot->tts_nvalid >= Anum_pairs && !slot->tts_isnull[Anum_pairs - 1] &&
		ra_pairs_within(search->pairs, slot->tts_values[Anum_pairs - 1]))
		search->pairs = (Datum) 0;
	foreach(lc, search->rules)
	{
		if (is_named(lfirst(lc), names))
			search->rules = foreach_delete_current(search->rules, lc);
	}
}

/* Is search->columns the entity of one of the rules with these names? */
static bool
has_entity_of(const Search *search, const List *names)
{
	const RaRuleSet *rs = search->rs;

	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (rule->entity == search->columns && is_named(rule, names))
			return true;
	}
	return false;
}

static bool
is_named(const RaRule *rule, const List *names)
{
	ListCell   *lc;

	foreach(lc, names)
	{
		if (strcmp(rule->expr.name, lfirst(lc)) == 0)
			return true;
	}
	return false;
}
