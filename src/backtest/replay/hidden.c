/*
 * hidden.c
 *	  Columns that did not have their stored values yet when an event was scored.
 *
 * There are three kinds.  A label is filled in days later.  screen() writes the score and the
 * decision into the row after it has scored the row.  And the application may set an outcome, such
 * as "declined", a moment later.  The earlier values are not stored anywhere, so they are taken to
 * be what an application inserts for a value that it does not know yet, such as the column's default.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/namespace.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_trigger.h"
#include "catalog/pg_type.h"
#include "commands/trigger.h"
#include "executor/executor.h"
#include "optimizer/optimizer.h"
#include "rewrite/rewriteHandler.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/syscache.h"

#include "backtest/replay/hidden.h"
#include "base/extension.h"
#include "capture/history/change_log.h"
#include "features/define/owner.h"
#include "rules/load/catalog/config.h"
#include "rules/load/catalog/screen_arguments.h"

static bool evaluate_default(Relation rel, AttrNumber attno, Datum *value, bool *isnull);
static bool neutral_value(Oid type, Datum *value);
static Bitmapset *named_among(const RaFeatureSet *fs, const List *names, const Bitmapset *used);
static Bitmapset *maybe_updated(const RaFeatureSet *fs, Bitmapset *columns);
static List *screen_arguments(Oid root, bool of_new_rows);
static Bitmapset *add_outputs(Bitmapset *columns, Oid root, const RaScreenArguments *arguments);


RaHidden
ra_hidden_columns(const RaFeatureSet *fs, const Bitmapset *columns)
{
	Relation	rel = table_open(fs->relid, AccessShareLock);
	int			n = RelationGetNumberOfAttributes(rel) + 1;
	RaHidden	hidden = {NULL, palloc0(n * sizeof(Datum)), palloc0(n * sizeof(bool)), NULL};

	for (int attno = -1; (attno = bms_next_member(columns, attno)) >= 0;)
	{
		Form_pg_attribute att = TupleDescAttr(RelationGetDescr(rel), attno - 1);

		if (!evaluate_default(rel, attno, &hidden.values[attno], &hidden.nulls[attno]))
			hidden.nulls[attno] = true;
		if (hidden.nulls[attno] && att->attnotnull)
		{
			if (!neutral_value(getBaseType(att->atttypid), &hidden.values[attno]))
				continue;
			hidden.nulls[attno] = false;
			hidden.guessed = bms_add_member(hidden.guessed, attno);
		}
		hidden.columns = bms_add_member(hidden.columns, attno);
	}
	table_close(rel, NoLock);
	return hidden;
}

/*
 * Evaluate a column's default as the table's owner, whose functions it may call.  Returns false if there is no default,
 * or if it is not constant, so that its past value is unknown.
 */
static bool
evaluate_default(Relation rel, AttrNumber attno, Datum *value, bool *isnull)
{
	Form_pg_attribute att = TupleDescAttr(RelationGetDescr(rel), attno - 1);
	Node	   *expr = att->attgenerated ? NULL : build_column_default(rel, attno);
	RaIdentity	caller;
	bool		constant;

	if (expr == NULL)
		return false;
	ra_owner_become(rel->rd_rel->relowner, &caller);
	expr = (Node *) expression_planner((Expr *) expr);

	/* a domain's constraints were checked when the value was stored */
	while (IsA(expr, CoerceToDomain))
		expr = (Node *) ((CoerceToDomain *) expr)->arg;
	ra_unbecome(&caller);
	constant = IsA(expr, Const);
	if (constant)
	{
		*value = ((Const *) expr)->constvalue;
		*isnull = ((Const *) expr)->constisnull;
	}
	return constant;
}

/* Set *value to the base type's false, 0 or ''.  Returns false if the type has no such value. */
static bool
neutral_value(Oid type, Datum *value)
{
	Oid			input;
	Oid			param;
	char		category;
	bool		preferred;

	get_type_category_preferred(type, &category, &preferred);
	if (category != TYPCATEGORY_BOOLEAN && category != TYPCATEGORY_NUMERIC &&
		category != TYPCATEGORY_STRING)
		return false;
	getTypeInputInfo(type, &input, &param);
	*value = OidInputFunctionCall(input, category == TYPCATEGORY_STRING ? "" : "0", param, -1);
	return true;
}

RaHidden
ra_hidden_by_screen(const RaFeatureSet *fs, const Bitmapset *used)
{
	Bitmapset  *outputs = NULL;
	ListCell   *lc;

	foreach(lc, screen_arguments(fs->relid, false))
		outputs = add_outputs(outputs, fs->relid, lfirst(lc));
	return ra_hidden_columns(fs, bms_intersect(outputs, used));
}

RaUnseen
ra_unseen(const RaRuleSet *rs, const Bitmapset *used, const List *of_pack)
{
	const RaFeatureSet *fs = &rs->fs;
	RaOptionsRow options = ra_read_options(fs->stream_id, NULL);
	Bitmapset  *set_later = named_among(fs, options.set_later, used);
	RaUnseen	unseen = {ra_hidden_by_screen(fs, used).columns};
	ListCell   *lc;

	unseen.later = bms_join(named_among(fs, options.late_in_packs, used),
							named_among(fs, of_pack, used));
	unseen.later = bms_add_members(maybe_updated(fs, unseen.later), set_later);
	foreach(lc, rs->rescored)
		unseen.rescored = bms_add_member(unseen.rescored, lfirst_int(lc));
	unseen.rescored = rs->rescored != NIL ? bms_intersect(unseen.rescored, unseen.later) : unseen.later;
	unseen.updated = ra_hidden_columns(fs, bms_union(unseen.outputs, unseen.later));
	unseen.inserted = ra_hidden_columns(fs, bms_union(unseen.outputs, set_later));
	return unseen;
}

/* Return those of the used columns that have one of the names */
static Bitmapset *
named_among(const RaFeatureSet *fs, const List *names, const Bitmapset *used)
{
	Bitmapset  *columns = NULL;
	ListCell   *lc;

	foreach(lc, names)
	{
		AttrNumber	attno = get_attnum(fs->relid, lfirst(lc));

		if (attno > 0 && bms_is_member(attno, used))
			columns = bms_add_member(columns, attno);
	}
	return columns;
}

/*
 * Remove from "columns" those that no recorded UPDATE has changed.  If the change log has no UPDATE
 * at all, keep every column.
 */
static Bitmapset *
maybe_updated(const RaFeatureSet *fs, Bitmapset *columns)
{
	Bitmapset  *updated = NULL;
	ListCell   *lc;

	foreach(lc, columns != NULL ? ra_change_log_changes(fs->stream_id) : NIL)
	{
		const RaRowChange *change = lfirst(lc);

		if (change->kind == RA_CHANGE_UPDATE)
			updated = bms_add_member(updated, change->attnum);
	}
	return updated != NULL ? bms_int_members(columns, updated) : columns;
}

void
ra_unseen_report(const RaUnseen *unseen, const RaFeatureSet *fs, bool restored)
{
	for (int attno = -1; (attno = bms_next_member(unseen->later, attno)) >= 0;)
	{
		if (restored && !bms_is_member(attno, unseen->inserted.columns))
			ereport(WARNING,
					(errmsg("it is not known whether column \"%s\" was set later",
							get_attname(fs->relid, (AttrNumber) attno, false)),
					 errdetail("A pack expects that, but a dump does not show which rows were "
							   "updated. The restored rows were scored with their values."),
					 errhint("Name the columns that are set later in set_later of "
							 "risk_alert.alter_stream(), or pass '' if there are none.")));
		if (bms_is_member(attno, unseen->updated.columns) &&
			(!bms_is_member(attno, unseen->updated.guessed) ||
			 getBaseType(get_atttype(fs->relid, (AttrNumber) attno)) == BOOLOID))
			continue;
		ereport(WARNING,
				(errmsg("it is not known which value column \"%s\" has until it is set",
						get_attname(fs->relid, (AttrNumber) attno, false)),
				 errdetail("It is NOT NULL without a constant default. A row sees 0 or an empty "
						   "string, or the present value if the type has neither."),
				 errhint("Set its default to the value that rows are inserted with.")));
	}
}

bool
ra_is_scored_again(const RaUnseen *unseen, const RaFeatureSet *fs, const RaRow *first,
				   const RaRow *row)
{
	bool		set_later = false;

	for (int c = 0; unseen->later != NULL && c < fs->ncaptured; c++)
	{
		AttrNumber	attno = fs->captured[c];

		if (!bms_is_member(attno, unseen->later) || !ra_rows_differ(fs, first, row, attno))
			continue;
		if (bms_is_member(attno, unseen->rescored))
			return true;
		set_later = true;
	}
	return !set_later;
}

bool
ra_worker_prevails(const RaScore *worker, const RaScore *screen)
{
	Bitmapset  *further = NULL;

	if (!ra_is_alert(worker->decision))
		return false;
	if (ra_score_rank(worker) != ra_score_rank(screen))
		return ra_score_rank(worker) > ra_score_rank(screen);
	for (int i = 0; i < worker->nfired; i++)
		further = bms_add_member(further, worker->fired[i]);
	for (int i = 0; i < screen->nfired; i++)
		further = bms_del_member(further, screen->fired[i]);
	return !bms_is_empty(further);
}

RaScore
ra_copy_score(const RaScore *score)
{
	RaScore		copy = *score;
	Size		size = score->nfired * sizeof(int);

	copy.fired = memcpy(palloc(size), score->fired, size);
	copy.nshadow = 0;
	return copy;
}

RaScorer
ra_scorer_of(Oid root)
{
	List	   *screens = screen_arguments(root, true);
	ListCell   *lc;

	foreach(lc, screens)
	{
		if (((RaScreenArguments *) lfirst(lc))->concurrency != RA_CONCURRENCY_SERIAL)
			return RA_SCORER_SCREEN;
	}
	return screens != NIL ? RA_SCORER_SERIAL_SCREEN : RA_SCORER_WORKER;
}

bool
ra_screen_checks_later(Oid root)
{
	ListCell   *lc;

	foreach(lc, screen_arguments(root, true))
	{
		if (((RaScreenArguments *) lfirst(lc))->concurrency != RA_CONCURRENCY_COMMITTED)
			return true;
	}
	return false;
}

/*
 * Return the arguments of the screen() triggers on the table and its partitions, as a List of
 * RaScreenArguments.  If "of_new_rows" is true, consider only enabled INSERT triggers.
 */
static List *
screen_arguments(Oid root, bool of_new_rows)
{
	Oid			screen = GetSysCacheOid3(PROCNAMEARGSNSP, Anum_pg_proc_oid,
										 CStringGetDatum("screen"),
										 PointerGetDatum(buildoidvector(NULL, 0)),
										 ObjectIdGetDatum(get_namespace_oid(RA_EXTENSION, false)));
	List	   *tables = find_all_inheritors(root, NoLock, NULL);
	Relation	triggers = table_open(TriggerRelationId, AccessShareLock);
	List	   *screens = NIL;
	ListCell   *lc;

	foreach(lc, tables)
	{
		ScanKeyData key;
		SysScanDesc scan;
		HeapTuple	tuple;

		ScanKeyInit(&key, Anum_pg_trigger_tgrelid, BTEqualStrategyNumber, F_OIDEQ,
					ObjectIdGetDatum(lfirst_oid(lc)));
		scan = systable_beginscan(triggers, TriggerRelidNameIndexId, true, NULL, 1, &key);
		while (HeapTupleIsValid(tuple = systable_getnext(scan)))
		{
			Form_pg_trigger form = (Form_pg_trigger) GETSTRUCT(tuple);

			if (of_new_rows &&
				(!TRIGGER_FOR_INSERT(form->tgtype) || form->tgenabled == TRIGGER_DISABLED))
				continue;
			if (form->tgfoid == screen)
			{
				RaScreenArguments *parsed = palloc(sizeof(RaScreenArguments));

				*parsed = ra_parse_screen_row(tuple, RelationGetDescr(triggers));
				screens = lappend(screens, parsed);
			}
		}
		systable_endscan(scan);
	}
	table_close(triggers, AccessShareLock);
	return screens;
}

/* Add the root table's columns that a screen with these arguments fills in */
static Bitmapset *
add_outputs(Bitmapset *columns, Oid root, const RaScreenArguments *arguments)
{
	for (int i = 0; i < RA_SCREEN_COLUMNS; i++)
	{
		const char *name = arguments->given[i];
		AttrNumber	attno = name != NULL ? get_attnum(root, name) : InvalidAttrNumber;

		if (attno > 0)
			columns = bms_add_member(columns, attno);
	}
	return columns;
}

RaRow *
ra_hide(const RaHidden *hidden, const RaFeatureSet *fs, const RaRow *row)
{
	TupleDesc	desc = fs->row->tts_tupleDescriptor;
	RaRow	   *before = NULL;

	for (int c = 0; hidden->columns != NULL && c < fs->ncaptured; c++)
	{
		AttrNumber	attno = fs->captured[c];
		Form_pg_attribute att = TupleDescAttr(desc, attno - 1);

		if (!bms_is_member(attno, hidden->columns) ||
			(row->nulls[c] == hidden->nulls[attno] &&
			 (row->nulls[c] || datum_image_eq(row->values[c], hidden->values[attno], att->attbyval,
											  att->attlen))))
			continue;
		if (before == NULL)
		{
			Size		size = fs->ncaptured * sizeof(Datum);

			before = palloc(sizeof(RaRow) + size + fs->ncaptured * sizeof(bool));
			*before = *row;
			before->values = memcpy(before + 1, row->values, size);
			before->nulls = memcpy(before->values + fs->ncaptured, row->nulls,
								   fs->ncaptured * sizeof(bool));
		}
		before->values[c] = hidden->values[attno];
		before->nulls[c] = hidden->nulls[attno];
	}
	return before;
}

RaRow
ra_copy_row(const RaFeatureSet *fs, const RaRow *row)
{
	TupleDesc	desc = fs->row->tts_tupleDescriptor;
	RaRow		copy = *row;

	copy.values = palloc0(fs->ncaptured * sizeof(Datum));
	copy.nulls = palloc(fs->ncaptured * sizeof(bool));
	for (int c = 0; c < fs->ncaptured; c++)
	{
		Form_pg_attribute att = TupleDescAttr(desc, fs->captured[c] - 1);

		copy.nulls[c] = row->nulls[c];
		if (!row->nulls[c])
			copy.values[c] = datumCopy(row->values[c], att->attbyval, att->attlen);
	}
	return copy;
}
