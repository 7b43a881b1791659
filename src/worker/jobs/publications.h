/*
 * publications.h
 *	  A short-lived process that checks a database's subscriptions at their sources.
 */
#ifndef RA_PUBLICATIONS_H
#define RA_PUBLICATIONS_H

#include "postgres.h"

#include "fmgr.h"

/*
 * Start the process, unless the previous one still runs.  Returns false if no background worker
 * slot is free.
 */
extern bool ra_publications_start(void);

extern PGDLLEXPORT void ra_publications_main(Datum main_arg);

#endif							/* RA_PUBLICATIONS_H */
