/*
 * currency.h
 *	  Recognizes the column that holds a payment's currency.
 */
#ifndef RA_CURRENCY_H
#define RA_CURRENCY_H

#include "postgres.h"

#include "access/tupdesc.h"

/* Return the table's currency column, or NULL.  _currency_of() chooses the same one in SQL. */
extern Form_pg_attribute ra_currency_column(TupleDesc desc);

#endif							/* RA_CURRENCY_H */
