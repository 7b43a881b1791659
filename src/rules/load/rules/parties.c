/*
 * parties.c
 *	  Makes a rule set obey what analysts have done about parties (rules/party/actions.c).
 *
 * Blocks and trust are two built-in rules, blocked_party and trusted_party, so that screens, the
 * worker, backtests and explanations treat them like any other.  An override of a limit takes the
 * place of the maximum in the limit's condition.  Each of these is added only once such an action
 * has been taken; the first one refreshes the streams.
 *
 * A column holds parties of the kind that the stream's option "parties" gives it.  Otherwise the kind
 * is the column's current or former name.  _party_columns() is the SQL counterpart.
 */
#include "postgres.h"

#include "catalog/pg_authid.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_type.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "utils/builtins.h"
#include "utils/rel.h"
#include "utils/varlena.h"

#include "rules/load/loader.h"
#include "rules/party/actions.h"

/* The IDs of the built-in rules follow those of all stored ones */
#define BLOCK_RULE_ID 2000000000
#define TRUST_RULE_ID 2000000001

/* A column that holds parties */
typedef struct Party
{
	char	   *kind;			/* the kind of party, such as card_id */
	char	   *column;			/* the column as SQL text; it may belong to a reference */
} Party;

static List *find_parties(const RaLoader *loader, const RaVersion *config, const char *action);
static bool is_readable(const char *column, const RaVersion *config);
static List *without_receivers(const List *parties);
static bool receives(const Party *party);
static List *split_parties(const char *list);
static RaRuleRow *make_rule(const List *parties, const char *standing);
static char *entity_text(const RaLoader *loader, const char *feature);


void
ra_add_party_rules(RaLoader *loader, RaVersion *config)
{
	List	   *trusted;
	RaRuleRow  *rule;

	if (config->reader != NULL)
		return;
	loader->overridden = loader->uses == NULL ? ra_action_subjects("limit", loader->snapshot) : NIL;
	loader->rs->has_passes = list_member(ra_action_subjects("pass", loader->snapshot),
										 makeString(loader->stream->name));
	loader->blocked = find_parties(loader, config, "block");
	trusted = without_receivers(find_parties(loader, config, "trust"));

	/* when only dependencies are collected, the parties' columns are needed, but not the rules */
	if (loader->uses != NULL)
	{
		loader->blocked = list_concat(loader->blocked, trusted);
		return;
	}
	if (loader->blocked != NIL)
	{
		rule = make_rule(loader->blocked, "blocked");
		rule->rule_id = BLOCK_RULE_ID;
		rule->points = 100;
		rule->severity = "high";
		rule->decision = "deny";
		rule->priority = PG_INT32_MAX;
		config->rules = lappend(list_copy(config->rules), rule);
	}
	if (trusted != NIL)
	{
		rule = make_rule(trusted, "trusted");
		rule->rule_id = TRUST_RULE_ID;
		config->rules = lappend(list_copy(config->rules), rule);
	}
}

/* Return a Party for each column whose kind of party has ever been the subject of this action, "block" or "trust" */
static List *
find_parties(const RaLoader *loader, const RaVersion *config, const char *action)
{
	List	   *kinds = ra_action_subjects(action, loader->snapshot);
	TupleDesc	desc = RelationGetDescr(loader->names.rel);
	RaOptionsRow options;
	List	   *declared;
	List	   *parties = NIL;
	ListCell   *column;
	ListCell   *kind;

	if (kinds == NIL)
		return NIL;
	options = ra_read_options(loader->stream->stream_id, loader->snapshot);
	declared = split_parties(options.parties);
	for (int i = 0; i < desc->natts; i++)
	{
		char	   *name = NameStr(TupleDescAttr(desc, i)->attname);
		Node	   *quoted = (Node *) makeString(pstrdup(quote_identifier(name)));

		if (TupleDescAttr(desc, i)->attisdropped || strcmp(name, "id") == 0)
			continue;
		foreach(kind, lcons(name, ra_read_former_names(loader->stream->name, name, loader->snapshot)))
		{
			declared = lappend(declared, quoted);
			options.party_kinds = lappend(options.party_kinds, lfirst(kind));
		}
	}
	forboth(column, declared, kind, options.party_kinds)
	{
		Party	   *party = palloc(sizeof(Party));
		bool		is_wanted = list_member(kinds, makeString(lfirst(kind))) &&
			is_readable(strVal(lfirst(column)), config);

		*party = (Party) {lfirst(kind), strVal(lfirst(column))};
		for (int i = 0; i < list_length(parties); i++)
			is_wanted &= strcmp(((Party *) list_nth(parties, i))->kind, party->kind) != 0 ||
				strcmp(((Party *) list_nth(parties, i))->column, party->column) != 0;
		if (is_wanted)
			parties = lappend(parties, party);
	}
	return parties;
}

/* Does the column belong to the stream's table, or to a reference that this version of the rules has? */
static bool
is_readable(const char *column, const RaVersion *config)
{
	List	   *names;
	ListCell   *lc;

	if (!SplitIdentifierString(pstrdup(column), '.', &names) || list_length(names) < 2)
		return true;
	foreach(lc, config->references)
	{
		if (strcmp(((RaReferenceDefinition *) lfirst(lc))->name, linitial(names)) == 0)
			return true;
	}
	return false;
}

/*
 * Return the parties without those that receive money, if a payer of the same kind exists.  Trust in a payee must
 * not exempt the strangers who pay that payee.
 */
static List *
without_receivers(const List *parties)
{
	List	   *kept = NIL;
	ListCell   *lc;
	ListCell   *other;

	foreach(lc, parties)
	{
		Party	   *party = lfirst(lc);
		bool		has_payer = false;

		foreach(other, parties)
			has_payer |= strcmp(((Party *) lfirst(other))->kind, party->kind) == 0 && !receives(lfirst(other));
		if (!has_payer || !receives(party))
			kept = lappend(kept, party);
	}
	return kept;
}

/* Does the name of the column say that it receives the money? */
static bool
receives(const Party *party)
{
	const char *names = "payee|receiver|recipient|credit|target|dest|bene|counter|(^|[^a-z])(to|dst)($|[^a-z])";

	return DatumGetBool(DirectFunctionCall2Coll(texticregexeq, C_COLLATION_OID, CStringGetTextDatum(party->column),
												CStringGetTextDatum(names)));
}

/* Split a canonical list of columns, which may be NULL, at the commas outside of quotes */
static List *
split_parties(const char *list)
{
	List	   *columns = NIL;
	bool		quoted = false;

	for (const char *start = list, *c = list; c != NULL; c = *c != '\0' ? c + 1 : NULL)
	{
		quoted ^= *c == '"';
		if (*c != '\0' && (*c != ',' || quoted))
			continue;
		columns = lappend(columns, makeString(pnstrdup(start, c - start)));
		start = *c != '\0' ? c + 2 : c;
	}
	return columns;
}

/*
 * Return a rule with no points and no decision, which fires if a party has this standing, "blocked" or "trusted".
 * One blocked party is enough, but for trust all columns of one kind must be trusted.
 */
static RaRuleRow *
make_rule(const List *parties, const char *standing)
{
	RaRuleRow  *rule = palloc(sizeof(RaRuleRow));
	StringInfoData condition;
	ListCell   *lc;

	initStringInfo(&condition);
	foreach(lc, parties)
	{
		const Party *party = lfirst(lc);
		const char *joint = condition.len > 0 ? " OR " : "";
		ListCell   *other;

		foreach(other, parties)
		{
			const Party *term = lfirst(other);

			if (term != party && (strcmp(standing, "blocked") == 0 || strcmp(term->kind, party->kind) != 0))
				continue;
			appendStringInfo(&condition, "%srisk_alert.is_%s(%s::text, %s)", joint, standing,
							 quote_literal_cstr(term->kind), term->column);
			joint = " AND ";
		}
	}
	*rule = (RaRuleRow) {
		.name = psprintf("%s_party", standing), .condition = condition.data, .severity = "low",
		.reason = psprintf("a party of the payment is %s", standing), .status = "active",
		.owner = BOOTSTRAP_SUPERUSERID, .rollout = 100, .alerts_by_default = true
	};
	return rule;
}

void
ra_link_party_rules(RaLoader *loader)
{
	RaRuleSet  *rs = loader->rs;
	ListCell   *lc;

	for (RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		rule->trusts = rule->expr.id == TRUST_RULE_ID;
		rule->is_binding |= rule->is_limit || rule->expr.id == BLOCK_RULE_ID;
		rs->reads_lists |= rule->trusts || rule->expr.id == BLOCK_RULE_ID;
	}
	rs->reads_lists |= loader->overridden != NIL && rs->has_limits;

	/* record the dependency on the parties' columns */
	foreach(lc, loader->uses != NULL ? loader->blocked : NIL)
		(void) ra_load_option(loader, "parties", ((const Party *) lfirst(lc))->column, RA_EXPR_ENTITY);
}

Node *
ra_override_maximum(RaLoader *loader, const RaRule *limit, Node *maximum, Oid owner)
{
	const char *name = limit->warns_of != NULL ? limit->warns_of : limit->expr.name;
	const char *entity = entity_text(loader, name);
	CoalesceExpr *either = makeNode(CoalesceExpr);
	Node	   *test;

	if (entity == NULL || !list_member(loader->overridden, makeString(pstrdup(name))))
		return maximum;

	/* only conditions may call overridden_maximum(), so parse a boolean test and then take the call out of it */
	test = ra_expr_parse(&loader->names,
						 psprintf("risk_alert.overridden_maximum(%s, %s, NULL, %s) IS NULL",
								  quote_literal_cstr(loader->stream->name), quote_literal_cstr(name), entity),
						 RA_EXPR_CONDITION, owner);
	either->coalescetype = NUMERICOID;
	either->args = list_make2(castNode(NullTest, test)->arg, maximum);
	either->location = -1;
	return (Node *) either;
}

/* Return the named feature's entity as an SQL list, or NULL if there is no such feature */
static char *
entity_text(const RaLoader *loader, const char *feature)
{
	for (int f = 0; f < loader->names.nfeatures; f++)
	{
		const RaFeatureRow *row = loader->drafts[f].row;
		char	   *text = NULL;
		ListCell   *lc;

		if (strcmp(row->name, feature) != 0)
			continue;
		foreach(lc, row->entity)
			text = psprintf("%s%s%s", text != NULL ? text : "", text != NULL ? ", " : "",
							quote_identifier(lfirst(lc)));

		/* the override of a limit for all rows together has one empty part */
		return row->entity_sql != NULL ? row->entity_sql : text != NULL ? text : "''::text";
	}
	return NULL;
}
