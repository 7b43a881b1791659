/*
 * replicated.c
 *	  Rows that a subscription brings: history, new events, and payments that were decided before.
 *
 * The initial copy.  Its snapshot can be much later than the start of "risk-alert-console follow":
 * tables wait for their turn, and an interrupted copy starts again.  So history is told from new
 * events by the event time, which is compared with the one in table risk_alert.followed.
 *
 * Reservations.  decide() stores a row before the application pays.  When the payment arrives,
 * the trigger confirm() turns its INSERT into an UPDATE of that row.  So the row counts once at all
 * times, and keeps its decision and its alert.  The worker scores it again only if the payment
 * differs from what was decided (worker/score/events.c).
 *
 * Only the risk server writes decisions.  If the source has columns of the same names, their values do
 * not come in.  screen/review/fed_rows.c says what a change means for the payment.
 *
 * The source's event time may be an order's or a local one, and must not move the payment out of
 * its windows.  So the time can only advance, and at most to the present; without a zone it stays.
 * A row that the source releases or gives new terms gets the present as its time, so that limits
 * count it together with the payments that have passed since.
 * A value that the payment leaves NULL stays too.  A replicated UPDATE brings all columns, so
 * confirm() also fires for that.  It cannot see the source's old row.  To tell a value that the
 * source never had from one that it erases, the row's result lists the former under "kept".
 *
 * If the reservation is not committed yet, the UPDATE does not find it, and the INSERT fails with a
 * duplicate key.  The subscription then repeats the transaction.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/namespace.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_subscription_rel.h"
#include "catalog/pg_type.h"
#include "commands/trigger.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "replication/logicalworker.h"
#include "replication/worker_internal.h"
#include "utils/builtins.h"
#include "utils/date.h"
#include "utils/fmgroids.h"
#include "utils/fmgrprotos.h"
#include "utils/jsonb.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/timestamp.h"
#include "utils/typcache.h"

#include "base/citus.h"
#include "base/extension.h"
#include "base/kept_plan.h"
#include "capture/bypass/migrations.h"
#include "capture/bypass/replicated.h"
#include "runtime/warm_start.h"

/* The table in which confirm() is running its UPDATE, if any */
static Oid	confirming = InvalidOid;

/* While that UPDATE runs, the row that the source has inserted */
static HeapTuple arriving = NULL;

bool		ra_ending_reservations = false;
bool		ra_repairing_feed = false;
void		(*ra_replicated_change_hook) (RaReplicatedChange *change) = NULL;

PG_FUNCTION_INFO_V1(ra_confirm);

static char *read_followed(Oid root, TimestampTz *since);
static HeapTuple follow_change(const TriggerData *call);
static int	find_event_time(const TriggerData *call);
static HeapTuple keep_reservation(const TriggerData *call, const RaReplicatedChange *change);
static const char *read_claim(const TriggerData *call, HeapTuple row);
static HeapTuple without_marks(const TriggerData *call);
static HeapTuple keep_denial(const TriggerData *call, HeapTuple row);
static HeapTuple keep_decided(const TriggerData *call);
static int	find_result(TupleDesc desc, const Trigger *trigger);
static bool lists_any_name(Datum result, Relation rel, int attno);
static bool lists_column(Datum result, const char *name);
static char *write_update(Relation rel, const Trigger *trigger);


bool
ra_replicated_is_settled(void)
{
	return IsLogicalWorker() || ra_ending_reservations || ra_repairing_feed;
}

bool
ra_replicated_is_history(Oid root, TupleTableSlot *row)
{
	/* cache the result, since a table synchronization worker copies only one table */
	static bool known = false;
	static char *column;
	static TimestampTz since;
	int			attno;
	bool		isnull;
	Datum		time;

	if (!IsLogicalWorker() || !am_tablesync_worker() ||
		MyLogicalRepWorker->relstate != SUBREL_STATE_DATASYNC)
		return false;
	if (!known)
		column = read_followed(root, &since);
	known = true;
	if (column == NULL || (attno = SPI_fnumber(row->tts_tupleDescriptor, column)) <= 0)
		return false;
	time = slot_getattr(row, attno, &isnull);
	if (isnull)
		return true;
	if (TupleDescAttr(row->tts_tupleDescriptor, attno - 1)->attlen == sizeof(DateADT))
		return DatumGetDateADT(time) < since / USECS_PER_DAY;
	return DatumGetTimestamp(time) < since;
}

/* Return the name of a followed table's event time and set *since; NULL for other tables */
static char *
read_followed(Oid root, TimestampTz *since)
{
	char	   *column = NULL;
	Oid			user;
	int			context;
	bool		isnull;

	ra_await_update();
	ra_check_version();

	/* read our tables as superuser: since PostgreSQL 16, the copy runs as the table's owner */
	GetUserIdAndSecContext(&user, &context);
	SetUserIdAndSecContext(BOOTSTRAP_SUPERUSERID, context | SECURITY_LOCAL_USERID_CHANGE);
	SPI_connect();
	if (SPI_execute_with_args("SELECT s.event_time, f.since FROM risk_alert.followed f"
							  " JOIN risk_alert.stream s"
							  " ON s.relation OPERATOR(pg_catalog.=) f.relation"
							  " WHERE f.relation OPERATOR(pg_catalog.=) $1",
							  1, (Oid[]) {OIDOID}, (Datum[]) {ObjectIdGetDatum(root)}, NULL, true,
							  1) != SPI_OK_SELECT)
		elog(ERROR, "could not find out whether table %u is followed", root);
	if (SPI_processed > 0)
	{
		HeapTuple	found = SPI_tuptable->vals[0];

		column = MemoryContextStrdup(TopMemoryContext, SPI_getvalue(found, SPI_tuptable->tupdesc, 1));
		*since = DatumGetTimestampTz(SPI_getbinval(found, SPI_tuptable->tupdesc, 2, &isnull));
	}
	SPI_finish();
	SetUserIdAndSecContext(user, context);
	return column;
}

bool
ra_replicated_is_streamed(void)
{
	return IsLogicalWorker() && !am_tablesync_worker();
}

bool
ra_is_subscribed(Oid relid)
{
	Relation	rel = table_open(SubscriptionRelRelationId, AccessShareLock);
	SysScanDesc scan;
	ScanKeyData key;
	bool		found;

	ScanKeyInit(&key, Anum_pg_subscription_rel_srrelid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(relid));
	scan = systable_beginscan(rel, SubscriptionRelSrrelidSrsubidIndexId, true, NULL, 1, &key);
	found = HeapTupleIsValid(systable_getnext(scan));
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return found;
}

bool
ra_replicated_confirms(Oid relid)
{
	return relid == confirming;
}

bool
ra_replicated_is_confirm(Oid function)
{
	return get_func_namespace(function) == get_namespace_oid("risk_alert", false) &&
		strcmp(get_func_name(function), "confirm") == 0;
}

/*
 * risk_alert.confirm(reserved_until column, decision column, further columns to keep ...): a trigger that makes a
 * replicated row replace its reservation, and keeps the source from overwriting the named columns.
 */
Datum
ra_confirm(PG_FUNCTION_ARGS)
{
	TriggerData *call = (TriggerData *) fcinfo->context;
	Oid			outer = confirming;
	TupleDesc	desc;
	Datum		row;
	bool		replaced;

	if (!CALLED_AS_TRIGGER(fcinfo) || !TRIGGER_FIRED_BEFORE(call->tg_event) ||
		!TRIGGER_FIRED_FOR_ROW(call->tg_event) || TRIGGER_FIRED_BY_DELETE(call->tg_event) ||
		call->tg_trigger->tgnargs < 2)
		ereport(ERROR,
				(errcode(ERRCODE_E_R_I_E_TRIGGER_PROTOCOL_VIOLATED),
				 errmsg("risk_alert.confirm() must be called by a trigger BEFORE INSERT [OR UPDATE] "
						"... FOR EACH ROW, with the names of at least two columns")));

	/* after an error, the subscription repeats the transaction, so the change is not lost */
	if (IsLogicalWorker())
	{
		ra_await_update();
		ra_check_version();
	}
	if (TRIGGER_FIRED_BY_UPDATE(call->tg_event))
		return PointerGetDatum(IsLogicalWorker() || ra_repairing_feed ? follow_change(call) : call->tg_newtuple);

	/* only a replicated payment replaces a reservation; a retry of decide() must not */
	if (!IsLogicalWorker())
		return PointerGetDatum(call->tg_trigtuple);

	desc = RelationGetDescr(call->tg_relation);
	row = heap_copy_tuple_as_datum(call->tg_trigtuple, desc);
	SPI_connect();
	confirming = RelationGetRelid(call->tg_relation);
	arriving = call->tg_trigtuple;
	PG_TRY();
	{
		if (SPI_execute_plan(ra_plan_of_text(write_update(call->tg_relation, call->tg_trigger), 1,
											 &call->tg_relation->rd_rel->reltype, 0),
							 &row, NULL, false, 0) != SPI_OK_UPDATE)
			elog(ERROR, "could not replace a reservation");
	}
	PG_FINALLY();
	{
		confirming = outer;
	}
	PG_END_TRY();
	replaced = SPI_processed > 0;
	SPI_finish();
	return PointerGetDatum(replaced ? NULL : keep_denial(call, without_marks(call)));
}

/* Is the column a timestamp or date?  Among the trigger's arguments, such a column holds no part of a decision. */
static inline bool
is_time(TupleDesc desc, int attno)
{
	Oid			type = getBaseType(SPI_gettypeid(desc, attno));

	return type == TIMESTAMPTZOID || type == TIMESTAMPOID || type == DATEOID;
}

/* Return "row" with column attno copied from the row "from", or set to NULL if "from" is NULL */
static inline HeapTuple
with_value(HeapTuple row, TupleDesc desc, int attno, HeapTuple from)
{
	bool		isnull = true;
	Datum		value = from != NULL && attno > 0 ? heap_getattr(from, attno, desc, &isnull) : 0;

	return attno > 0 ? heap_modify_tuple_by_cols(row, desc, 1, &attno, &value, &isnull) : row;
}

/*
 * Clear the reservation and decision columns of an inserted row, so that the source cannot set them.  Only the decision
 * "deny" is kept, by which the application says that it has denied the payment.
 */
static HeapTuple
without_marks(const TriggerData *call)
{
	TupleDesc	desc = RelationGetDescr(call->tg_relation);
	HeapTuple	row = call->tg_trigtuple;

	for (int a = 0; a < call->tg_trigger->tgnargs; a++)
	{
		int			attno = SPI_fnumber(desc, call->tg_trigger->tgargs[a]);

		if (attno > 0 && !heap_attisnull(row, attno, desc) && (a == 0 || !is_time(desc, attno)) &&
			(a != 1 || strcmp(SPI_getvalue(row, desc, attno), "deny") != 0))
			row = with_value(row, desc, attno, NULL);
	}
	return row;
}

/* Return a row with one value replaced by a text, or by NULL */
static inline HeapTuple
with_text(HeapTuple row, TupleDesc desc, int attno, const char *text)
{
	bool		isnull = text == NULL;
	Oid			input;
	Oid			parameter;
	Datum		value;

	getTypeInputInfo(SPI_gettypeid(desc, attno), &input, &parameter);
	value = isnull ? 0 : OidInputFunctionCall(input, pstrdup(text), parameter, -1);
	return heap_modify_tuple_by_cols(row, desc, 1, &attno, &value, &isnull);
}

/* Mark an inserted row as denied if its verdict at the source says so, unless it is paid */
static HeapTuple
keep_denial(const TriggerData *call, HeapTuple row)
{
	TupleDesc	desc = RelationGetDescr(call->tg_relation);
	int			attno = SPI_fnumber(desc, call->tg_trigger->tgargs[1]);
	RaReplicatedChange change = {call->tg_relation, row, row, "deny", .is_insert = true};

	change.claimed = read_claim(call, row);
	if (attno <= 0 || !heap_attisnull(row, attno, desc) || change.claimed == NULL ||
		strcmp(change.claimed, "deny") != 0)
		return row;
	ra_replicated_change_hook(&change);
	return with_text(row, desc, attno, change.decision);
}

/* Set the field "decision" in the row's jsonb result column, to null if "decision" is NULL; return the new row */
static inline HeapTuple
with_decision(HeapTuple row, TupleDesc desc, int attno, const char *decision)
{
	char	   *field = decision != NULL ? psprintf("{\"decision\": \"%s\"}", decision) : "{\"decision\": null}";
	bool		isnull;
	Datum		result = DirectFunctionCall2(jsonb_concat, heap_getattr(row, attno, desc, &isnull),
											 DirectFunctionCall1(jsonb_in, CStringGetDatum(field)));

	return heap_modify_tuple_by_cols(row, desc, 1, &attno, &result, &isnull);
}

/*
 * Adjust the new row of a replicated UPDATE, or of the UPDATE that replaces a reservation, and return it.  The decision
 * columns keep their values, unless ra_replicated_change_hook changes the decision.
 */
static HeapTuple
follow_change(const TriggerData *call)
{
	TupleDesc	desc = RelationGetDescr(call->tg_relation);
	char	  **named = call->tg_trigger->tgargs;
	int			reserved = SPI_fnumber(desc, named[0]);
	int			decision = SPI_fnumber(desc, named[1]);
	int			result = find_result(desc, call->tg_trigger);
	int			time = find_event_time(call);
	bool		arrives = confirming == RelationGetRelid(call->tg_relation);
	RaReplicatedChange change = {call->tg_relation, call->tg_trigtuple};
	const char *decided;

	change.new = with_value(arrives ? call->tg_newtuple : keep_decided(call), desc, reserved, NULL);
	for (int a = 1; a < call->tg_trigger->tgnargs; a++)
	{
		int			attno = SPI_fnumber(desc, named[a]);

		if (attno > 0 && !is_time(desc, attno) && (!arrives || a == 1))
			change.new = with_value(change.new, desc, attno, change.old);
	}
	if (reserved <= 0 || decision <= 0)
		return change.new;
	change.decision = decided = SPI_getvalue(change.old, desc, decision);
	change.claimed = read_claim(call, arrives ? arriving : call->tg_newtuple);
	change.is_reserved = !heap_attisnull(change.old, reserved, desc);
	change.now = time > 0 && SPI_gettypeid(desc, time) != DATEOID ? GetCurrentTimestamp() : 0;
	ra_replicated_change_hook(&change);

	if (change.stays_reserved)
		return with_value(keep_reservation(call, &change), desc, reserved, change.old);
	if (change.is_new_payment)
	{
		/* a timestamp without a zone holds UTC */
		change.new = heap_modify_tuple_by_cols(change.new, desc, 1, &time, (Datum[]) {TimestampTzGetDatum(change.now)},
											   (bool[]) {false});

		/* with a result, keep_decided() does not let the source's next UPDATE move the time back */
		if (result > 0 && heap_attisnull(change.new, result, desc))
			change.new = with_text(change.new, desc, result, "{\"kept\": []}");
	}
	else if (change.has_review)
		change.new = with_value(change.new, desc, time, change.old);
	if (change.decision == decided)
		return change.new;

	/* a retry of decide() answers from the result, which must not repeat an approval that has ended */
	if (result > 0 && !heap_attisnull(change.new, result, desc) && (decided == NULL || strcmp(decided, "deny") != 0))
		change.new = with_decision(change.new, desc, result, change.decision);
	return with_text(change.new, desc, decision, change.decision);
}

/* Return the event time among the named columns, or 0 if there is none or it is part of the primary key */
static int
find_event_time(const TriggerData *call)
{
	TupleDesc	desc = RelationGetDescr(call->tg_relation);
	Bitmapset  *key = RelationGetIndexAttrBitmap(call->tg_relation, INDEX_ATTR_BITMAP_PRIMARY_KEY);

	for (int a = 2; a < call->tg_trigger->tgnargs; a++)
	{
		int			attno = SPI_fnumber(desc, call->tg_trigger->tgargs[a]);

		if (attno > 0 && is_time(desc, attno) && !bms_is_member(attno - FirstLowInvalidHeapAttributeNumber, key))
			return attno;
	}
	return 0;
}

/*
 * Merge the source's draft of a row into its reservation, and return the result.  The draft may be older than the
 * decision, so the reservation keeps its values.  The draft supplies only missing values, its key, and the columns by
 * which the row becomes a draft again if the reservation runs out.
 */
static HeapTuple
keep_reservation(const TriggerData *call, const RaReplicatedChange *change)
{
	TupleDesc	desc = RelationGetDescr(call->tg_relation);
	Bitmapset  *key = RelationGetIndexAttrBitmap(call->tg_relation, INDEX_ATTR_BITMAP_PRIMARY_KEY);
	Oid			root = ra_root_table(RelationGetRelid(call->tg_relation));
	HeapTuple	row = change->old;

	for (int attno = 1; attno <= desc->natts; attno++)
	{
		if (heap_attisnull(change->old, attno, desc) || bms_is_member(attno - FirstLowInvalidHeapAttributeNumber, key) ||
			(!TupleDescAttr(desc, attno - 1)->attisdropped &&
			 bms_is_member(get_attnum(root, SPI_fname(desc, attno)), change->draft_columns)))
			row = with_value(row, desc, attno, change->new);
	}
	return row;
}

/* Return the value that a row of the source has in the column for verdicts, or else in that for decisions */
static const char *
read_claim(const TriggerData *call, HeapTuple row)
{
	static SPIPlanPtr plan = NULL;
	TupleDesc	desc = RelationGetDescr(call->tg_relation);
	const char *column;
	Oid			user;
	int			context;
	int			attno;

	GetUserIdAndSecContext(&user, &context);
	SetUserIdAndSecContext(BOOTSTRAP_SUPERUSERID, context | SECURITY_LOCAL_USERID_CHANGE);
	SPI_connect();
	(void) SPI_execute_plan(ra_kept_plan(&plan, "SELECT risk_alert_internal._write_back_column($1)", 1, (Oid[]) {REGCLASSOID}),
							(Datum[]) {ObjectIdGetDatum(call->tg_relation->rd_id)}, NULL, true, 1);
	column = SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1);
	attno = SPI_fnumber(desc, column != NULL ? column : call->tg_trigger->tgargs[1]);
	SPI_finish();
	SetUserIdAndSecContext(user, context);
	return attno > 0 ? SPI_getvalue(row, desc, attno) : NULL;
}

/*
 * Keep a replicated UPDATE from undoing the values of a row that was reserved, and return the adjusted row.  Of the
 * columns that the trigger names, a timestamptz can only advance, and other times keep their value, except in the
 * primary key, by which later changes find the row.  The values that the result lists under "kept" cannot become NULL.
 * A row was reserved if a named column that is no time has a value.
 */
static HeapTuple
keep_decided(const TriggerData *call)
{
	TupleDesc	desc = RelationGetDescr(call->tg_relation);
	Bitmapset  *key = RelationGetIndexAttrBitmap(call->tg_relation, INDEX_ATTR_BITMAP_PRIMARY_KEY);
	Bitmapset  *times = NULL;
	HeapTuple	kept = call->tg_newtuple;
	int			result_attno = find_result(desc, call->tg_trigger);
	Datum		result = (Datum) 0;
	TimestampTz now = GetCurrentTimestamp();
	bool		reserved = false;
	bool		isnull;

	for (int a = 0; a < call->tg_trigger->tgnargs; a++)
	{
		int			attno = SPI_fnumber(desc, call->tg_trigger->tgargs[a]);

		if (attno <= 0 || heap_attisnull(call->tg_trigtuple, attno, desc))
			continue;
		if (!is_time(desc, attno))
			reserved = true;
		else if (!bms_is_member(attno - FirstLowInvalidHeapAttributeNumber, key))
			times = bms_add_member(times, attno);
		if (attno == result_attno)
			result = heap_getattr(call->tg_trigtuple, attno, desc, &isnull);
	}
	for (int attno = 1; reserved && attno <= desc->natts; attno++)
	{
		bool		erased;
		Datum		new = heap_getattr(kept, attno, desc, &erased);
		Datum		value = heap_getattr(call->tg_trigtuple, attno, desc, &isnull);

		if (bms_is_member(attno, times) && !erased &&
			getBaseType(SPI_gettypeid(desc, attno)) == TIMESTAMPTZOID)
			value = TimestampTzGetDatum(Max(DatumGetTimestampTz(value),
											Min(DatumGetTimestampTz(new), now)));
		if (bms_is_member(attno, times) ||
			(!isnull && erased &&
			 (result == (Datum) 0 || lists_any_name(result, call->tg_relation, attno))))
			kept = heap_modify_tuple_by_cols(kept, desc, 1, &attno, &value, &isnull);
	}
	return kept;
}

/* Return the first named column of type jsonb, which has the screen's result, or 0 */
static int
find_result(TupleDesc desc, const Trigger *trigger)
{
	for (int a = 0; a < trigger->tgnargs; a++)
	{
		int			attno = SPI_fnumber(desc, trigger->tgargs[a]);

		if (attno > 0 && SPI_gettypeid(desc, attno) == JSONBOID)
			return attno;
	}
	return 0;
}

/* Like lists_column(), also under the names that the column had before a rename at the source */
static bool
lists_any_name(Datum result, Relation rel, int attno)
{
	char	   *name = SPI_fname(RelationGetDescr(rel), attno);
	Oid			root = ra_root_table(RelationGetRelid(rel));
	ListCell   *lc;

	foreach(lc, ra_migrations_aliases(root))
	{
		const RaAlias *alias = lfirst(lc);

		if (alias->attno == get_attnum(root, name) && lists_column(result, NameStr(alias->name)))
			return true;
	}
	return lists_column(result, name);
}

/* Has a row's result this column under "kept"?  True if it has no such list. */
static bool
lists_column(Datum result, const char *name)
{
	Jsonb	   *object = DatumGetJsonbP(result);
	JsonbValue *list = !JB_ROOT_IS_OBJECT(object) ? NULL :
		getKeyJsonValueFromContainer(&object->root, "kept", strlen("kept"), NULL);

	return list == NULL ||
		DatumGetBool(DirectFunctionCall2(jsonb_exists, JsonbPGetDatum(JsonbValueToJsonb(list)),
										 CStringGetTextDatum(name)));
}

/*
 * Return the statement that replaces a reservation by the row $1, except for the named columns, of
 * which only a time with a zone can advance.  A NULL replaces nothing, since the source may not
 * have the column.  A denial is erased, which follow_change() takes back if the row was not paid.
 */
static char *
write_update(Relation rel, const Trigger *trigger)
{
	Bitmapset  *key = RelationGetIndexAttrBitmap(rel, INDEX_ATTR_BITMAP_PRIMARY_KEY);
	const char *reserved = quote_identifier(trigger->tgargs[0]);
	const char *decision = quote_identifier(trigger->tgargs[1]);
	const char *table = quote_qualified_identifier(get_namespace_name(RelationGetNamespace(rel)),
												   RelationGetRelationName(rel));
	StringInfo	changes = makeStringInfo();
	StringInfo	match = makeStringInfo();
	StringInfo	lacking = makeStringInfo();
	int			result_attno = find_result(RelationGetDescr(rel), trigger);

	if (key == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_TABLE_DEFINITION),
				 errmsg("risk_alert.confirm() needs a primary key on table %s", table)));
	for (int i = 0; i < RelationGetNumberOfAttributes(rel); i++)
	{
		Form_pg_attribute att = TupleDescAttr(RelationGetDescr(rel), i);
		const char *name = quote_identifier(NameStr(att->attname));
		bool		kept = att->attisdropped || att->attgenerated ||
			att->attidentity == ATTRIBUTE_IDENTITY_ALWAYS;
		int			named = -1;

		for (int a = 0; a < trigger->tgnargs; a++)
			named = strcmp(trigger->tgargs[a], NameStr(att->attname)) == 0 ? a : named;
		if (bms_is_member(att->attnum - FirstLowInvalidHeapAttributeNumber, key))
		{
			/* qualify the operator: the search path is empty, and the operator may be an extension's */
			appendStringInfoString(match, " AND ");
			generate_operator_clause(match, name, att->atttypid,
									 lookup_type_cache(att->atttypid, TYPECACHE_EQ_OPR)->eq_opr,
									 psprintf("($1).%s", name), att->atttypid);
		}
		else if (!kept && named > 0 && getBaseType(att->atttypid) == TIMESTAMPTZOID)
			appendStringInfo(changes, ", %1$s = CASE WHEN ($1).%1$s IS NULL THEN %1$s ELSE"
							 " GREATEST(%1$s, LEAST(($1).%1$s, pg_catalog.clock_timestamp())) END",
							 name);
		else if (!kept && named < 0)
		{
			appendStringInfo(changes, ", %s = COALESCE(($1).%s, %s)", name, name, name);
			appendStringInfo(lacking, ", CASE WHEN ($1).%s IS NULL AND %s IS NOT NULL THEN %s END",
							 name, name, quote_literal_cstr(NameStr(att->attname)));
		}
	}
	if (result_attno != 0)
	{
		const char *result = quote_identifier(SPI_fname(RelationGetDescr(rel), result_attno));

		appendStringInfo(changes, ", %s = CASE WHEN %s OPERATOR(pg_catalog.?) 'decision' THEN"
						 " %s OPERATOR(pg_catalog.||) pg_catalog.jsonb_build_object('kept',"
						 " pg_catalog.array_remove(ARRAY[NULL::pg_catalog.text%s], NULL))"
						 " ELSE %s END", result, result, result, lacking->data, result);
	}
	return psprintf("UPDATE ONLY %s SET %s = NULL, %s = CASE WHEN %s::pg_catalog.text"
					" OPERATOR(pg_catalog.<>) 'deny' THEN %s END%s WHERE true%s",
					table, reserved, decision, decision, decision, changes->data, match->data);
}
