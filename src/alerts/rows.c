/*
 * rows.c
 *	  Passes many rows to one statement as an array.
 *
 * The array's elements are records.  One array per column would also work, but most batches that
 * alert have a single alert, and then setting up an unnest() per column would take the executor
 * longer than everything else.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "funcapi.h"
#include "utils/array.h"
#include "utils/guc.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "alerts/rows.h"
#include "base/compat.h"
#include "base/kept_plan.h"

/*
 * Planner settings to turn off, so that the plan does one index lookup per row.  The penalty for a
 * disabled plan type must not make the server compile the statement.
 */
static const char *const index_only[] = {
	"enable_seqscan", "enable_hashjoin", "enable_mergejoin", "jit"
};


void
ra_rows_begin(RaRows *rows, TupleDesc *columns, int room, int ncolumns, const Oid *types)
{
	if (*columns == NULL)
	{
		MemoryContext old = MemoryContextSwitchTo(TopMemoryContext);
		TupleDesc	new = CreateTemplateTupleDesc(ncolumns);

		for (int c = 0; c < ncolumns; c++)
			TupleDescInitEntry(new, c + 1, NULL, types[c], -1, 0);
		ra_finish_desc(new);
		*columns = BlessTupleDesc(new);
		MemoryContextSwitchTo(old);
	}
	rows->desc = *columns;
	rows->n = 0;
	rows->rows = palloc(room * sizeof(Datum));
}

void
ra_rows_add(RaRows *rows, const Datum *values)
{
	bool	   *isnull = palloc(rows->desc->natts * sizeof(bool));

	for (int c = 0; c < rows->desc->natts; c++)
		isnull[c] = !TupleDescAttr(rows->desc, c)->attbyval && values[c] == (Datum) 0;
	rows->rows[rows->n++] = HeapTupleGetDatum(heap_form_tuple(rows->desc, unconstify(Datum *, values),
															  isnull));
	pfree(isnull);
}

/*
 * Use the latest snapshot, even in a user's transaction that has its own.  Otherwise the statement
 * would fail if another transaction has changed the same alert since that snapshot was taken.
 */
void
ra_rows_execute(const RaRows *rows, SPIPlanPtr *plan, const char *sql, int expected)
{
	Oid			type = RECORDARRAYOID;
	Datum		array = PointerGetDatum(construct_array(rows->rows, rows->n, RECORDOID, -1, false,
														TYPALIGN_DOUBLE));

	Snapshot	snapshot = RegisterSnapshot(GetLatestSnapshot());
	int			result = SPI_execute_snapshot(ra_kept_plan(plan, sql, 1, &type), &array, NULL,
											  snapshot, InvalidSnapshot, false, true, 0);

	UnregisterSnapshot(snapshot);
	if (result != expected)
		elog(ERROR, "unexpected result of a statement: %s", sql);
}

void
ra_rows_by_index(const RaRows *rows, SPIPlanPtr *plan, const char *sql, int expected)
{
	int			level;

	if (*plan != NULL && SPI_plan_is_valid(*plan))
	{
		ra_rows_execute(rows, plan, sql, expected);
		return;
	}
	level = NewGUCNestLevel();
	for (int i = 0; i < lengthof(index_only); i++)
		(void) set_config_option(index_only[i], "off", PGC_USERSET, PGC_S_SESSION, GUC_ACTION_SAVE,
								 true, 0, false);
	ra_rows_execute(rows, plan, sql, expected);
	AtEOXact_GUC(false, level);
}
