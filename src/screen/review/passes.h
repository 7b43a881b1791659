/*
 * passes.h
 *	  Lets the retry of a refused payment pass once.
 */
#ifndef RA_PASSES_H
#define RA_PASSES_H

#include "postgres.h"

#include "screen/row/state.h"

/* Approve a row that would be stopped, if an analyst has given it a pass; that uses the pass up */
extern void ra_apply_pass(RaScreen *screen);

/* Has a pass that this row used earlier lifted all the rules that deny it now? */
extern bool ra_pass_has_covered(const RaScreen *screen);

#endif							/* RA_PASSES_H */
