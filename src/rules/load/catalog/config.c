/*
 * config.c
 *	  Reading the configuration tables.
 *
 * The tables are small and read rarely, and by sessions that have no rights on
 * them (risk_score() by anybody): so by plain scans, without SPI.  Columns are
 * addressed by number as in sql/install; an upgrade script may only append to
 * them.
 *
 * The scans use the catalog snapshot, which for tables that are no catalogs is
 * taken anew each time: what is committed now, and what this transaction has
 * done, whatever its isolation level.  An older snapshot could show the
 * configuration from before the change whose invalidation we are acting on,
 * and there would be no second one.  What belongs together is read with one
 * and the same snapshot (ra_config_snapshot()): a change that is committed in between
 * would be half seen.
 *
 * Readers take no locks beyond the tables' own; who writes the configuration of
 * a stream holds the lock of its row.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/stratnum.h"
#include "access/table.h"
#include "catalog/partition.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_type.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/varlena.h"

#include "base/extension.h"
#include "capture/queue.h"
#include "capture/stream.h"
#include "rules/load/catalog/config.h"
#include "rules/load/ruleset.h"

/* columns of the tables, see sql/install/base/tables.sql */
enum
{
	STREAM_ID = 1, STREAM_NAME, STREAM_RELATION, STREAM_KEY, STREAM_EVENT_TIME,
	STREAM_REVIEW_AT, STREAM_DENY_AT, STREAM_SUPPRESS, STREAM_VERSION,
	STREAM_LAYOUT_ID, STREAM_OWNER, STREAM_CREATED_AT, STREAM_EPOCH,
	STREAM_EPOCH_VERSION, STREAM_COLUMNS = STREAM_EPOCH_VERSION
};

enum
{
	REFERENCE_ID = 1, REFERENCE_STREAM_ID, REFERENCE_NAME, REFERENCE_RELATION, REFERENCE_MATCH,
	REFERENCE_ORDER_BY, REFERENCE_VALID_FROM, REFERENCE_OWNER, REFERENCE_COLUMNS = REFERENCE_OWNER
};

enum
{
	FEATURE_ID = 1, FEATURE_STREAM_ID, FEATURE_NAME, FEATURE_ENTITY,
	FEATURE_LOOKUP, FEATURE_FUNCTION, FEATURE_VALUE, FEATURE_FILTER,
	FEATURE_WITHIN, FEATURE_INCLUDE_CURRENT, FEATURE_RESULT_TYPE,
	FEATURE_OWNER, FEATURE_CREATED_AT, FEATURE_COUNTS,
	FEATURE_SINCE, FEATURE_DELAY, FEATURE_SOURCE_ID, FEATURE_LAST, FEATURE_ENTITY_SQL,
	FEATURE_LOOKUP_SQL, FEATURE_COLUMNS = FEATURE_LOOKUP_SQL
};

enum
{
	RULE_ID = 1, RULE_STREAM_ID, RULE_NAME, RULE_CONDITION, RULE_POINTS,
	RULE_SEVERITY, RULE_REASON, RULE_STATUS, RULE_OWNER, RULE_SUSPENDED_AT,
	RULE_ROLLOUT = 17, RULE_DECISION, RULE_PRIORITY, RULE_WAIT, RULE_ENTITY,
	RULE_FORMER_CONDITION, RULE_FORMER_POINTS, RULE_FORMER_OWNER, RULE_FORMER_SUSPENDED,
	RULE_ENTITY_SQL, RULE_ALERT_ON_REFUSAL, RULE_KIND, RULE_APPROVALS,
	RULE_COLUMNS = RULE_APPROVALS
};

enum
{
	OPTION_STREAM_ID = 1, OPTION_ENTITY, OPTION_AMOUNT, OPTION_LABEL, OPTION_LABEL_DELAY,
	OPTION_REVIEW_WITHIN, OPTION_ON_REVIEW_TIMEOUT, OPTION_SET_LATER, OPTION_LATE_IN_PACKS,
	OPTION_PAYLOAD, OPTION_AMOUNT_SQL, OPTION_PARTIES, OPTION_PARTY_KINDS, OPTION_LIFECYCLE,
	OPTION_READS_DECISION = OPTION_LIFECYCLE + RA_LIFE_CONDITIONS, OPTION_CURRENCY,
	OPTION_COLUMNS = OPTION_CURRENCY
};

enum
{
	RESCORE_STREAM_ID = 1, RESCORE_NAMES, RESCORE_COLUMNS = RESCORE_NAMES
};

enum
{
	SCOPE_STREAM_ID = 1, SCOPE_NAME, SCOPE_DISTRIBUTED_BY, SCOPE_OWNERS, SCOPE_TRIGGER,
	SCOPE_MEMBERS, SCOPE_REMOVED,
	SCOPE_COLUMNS = SCOPE_REMOVED
};

enum
{
	MODEL_ID = 1, MODEL_STREAM_ID, MODEL_NAME, MODEL_VERSION, MODEL_STATUS, MODEL_INPUTS,
	MODEL_OWNER, MODEL_DIGEST, MODEL_COLUMNS = MODEL_DIGEST
};

enum
{
	FILE_STREAM_ID = 1, FILE_DIGEST, FILE_CONTENT, FILE_COLUMNS = FILE_CONTENT
};

enum
{
	SAMPLE_STREAM_ID = 1, SAMPLE_SHARE, SAMPLE_COLUMNS = SAMPLE_SHARE
};

enum
{
	ALARM_ID = 1, ALARM_STREAM_ID, ALARM_RULE, ALARM_COLUMN_NAME,
	ALARM_COLUMNS = ALARM_COLUMN_NAME
};

enum
{
	RENAMED_STREAM = 1, RENAMED_FORMER, RENAMED_COLUMN, RENAMED_COLUMNS = RENAMED_COLUMN
};

/* Before a row's columns, "values" has the transaction that has written it */
#define ROW_XMIN (-1)

typedef void *(*RowReader) (const Datum *values, const bool *nulls);

static List *read_rows(const char *table, Snapshot snapshot, int nkeys, ScanKey keys, int ncolumns, RowReader reader);
static void *read_stream_row(const Datum *values, const bool *nulls);
static void *read_share(const Datum *values, const bool *nulls);
static void *read_rescored(const Datum *values, const bool *nulls);
static void *read_former_name(const Datum *values, const bool *nulls);
static void *read_options_row(const Datum *values, const bool *nulls);
static void *read_scope_row(const Datum *values, const bool *nulls);
static void *read_reference_row(const Datum *values, const bool *nulls);
static int	compare_references(const ListCell *a, const ListCell *b);
static void *read_feature_row(const Datum *values, const bool *nulls);
static void *read_rule_row(const Datum *values, const bool *nulls);
static void *read_model_row(const Datum *values, const bool *nulls);
static void *read_content(const Datum *values, const bool *nulls);
static int	compare_models(const ListCell *a, const ListCell *b);
static void *read_null_alarm(const Datum *values, const bool *nulls);
static int	compare_features(const ListCell *a, const ListCell *b);
static int	compare_rules(const ListCell *a, const ListCell *b);


Snapshot
ra_config_snapshot(void)
{
	Oid			relid = ra_extension_relid("stream");

	return OidIsValid(relid) ? RegisterSnapshot(GetCatalogSnapshot(relid)) : NULL;
}

RaStreamRow *
ra_read_stream(int32 stream_id, Snapshot snapshot)
{
	ScanKeyData key;
	List	   *rows;

	ScanKeyInit(&key, STREAM_ID, BTEqualStrategyNumber, F_INT4EQ, Int32GetDatum(stream_id));
	rows = read_rows("stream", snapshot, 1, &key, STREAM_COLUMNS, read_stream_row);
	return rows == NIL ? NULL : linitial(rows);
}

double
ra_read_audit_share(int32 stream_id, Snapshot snapshot)
{
	ScanKeyData key;
	List	   *rows;

	ScanKeyInit(&key, SAMPLE_STREAM_ID, BTEqualStrategyNumber, F_INT4EQ, Int32GetDatum(stream_id));
	rows = read_rows("audit_sample", snapshot, 1, &key, SAMPLE_COLUMNS, read_share);
	return rows == NIL ? 0 : *(double *) linitial(rows);
}

List *
ra_read_rescored_columns(int32 stream_id, Snapshot snapshot)
{
	ScanKeyData key;
	List	   *rows;

	ScanKeyInit(&key, RESCORE_STREAM_ID, BTEqualStrategyNumber, F_INT4EQ, Int32GetDatum(stream_id));
	rows = read_rows("rescore", snapshot, 1, &key, RESCORE_COLUMNS, read_rescored);
	return rows == NIL ? NIL : linitial(rows);
}

RaOptionsRow
ra_read_options(int32 stream_id, Snapshot snapshot)
{
	ScanKeyData key;
	List	   *rows;

	ScanKeyInit(&key, OPTION_STREAM_ID, BTEqualStrategyNumber, F_INT4EQ, Int32GetDatum(stream_id));
	rows = read_rows("stream_option", snapshot, 1, &key, OPTION_COLUMNS, read_options_row);
	return rows == NIL ? (RaOptionsRow) {0} : *(RaOptionsRow *) linitial(rows);
}

List *
ra_read_former_names(const char *stream, const char *column, Snapshot snapshot)
{
	ScanKeyData keys[2];
	NameData	name;

	namestrcpy(&name, column);
	ScanKeyInit(&keys[0], RENAMED_STREAM, BTEqualStrategyNumber, F_TEXTEQ, CStringGetTextDatum(stream));
	ScanKeyInit(&keys[1], RENAMED_COLUMN, BTEqualStrategyNumber, F_NAMEEQ, NameGetDatum(&name));
	return read_rows("renamed_column", snapshot, 2, keys, RENAMED_COLUMNS, read_former_name);
}

List *
ra_split_columns(const char *list)
{
	List	   *names = NIL;

	if (list != NULL && !SplitIdentifierString(pstrdup(list), ',', &names))
		elog(ERROR, "invalid list of columns: %s", list);
	return names;
}

RaRuleRow *
ra_former_rule(const RaRuleRow *row)
{
	RaRuleRow  *former = palloc(sizeof(RaRuleRow));

	*former = *row;
	former->condition = row->former_condition;
	former->points = row->former_points;
	former->owner = row->former_owner;
	former->suspended = row->former_suspended;
	return former;
}

RaScopeRow *
ra_read_scope(int32 stream_id, Snapshot snapshot)
{
	ScanKeyData key;
	List	   *rows;

	ScanKeyInit(&key, SCOPE_STREAM_ID, BTEqualStrategyNumber, F_INT4EQ, Int32GetDatum(stream_id));
	rows = read_rows("cluster_stream", snapshot, 1, &key, SCOPE_COLUMNS, read_scope_row);
	return rows == NIL ? NULL : linitial(rows);
}

static void *
read_no_column(const Datum *values, const bool *nulls)
{
	return NULL;
}

bool
ra_has_published_lists(void)
{
	return read_rows("list_epoch", NULL, 0, NULL, 0, read_no_column) != NIL;
}

List *
ra_read_streams(void)
{
	return read_rows("stream", NULL, 0, NULL, STREAM_COLUMNS, read_stream_row);
}

List *
ra_read_references(int32 stream_id, Snapshot snapshot)
{
	ScanKeyData key;
	List	   *rows;

	ScanKeyInit(&key, REFERENCE_STREAM_ID, BTEqualStrategyNumber, F_INT4EQ,
				Int32GetDatum(stream_id));
	rows = read_rows("reference", snapshot, 1, &key, REFERENCE_COLUMNS, read_reference_row);
	list_sort(rows, compare_references);
	return rows;
}

List *
ra_read_features(int32 stream_id, Snapshot snapshot)
{
	ScanKeyData key;
	List	   *rows;

	ScanKeyInit(&key, FEATURE_STREAM_ID, BTEqualStrategyNumber, F_INT4EQ,
				Int32GetDatum(stream_id));
	rows = read_rows("feature", snapshot, 1, &key, FEATURE_COLUMNS, read_feature_row);
	list_sort(rows, compare_features);
	return rows;
}

List *
ra_read_rules(int32 stream_id, Snapshot snapshot)
{
	ScanKeyData key;
	List	   *rows;

	ScanKeyInit(&key, RULE_STREAM_ID, BTEqualStrategyNumber, F_INT4EQ,
				Int32GetDatum(stream_id));
	rows = read_rows("rule", snapshot, 1, &key, RULE_COLUMNS, read_rule_row);
	list_sort(rows, compare_rules);
	return rows;
}

List *
ra_read_models(int32 stream_id, Snapshot snapshot, bool retired_too)
{
	ScanKeyData keys[2];
	List	   *rows;

	ScanKeyInit(&keys[0], MODEL_STREAM_ID, BTEqualStrategyNumber, F_INT4EQ,
				Int32GetDatum(stream_id));
	ScanKeyInit(&keys[1], MODEL_STATUS, InvalidStrategy, F_TEXTNE, CStringGetTextDatum("retired"));
	rows = read_rows("model", snapshot, retired_too ? 1 : 2, keys, MODEL_COLUMNS, read_model_row);
	list_sort(rows, compare_models);
	return rows;
}

char *
ra_read_model_file(int32 stream_id, const char *digest, Snapshot snapshot)
{
	ScanKeyData keys[2];
	List	   *rows;

	ScanKeyInit(&keys[0], FILE_STREAM_ID, BTEqualStrategyNumber, F_INT4EQ,
				Int32GetDatum(stream_id));
	ScanKeyInit(&keys[1], FILE_DIGEST, BTEqualStrategyNumber, F_TEXTEQ,
				CStringGetTextDatum(digest));
	rows = read_rows("model_file", snapshot, 2, keys, FILE_COLUMNS, read_content);
	return rows == NIL ? NULL : linitial(rows);
}

List *
ra_read_null_alarms(int32 stream_id, Snapshot snapshot)
{
	ScanKeyData key;
	List	   *alarms = NIL;
	ListCell   *lc;

	ScanKeyInit(&key, ALARM_STREAM_ID, BTEqualStrategyNumber, F_INT4EQ, Int32GetDatum(stream_id));
	foreach(lc, read_rows("alarm", snapshot, 1, &key, ALARM_COLUMNS, read_null_alarm))
	{
		if (lfirst(lc) != NULL)
			alarms = lappend(alarms, lfirst(lc));
	}
	return alarms;
}

/*
 * Read the rows that match the keys; NIL also if the extension is not there
 */
static List *
read_rows(const char *table, Snapshot snapshot, int nkeys, ScanKey keys, int ncolumns, RowReader reader)
{
	Oid			relid = ra_extension_relid(table);
	Relation	rel;
	SysScanDesc scan;
	HeapTuple	tuple;
	List	   *rows = NIL;
	Datum	   *values;
	bool	   *nulls;

	if (!OidIsValid(relid))
		return NIL;
	rel = table_open(relid, AccessShareLock);

	/* the gate reads the options of any version; columns that a version lacks are NULL */
	ncolumns = Max(ncolumns, RelationGetDescr(rel)->natts);
	values = (Datum *) palloc0((ncolumns + 1) * sizeof(Datum)) - ROW_XMIN;
	nulls = palloc(ncolumns * sizeof(bool));
	memset(nulls, true, ncolumns * sizeof(bool));

	scan = systable_beginscan(rel, InvalidOid, false, snapshot, nkeys, keys);
	while ((tuple = systable_getnext(scan)) != NULL)
	{
		heap_deform_tuple(tuple, RelationGetDescr(rel), values, nulls);
		values[ROW_XMIN] = TransactionIdGetDatum(HeapTupleHeaderGetRawXmin(tuple->t_data));
		rows = lappend(rows, reader(values, nulls));
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	pfree(values + ROW_XMIN);
	pfree(nulls);
	return rows;
}

static char *
text_value(const Datum *values, const bool *nulls, int column)
{
	return nulls[column - 1] ? NULL : TextDatumGetCString(values[column - 1]);
}

static char *
name_value(const Datum *values, int column)
{
	return pstrdup(NameStr(*DatumGetName(values[column - 1])));
}

static List *
names_value(const Datum *values, int column)
{
	Datum	   *elements;
	int			n;
	List	   *names = NIL;

	deconstruct_array(DatumGetArrayTypeP(values[column - 1]), NAMEOID, NAMEDATALEN, false,
					  TYPALIGN_CHAR, &elements, NULL, &n);
	for (int i = 0; i < n; i++)
		names = lappend(names, pstrdup(NameStr(*DatumGetName(elements[i]))));
	return names;
}

/* Return a column of type text[] as a list of strings */
static List *
texts_value(const Datum *values, int column)
{
	Datum	   *elements;
	int			n;
	List	   *texts = NIL;

	deconstruct_array(DatumGetArrayTypeP(values[column - 1]), TEXTOID, -1, false, TYPALIGN_INT,
					  &elements, NULL, &n);
	for (int i = 0; i < n; i++)
		texts = lappend(texts, TextDatumGetCString(elements[i]));
	return texts;
}

static void *
read_former_name(const Datum *values, const bool *nulls)
{
	return name_value(values, RENAMED_FORMER);
}

static void *
read_stream_row(const Datum *values, const bool *nulls)
{
	RaStreamRow *row = palloc(sizeof(RaStreamRow));

	row->stream_id = DatumGetInt32(values[STREAM_ID - 1]);
	row->name = text_value(values, nulls, STREAM_NAME);
	row->relid = DatumGetObjectId(values[STREAM_RELATION - 1]);
	row->key = names_value(values, STREAM_KEY);
	row->event_time = name_value(values, STREAM_EVENT_TIME);
	row->review_at = DatumGetInt32(values[STREAM_REVIEW_AT - 1]);
	row->deny_at = DatumGetInt32(values[STREAM_DENY_AT - 1]);
	row->suppress = *DatumGetIntervalP(values[STREAM_SUPPRESS - 1]);
	row->version = DatumGetInt64(values[STREAM_VERSION - 1]);
	row->layout_id = nulls[STREAM_LAYOUT_ID - 1] ? 0 : DatumGetInt32(values[STREAM_LAYOUT_ID - 1]);
	row->owner = DatumGetObjectId(values[STREAM_OWNER - 1]);
	row->epoch = 0;
	row->was_published = !nulls[STREAM_EPOCH - 1];
	if (!nulls[STREAM_EPOCH - 1] && !nulls[STREAM_EPOCH_VERSION - 1] &&
		DatumGetInt64(values[STREAM_EPOCH_VERSION - 1]) == row->version)
		row->epoch = DatumGetInt64(values[STREAM_EPOCH - 1]);
	return row;
}

static void *
read_share(const Datum *values, const bool *nulls)
{
	double	   *share = palloc(sizeof(double));

	*share = DatumGetFloat8(values[SAMPLE_SHARE - 1]);
	return share;
}

static void *
read_rescored(const Datum *values, const bool *nulls)
{
	return names_value(values, RESCORE_NAMES);
}

static void *
read_options_row(const Datum *values, const bool *nulls)
{
	RaOptionsRow *row = palloc0(sizeof(RaOptionsRow));

	row->entity = nulls[OPTION_ENTITY - 1] ? NIL : names_value(values, OPTION_ENTITY);
	row->amount = nulls[OPTION_AMOUNT - 1] ? NULL : name_value(values, OPTION_AMOUNT);
	row->currency = nulls[OPTION_CURRENCY - 1] ? NULL : name_value(values, OPTION_CURRENCY);
	row->label = text_value(values, nulls, OPTION_LABEL);
	row->payload = nulls[OPTION_PAYLOAD - 1] ? NULL : name_value(values, OPTION_PAYLOAD);
	row->set_later = nulls[OPTION_SET_LATER - 1] ? NIL : names_value(values, OPTION_SET_LATER);
	row->late_in_packs = nulls[OPTION_LATE_IN_PACKS - 1] ? NIL :
		names_value(values, OPTION_LATE_IN_PACKS);
	row->amount_sql = text_value(values, nulls, OPTION_AMOUNT_SQL);
	row->parties = text_value(values, nulls, OPTION_PARTIES);
	row->party_kinds = nulls[OPTION_PARTY_KINDS - 1] ? NIL : texts_value(values, OPTION_PARTY_KINDS);
	for (int i = 0; i < RA_LIFE_CONDITIONS; i++)
	{
		row->lifecycle[i] = text_value(values, nulls, OPTION_LIFECYCLE + i);
		row->has_lifecycle |= row->lifecycle[i] != NULL;
	}
	row->on_review_timeout = text_value(values, nulls, OPTION_ON_REVIEW_TIMEOUT);
	if (row->on_review_timeout != NULL)
		row->review_within = *DatumGetIntervalP(values[OPTION_REVIEW_WITHIN - 1]);
	return row;
}

static void *
read_scope_row(const Datum *values, const bool *nulls)
{
	RaScopeRow *row = palloc(sizeof(RaScopeRow));

	row->xmin = DatumGetTransactionId(values[ROW_XMIN]);
	row->cluster = !nulls[SCOPE_NAME - 1] &&
		strcmp(text_value(values, nulls, SCOPE_NAME), "cluster") == 0;
	row->distributed_by = nulls[SCOPE_DISTRIBUTED_BY - 1] ? NULL :
		name_value(values, SCOPE_DISTRIBUTED_BY);
	row->owners = nulls[SCOPE_OWNERS - 1] ? NIL : names_value(values, SCOPE_OWNERS);
	row->members = nulls[SCOPE_MEMBERS - 1] ? NIL : names_value(values, SCOPE_MEMBERS);
	row->removed = !nulls[SCOPE_REMOVED - 1] && DatumGetBool(values[SCOPE_REMOVED - 1]);
	return row;
}

static void *
read_reference_row(const Datum *values, const bool *nulls)
{
	RaReferenceDefinition *row = palloc0(sizeof(RaReferenceDefinition));

	row->reference_id = DatumGetInt32(values[REFERENCE_ID - 1]);
	row->name = name_value(values, REFERENCE_NAME);
	row->relid = DatumGetObjectId(values[REFERENCE_RELATION - 1]);
	row->match = text_value(values, nulls, REFERENCE_MATCH);
	row->order_by = text_value(values, nulls, REFERENCE_ORDER_BY);
	row->valid_from = nulls[REFERENCE_VALID_FROM - 1] ? NULL :
		name_value(values, REFERENCE_VALID_FROM);
	row->owner = DatumGetObjectId(values[REFERENCE_OWNER - 1]);
	return row;
}

static int
compare_references(const ListCell *a, const ListCell *b)
{
	int32		x = ((RaReferenceDefinition *) lfirst(a))->reference_id;
	int32		y = ((RaReferenceDefinition *) lfirst(b))->reference_id;

	return (x > y) - (x < y);
}

static void *
read_feature_row(const Datum *values, const bool *nulls)
{
	RaFeatureRow *row = palloc0(sizeof(RaFeatureRow));

	row->feature_id = DatumGetInt32(values[FEATURE_ID - 1]);
	row->xmin = DatumGetTransactionId(values[ROW_XMIN]);
	row->name = name_value(values, FEATURE_NAME);
	row->entity = names_value(values, FEATURE_ENTITY);
	row->lookup = names_value(values, FEATURE_LOOKUP);
	row->function = text_value(values, nulls, FEATURE_FUNCTION);
	row->value = text_value(values, nulls, FEATURE_VALUE);
	row->filter = text_value(values, nulls, FEATURE_FILTER);
	row->within = *DatumGetIntervalP(values[FEATURE_WITHIN - 1]);
	row->include_current = DatumGetBool(values[FEATURE_INCLUDE_CURRENT - 1]);
	row->result_type = DatumGetObjectId(values[FEATURE_RESULT_TYPE - 1]);
	row->owner = DatumGetObjectId(values[FEATURE_OWNER - 1]);
	row->counts = nulls[FEATURE_COUNTS - 1] ? "stored" :
		text_value(values, nulls, FEATURE_COUNTS);
	row->since = text_value(values, nulls, FEATURE_SINCE);
	row->delay = nulls[FEATURE_DELAY - 1] ? (Interval) {0} :
		*DatumGetIntervalP(values[FEATURE_DELAY - 1]);
	row->source_id = nulls[FEATURE_SOURCE_ID - 1] ? 0 : DatumGetInt32(values[FEATURE_SOURCE_ID - 1]);
	if (strcmp(row->counts, "confirmed") == 0)
		row->source_id = DatumGetInt32(values[FEATURE_STREAM_ID - 1]);
	row->last = nulls[FEATURE_LAST - 1] ? 0 : DatumGetInt32(values[FEATURE_LAST - 1]);
	row->entity_sql = text_value(values, nulls, FEATURE_ENTITY_SQL);
	row->lookup_sql = text_value(values, nulls, FEATURE_LOOKUP_SQL);
	return row;
}

static void *
read_rule_row(const Datum *values, const bool *nulls)
{
	RaRuleRow  *row = palloc0(sizeof(RaRuleRow));

	row->rule_id = DatumGetInt32(values[RULE_ID - 1]);
	row->name = text_value(values, nulls, RULE_NAME);
	row->condition = text_value(values, nulls, RULE_CONDITION);
	row->is_limit = ra_is_limit(text_value(values, nulls, RULE_KIND));
	row->points = DatumGetInt32(values[RULE_POINTS - 1]);
	row->severity = text_value(values, nulls, RULE_SEVERITY);
	row->reason = text_value(values, nulls, RULE_REASON);
	row->status = text_value(values, nulls, RULE_STATUS);
	row->owner = DatumGetObjectId(values[RULE_OWNER - 1]);
	row->suspended = !nulls[RULE_SUSPENDED_AT - 1];
	row->rollout = nulls[RULE_ROLLOUT - 1] ? 100 : DatumGetInt32(values[RULE_ROLLOUT - 1]);
	row->decision = text_value(values, nulls, RULE_DECISION);
	row->priority = nulls[RULE_PRIORITY - 1] ? 0 : DatumGetInt32(values[RULE_PRIORITY - 1]);
	row->wait = nulls[RULE_WAIT - 1] ? (Interval) {0} : *DatumGetIntervalP(values[RULE_WAIT - 1]);
	row->entity = nulls[RULE_ENTITY - 1] ? NIL : names_value(values, RULE_ENTITY);
	row->entity_sql = text_value(values, nulls, RULE_ENTITY_SQL);
	row->alert_on_refusal = !nulls[RULE_ALERT_ON_REFUSAL - 1] &&
		DatumGetBool(values[RULE_ALERT_ON_REFUSAL - 1]);
	row->alerts_by_default = nulls[RULE_ALERT_ON_REFUSAL - 1];
	row->needs_two = !nulls[RULE_APPROVALS - 1] && DatumGetInt32(values[RULE_APPROVALS - 1]) > 1;
	row->former_condition = text_value(values, nulls, RULE_FORMER_CONDITION);
	if (row->former_condition != NULL)
	{
		row->former_points = DatumGetInt32(values[RULE_FORMER_POINTS - 1]);
		row->former_owner = DatumGetObjectId(values[RULE_FORMER_OWNER - 1]);
		row->former_suspended = row->suspended && DatumGetBool(values[RULE_FORMER_SUSPENDED - 1]);
	}
	return row;
}

static void *
read_model_row(const Datum *values, const bool *nulls)
{
	RaModelRow *row = palloc0(sizeof(RaModelRow));
	Datum	   *inputs;
	int			n;

	row->model_id = DatumGetInt32(values[MODEL_ID - 1]);
	row->name = name_value(values, MODEL_NAME);
	row->version = DatumGetInt32(values[MODEL_VERSION - 1]);
	row->active = strcmp(text_value(values, nulls, MODEL_STATUS), "active") == 0;
	row->digest = text_value(values, nulls, MODEL_DIGEST);
	row->owner = DatumGetObjectId(values[MODEL_OWNER - 1]);
	deconstruct_array(DatumGetArrayTypeP(values[MODEL_INPUTS - 1]), TEXTOID, -1, false,
					  TYPALIGN_INT, &inputs, NULL, &n);
	for (int i = 0; i < n; i++)
		row->inputs = lappend(row->inputs, TextDatumGetCString(inputs[i]));
	return row;
}

static void *
read_content(const Datum *values, const bool *nulls)
{
	return text_value(values, nulls, FILE_CONTENT);
}

static int
compare_models(const ListCell *a, const ListCell *b)
{
	const RaModelRow *x = lfirst(a);
	const RaModelRow *y = lfirst(b);
	int			order = strcmp(x->name, y->name);

	return order != 0 ? order : y->active - x->active;
}

/* NULL: it is another one */
static void *
read_null_alarm(const Datum *values, const bool *nulls)
{
	RaNullAlarmRow *row;

	if (nulls[ALARM_COLUMN_NAME - 1])
		return NULL;
	row = palloc(sizeof(RaNullAlarmRow));
	row->alarm_id = DatumGetInt32(values[ALARM_ID - 1]);
	row->column = name_value(values, ALARM_COLUMN_NAME);
	return row;
}

static int
compare_features(const ListCell *a, const ListCell *b)
{
	int32		x = ((RaFeatureRow *) lfirst(a))->feature_id;
	int32		y = ((RaFeatureRow *) lfirst(b))->feature_id;

	return (x > y) - (x < y);
}

static int
compare_rules(const ListCell *a, const ListCell *b)
{
	int32		x = ((RaRuleRow *) lfirst(a))->rule_id;
	int32		y = ((RaRuleRow *) lfirst(b))->rule_id;

	return (x > y) - (x < y);
}
