/*
 * result.h
 *	  The result of screening a row as JSON, for result_column and for decide().
 */
#ifndef RA_SCREEN_RESULT_H
#define RA_SCREEN_RESULT_H

#include "postgres.h"

#include "screen/row/state.h"

/*
 * A request by decide() for the result of the stream's next row.  It gets that result even if the
 * table has no result column.
 */
typedef struct RaAwaitedResult
{
	int32		stream_id;
	MemoryContext cxt;
	const char *members;		/* more JSON for the result, beginning with a comma, or NULL */
	bool		fails_on_timeout;	/* true to raise an error instead of denying a row for that */
	char	   *result;			/* out: allocated in cxt */
	bool		refused;		/* true if the screen has raised an error for the row */
	char	   *refused_key;	/* the key of that row, or NULL */
	bool		repeated;		/* true if the review of an earlier attempt has stopped that row */
} RaAwaitedResult;

extern RaAwaitedResult *ra_awaited_result;

/* Will the row's reasons be needed even if it is approved? */
extern bool ra_result_is_wanted(const RaScreen *screen);

/* Set screen->result if it is wanted, once the decision is final */
extern void ra_result_record(RaScreen *screen);

/*
 * Must the reasons omit their values?  They must if row-level security restricts the writing role,
 * since they could show sums of rows that it may not see.
 */
extern bool ra_screen_hides_values(const RaScreen *screen);

/* Give decide() the result of a row that is about to be refused or held.  "key" may be NULL. */
extern void ra_result_record_refusal(RaScreen *screen, const char *key);

#endif							/* RA_SCREEN_RESULT_H */
