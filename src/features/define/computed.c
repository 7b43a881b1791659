/*
 * computed.c
 *	  Parts of entities and lookups that are expressions instead of columns.
 *
 * Entities are identified in many places, with or without a trial, and while another row is stored.
 * So an evaluation uses a slot and a trial of its own.
 */
#include "postgres.h"

#include "executor/executor.h"
#include "utils/datum.h"

#include "features/define/computed.h"
#include "features/eval/identity.h"
#include "features/eval/trial.h"

static Datum evaluate_safely(RaFeatureSet *fs, RaComputed *computed, bool *isnull);
static Datum evaluate(RaFeatureSet *fs, RaComputed *computed, bool *isnull);


Datum
ra_computed_value(RaFeatureSet *fs, RaComputed *computed, const RaRow *row, bool *isnull)
{
	TupleTableSlot *stored = fs->row;
	volatile Datum value = (Datum) 0;

	if (row == NULL)
		return evaluate_safely(fs, computed, isnull);
	fs->row = fs->econtext->ecxt_scantuple = fs->aside;
	PG_TRY();
	{
		ra_row_store(fs, row);
		value = evaluate_safely(fs, computed, isnull);
	}
	PG_FINALLY();
	{
		fs->row = fs->econtext->ecxt_scantuple = stored;
		fs->row_serial++;
	}
	PG_END_TRY();
	return value;
}

static Datum
evaluate_safely(RaFeatureSet *fs, RaComputed *computed, bool *isnull)
{
	volatile Datum value = (Datum) 0;
	RaTrial		trial;

	if (!computed->nature.may_fail)
		return evaluate(fs, computed, isnull);
	ra_trial_begin(&trial);
	PG_TRY();
	{
		value = evaluate(fs, computed, isnull);
	}
	PG_CATCH();
	{
		RaFailure	failure;

		/* in parallel mode ra_trial_failed() throws, with a message that contains none of the row's values */
		if (IsInParallelMode())
			ra_trial_failed(&failure, trial.cxt);

		/* ra_trial_caught() also ends our trial, because if it rethrows, there may be no outer trial to clean up */
		failure = ra_trial_caught(&trial);
		ra_trial_begin(&trial);
		*isnull = true;
		if (ra_failure_hook != NULL)
			ra_failure_hook(fs, &computed->expr, &failure);
	}
	PG_END_TRY();
	ra_trial_end(&trial);
	return value;
}

static Datum
evaluate(RaFeatureSet *fs, RaComputed *computed, bool *isnull)
{
	RaIdentity	caller;
	Datum		value;

	ra_evaluation_begin(&computed->expr);
	ra_become_to_evaluate(computed->owner, &computed->nature, &caller);
	value = ExecEvalExpr(computed->state, fs->econtext, isnull);
	ra_unbecome(&caller);
	ra_evaluation_end();
	return *isnull ? (Datum) 0 : datumCopy(value, computed->typbyval, computed->typlen);
}

bool
ra_columns_compute(const RaFeatureSet *fs, const RaColumns *columns, const RaExpression *expr)
{
	for (int i = 0; i < columns->n; i++)
	{
		const RaComputed *computed = ra_computed(fs, columns->attnos[i]);

		if (computed != NULL && &computed->expr == expr)
			return true;
	}
	return false;
}

Bitmapset *
ra_column_reads(const RaFeatureSet *fs, Bitmapset *attnos, AttrNumber attno)
{
	return attno > 0 ? ra_columns_read(fs, &(RaColumns) {.n = 1, .attnos = &attno}, attnos) : attnos;
}

Bitmapset *
ra_columns_read(const RaFeatureSet *fs, const RaColumns *columns, Bitmapset *attnos)
{
	for (int i = 0; i < columns->n; i++)
	{
		const RaComputed *computed = ra_computed(fs, columns->attnos[i]);

		attnos = computed != NULL ? bms_add_members(attnos, computed->columns) :
			bms_add_member(attnos, columns->attnos[i]);
	}
	return attnos;
}
