/*
 * models.c
 *	  Loads the models of a rule set.
 *
 * A broken model disables only the rules that use it.
 */
#include "postgres.h"

#include "access/sysattr.h"
#include "catalog/pg_type.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"

#include "features/eval/identity.h"
#include "models/file.h"
#include "models/shared.h"
#include "rules/load/features/models.h"
#include "rules/load/loader.h"
#include "rules/score/score.h"

typedef struct Draft
{
	RaLoader   *loader;
	const RaModelRow *row;
	RaModel    *model;
} Draft;

static void load_model(void *arg);
static char *read_file(void *arg);
static void load_input(RaLoader *loader, RaModel *model, const char *text, RaInput *input);

void
ra_load_models(RaLoader *loader, List *rows)
{
	RaRuleSet  *rs = loader->rs;
	ListCell   *lc;

	rs->models = MemoryContextAlloc(rs->fs.cxt, list_length(rows) * sizeof(RaModel));
	foreach(lc, rows)
	{
		const RaModelRow *row = lfirst(lc);
		RaFeatureName *name = ra_names_add_model(&loader->names, row);
		RaModel    *model = &rs->models[rs->nmodels];
		char	   *shown = name != NULL ? row->name : psprintf("%s@%d", row->name, row->version);
		char	   *error;

		/* the time budget treats a model as a feature with a negative ID */
		*model = (RaModel) {
			.expr = {true, -row->model_id, MemoryContextStrdup(rs->fs.cxt, shown),
					 .advisory = name == NULL},
			.name = MemoryContextStrdup(rs->fs.cxt, row->name),
			.version = row->version,
			.challenger = name == NULL,
			.lookup = -1
		};
		error = ra_load_object(loader, row->owner, true, load_model, &(Draft) {loader, row, model});
		if (name != NULL)
		{
			name->error = error;
			name->slot = error == NULL ? rs->fs.nfeatures + rs->nmodels : -1;
		}
		if (error != NULL)
			ra_add_problem(rs, "model", shown, error, ra_attempt_errcode(), ra_attempt_hint());
		else
			rs->nmodels++;
	}
	rs->nature.may_fail |= rs->nmodels > 0;
}

/* Load one model; a callback of ra_load_object() */
static void
load_model(void *arg)
{
	const Draft *draft = arg;
	RaModel    *model = draft->model;
	const RaFeatureSet *fs = &draft->loader->rs->fs;
	Size		places = ra_budget_in_worker() ? RA_MODEL_BATCH : 1;
	Size		n = list_length(draft->row->inputs);
	ListCell   *lc;

	model->compiled = ra_model_use(draft->row->digest, fs->cxt, read_file, arg);
	if (model->compiled->ninputs != n)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_OBJECT_DEFINITION),
				 errmsg("the model has %u inputs, not %zu", model->compiled->ninputs, n)));
	model->inputs = MemoryContextAlloc(fs->cxt, n * sizeof(RaInput));
	model->values = MemoryContextAllocZero(fs->cxt, places * n * sizeof(double));
	model->margins = MemoryContextAllocZero(fs->cxt, places * sizeof(double));
	model->failures = MemoryContextAllocZero(fs->cxt, places * sizeof(RaFailure));
	if (places > 1)
		model->work = MemoryContextAlloc(fs->cxt, ra_model_work_size(model->compiled));

	ra_loading_begin();
	foreach(lc, draft->row->inputs)
	{
		int			i = foreach_current_index(lc);

		load_input(draft->loader, model, lfirst(lc), &model->inputs[i]);
		ra_model_check_type(model->compiled, i, model->inputs[i].category, lfirst(lc));
	}
	model->owner = ra_stored_role(&draft->loader->stored);
}

/* Return the content of the model's stored file; a callback of ra_model_use() */
static char *
read_file(void *arg)
{
	const Draft *draft = arg;
	char	   *content = ra_read_model_file(draft->loader->rs->fs.stream_id, draft->row->digest,
											 draft->loader->snapshot);

	if (content == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("the file of version %d is missing", draft->row->version)));
	return content;
}

/* Compile one input of a model, and record the columns, features and lookups that it reads */
static void
load_input(RaLoader *loader, RaModel *model, const char *text, RaInput *input)
{
	RaRuleSet  *rs = loader->rs;
	Node	   *expr = ra_expr_parse(&loader->names, text, RA_EXPR_INPUT, loader->stored.owner);
	Bitmapset  *columns = ra_columns_behind(&rs->fs, expr, NULL);
	MemoryContext old;

	loader->captured = ra_expr_columns(expr, loader->captured);
	if (loader->uses != NULL)
	{
		loader->uses->columns = ra_expr_columns(expr, loader->uses->columns);
		loader->uses->exprs = lappend(loader->uses->exprs, expr);
	}
	if (model->lookup < 0)
		model->lookup = ra_first_lookup(loader, expr);

	expr = ra_input_prepare(input, expr, rs->fs.cxt);

	/* the text of a date, for example, depends on DateStyle */
	if (input->category && input->output.fn_oid != F_TEXTOUT &&
		input->output.fn_oid != F_VARCHAROUT && input->output.fn_oid != F_BPCHAROUT &&
		input->output.fn_oid != F_ENUM_OUT)
		rs->nature.by_settings = true;
	input->text = MemoryContextStrdup(rs->fs.cxt, text);
	input->expr = ra_compile(loader, expr, &rs->nature);
	ra_add_lookups(rs, input->expr, &model->lookups);

	old = MemoryContextSwitchTo(rs->fs.cxt);
	model->features = bms_join(model->features, ra_features_used(rs, input->expr));
	model->columns = bms_add_members(model->columns, columns);
	MemoryContextSwitchTo(old);
}

Node *
ra_input_prepare(RaInput *input, Node *parsed, MemoryContext cxt)
{
	input->category = exprType(parsed) != FLOAT8OID;
	if (input->category)
	{
		Oid			function;
		bool		varlena;

		getTypeOutputInfo(exprType(parsed), &function, &varlena);
		fmgr_info_cxt(function, &input->output, cxt);
	}

	/* strip the cast from numeric to float8, which converts through text and costs more than the model itself */
	input->numeric = IsA(parsed, FuncExpr) && ((FuncExpr *) parsed)->funcid == F_FLOAT8_NUMERIC;
	return input->numeric ? linitial(((FuncExpr *) parsed)->args) : parsed;
}

Bitmapset *
ra_models_used(const RaRuleSet *rs, const ExprState *expr)
{
	Bitmapset  *used = NULL;
	Bitmapset  *models = NULL;

	pull_varattnos((Node *) expr->expr, OUTER_VAR, &used);
	for (int m = 0; m < rs->nmodels; m++)
		if (bms_is_member(rs->fs.nfeatures + m + 1 - FirstLowInvalidHeapAttributeNumber, used))
			models = bms_add_member(models, m);
	bms_free(used);
	return models;
}

void
ra_link_models(RaRuleSet *rs)
{
	Bitmapset  *graded = NULL;

	for (RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		for (int m = -1; (m = bms_next_member(rule->models, m)) >= 0;)
		{
			if (strcmp(rs->models[m].name, rule->expr.name) != 0)
				continue;
			rule->graded = rule->explained = &rs->models[m];
			if (rule->status == RA_RULE_ACTIVE && ra_rule_accuses(rule))
				graded = bms_add_member(graded, m);
		}
	}

	/* a rule that uses one model reports the contributing inputs, unless the rule named after the model does so */
	for (RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		int			m;

		if (bms_get_singleton_member(rule->models, &m) && !bms_is_member(m, graded))
			rule->explained = &rs->models[m];
	}
}
