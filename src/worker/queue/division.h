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
 * Set *division to the assignment of streams to "wanted" workers.  The stored assignment is kept if
 * it is balanced and has that many workers; otherwise a new one is made and stored.  Call in a
 * transaction, while no worker is processing events.
 */
extern void ra_divide(int wanted, RaDivision *division);

#endif							/* RA_DIVISION_H */
