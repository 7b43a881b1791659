/*
 * deadlines.h
 *	  Makes both ends of a node connection notice when the other one has vanished.
 */
#ifndef RA_DEADLINES_H
#define RA_DEADLINES_H

#include "postgres.h"

#include "foreign/foreign.h"
#include "lib/stringinfo.h"

/* A connection ends when the other side has acknowledged nothing for this long */
#define RA_DEADLINE_MS 10000

/* The number of libpq parameters that ra_deadline_parameters() stores */
#define RA_DEADLINE_PARAMETERS 4

/* Store the default libpq parameters for the caller's end.  Put them first, so that later parameters override them. */
extern void ra_deadline_parameters(const char **keywords, const char **values);

/* Append an SQL expression that applies the same deadlines at the node's end */
extern void ra_append_deadlines(StringInfo sql, const ForeignServer *server);

#endif							/* RA_DEADLINES_H */
