/*
 * pool.h
 *	  An allocator with a size limit for tests of the model readers; see core/model/arena.h.
 */
#ifndef TEST_POOL_H
#define TEST_POOL_H

#include <stdint.h>
#include <stdlib.h>

static void **pool_latest;		/* list of allocations, linked by their first word */
static size_t pool_left = SIZE_MAX;

static inline void *
pool_allocate(size_t size)
{
	void	  **piece = size <= pool_left ? calloc(1, 16 + size) : NULL;

	if (piece == NULL)
		return NULL;
	pool_left -= size;
	*piece = pool_latest;
	pool_latest = piece;
	return (char *) piece + 16;
}

/* Free all allocations, and set a new limit */
static inline void
pool_reset(size_t limit)
{
	while (pool_latest != NULL)
	{
		void	  **piece = pool_latest;

		pool_latest = *piece;
		free(piece);
	}
	pool_left = limit;
}

/* Memory allowed for reading a model file: the largest fixed needs, plus 40 times its size */
#define POOL_FOR(len) (((size_t) 8 << 20) + 40 * (len))

#endif							/* TEST_POOL_H */
