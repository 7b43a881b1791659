/*
 * customers.h
 *	  The process that compares stored customers with the sanctions lists.
 */
#ifndef RA_CUSTOMERS_H
#define RA_CUSTOMERS_H

#include "postgres.h"

/* Start the process, unless it is running */
extern void ra_customers_start(void);

extern PGDLLEXPORT void ra_customers_main(Datum main_arg);

#endif							/* RA_CUSTOMERS_H */
