/*
 * name_score.h
 *	  Names as values of type text.
 */
#ifndef RA_NAME_SCORE_H
#define RA_NAME_SCORE_H

#include "postgres.h"

#include <signal.h>

#include "core/name/name.h"

/* Set while ICU may be using a script for the first time, which a screen's timer does not count */
extern volatile sig_atomic_t ra_names_preparing;

/* Read a value of type text.  If it is too long, return false or raise an error. */
extern bool ra_name_of_datum(Datum value, RaName *name, bool raise);

/* Return which words of two names match, as explain_name_score() does, and set *score */
extern char *ra_name_explain(Datum a, Datum b, double *score);

/* Start an index in a new child of the given memory context, or open a stored one if given */
extern RaNameIndex *ra_name_index_begin(MemoryContext parent, char *stored);

#endif							/* RA_NAME_SCORE_H */
