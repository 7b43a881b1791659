/*
 * key.h
 *	  Formats the key of a row as alerts show it.
 */
#ifndef RA_SCREEN_KEY_H
#define RA_SCREEN_KEY_H

#include "postgres.h"

#include "executor/tuptable.h"

#include "rules/load/catalog/config.h"

/* Return the key of a row of the stream's table, or of a partition, as alerts show it */
extern char *ra_stored_key(const RaStreamRow *stream, TupleTableSlot *row);

/* Return the text of a key, given its values and a blessed descriptor of its columns */
extern char *ra_format_key(TupleDesc desc, Datum *values, bool *nulls);

#endif							/* RA_SCREEN_KEY_H */
