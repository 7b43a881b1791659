/*
 * later_changes.h
 *	  Tells the worker when a transaction changes what the rules of a row that it has screened read.
 */
#ifndef RA_LATER_CHANGES_H
#define RA_LATER_CHANGES_H

#include "postgres.h"

#include "access/xact.h"

/* Note that a row of the watched table "root" was screened by rules that read the table "input" */
extern void ra_later_changes_watch(Oid root, Oid input);

/* Report a change of a source or a reference, given by its root table; InvalidOid means a list */
extern void ra_later_changes_report(Oid input);

/* Before a late COMMIT or a PREPARE, assume that other transactions have changed the inputs */
extern void ra_later_changes_xact(XactEvent event);

#endif							/* RA_LATER_CHANGES_H */
