/*
 * label.c
 *	  Keeps rules and features from seeing a label before it was known.
 *
 * A label may combine columns that are filled in late with columns that are known at once, as in
 * "chargeback AND amount > 100".  Only the late ones are hidden.  The event time and the key are
 * never late.  A NOT NULL column without a default is not late either, unless it is boolean or no
 * other column of the label could be late.  These two exceptions exist because an ORM such as
 * Django supplies defaults without declaring them in the table.
 */
#include "postgres.h"

#include "access/sysattr.h"
#include "access/table.h"
#include "catalog/pg_type.h"
#include "optimizer/optimizer.h"
#include "rewrite/rewriteHandler.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "backtest/replay/label.h"
#include "features/reference/reference.h"
#include "rules/parse/expr.h"

static void warn_of_valid_from(const RaFeatureSet *fs, List *params);
static int64 delay_in_microseconds(const Interval *delay);
static Bitmapset *sources_of(Relation rel, AttrNumber attno);
static Bitmapset *late_columns(Relation rel, const Bitmapset *candidates);
static Bitmapset *add_generated(Relation rel, Bitmapset *columns);
static void warn_of_leaks(const RaHistory *history, const Bitmapset *late);
static void warn_of_visible(const RaHistory *history, Relation rel, const Bitmapset *columns);
static void warn_of_guesses(const RaHistory *history, Relation rel);


void
ra_label_apply(RaHistory *history, Node *label, const Interval *delay)
{
	const RaFeatureSet *fs = &history->rs->fs;
	Relation	rel = table_open(fs->relid, AccessShareLock);
	const Bitmapset *columns = ra_expr_columns(label, NULL);
	List	   *params = ra_reference_params(label, NIL);
	Bitmapset  *candidates = NULL;
	Bitmapset  *late;

	warn_of_valid_from(fs, params);
	for (int attno = -1; (attno = bms_next_member(columns, attno)) >= 0;)
		candidates = bms_add_members(candidates, sources_of(rel, attno));
	candidates = bms_del_member(candidates, fs->time_attno);
	for (int k = 0; k < fs->key.n; k++)
		candidates = bms_del_member(candidates, fs->key.attnos[k]);
	late = late_columns(rel, candidates);
	history->label_columns = add_generated(rel, bms_copy(late));

	if (delay == NULL)
		warn_of_leaks(history, history->label_columns);
	else
	{
		history->delay = delay_in_microseconds(delay);
		history->late = ra_hidden_columns(fs, late);
		warn_of_guesses(history, rel);
		warn_of_visible(history, rel, bms_difference(bms_union(candidates, history->label_columns),
													 history->late.columns));
		if (bms_is_empty(candidates))
			ereport(WARNING,
					(errmsg("label_delay has no effect on this label"),
					 params == NIL ?
					 errdetail("The label reads no column besides the key and the event time.") :
					 errdetail("It hides columns of the stream's table, not those of references."),
					 params == NIL ? 0 :
					 errhint("Let rules read the table of labels as a source, or through a second "
							 "reference with valid_from.")));
	}
	table_close(rel, NoLock);
}

/*
 * Warn if the label reads a reference that has valid_from.  Such a reference does not see rows that are later than the
 * event, and so misses chargebacks.
 */
static void
warn_of_valid_from(const RaFeatureSet *fs, List *params)
{
	uint32		read = 0;
	ListCell   *lc;

	foreach(lc, params)
		read |= 1U << ra_paramid_reference(lfirst_node(Param, lc)->paramid);
	for (int r = 0; r < fs->nreferences; r++)
	{
		if ((read & (1U << r)) != 0 && fs->references[r].time_attno != 0)
			ereport(WARNING,
					(errmsg("the label reads reference \"%s\", which has valid_from",
							fs->references[r].name),
					 errdetail("It does not see rows that are later than the event, as "
							   "chargebacks are."),
					 errhint("For such a label, create a second reference without valid_from.")));
	}
}

static int64
delay_in_microseconds(const Interval *interval)
{
	double		delay = (double) interval->time +
		((double) interval->month * DAYS_PER_MONTH + interval->day) * USECS_PER_DAY;

	if (delay <= 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("label_delay must be longer than nothing")));
	return (int64) Min(delay, (double) RA_DELAY_MAX);
}

/* Return the columns from which a generated column is computed, or else the column itself */
static Bitmapset *
sources_of(Relation rel, AttrNumber attno)
{
	Bitmapset  *used = NULL;
	Bitmapset  *sources = NULL;

	if (!TupleDescAttr(RelationGetDescr(rel), attno - 1)->attgenerated)
		return bms_make_singleton(attno);
	pull_varattnos(build_column_default(rel, attno), 1, &used);
	for (int i = -1; (i = bms_next_member(used, i)) >= 0;)
	{
		if (i + FirstLowInvalidHeapAttributeNumber > 0)
			sources = bms_add_member(sources, i + FirstLowInvalidHeapAttributeNumber);
	}
	return sources;
}

/* Return those of the candidates that may have been filled in after the row was stored */
static Bitmapset *
late_columns(Relation rel, const Bitmapset *candidates)
{
	Bitmapset  *late = NULL;

	for (int attno = -1; (attno = bms_next_member(candidates, attno)) >= 0;)
	{
		Form_pg_attribute att = TupleDescAttr(RelationGetDescr(rel), attno - 1);

		if (!att->attnotnull || att->atthasdef || getBaseType(att->atttypid) == BOOLOID)
			late = bms_add_member(late, attno);
	}
	return late != NULL ? late : bms_copy(candidates);
}

/* Add the generated columns that are computed from these columns */
static Bitmapset *
add_generated(Relation rel, Bitmapset *columns)
{
	for (AttrNumber attno = 1; attno <= RelationGetNumberOfAttributes(rel); attno++)
	{
		if (bms_overlap(sources_of(rel, attno), columns))
			columns = bms_add_member(columns, attno);
	}
	return columns;
}

/* Warn of late columns that are used although there is no label_delay */
static void
warn_of_leaks(const RaHistory *history, const Bitmapset *late)
{
	Bitmapset  *used = bms_intersect(late, history->inputs.columns);

	for (int attno = -1; (attno = bms_next_member(used, attno)) >= 0;)
		ereport(WARNING,
				(errmsg("rules or features use column \"%s\", which tells what was a fraud",
						get_attname(history->rs->fs.relid, (AttrNumber) attno, false)),
				 errdetail("They see its present value, which may not have been known at the "
						   "time."),
				 errhint("Say when it is known: label_delay => '2 days'")));
}

/* Warn of used columns that may reveal the label, but that label_delay does not hide */
static void
warn_of_visible(const RaHistory *history, Relation rel, const Bitmapset *columns)
{
	Bitmapset  *used = bms_intersect(columns, history->inputs.columns);

	for (int attno = -1; (attno = bms_next_member(used, attno)) >= 0;)
	{
		Form_pg_attribute att = TupleDescAttr(RelationGetDescr(rel), attno - 1);

		ereport(WARNING,
				(errmsg("label_delay does not hide column \"%s\"", NameStr(att->attname)),
				 att->attgenerated ?
				 errdetail("It is a generated column. Rules and features see its present value.") :
				 errdetail("It is NOT NULL without a default. Rules and features see its present "
						   "value."),
				 att->attgenerated ?
				 errhint("Let them use the columns from which it is computed.") :
				 errhint("If it is filled in late, set its default to the value that it has until "
						 "then.")));
	}
}

/* Warn of used columns whose earlier value is a guess.  For a boolean, false is safe to assume. */
static void
warn_of_guesses(const RaHistory *history, Relation rel)
{
	Bitmapset  *used = bms_intersect(history->late.guessed, history->inputs.columns);

	for (int attno = -1; (attno = bms_next_member(used, attno)) >= 0;)
	{
		Form_pg_attribute att = TupleDescAttr(RelationGetDescr(rel), attno - 1);
		char		category;
		bool		preferred;

		get_type_category_preferred(getBaseType(att->atttypid), &category, &preferred);
		if (category != TYPCATEGORY_BOOLEAN)
			ereport(WARNING,
					(errmsg("it is not known which value column \"%s\" has during label_delay",
							NameStr(att->attname)),
					 errdetail("It is NOT NULL without a constant default. Rules and features see "
							   "%s.", category == TYPCATEGORY_STRING ? "an empty string" : "0"),
					 errhint("Set its default to the value that it has until the label is "
							 "known.")));
	}
}
