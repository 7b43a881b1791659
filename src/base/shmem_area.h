/*
 * shmem_area.h
 *	  Describes a fixed area of shared memory.  risk_alert.c has the table of all areas.
 */
#ifndef RA_SHMEM_AREA_H
#define RA_SHMEM_AREA_H

#include "postgres.h"

#include "storage/lwlock.h"
#include "storage/shmem.h"

/* Processes inherit the pointers to the areas from the postmaster */
#ifdef EXEC_BACKEND
#error "risk_alert needs a server that is built without EXEC_BACKEND"
#endif

typedef struct RaShmemArea
{
	const char *name;			/* shown in pg_shmem_allocations */
	Size		size;
	Size		(*compute_size) (void); /* in place of "size", if that depends on settings */
	Size		(*hash_size) (void);	/* room for a hash table that "init" creates; or NULL */
	const char *tranche;		/* the name of its locks, shown as a wait event; or NULL */
	int			nlocks;

	/* Called in the postmaster at its start and after each crash.  "memory" is uninitialized. */
	void		(*init) (void *memory, LWLockPadded *locks);
} RaShmemArea;

#endif							/* RA_SHMEM_AREA_H */
