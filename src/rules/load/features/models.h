/*
 * models.h
 *	  The models of a rule set.
 *
 * Models are computed after the features and before the rules.  Their probabilities follow the
 * features in the rule set's values slot, so conditions, the predicate index (guard.c) and reasons
 * treat both alike.  A "place" is an event's position in a batch that is predicted together.
 */
#ifndef RA_MODELS_H
#define RA_MODELS_H

#include "postgres.h"

#include "core/model/model.h"
#include "features/eval/trial.h"
#include "rules/load/ruleset.h"

typedef struct RaInput
{
	char	   *text;
	ExprState  *expr;
	bool		numeric;		/* true if "expr" returns numeric, not double precision */
	bool		category;		/* true if "expr" returns no number, so that the model gets its text */
	FmgrInfo	output;			/* output function of a category's type */
} RaInput;

typedef struct RaModel
{
	RaExpression expr;			/* has the model's name in alerts; a challenger's includes its version */
	char	   *name;
	int			version;
	bool		challenger;		/* true if the model's plain name refers to another version */
	Oid			owner;			/* the role that the inputs are computed as */
	const RaCompiledModel *compiled;
	RaInput    *inputs;
	int			lookup;			/* index of the first input feature's lookup, or -1 */
	Bitmapset  *lookups;		/* lookups of all input features */
	Bitmapset  *features;		/* the features that the inputs name */
	Bitmapset  *columns;		/* the columns that the inputs read, also through references */

	/* arrays indexed by place */
	double	   *values;			/* input values, one row for each event of the batch */
	double	   *margins;
	RaFailure  *failures;		/* each event's failure; its message is NULL if there was none */
	void	   *work;
	int			timeouts;		/* number of consecutive timeouts */
} RaModel;

/* Return the model whose probability is at this index of the values slot, or NULL for a feature */
static inline RaModel *
ra_model_at(const RaRuleSet *rs, int slot)
{
	return slot >= rs->fs.nfeatures ? &rs->models[slot - rs->fs.nfeatures] : NULL;
}

/*
 * Record in *input how to convert the results of an expression of kind RA_EXPR_INPUT, and return
 * the expression to compile.  cxt must live as long as *input.
 */
extern Node *ra_input_prepare(RaInput *input, Node *parsed, MemoryContext cxt);

/* Convert a non-null result of an input's expression, depending on input->category */
extern double ra_input_number(const RaInput *input, Datum value);
extern char *ra_input_text(RaInput *input, Datum value);

/* Return the indexes of the models that a compiled expression uses */
extern Bitmapset *ra_models_used(const RaRuleSet *rs, const ExprState *expr);

/*
 * Batch prediction (predict.c), in three steps.  ra_models_take() computes an event's inputs into a
 * place, counted from 0; the row and its features must be stored, and a trial must be in progress.
 * ra_models_predict() predicts the first n places.  ra_models_store() makes one place the current
 * event.  The worker has RA_MODEL_BATCH places, and a session has one.
 */
extern void ra_models_take(RaRuleSet *rs, int place);
extern void ra_model_take(RaRuleSet *rs, RaModel *model, int place);
extern void ra_models_predict(RaRuleSet *rs, int n);
extern void ra_models_store(RaRuleSet *rs, int place);

/* Raise the error of one of these models, if any failed for the current event */
extern void ra_models_require(const RaRuleSet *rs, const Bitmapset *models);

/* A model's inputs, error message and probability for the current event */
static inline const double *
ra_model_inputs(const RaRuleSet *rs, const RaModel *model)
{
	return model->values + (Size) rs->model_place * model->compiled->ninputs;
}

static inline const char *
ra_model_error(const RaRuleSet *rs, const RaModel *model)
{
	return model->failures[rs->model_place].message;
}

static inline double
ra_model_says(const RaRuleSet *rs, const RaModel *model)
{
	return DatumGetFloat8(rs->fs.values->tts_values[rs->fs.nfeatures + (model - rs->models)]);
}

typedef struct RaContribution
{
	int			input;
	double		margin;			/* the input's contribution to the margin */
	double		share;			/* its share of all positive contributions, or 0 */
} RaContribution;

/* Return the contributions of all inputs, largest first.  The model must not have failed. */
extern RaContribution *ra_model_contributions(const RaRuleSet *rs, const RaModel *model);

#endif							/* RA_MODELS_H */
