/*
 * name_score.h
 *	  Names as values of type text.
 */
#ifndef RA_NAME_SCORE_H
#define RA_NAME_SCORE_H

#include "postgres.h"

#include <signal.h>

#include "utils/uuid.h"

#include "core/name/name.h"

/*
 * For a screen's timer, which does not count work that is needed once for many rows: the wait for
 * an index in memory, and ICU's first use of a script.  The first flag is set during such work, and
 * the second from the end of a wait until the timer clears it.
 */
extern volatile sig_atomic_t ra_names_preparing;
extern volatile sig_atomic_t ra_names_prepared;

/* Have ICU compile its largest rules in the postmaster, so that all sessions inherit them */
extern void ra_names_preload(void);

/* Return the method for a user's argument "version", or raise an error */
extern RaNameMethod ra_name_method(int32 version);

/*
 * Read a value of type text.  If it is too long, return false or raise an error.  Long free text,
 * and the further names of version 4, continue in the current memory context.
 */
extern bool ra_name_of_datum(Datum value, RaNameMethod method, RaName *name, bool raise);

/* Return which words of two names match, as explain_name_score() does, and set *score */
extern char *ra_name_explain(Datum a, Datum b, RaNameMethod method, double *score);

/* Return a digest of a name that is the same in other capitals, spacing or accents */
extern pg_uuid_t *ra_name_key(const char *name);

/* Start an index in a new child of the given memory context, or open a stored one if given */
extern RaNameIndex *ra_name_index_begin(MemoryContext parent, char *stored);

#endif							/* RA_NAME_SCORE_H */
