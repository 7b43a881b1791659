/*
 * payment.c
 *	  Checks the arguments of a gate's calls.
 *
 * The values of a payment are often typed by the shopper, who must not get a fresh limit by adding
 * a space.  So texts are trimmed, and an empty one is no value.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "parser/parse_coerce.h"
#include "utils/builtins.h"
#include "utils/fmgrprotos.h"
#include "utils/lsyscache.h"
#include "utils/numeric.h"

#include "base/citus.h"
#include "features/eval/identity.h"
#include "rules/load/catalog/config.h"
#include "screen/gates/payment.h"

#define MAX_KEY_BYTES 1000

static bool is_refund(Form_pg_attribute att, const RaEventField *field);
static void trim_text(RaEventField *field);

void
ra_gate_check(const RaTarget *target)
{
	if (!ra_target_is_gate(target))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("stream \"%s\" is not a gate", target->name),
				 errhint("Make one with risk_alert.create_gate(), or call risk_alert.decide().")));
	if (ra_citus_table(RelationGetRelid(target->rel)) != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("the table of gate \"%s\" cannot be a table of Citus", target->name),
				 errhint("SELECT undistribute_table(%s)", quote_literal_cstr(target->table))));
	if (!target->has_lifecycle || target->screen.decision_attno == 0 ||
		target->screen.result_attno == 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("gate \"%s\" lacks its screen or its life cycle", target->name),
				 errhint("SELECT * FROM risk_alert.protection")));
}

RaEventField
ra_gate_key(const RaTarget *target, const text *key)
{
	if (VARSIZE_ANY_EXHDR(key) == 0 || VARSIZE_ANY_EXHDR(key) > MAX_KEY_BYTES)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("the key of a payment must have 1 to %d bytes", MAX_KEY_BYTES)));
	return (RaEventField) {(AttrNumber) linitial_int(target->key), PointerGetDatum(key)};
}

List *
ra_gate_fields(const RaTarget *target, Jsonb *payment, bool forced)
{
	static const char *const own[] = {"key", "state", "forced", "decision", "result", "expires_at"};
	int			level = ra_settings_enter();
	List	   *fields = ra_event_fields(target->name, target->rel, payment);
	ListCell   *lc;

	ra_settings_leave(level);
	foreach(lc, fields)
	{
		RaEventField *field = lfirst(lc);
		Form_pg_attribute att = ra_target_column(target, field->attno);
		bool		is_own = bms_is_member(field->attno, target->marked) ||
			(field->attno == target->time && !forced);

		for (int i = 0; i < (int) lengthof(own); i++)
			is_own |= strcmp(NameStr(att->attname), own[i]) == 0;
		if (is_own)
			ereport(ERROR,
					(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
					 errmsg("field \"%s\" must be left out", NameStr(att->attname)),
					 errdetail("The gate fills it in."),
					 errtablecol(target->rel, field->attno)));
		if (!field->isnull && att->attlen == -1 &&
			TypeCategory(att->atttypid) == TYPCATEGORY_STRING)
			trim_text(field);
		if (!forced && is_refund(att, field))
			ereport(ERROR,
					(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
					 errmsg("the amount of a payment must not be negative"),
					 errdetail("No limit would count it."),
					 errhint("To record a refund, call spend() with forced => true."),
					 errtablecol(target->rel, field->attno)));
	}
	return fields;
}

static bool
is_refund(Form_pg_attribute att, const RaEventField *field)
{
	return !field->isnull && att->atttypid == NUMERICOID &&
		strcmp(NameStr(att->attname), "amount") == 0 &&
		DatumGetBool(DirectFunctionCall2(numeric_lt, field->value,
										 NumericGetDatum(int64_to_numeric(0))));
}

static void
trim_text(RaEventField *field)
{
	field->value = DirectFunctionCall2(btrim, field->value, CStringGetTextDatum(" \t\r\n"));
	field->isnull = VARSIZE_ANY_EXHDR(DatumGetTextPP(field->value)) == 0;
}

bool
ra_gate_is_whole(const RaTarget *target, const List *fields)
{
	int			found = 0;
	ListCell   *lc;

	foreach(lc, fields)
	{
		const RaEventField *field = lfirst(lc);
		const char *name = NameStr(ra_target_column(target, field->attno)->attname);

		found += !field->isnull && (strcmp(name, "amount") == 0 || strcmp(name, "currency") == 0);
	}
	return found == 2;
}

bool
ra_gate_lacks_column(const RaTarget *target, const List *fields)
{
	Bitmapset  *given = bms_make_singleton(linitial_int(target->key));
	ListCell   *lc;

	foreach(lc, fields)
	{
		const RaEventField *field = lfirst(lc);

		if (!field->isnull)
			given = bms_add_member(given, field->attno);
	}
	for (int attno = 1; attno <= RelationGetNumberOfAttributes(target->rel); attno++)
	{
		Form_pg_attribute att = ra_target_column(target, attno);

		if (att->attnotnull && !att->atthasdef && !bms_is_member(attno, given))
			return true;
	}
	return false;
}

void
ra_gate_refuse_part(const RaTarget *target)
{
	ereport(ERROR,
			(errcode(ERRCODE_NOT_NULL_VIOLATION),
			 errmsg("a new payment must have the fields \"amount\" and \"currency\""),
			 errdetail("Gate \"%s\" has no payment with this key yet.", target->name)));
}

char *
ra_gate_review_time(const RaTarget *target)
{
	Interval	time = ra_read_options(target->stream_id, NULL).review_within;

	return psprintf("pg_catalog.make_interval(months => %d, days => %d, secs => " INT64_FORMAT ")",
					time.month, time.day, (int64) (time.time / USECS_PER_SEC));
}
