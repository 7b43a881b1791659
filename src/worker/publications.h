/*
 * publications.h
 *	  A short-lived process that asks sources whether they still publish the subscribed tables.
 */
#ifndef RA_PUBLICATIONS_H
#define RA_PUBLICATIONS_H

#include "postgres.h"

#include "fmgr.h"

/* Start the process, unless the previous one is still running */
extern void ra_publications_start(void);

extern PGDLLEXPORT void ra_publications_main(Datum main_arg);

#endif							/* RA_PUBLICATIONS_H */
