/*
 * division.h
 *	  The stored assignment of streams to workers, and the position of each worker.
 */
#ifndef RA_DIVISION_H
#define RA_DIVISION_H

#include "postgres.h"

#include "runtime/shmem.h"

typedef struct RaDivision
{
	int			nshares;		/* number of workers */
	uint8		share_of[RA_STREAM_GROUPS]; /* the worker of each group of streams */
} RaDivision;

/*
 * Return the stored division if it is balanced and made for "wanted" workers; otherwise divide the
 * streams again.  Call in a transaction, while no worker is processing events.
 */
extern void ra_divide(int wanted, RaDivision *division);

#endif							/* RA_DIVISION_H */
