/*
 * lifecycle.c
 *	  Loads a stream's life cycle: the conditions that give a row's state, and a payment's terms.
 *
 * rules/score/lifecycle.c describes how the state and the terms affect scoring.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "nodes/nodeFuncs.h"
#include "parser/parse_coerce.h"
#include "rewrite/rewriteHandler.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "features/define/calendar.h"
#include "features/define/computed.h"
#include "features/define/currency.h"
#include "features/reference/reference.h"
#include "rules/load/loader.h"
#include "rules/load/rules/limits.h"
#include "rules/score/score.h"

const char *const ra_life_conditions[RA_LIFE_CONDITIONS] = {"draft", "paid", "void", "forced"};

static void link_rules(RaRuleSet *rs, const Bitmapset *state);
static List *detail_columns(const RaLoader *loader);
static bool has_empty_default(Relation rel, Form_pg_attribute att);
static List *listed_columns(const RaRuleSet *rs, const List *conditions);
static List *default_parties(const RaRuleSet *rs);
static List *checked_columns(const RaRuleSet *rs);
static List *joined_parties(const RaRuleSet *rs);
static List *default_amounts(const RaRuleSet *rs, const List *parties);
static List *column_list(const RaRuleSet *rs, const Bitmapset *columns);
static Bitmapset *add_columns(const RaFeatureSet *fs, Bitmapset *columns, const List *attnos);
static char *unless_draft(const char *condition, const char *draft);


RaFeatureRow *
ra_without_drafts(const RaLoader *loader, RaFeatureRow *row)
{
	const char *draft = loader->options.lifecycle[RA_IF_DRAFT];
	const char *paid = loader->options.lifecycle[RA_IF_PAID];
	const char *forced = loader->options.lifecycle[RA_IF_FORCED];
	RaFeatureRow *copy;

	/* a source's features are loaded with the source's own options */
	if (draft == NULL || row->source_id != 0)
		return row;

	/* paid and forced take precedence over draft, as in ra_payment_state() and _state_conditions() */
	draft = psprintf("(%s) AND NOT (%s) AND (%s) IS NOT TRUE", draft, paid != NULL ? paid : "false",
					 forced != NULL ? forced : "false");
	copy = memcpy(palloc(sizeof(RaFeatureRow)), row, sizeof(RaFeatureRow));
	copy->filter = unless_draft(row->filter, draft);
	if (row->since != NULL && ra_calendar_zone_name(row->since) == NULL &&
		!ra_is_calendar_call(row->since))
		copy->since = unless_draft(row->since, draft);
	return copy;
}

/* Return a condition that is also false for drafts.  "condition" may be NULL. */
static char *
unless_draft(const char *condition, const char *draft)
{
	return condition == NULL ? psprintf("(%s) IS NOT TRUE", draft) :
		psprintf("(%s) IS NOT TRUE AND (%s)", draft, condition);
}

void
ra_load_lifecycle(RaLoader *loader)
{
	RaRuleSet  *rs = loader->rs;
	RaLifecycle *life = &rs->lifecycle;
	TupleDesc	desc = RelationGetDescr(loader->names.rel);
	Form_pg_attribute currency_column = ra_currency_column(desc, NameStr(rs->fs.currency));
	List	   *conditions = NIL;
	List	   *parties = NIL;
	List	   *currency = NIL;
	MemoryContext caller;
	ListCell   *lc;

	/* without a life cycle, parties and a declared currency are loaded only as dependencies */
	if (loader->options.has_lifecycle || loader->uses != NULL)
		parties = ra_load_option(loader, "parties", loader->options.parties, RA_EXPR_ENTITY);
	if (currency_column != NULL && !currency_column->attgenerated &&
		(loader->options.has_lifecycle ||
		 (loader->uses != NULL && loader->options.currency != NULL)))
		currency = ra_load_option(loader, "currency",
								  quote_identifier(NameStr(currency_column->attname)),
								  RA_EXPR_ENTITY);
	if (!loader->options.has_lifecycle)
		return;
	life->declared = true;
	for (int i = 0; i < RA_LIFE_CONDITIONS; i++)
	{
		const char *text = loader->options.lifecycle[i];
		List	   *loaded = ra_load_option(loader, ra_life_conditions[i], text, RA_EXPR_FILTER);

		life->conditions[i] = (AttrNumber) (loaded != NIL ? linitial_int(loaded) : text != NULL ? -1 : 0);
		conditions = list_concat(conditions, loaded);
	}

	caller = MemoryContextSwitchTo(rs->fs.cxt);
	life->parties = parties != NIL ? list_copy(parties) : default_parties(rs);
	life->parties = list_concat_unique_int(life->parties, checked_columns(rs));
	life->parties = list_concat_unique_int(life->parties, currency);
	if (parties == NIL)
		life->listed = list_difference_int(listed_columns(rs, conditions), life->parties);
	life->amounts = rs->amount != 0 ? list_make1_int(rs->amount) : default_amounts(rs, life->parties);
	life->term_columns = add_columns(&rs->fs, add_columns(&rs->fs, NULL, life->amounts), life->parties);
	life->columns = add_columns(&rs->fs, bms_copy(life->term_columns), conditions);
	if (loader->options.parties == NULL && rs->has_reviews)
		life->details = detail_columns(loader);
	if (rs->has_reviews)
		life->joined = joined_parties(rs);
	life->term_columns = add_columns(&rs->fs, life->term_columns, life->listed);
	life->columns = add_columns(&rs->fs, life->columns, life->listed);
	link_rules(rs, add_columns(&rs->fs, NULL, conditions));
	MemoryContextSwitchTo(caller);

	life->joins_terms = life->joins_amount = rs->amount >= RA_FIRST_COMPUTED &&
		ra_sole_references(ra_computed(&rs->fs, rs->amount)->parsed) != 0;
	foreach(lc, parties)
		life->joins_terms |= lfirst_int(lc) >= RA_FIRST_COMPUTED;

	for (int k = 0; k < rs->fs.key.n; k++)
	{
		Form_pg_attribute att = TupleDescAttr(desc, rs->fs.key.attnos[k] - 1);

		/* _chosen_key() in held.sql makes the same choice */
		if ((att->atthasdef && !att->attgenerated) || att->attidentity || att->attnum == rs->fs.time_attno)
			life->generated_keys |= UINT64CONST(1) << k;
	}
}

/* Find out what the active rules mean for later changes of a row, and for its payout.  "state" has the conditions' columns. */
static void
link_rules(RaRuleSet *rs, const Bitmapset *state)
{
	RaLifecycle *life = &rs->lifecycle;
	Bitmapset  *ignored = bms_union(state, rs->late_columns);

	life->payout_columns = bms_copy(life->columns);
	life->checks_payout = rs->has_reviews;
	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		Bitmapset  *inputs = NULL;
		Bitmapset  *features = NULL;

		if (ra_rule_weight(rule) == 0 && !(ra_rule_is_screened(rule) && rule->decides))
			continue;
		life->joins_limits |= ra_limit_is_joined(rs, rule, PG_UINT32_MAX);
		if (rule->is_limit)
			continue;

		/* states and outcomes change all the time, so they matter only if the condition itself names them */
		ra_add_rule_inputs(rs, rule, &inputs, &features);
		inputs = bms_add_members(bms_del_members(inputs, ignored), rule->columns);
		life->rule_columns = bms_add_members(life->rule_columns, inputs);
		if (!ra_rule_checks_payout(rule))
			continue;
		life->payout_columns = bms_add_members(life->payout_columns, inputs);
		life->checks_payout |= rule->points > 0 || ra_rule_finds_hits(rule) || (rule->decides && rule->decision == RA_DENY);
	}
}

/*
 * Return the columns that may say who is paid, in a stream that does not declare its parties: all
 * but the terms, the key, times, flags, states, outcomes, and columns that the table fills in.
 */
static List *
detail_columns(const RaLoader *loader)
{
	const RaRuleSet *rs = loader->rs;
	TupleDesc	desc = RelationGetDescr(loader->names.rel);
	Bitmapset  *known = bms_union(rs->late_columns, rs->lifecycle.columns);
	List	   *details = NIL;

	for (int k = 0; k < rs->fs.key.n; k++)
		known = bms_add_member(known, rs->fs.key.attnos[k]);
	for (int i = 0; i < desc->natts; i++)
	{
		Form_pg_attribute att = TupleDescAttr(desc, i);
		TYPCATEGORY category = att->attisdropped ? TYPCATEGORY_INVALID : TypeCategory(att->atttypid);
		RaDetail	detail;

		if (att->attisdropped || att->attidentity || bms_is_member(att->attnum, known) ||
			category == TYPCATEGORY_DATETIME || category == TYPCATEGORY_BOOLEAN)
			continue;
		detail.name = pstrdup(NameStr(att->attname));
		detail.blank = category == TYPCATEGORY_STRING ? "" : category == TYPCATEGORY_NUMERIC ? "0" : NULL;
		detail.is_listed = list_member_int(rs->lifecycle.listed, att->attnum);
		if (!att->attgenerated && (!att->atthasdef || detail.is_listed ||
								   (category == TYPCATEGORY_STRING &&
									has_empty_default(loader->names.rel, att))))
			details = lappend(details, memcpy(palloc(sizeof(detail)), &detail, sizeof(detail)));
	}
	return details;
}

/* Is the default of a text column ''?  Then it is the application that fills the column in. */
static bool
has_empty_default(Relation rel, Form_pg_attribute att)
{
	Const	   *value = (Const *) strip_implicit_coercions(build_column_default(rel, att->attnum));

	return IsA(value, Const) && (value->constisnull ||
								 (value->constlen == -1 &&
								  VARSIZE_ANY_EXHDR(DatumGetPointer(value->constvalue)) == 0));
}

/* Return the columns that active rules look up in lists, except states and outcomes */
static List *
listed_columns(const RaRuleSet *rs, const List *conditions)
{
	Bitmapset  *columns = NULL;

	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (ra_rule_is_screened(rule))
			columns = bms_add_members(columns, rule->listed_columns);
	}
	columns = bms_del_members(columns, add_columns(&rs->fs, bms_copy(rs->late_columns), conditions));
	return column_list(rs, columns);
}

/* Return the stream's entity, or else the columns that the entities of the active rules read */
static List *
default_parties(const RaRuleSet *rs)
{
	Bitmapset  *columns = rs->entity != NULL ? ra_columns_read(&rs->fs, rs->entity, NULL) : NULL;

	for (const RaRule *rule = rs->rules; rs->entity == NULL && rule < rs->rules + rs->nrules; rule++)
	{
		if (ra_rule_is_screened(rule) && rule->entity != NULL)
			columns = ra_columns_read(&rs->fs, rule->entity, columns);
	}
	return column_list(rs, columns);
}

/* Return the columns that are always parties: the entities of limits, and what is checked against lists of names */
static List *
checked_columns(const RaRuleSet *rs)
{
	Bitmapset  *columns = NULL;

	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (!ra_rule_is_screened(rule))
			continue;
		if (rule->is_limit && rule->entity != NULL)
			columns = ra_columns_read(&rs->fs, rule->entity, columns);
		for (int r = 0; r < rs->fs.nreferences; r++)
		{
			if ((rule->hit_references & (1U << r)) != 0)
				columns = ra_columns_behind(&rs->fs, (Node *) rs->fs.references[r].inputs, columns);
		}
	}
	return column_list(rs, columns);
}

/*
 * Return the parties, and the parts of the limits' entities, that read a referenced table.  Those
 * that read the event time are left out, since a retry has another.
 */
static List *
joined_parties(const RaRuleSet *rs)
{
	List	   *parts = list_copy(rs->lifecycle.parties);
	List	   *joined = NIL;
	ListCell   *lc;

	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (!rule->is_limit || !ra_rule_is_screened(rule) || rule->entity == NULL)
			continue;
		for (int i = 0; i < rule->entity->n; i++)
			parts = list_append_unique_int(parts, rule->entity->attnos[i]);
	}
	foreach(lc, parts)
	{
		const RaComputed *part = ra_computed(&rs->fs, (AttrNumber) lfirst_int(lc));

		if (part != NULL && ra_reference_params(part->parsed, NIL) != NIL &&
			!bms_is_member(rs->fs.time_attno, ra_expr_columns(part->parsed, NULL)))
			joined = lappend_int(joined, lfirst_int(lc));
	}
	return joined;
}

/* Return the columns as a list, without the event time */
static List *
column_list(const RaRuleSet *rs, const Bitmapset *columns)
{
	List	   *attnos = NIL;

	for (int attno = -1; (attno = bms_next_member(columns, attno)) >= 0;)
		attnos = attno != rs->fs.time_attno ? lappend_int(attnos, attno) : attnos;
	return attnos;
}

/* Return the numeric columns that active rules read, except the key and the parties */
static List *
default_amounts(const RaRuleSet *rs, const List *parties)
{
	List	   *amounts = NIL;

	for (int attno = -1; (attno = bms_next_member(rs->active_columns, attno)) >= 0;)
	{
		if (TypeCategory(get_atttype(rs->fs.relid, (AttrNumber) attno)) == TYPCATEGORY_NUMERIC)
			amounts = lappend_int(amounts, attno);
	}
	for (int k = 0; k < rs->fs.key.n; k++)
		amounts = list_delete_int(amounts, rs->fs.key.attnos[k]);
	return list_difference_int(amounts, parties);
}

/* Add to "columns" the table's columns that are read by "attnos", a list of column or expression numbers */
static Bitmapset *
add_columns(const RaFeatureSet *fs, Bitmapset *columns, const List *attnos)
{
	ListCell   *lc;

	foreach(lc, attnos)
		columns = ra_column_reads(fs, columns, (AttrNumber) lfirst_int(lc));
	return columns;
}
