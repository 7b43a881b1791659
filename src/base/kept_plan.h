/*
 * kept_plan.h
 *	  Statements that a process prepares once and keeps.
 */
#ifndef RA_KEPT_PLAN_H
#define RA_KEPT_PLAN_H

#include "postgres.h"

#include "executor/spi.h"

/*
 * Return *plan, after preparing it with a generic plan if it is NULL.  The caller is connected to
 * SPI, and *plan is usually a static variable.
 */
extern SPIPlanPtr ra_kept_plan(SPIPlanPtr *plan, const char *sql, int nargs, Oid *types);

/*
 * Return the kept plan of a statement that is built at run time.  A new plan replaces the oldest
 * one, so do not call this while another of these plans is running.
 */
extern SPIPlanPtr ra_plan_of_text(const char *sql, int nargs, Oid *types, int options);

#endif							/* RA_KEPT_PLAN_H */
