/*
 * currency.h
 *	  Recognizes the column that holds a payment's currency.
 */
#ifndef RA_CURRENCY_H
#define RA_CURRENCY_H

#include "postgres.h"

#include "access/tupdesc.h"

/*
 * Return the table's currency column, or NULL.  "declared" is its name, or empty if the stream
 * names none.  _currency_of() chooses the same column in SQL.
 */
extern Form_pg_attribute ra_currency_column(TupleDesc desc, const char *declared);

#endif							/* RA_CURRENCY_H */
