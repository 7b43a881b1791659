/*
 * lifecycle.c
 *	  The state of a payment, and what a change of its row means.
 *
 * set_lifecycle() gives a stream conditions that say which rows are drafts, paid, void or forced.
 * This file has the one function that turns them into a state, and the one table of transitions.
 * screen/payment/payment.c enforces them, and worker/score/events.c scores a draft when it is released.
 * sql/install/streams/lifecycle.sql has the same reading of the conditions in SQL.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "nodes/nodeFuncs.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/numeric.h"
#include "utils/timestamp.h"

#include "features/compute/look.h"
#include "features/define/computed.h"
#include "features/eval/identity.h"
#include "rules/score/lifecycle.h"

/* A paid row is history after this time, and once it has left the windows of all limits */
#define HISTORY_AFTER USECS_PER_DAY

/* The action for each old and new state.  An unclear state counts as paid in the new row, and as open in the old. */
static const RaAction actions[RA_PAID + 1][RA_PAID + 1] = {
	/*			  absent	 draft		void	   open		   unclear	   paid */
	[RA_ABSENT] = {RA_IGNORE, RA_IGNORE, RA_IGNORE, RA_RELEASE, RA_RELEASE, RA_RELEASE},
	[RA_DRAFT] = {RA_IGNORE, RA_IGNORE, RA_IGNORE, RA_RELEASE, RA_RELEASE, RA_RELEASE},
	[RA_VOID] = {RA_IGNORE, RA_IGNORE, RA_IGNORE, RA_RELEASE, RA_RELEASE, RA_RELEASE},
	[RA_OPEN] = {RA_END, RA_END, RA_END, RA_STAY, RA_PAY, RA_PAY},
	[RA_UNCLEAR] = {RA_END, RA_END, RA_END, RA_STAY, RA_STAY, RA_PAY},
	[RA_PAID] = {RA_END, RA_END, RA_END, RA_STAY, RA_STAY, RA_STAY}
};

static bool is_true(const RaRuleSet *rs, const RaRow *row, RaLifeCondition which, bool *isnull);
static bool gains_party(const RaRuleSet *rs, const RaRow *old, const RaRow *new);
static bool is_empty(const RaFeatureSet *fs, const RaRow *row, AttrNumber attno);
static bool leaves_entity(const RaRuleSet *rs, const RaRow *old, const RaRow *new);
static bool reads_any(const RaFeatureSet *fs, AttrNumber attno, const Bitmapset *columns);
static bool amount_rises(const RaFeatureSet *fs, const RaRow *old, const RaRow *new, AttrNumber attno);
static char *value_text(const RaFeatureSet *fs, const RaRow *row, AttrNumber attno);
static void append_value(StringInfo buf, const RaFeatureSet *fs, const RaRow *row, AttrNumber attno);
static Oid	type_of(const RaFeatureSet *fs, AttrNumber attno);


/* Return a row's state.  If several conditions are true, or one is NULL or fails, the stricter state applies. */
RaPaymentState
ra_payment_state(const RaRuleSet *rs, const RaRow *row, bool *forced)
{
	bool		isnull;

	*forced = is_true(rs, row, RA_IF_FORCED, &isnull);
	if (is_true(rs, row, RA_IF_PAID, &isnull))
		return RA_PAID;
	if (isnull)
		return RA_UNCLEAR;
	if (!*forced && is_true(rs, row, RA_IF_DRAFT, &isnull))
		return RA_DRAFT;
	return is_true(rs, row, RA_IF_VOID, &isnull) ? RA_VOID : RA_OPEN;
}

/* Evaluate a condition.  One that the stream does not have is false. */
static bool
is_true(const RaRuleSet *rs, const RaRow *row, RaLifeCondition which, bool *isnull)
{
	AttrNumber	attno = rs->lifecycle.conditions[which];

	*isnull = attno < 0;
	return attno > 0 && DatumGetBool(ra_row_value(&rs->fs, row, attno, isnull)) && !*isnull;
}

bool
ra_is_draft(const RaRuleSet *rs, const RaRow *row)
{
	bool		forced;

	return rs->lifecycle.conditions[RA_IF_DRAFT] > 0 && ra_payment_state(rs, row, &forced) == RA_DRAFT;
}

bool
ra_is_no_event(const RaRuleSet *rs, const RaRow *row)
{
	bool		forced;

	return ra_is_draft(rs, row) ||
		(!row->timed && rs->lifecycle.declared && ra_payment_state(rs, row, &forced) == RA_VOID);
}

RaTransition
ra_transition(const RaRuleSet *rs, const RaRow *old, const RaRow *new)
{
	RaTransition it = {RA_ABSENT};
	bool		was_forced = false;
	bool		stays_paid;

	if (old != NULL)
		it.from = ra_payment_state(rs, old, &was_forced);
	it.to = ra_payment_state(rs, new, &it.forced);
	it.action = actions[it.from][it.to];
	stays_paid = it.from == RA_PAID && it.to == RA_PAID;

	/* an unpaid row that stops being forced has never been judged, so treat it as having new terms */
	if (old != NULL && (it.action == RA_STAY || it.action == RA_PAY))
		it.new_terms = (was_forced && !it.forced && it.from != RA_PAID) ||
			ra_has_new_terms(rs, old, new, stays_paid);
	if (old != NULL && (it.action == RA_STAY || it.action == RA_PAY) && !stays_paid)
		it.new_inputs = rs->lifecycle.rule_columns != NULL &&
			bms_overlap(ra_changed_columns(&rs->fs, old, new), rs->lifecycle.rule_columns);
	if (it.from == RA_PAID && it.action == RA_STAY)
	{
		it.leaves_limit = leaves_entity(rs, old, new) && !ra_is_history(rs, new);
		it.loses_party = !it.new_terms && gains_party(rs, new, old) && !ra_is_history(rs, new);

		/* filling in a party only says who has been paid, so it is not refused */
		it.forced |= !it.new_terms && gains_party(rs, old, new);
	}
	return it;
}

bool
ra_has_new_terms(const RaRuleSet *rs, const RaRow *old, const RaRow *new, bool is_paid)
{
	const RaFeatureSet *fs = &rs->fs;
	const Bitmapset *changed = ra_changed_columns(fs, old, new);
	ListCell   *lc;

	if (!bms_overlap(changed, rs->lifecycle.term_columns))
		return false;
	foreach(lc, rs->lifecycle.amounts)
	{
		if (reads_any(fs, lfirst_int(lc), changed) && amount_rises(fs, old, new, lfirst_int(lc)))
			return true;
	}
	foreach(lc, is_paid && ra_is_history(rs, new) ? NIL :
			list_concat_copy(rs->lifecycle.parties, rs->lifecycle.listed))
	{
		const char *before;
		const char *after;

		if (!reads_any(fs, lfirst_int(lc), changed))
			continue;
		before = is_paid && is_empty(fs, old, lfirst_int(lc)) ? NULL : value_text(fs, old, lfirst_int(lc));
		after = value_text(fs, new, lfirst_int(lc));
		if (after == NULL || before == NULL ? !is_paid : strcmp(before, after) != 0)
			return true;
	}
	return false;
}

/* Is a party filled in, and does nothing else change that a limit reads? */
static bool
gains_party(const RaRuleSet *rs, const RaRow *old, const RaRow *new)
{
	const RaFeatureSet *fs = &rs->fs;
	const Bitmapset *changed = ra_changed_columns(fs, old, new);

	if (!bms_overlap(changed, rs->lifecycle.term_columns))
		return false;
	for (int i = 0; i < fs->ncaptured; i++)
	{
		if (bms_is_member(fs->captured[i], changed) && !is_empty(fs, old, fs->captured[i]) &&
			(bms_is_member(fs->captured[i], rs->limit_columns) || bms_is_member(fs->captured[i], rs->lifecycle.term_columns)))
			return false;
	}
	return true;
}

/* Is a value NULL, or the empty text that frameworks store in its place? */
static bool
is_empty(const RaFeatureSet *fs, const RaRow *row, AttrNumber attno)
{
	const char *text = value_text(fs, row, attno);

	return text == NULL || text[0] == '\0';
}

/* Has the row had an entity under an active limit, and does it get another or none? */
static bool
leaves_entity(const RaRuleSet *rs, const RaRow *old, const RaRow *new)
{
	const RaFeatureSet *fs = &rs->fs;
	const Bitmapset *changed = ra_changed_columns(fs, old, new);

	if (!bms_overlap(changed, rs->lifecycle.term_columns))
		return false;
	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (!rule->is_limit || !ra_rule_is_screened(rule) || rule->entity == NULL)
			continue;
		for (int i = 0; i < rule->entity->n; i++)
		{
			AttrNumber	attno = rule->entity->attnos[i];

			if (reads_any(fs, attno, changed) && !is_empty(fs, old, attno) &&
				(is_empty(fs, new, attno) ||
				 strcmp(value_text(fs, old, attno), value_text(fs, new, attno)) != 0))
				return true;
		}
	}
	return false;
}

/* Is attno one of these columns, or a computed expression that reads one of them? */
static bool
reads_any(const RaFeatureSet *fs, AttrNumber attno, const Bitmapset *columns)
{
	const RaComputed *computed = ra_computed(fs, attno);

	return computed != NULL ? bms_overlap(computed->columns, columns) : bms_is_member(attno, columns);
}

/* Does the amount move away from zero, or is that unknown?  Money out may be negative. */
static bool
amount_rises(const RaFeatureSet *fs, const RaRow *old, const RaRow *new, AttrNumber attno)
{
	const char *texts[] = {value_text(fs, old, attno), value_text(fs, new, attno)};
	Datum		amounts[2];
	int			direction;

	for (int i = 0; i < 2; i++)
	{
		if (texts[i] == NULL || type_of(fs, attno) == MONEYOID)
			return true;
		amounts[i] = DirectFunctionCall3(numeric_in, CStringGetDatum(texts[i]),
										 ObjectIdGetDatum(InvalidOid), Int32GetDatum(-1));
	}
	direction = DatumGetInt32(DirectFunctionCall2(numeric_cmp, amounts[1], amounts[0]));
	return texts[1][0] == '-' ? direction < 0 : direction > 0 && strcmp(texts[1], "0") != 0;
}

bool
ra_is_history(const RaRuleSet *rs, const RaRow *row)
{
	int64		time;

	if (!ra_row_time(&rs->fs, row, &time) || time > GetCurrentTimestamp() - HISTORY_AFTER)
		return false;
	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (ra_limit_has_window(rule) && ra_rule_is_screened(rule) &&
			!ra_has_left_window(rule, row, time))
			return false;
	}
	return true;
}

bool
ra_has_left_window(const RaRule *limit, const RaRow *row, int64 time)
{
	return limit->limit.feature != NULL && ra_limit_has_window(limit) &&
		time <= ra_present_lower(limit->limit.feature, row);
}

Datum
ra_terms_digest(const RaRuleSet *rs, const RaRow *row, RaTermsKind kind)
{
	const RaLifecycle *life = &rs->lifecycle;
	bool		has_amount = kind != RA_TERMS_OF_PARTIES || life->joins_amount;
	uint64		left_out = kind == RA_TERMS_OF_ROW ? 0 :
		kind == RA_TERMS_OF_ATTEMPT ? life->generated_keys : PG_UINT64_MAX;
	StringInfoData buf;
	ListCell   *lc;

	initStringInfo(&buf);
	foreach(lc, has_amount ? list_concat_copy(life->parties, life->amounts) : life->parties)
		append_value(&buf, &rs->fs, row, lfirst_int(lc));

	for (int k = 0; k < rs->fs.key.n; k++)
	{
		if ((left_out >> k & 1) == 0)
			append_value(&buf, &rs->fs, row, rs->fs.key.attnos[k]);
	}
	return DirectFunctionCall1(sha256_bytea, PointerGetDatum(cstring_to_text_with_len(buf.data, buf.len)));
}

char *
ra_rule_with_inputs(const RaRuleSet *rs, const RaRule *rule, const RaRow *row)
{
	Bitmapset  *columns = bms_del_member(bms_difference(rule->columns, rs->lifecycle.columns), rs->fs.time_attno);
	StringInfoData buf;

	initStringInfo(&buf);
	appendStringInfo(&buf, "%s ", rule->expr.name);
	for (int attno = -1; (attno = bms_next_member(columns, attno)) >= 0;)
		append_value(&buf, &rs->fs, row, (AttrNumber) attno);
	return buf.data;
}

bool
ra_any_number_rises(const RaFeatureSet *fs, const RaRow *old, const RaRow *new, const Bitmapset *columns)
{
	for (int attno = -1; (attno = bms_next_member(columns, attno)) >= 0;)
	{
		Oid			type = type_of(fs, (AttrNumber) attno);

		if ((type == INT2OID || type == INT4OID || type == INT8OID || type == NUMERICOID || type == FLOAT4OID ||
			 type == FLOAT8OID || type == MONEYOID) && amount_rises(fs, old, new, (AttrNumber) attno))
			return true;
	}
	return false;
}

bool
ra_payment_rises(const RaRuleSet *rs, const RaRow *old, const RaRow *new)
{
	Bitmapset  *changed = bms_intersect(ra_changed_columns(&rs->fs, old, new), rs->active_columns);

	if (rs->amount != 0)
		return reads_any(&rs->fs, rs->amount, changed) && amount_rises(&rs->fs, old, new, rs->amount);
	for (int k = 0; k < rs->fs.key.n; k++)
		changed = bms_del_member(changed, rs->fs.key.attnos[k]);
	return ra_any_number_rises(&rs->fs, old, new, changed);
}

bool
ra_rises_under_limit(const RaRuleSet *rs, const RaRule *limit, const RaRow *old, const RaRow *new)
{
	Bitmapset  *changed = bms_intersect(ra_changed_columns(&rs->fs, old, new), limit->limit.amount_columns);
	ListCell   *lc;

	foreach(lc, rs->lifecycle.amounts)
	{
		if (reads_any(&rs->fs, lfirst_int(lc), changed) && amount_rises(&rs->fs, old, new, lfirst_int(lc)))
			return true;
	}
	return false;
}

/* Append a value with its length in front, so that adjacent values cannot run together */
static void
append_value(StringInfo buf, const RaFeatureSet *fs, const RaRow *row, AttrNumber attno)
{
	const char *text = value_text(fs, row, attno);

	appendStringInfo(buf, "%d:%s", text != NULL ? (int) strlen(text) : -1, text != NULL ? text : "");
}

/* Return a column or expression as text, or NULL */
static char *
value_text(const RaFeatureSet *fs, const RaRow *row, AttrNumber attno)
{
	bool		isnull;
	Datum		value = ra_row_value(fs, row, attno, &isnull);

	return isnull ? NULL : ra_term_text(value, type_of(fs, attno));
}

bool
ra_is_plain_type(Oid type)
{
	return type == INT4OID || type == INT8OID || type == TEXTOID || type == VARCHAROID ||
		type == UUIDOID || type == INETOID;
}

char *
ra_term_text(Datum value, Oid type)
{
	Oid			output;
	bool		varlena;
	char	   *text;
	int			level;

	if (type == NUMERICOID)
		return numeric_normalize(DatumGetNumeric(value));
	level = ra_is_plain_type(type) ? -1 : ra_settings_enter();
	getTypeOutputInfo(type, &output, &varlena);
	text = OidOutputFunctionCall(output, value);
	ra_settings_leave(level);
	return text;
}

/* Return the base type of a column or expression */
static Oid
type_of(const RaFeatureSet *fs, AttrNumber attno)
{
	const RaComputed *computed = ra_computed(fs, attno);

	return getBaseType(computed != NULL ? exprType(computed->parsed) :
					   TupleDescAttr(fs->row->tts_tupleDescriptor, attno - 1)->atttypid);
}
