/*
 * rollout.c
 *	  Gradual rollout: rules that apply to only a percentage of the entities.
 *
 * The entity is that of the rule's alerts.  If there is none, the row's key is used, and if an
 * application asks about a row that has no key yet, its other values are.  Each entity maps to a
 * number from 0 to 99, and the rule applies if that number is below its percentage.
 *
 * The number comes from a SHA-256 digest of the values' text, because PostgreSQL's hash functions
 * differ between platforms.  The digest includes neither column names nor the rule, so rules that
 * are rolled out together apply to the same entities.  doc/exact/rules.md shows how to compute the
 * number in SQL.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "mb/pg_wchar.h"
#include "port/pg_bswap.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/fmgrprotos.h"
#include "utils/numeric.h"
#include "utils/typcache.h"

#include "base/compat.h"
#include "features/define/computed.h"
#include "features/eval/identity.h"
#include "rules/score/rollout.h"

static char *
value_text(const RaColumns *columns, int i, Datum value)
{
	Oid			type = columns->types[i];
	char	   *text;

	/* equal values must give the same text */
	if (type == NUMERICOID)
		return numeric_normalize(DatumGetNumeric(value));
	if (!ra_text_is_unique(type, columns->collations[i]))
	{
		/* use the type's own function: an entity keeps its number when features/define/hash.c changes */
		TypeCacheEntry *entry = lookup_type_cache(type, TYPECACHE_HASH_EXTENDED_PROC_FINFO);

		return psprintf(UINT64_FORMAT, DatumGetUInt64(
			FunctionCall2Coll(&entry->hash_extended_proc_finfo, columns->collations[i], value,
							  UInt64GetDatum(0))));
	}
	text = OutputFunctionCall((FmgrInfo *) &columns->output[i], value);
	return strcmp(text, "-0") == 0 ? text + 1 : text;
}

/*
 * Join the columns' values as text, sorted so that column order is irrelevant; NULL if any is null
 */
static char *
values_text(const RaRuleSet *rs, const RaColumns *columns)
{
	char	  **texts = palloc(columns->n * sizeof(char *));
	StringInfoData buf;

	for (int i = 0; i < columns->n; i++)
	{
		RaComputed *computed = ra_computed(&rs->fs, columns->attnos[i]);
		bool		isnull;
		Datum		value = computed == NULL ? slot_getattr(rs->fs.row, columns->attnos[i], &isnull) :
			ra_computed_value(unconstify(RaFeatureSet *, &rs->fs), computed, NULL, &isnull);

		if (isnull)
			return NULL;
		texts[i] = value_text(columns, i, value);
	}
	qsort(texts, columns->n, sizeof(char *), pg_qsort_strcmp);
	initStringInfo(&buf);
	for (int i = 0; i < columns->n; i++)
		appendStringInfo(&buf, "%s%s", i > 0 ? "," : "", texts[i]);
	return buf.data;
}

/*
 * Return a text made of the hashes of all the row's captured values.  Their bytes are hashed, since their types may
 * have no hash function, and their text may depend on settings.
 */
static char *
row_text(const RaFeatureSet *fs)
{
	StringInfoData buf;

	initStringInfo(&buf);
	for (int i = 0; i < fs->ncaptured; i++)
	{
		Form_pg_attribute att = TupleDescAttr(fs->row->tts_tupleDescriptor, fs->captured[i] - 1);
		bool		isnull;
		Datum		value = slot_getattr(fs->row, fs->captured[i], &isnull);

		if (!isnull)
			appendStringInfo(&buf, "%u,", datum_image_hash(value, att->attbyval, att->attlen));
	}
	return buf.data;
}

bool
ra_rollout_includes(const RaRuleSet *rs, const RaRule *rule)
{
	char	   *text = NULL;
	Datum		digest;
	uint32		number;

	if (rule->rollout >= 100)
		return true;
	if (rule->rollout_entity != NULL)
		text = values_text(rs, rule->rollout_entity);
	if (text == NULL && rs->entity != NULL)
		text = values_text(rs, rs->entity);
	if (text == NULL)
		text = values_text(rs, &rs->fs.key);
	if (text == NULL)
		text = row_text(&rs->fs);
	text = pg_server_to_any(text, strlen(text), PG_UTF8);
	digest = DirectFunctionCall1(sha256_bytea, CStringGetTextDatum(text));
	memcpy(&number, VARDATA_ANY(DatumGetByteaPP(digest)), sizeof(number));
	return (((uint64) pg_ntoh32(number) * 100) >> 32 < (uint64) rule->rollout) != rule->former;
}

const RaRuleRow *
ra_rule_in_force(const RaRuleSet *rs, const RaRuleRow *row)
{
	if (row->former_condition == NULL)
		return row;
	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (rule->former && strcmp(rule->expr.name, row->name) == 0)
		{
			int			level = ra_settings_enter();
			bool		applies = ra_rollout_includes(rs, rule);

			ra_settings_leave(level);
			return applies ? ra_former_rule(row) : row;
		}
	}
	return row;
}

/* Can the text of a column depend on settings, as a timestamp's does on the time zone? */
static bool
has_settings(const RaColumns *columns)
{
	for (int i = 0; i < columns->n; i++)
	{
		switch (columns->types[i])
		{
			case BOOLOID:
			case BPCHAROID:
			case INT2OID:
			case INT4OID:
			case INT8OID:
			case NUMERICOID:
			case TEXTOID:
			case UUIDOID:
			case VARCHAROID:
				break;
			default:
				return true;
		}
	}
	return false;
}

/* Note that the rule's result depends on the columns of an entity, which may be NULL */
static void
depend_on_entity(RaRuleSet *rs, RaRule *rule, const RaColumns *entity)
{
	MemoryContext old;

	if (entity == NULL)
		return;
	rs->nature.by_settings |= has_settings(entity);
	old = MemoryContextSwitchTo(rs->fs.cxt);
	rule->columns = ra_columns_read(&rs->fs, entity, rule->columns);
	MemoryContextSwitchTo(old);
}

void
ra_rollout_prepare(RaRuleSet *rs)
{
	for (RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (rule->rollout >= 100)
			continue;

		/*
		 * The two entries of a changed rule must divide the events in the same way.  The former
		 * one's entity is preferred, because it stays when the new condition is corrected.
		 */
		if (rule->changing && !rule->former)
		{
			if (rule[1].rollout_entity != NULL || rs->entity != NULL)
				rule->rollout_entity = rule[1].rollout_entity;
			rule[1].rollout_entity = rule->rollout_entity;
		}
		rs->nature.by_settings |= has_settings(&rs->fs.key);
		depend_on_entity(rs, rule, rule->rollout_entity);
		depend_on_entity(rs, rule, rs->entity);
	}
}
