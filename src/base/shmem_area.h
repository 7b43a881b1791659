/*
 * shmem_area.h
 *	  Describes a fixed area of shared memory.  risk_alert.c has the table of all areas.
 *
 * Shared memory is a cache: after a crash, all of it is rebuilt from tables.
 *
 * ARM may reorder any two accesses to different addresses.  volatile, pg_atomic_read_*() and
 * pg_atomic_write_*() do not prevent that, and no test on x86 or under an emulator shows it.  So
 * each read without a lock must be one of:
 *
 * - Independent: a constant, a statistic, or a hint that is checked again under the lock or at the
 *   next wake-up.
 * - Ordered on both sides: the writer stores the data, then the flag or counter; the reader loads
 *   them in the opposite order.  Each has a barrier in between.  A lightweight lock (also that of a
 *   snapshot or a commit), an atomic read-modify-write, SetLatch() and ResetLatch() are barriers.
 *   Elsewhere use pg_write_barrier() and pg_read_barrier(), or pg_memory_barrier() between a store
 *   and a load, and name the other side in a comment.
 *
 * The threads of the providers and the console use mutexes and sequentially consistent C11 atomics.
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
	const char *name;			/* the area's name, shown in pg_shmem_allocations */
	Size		size;
	Size		(*compute_size) (void); /* returns the size if that depends on settings; replaces "size" */
	Size		(*hash_size) (void);	/* returns the size of a hash table that "init" creates; may be NULL */
	const char *tranche;		/* the name of its locks, shown as a wait event; or NULL */
	int			nlocks;

	/* Called in the postmaster at its start and after each crash.  "memory" is uninitialized. */
	void		(*init) (void *memory, LWLockPadded *locks);
} RaShmemArea;

#endif							/* RA_SHMEM_AREA_H */
