/*
 * gate.h
 *	  Keeps guarded payments from passing while the library and the extension differ in version.
 *
 * Call these functions only if ra_version_differs().  They raise the error of ra_check_version().
 */
#ifndef RA_SCREEN_GATE_H
#define RA_SCREEN_GATE_H

#include "postgres.h"

#include "screen/row/state.h"

/* Before a statement's first row is screened: fail unless on_failure can decide its rows */
extern void ra_gate_statement(RaScreen *screen);

/* Fail unless a stored row needs no guard.  "old" is the row before an UPDATE, or NULL. */
extern void ra_gate_stored(int32 stream_id, Relation rel, TupleTableSlot *old);

#endif							/* RA_SCREEN_GATE_H */
