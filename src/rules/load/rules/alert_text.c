/*
 * alert_text.c
 *	  Compiles the expressions in a rule's entity and reason.
 *
 * These expressions only describe an alert, so each is loaded separately from the condition.  An
 * expression that cannot be loaded is reported as a problem, and the rule works without it: its value
 * is NULL, as it is for a row on which the expression fails.
 */
#include "postgres.h"

#include "nodes/nodeFuncs.h"
#include "utils/lsyscache.h"

#include "features/define/computed.h"
#include "features/eval/identity.h"
#include "rules/check/entity.h"
#include "rules/load/loader.h"
#include "rules/load/rules/limits.h"

/* The argument of load_entity() and load_reason_part() */
typedef struct Loading
{
	RaLoader   *loader;
	RaRule	   *rule;
	Oid			owner;
	bool		runs;			/* true if the rule's status is shadow or active */
	const char *entity;			/* SQL text of the rule's entity, or NULL */
	RaReasonPart *part;			/* the part of the reason that is being loaded */
} Loading;

static void attempt(Loading *loading, void (*step) (void *arg), const char *kind);
static void load_entity(void *arg);
static void load_reason_part(void *arg);
static void note_uses(const Loading *loading, Node *expr);


void
ra_load_alert_text(RaLoader *loader, RaRule *rule, const char *entity, Oid owner, bool runs)
{
	Loading		loading = {loader, rule, owner, runs, entity};

	if (entity != NULL)
		attempt(&loading, load_entity, "entity of rule");
	for (int p = 0; p < rule->nreason; p++)
	{
		loading.part = &rule->reason[p];
		if (loading.part->source != NULL)
			attempt(&loading, load_reason_part, "reason of rule");
	}
}

/*
 * Run a loading step, and record a failure as a problem.  A rule that is being changed is loaded twice, with its
 * new and its former condition, but the problem is recorded only once.
 */
static void
attempt(Loading *loading, void (*step) (void *arg), const char *kind)
{
	char	   *error = ra_load_object(loading->loader, loading->owner,
									   loading->rule->status != RA_RULE_RETIRED, step, loading);

	if (error != NULL && !loading->rule->former)
		ra_add_problem(loading->loader->rs, kind, loading->rule->expr.name, error,
					   ra_attempt_errcode(), ra_attempt_hint());
}

/* Compile the rule's entity; a callback of ra_load_object() */
static void
load_entity(void *arg)
{
	const Loading *loading = arg;
	RaLoader   *loader = loading->loader;
	RaRule	   *rule = loading->rule;
	List	   *parts = ra_entity_stored(&loader->names, NIL, loading->entity, loading->owner);
	RaColumns	columns;
	ListCell   *lc;

	foreach(lc, parts)
	{
		ra_check_entity_type(ra_entity_label(&loader->names, lfirst(lc)), exprType(lfirst(lc)));
		note_uses(loading, lfirst(lc));
	}
	if (!loading->runs)
		return;
	columns = ra_load_columns(loader, list_length(parts),
							  ra_load_parts_of(loader, &rule->expr, loading->owner, parts));
	rule->entity = rule->rollout_entity = ra_keep_entity(loader->rs, &columns, columns.names);
}

/* Compile one expression of the rule's reason; a callback of ra_load_object() */
static void
load_reason_part(void *arg)
{
	const Loading *loading = arg;
	RaLoader   *loader = loading->loader;
	RaReasonPart *part = loading->part;
	Node	   *expr = ra_expr_parse(&loader->names, part->source, RA_EXPR_REASON, loading->owner);
	Oid			output;
	bool		varlena;

	ra_override_in_reason(loader, loading->rule, expr, loading->owner);
	note_uses(loading, expr);
	getTypeOutputInfo(exprType(expr), &output, &varlena);
	fmgr_info_cxt(output, &part->output, loader->rs->fs.cxt);

	/* rs->nature.by_settings stays as it is, since fixed settings are applied whenever a reason is written */
	part->computed = ra_compile_computed(loader, &loading->rule->expr, loading->owner, expr);
}

/* Capture the columns that an expression reads, and note what it depends on */
static void
note_uses(const Loading *loading, Node *expr)
{
	RaLoader   *loader = loading->loader;

	(void) ra_use_references(&loader->rs->fs, expr, true);
	if (loading->runs)
		loader->captured = ra_expr_columns(expr, loader->captured);
	if (loader->uses == NULL)
		return;
	loader->uses->columns = ra_expr_columns(expr, loader->uses->columns);
	loader->uses->exprs = lappend(loader->uses->exprs, expr);
}
