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
 * differs from what was decided (worker/events.c).
 *
 * An event time without a zone stays as decide() stored it, since any session at the source may
 * write its local time.  A replicated UPDATE brings all columns, so confirm() fires for that too.
 *
 * If the reservation is not committed yet, the UPDATE does not find it, and the INSERT fails with a
 * duplicate key.  The subscription then repeats the transaction.
 */
#include "postgres.h"

#include "access/htup_details.h"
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
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/timestamp.h"
#include "utils/typcache.h"

#include "capture/replicated.h"
#include "extension.h"
#include "kept_plan.h"

/* The table in which confirm() is running its UPDATE, if any */
static Oid	confirming = InvalidOid;

PG_FUNCTION_INFO_V1(ra_confirm);

static char *read_followed(Oid root, TimestampTz *since);
static HeapTuple keep_times(const TriggerData *call);
static char *write_update(Relation rel, const Trigger *trigger);


bool
ra_replicated_is_history(Oid root, TupleTableSlot *row)
{
	/* a process copies only one table */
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

	if (!OidIsValid(ra_extension_relid("followed")))
		return NULL;

	/* since PostgreSQL 16, the copy runs as the table's owner */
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

/* risk_alert.confirm(reserved_until column, decision column, further columns to keep ...) */
Datum
ra_confirm(PG_FUNCTION_ARGS)
{
	TriggerData *call = (TriggerData *) fcinfo->context;
	Oid			outer = confirming;
	TupleDesc	desc;
	Datum		row;
	int			attno;
	bool		replaced;

	if (!CALLED_AS_TRIGGER(fcinfo) || !TRIGGER_FIRED_BEFORE(call->tg_event) ||
		!TRIGGER_FIRED_FOR_ROW(call->tg_event) || TRIGGER_FIRED_BY_DELETE(call->tg_event) ||
		call->tg_trigger->tgnargs < 2)
		ereport(ERROR,
				(errcode(ERRCODE_E_R_I_E_TRIGGER_PROTOCOL_VIOLATED),
				 errmsg("risk_alert.confirm() must be called by a trigger BEFORE INSERT [OR UPDATE] "
						"... FOR EACH ROW, with the names of at least two columns")));

	if (TRIGGER_FIRED_BY_UPDATE(call->tg_event))
		return PointerGetDatum(IsLogicalWorker() ? keep_times(call) : call->tg_newtuple);

	/* only a payment confirms, never a retry of decide() */
	if (!IsLogicalWorker())
		return PointerGetDatum(call->tg_trigtuple);

	desc = RelationGetDescr(call->tg_relation);
	row = heap_copy_tuple_as_datum(call->tg_trigtuple, desc);
	SPI_connect();
	confirming = RelationGetRelid(call->tg_relation);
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
	if (replaced)
		return PointerGetDatum(NULL);

	/* the column's default is meant for reservations */
	attno = SPI_fnumber(desc, call->tg_trigger->tgargs[0]);
	return PointerGetDatum(heap_modify_tuple_by_cols(call->tg_trigtuple, desc, 1, &attno,
													 (Datum[]) {0}, (bool[]) {true}));
}

/*
 * Return the new row of an UPDATE.  If the row was reserved, the named times without a zone keep
 * their values, except in the primary key, by which later changes find the row.  A row was reserved
 * if another named column has a value.
 */
static HeapTuple
keep_times(const TriggerData *call)
{
	TupleDesc	desc = RelationGetDescr(call->tg_relation);
	Bitmapset  *key = RelationGetIndexAttrBitmap(call->tg_relation, INDEX_ATTR_BITMAP_PRIMARY_KEY);
	HeapTuple	kept = call->tg_newtuple;
	bool		reserved = false;

	for (int a = 0; a < call->tg_trigger->tgnargs; a++)
	{
		int			attno = SPI_fnumber(desc, call->tg_trigger->tgargs[a]);
		bool		isnull;
		Datum		old;
		Oid			type;

		if (attno <= 0)
			continue;
		old = heap_getattr(call->tg_trigtuple, attno, desc, &isnull);
		type = getBaseType(SPI_gettypeid(desc, attno));
		if (type != TIMESTAMPOID && type != DATEOID)
			reserved |= !isnull;
		else if (!isnull && !bms_is_member(attno - FirstLowInvalidHeapAttributeNumber, key))
			kept = heap_modify_tuple_by_cols(kept, desc, 1, &attno, &old, &isnull);
	}
	return reserved ? kept : call->tg_newtuple;
}

/*
 * Return the statement that replaces a reservation by the row $1, except for the named columns.  A
 * NULL replaces nothing, since the source may not have the column.  A denial is erased: the payment
 * was made anyway, and limits must count it.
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

		for (int a = 0; a < trigger->tgnargs; a++)
			kept |= strcmp(trigger->tgargs[a], NameStr(att->attname)) == 0;
		if (bms_is_member(att->attnum - FirstLowInvalidHeapAttributeNumber, key))
		{
			/* the search path is empty, and the operator may be an extension's */
			appendStringInfoString(match, " AND ");
			generate_operator_clause(match, name, att->atttypid,
									 lookup_type_cache(att->atttypid, TYPECACHE_EQ_OPR)->eq_opr,
									 psprintf("($1).%s", name), att->atttypid);
		}
		else if (!kept)
			appendStringInfo(changes, ", %s = COALESCE(($1).%s, %s)", name, name, name);
	}
	return psprintf("UPDATE ONLY %s SET %s = NULL, %s = CASE WHEN %s::pg_catalog.text"
					" OPERATOR(pg_catalog.<>) 'deny' THEN %s END%s WHERE true%s",
					table, reserved, decision, decision, decision, changes->data, match->data);
}
