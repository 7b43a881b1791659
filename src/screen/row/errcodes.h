/*
 * errcodes.h
 *	  The SQLSTATEs with which a screen stops a row.
 */
#ifndef RA_SCREEN_ERRCODES_H
#define RA_SCREEN_ERRCODES_H

#include "postgres.h"

/* The SQLSTATE by which applications recognize a refused row */
#define RA_ERRCODE_REFUSED MAKE_SQLSTATE('R', 'A', '0', '0', '1')

/* The SQLSTATE of a payment that cannot be paid before it has a verdict */
#define RA_ERRCODE_HELD MAKE_SQLSTATE('R', 'A', '0', '0', '3')

#endif							/* RA_SCREEN_ERRCODES_H */
