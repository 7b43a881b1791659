/*
 * mark.c
 *	  Writes the score and the decision into the columns of a screened row.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "executor/spi.h"
#include "utils/builtins.h"
#include "utils/jsonb.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "rules/score/unknown.h"
#include "screen/row/mark.h"

static char *column_text(const RaScreen *screen, AttrNumber attno);
static bool is_adverse(const char *text);
static char *assumed_result(const RaScreen *screen);
static void set_column(const RaScreen *screen, AttrNumber attno, char *text, int *n, int *attnos,
					   Datum *values, bool *nulls);

HeapTuple
ra_mark(const RaScreen *screen)
{
	int			n = 0;
	int			attnos[RA_SCREEN_COLUMNS];
	Datum		values[RA_SCREEN_COLUMNS];
	bool		nulls[RA_SCREEN_COLUMNS];

	/* a denied row is stored only with on_deny=mark */
	Assert(screen->decision != RA_DENY || screen->on_deny == RA_DENY_MARK);

	if (screen->options.score_attno != InvalidAttrNumber)
		set_column(screen, screen->options.score_attno,
				   screen->scored ? psprintf("%d", screen->score.score) : NULL, &n, attnos, values,
				   nulls);
	if (screen->options.decision_attno != InvalidAttrNumber)
		set_column(screen, screen->options.decision_attno,
				   screen->scored || screen->decision != RA_APPROVE ||
				   screen->on_failure != RA_FAIL_OPEN ?
				   pstrdup(ra_decision_names[screen->decision]) : NULL, &n, attnos, values, nulls);
	if (screen->options.skipped_attno != InvalidAttrNumber)
		set_column(screen, screen->options.skipped_attno, ra_screen_skipped(screen), &n, attnos,
				   values, nulls);
	if (screen->options.result_attno != InvalidAttrNumber)
		set_column(screen, screen->options.result_attno,
				   screen->result != NULL ? screen->result : assumed_result(screen), &n, attnos,
				   values, nulls);
	return n == 0 ? screen->tuple : heap_modify_tuple_by_cols(screen->tuple,
															  RelationGetDescr(screen->rel), n,
															  attnos, values, nulls);
}

HeapTuple
ra_mark_generated(const RaScreen *screen, HeapTuple tuple)
{
	if (tuple == screen->tuple || screen->rel->trigdesc->trig_update_before_row ||
		!ra_screen_computes(screen->rel))
		return tuple;
	return ExecCopySlotHeapTuple(ra_screen_complete(screen->rel, tuple));
}

HeapTuple
ra_mark_as_approved(const RaScreen *screen)
{
	RaScreen	approved = {.options = screen->options, .rel = screen->rel, .tuple = screen->tuple,
							.scored = true, .decision = RA_APPROVE};

	return ra_mark(&approved);
}

HeapTuple
ra_mark_as_stored(const RaScreen *screen, TupleTableSlot *stored)
{
	TupleDesc	desc = RelationGetDescr(screen->rel);
	Bitmapset  *columns = ra_marked_columns(screen);
	int			n = 0;
	int			attnos[RA_SCREEN_COLUMNS];
	Datum		values[RA_SCREEN_COLUMNS];
	bool		nulls[RA_SCREEN_COLUMNS];

	for (int attno = -1; (attno = bms_next_member(columns, attno)) >= 0; n++)
	{
		const char *name = NameStr(TupleDescAttr(desc, attno - 1)->attname);

		attnos[n] = attno;
		values[n] = slot_getattr(stored, SPI_fnumber(stored->tts_tupleDescriptor, name), &nulls[n]);
	}
	return n == 0 ? screen->tuple :
		heap_modify_tuple_by_cols(screen->tuple, desc, n, attnos, values, nulls);
}

TupleTableSlot *
ra_mark_reset(const RaScreen *screen)
{
	const RaScreenOptions *options = &screen->options;
	int			n = 0;
	int			attnos[RA_SCREEN_COLUMNS];
	Datum		values[RA_SCREEN_COLUMNS];
	bool		nulls[RA_SCREEN_COLUMNS];
	const char *decision = column_text(screen, options->decision_attno);
	const char *score = column_text(screen, options->score_attno);

	if (decision != NULL && is_adverse(decision))
		set_column(screen, options->decision_attno, pstrdup(ra_decision_names[RA_APPROVE]), &n,
				   attnos, values, nulls);
	if (score != NULL && score[strspn(score, "0.")] != '\0')
		set_column(screen, options->score_attno, pstrdup("0"), &n, attnos, values, nulls);
	if (column_text(screen, options->skipped_attno) != NULL)
		set_column(screen, options->skipped_attno, NULL, &n, attnos, values, nulls);
	if (column_text(screen, options->result_attno) != NULL)
		set_column(screen, options->result_attno,
				   assumed_result(&(RaScreen) {.decision = RA_APPROVE}), &n, attnos, values,
				   nulls);
	if (n == 0)
		return screen->slot;
	return ra_screen_slot(screen->rel,
						  heap_modify_tuple_by_cols(ExecCopySlotHeapTuple(screen->slot),
													RelationGetDescr(screen->rel), n, attnos,
													values, nulls));
}

bool
ra_is_marked(Relation rel, const Trigger *trigger, TupleTableSlot *row, RaDecision decision)
{
	const char *mark = ra_stored_mark(rel, trigger, row);

	return mark != NULL && ra_names_decision(mark, decision);
}

char *
ra_stored_mark(Relation rel, const Trigger *trigger, TupleTableSlot *row)
{
	RaScreen	screen = {.rel = rel, .slot = row};
	Datum		path = CStringGetTextDatum("decision");
	int			attno;
	Datum		value;
	bool		isnull;

	/* this runs several times for each UPDATE, so parse the options only if necessary */
	if (trigger->tgnargs > RA_ARG_DECISION_COLUMN &&
		(attno = SPI_fnumber(RelationGetDescr(rel), trigger->tgargs[RA_ARG_DECISION_COLUMN])) > 0)
		return column_text(&screen, attno);
	ra_screen_options(rel, trigger, &screen.options);
	if (screen.options.result_attno == InvalidAttrNumber)
		return NULL;
	value = slot_getattr(row, screen.options.result_attno, &isnull);
	if (!isnull)
		value = jsonb_get_element(DatumGetJsonbP(value), &path, 1, &isnull, true);
	return isnull ? NULL : TextDatumGetCString(value);
}

/* Return the row's value as text; NULL if it has none, or the screen does not have the column */
static char *
column_text(const RaScreen *screen, AttrNumber attno)
{
	Datum		value;
	bool		isnull;
	Oid			output;
	bool		varlena;

	if (attno == InvalidAttrNumber)
		return NULL;
	value = slot_getattr(screen->slot, attno, &isnull);
	if (isnull)
		return NULL;
	getTypeOutputInfo(TupleDescAttr(RelationGetDescr(screen->rel), attno - 1)->atttypid, &output,
					  &varlena);
	return OidOutputFunctionCall(output, value);
}

/* Is the text a decision other than approve? */
static bool
is_adverse(const char *text)
{
	for (int d = RA_APPROVE + 1; d <= RA_DENY; d++)
	{
		if (ra_names_decision(text, (RaDecision) d))
			return true;
	}
	return false;
}

/* A column of type char(n) pads the decision with spaces */
bool
ra_names_decision(const char *text, RaDecision decision)
{
	Size		len = strlen(ra_decision_names[decision]);

	return strncmp(text, ra_decision_names[decision], len) == 0 &&
		(text[len] == '\0' || text[len] == ' ');
}

Bitmapset *
ra_marked_columns(const RaScreen *screen)
{
	Bitmapset  *columns = bms_make_singleton(screen->options.score_attno);

	columns = bms_add_member(columns, screen->options.decision_attno);
	columns = bms_add_member(columns, screen->options.skipped_attno);
	columns = bms_add_member(columns, screen->options.result_attno);
	return bms_del_member(columns, InvalidAttrNumber);
}

/* The error message is left out, since it may contain values that the row's readers must not see */
char *
ra_screen_skipped(const RaScreen *screen)
{
	const RaScore *score = &screen->score;
	StringInfoData text;
	ListCell   *lc;

	if (screen->failure == NULL)
		return NULL;
	if (!screen->scored)
		return pstrdup("(all)");
	initStringInfo(&text);
	if (screen->unguarded && (!score->partial || !bms_is_empty(score->lacking)))
		appendStringInfoString(&text, "(waiting)");
	else if (screen->answer.missing_nodes != NULL)
		appendStringInfoString(&text, "(nodes)");
	else if (screen->overdue)
		appendStringInfoString(&text, "(stale)");
	foreach(lc, ra_rule_names(screen->rs, bms_difference(score->unknown, score->lacking)))
	{
		const char *name = lfirst(lc);
		bool		fits = text.len + strlen(name) + strlen(", , ...") <= RA_SCREEN_SKIPPED_MAX;

		appendStringInfo(&text, "%s%s", text.len > 0 ? ", " : "", fits ? name : "...");
		if (!fits)
			break;
	}
	return text.len > 0 ? text.data : NULL;
}

static void
set_column(const RaScreen *screen, AttrNumber attno, char *text, int *n, int *attnos, Datum *values,
		   bool *nulls)
{
	attnos[*n] = attno;
	nulls[*n] = text == NULL;
	values[*n] = ra_screen_value(screen->rel, attno, text);
	(*n)++;
}

/* Return a JSON result with only the decision and score, for feature filters that read these */
static char *
assumed_result(const RaScreen *screen)
{
	return psprintf("{\"decision\": \"%s\", \"score\": %d}", ra_decision_names[screen->decision],
					screen->score.score);
}
