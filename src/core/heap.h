/*
 * heap.h
 *	  An allocator over a fixed piece of memory, whose blocks can be moved to join free space.
 *
 * Besides allocating and freeing, the caller can walk over the blocks in order of address with a
 * "hand".  It frees the block at the hand, skips it, or slides it down into the free space before
 * it.  Freeing and sliding both add to the gap at the hand, so a large block can be made room for
 * by freeing no more than its size, whichever blocks are chosen.
 *
 * A heap has no pointers.  Nothing here locks, or fails other than by its return value.
 */
#ifndef RA_CORE_HEAP_H
#define RA_CORE_HEAP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define RA_HEAP_CLASSES 192

/* Callers may read the first three fields.  The blocks follow. */
typedef struct RaHeap
{
	uint64_t	size;			/* total size of all blocks, in bytes */
	uint64_t	free;			/* total size of the free blocks, in bytes */
	uint64_t	pinned;			/* number of pinned blocks */
	uint64_t	hand;			/* offset of the current block of a walk; see ra_heap_next() */
	uint64_t	filled[RA_HEAP_CLASSES / 64];	/* bitmap of the lists that are not empty */
	uint64_t	lists[RA_HEAP_CLASSES]; /* offset of the first free block of each size class */
} RaHeap;

/* Make an empty heap in "size" bytes, at least 4 kB, that are aligned to 8 */
extern RaHeap *ra_heap_init(void *mem, size_t size);

/*
 * Return memory that is aligned to 8, or NULL if no free block is found that is large enough.  The
 * gap at the hand is always found.  A pinned block must not be slid.
 */
extern void *ra_heap_alloc(RaHeap *heap, size_t size, bool pinned);
extern void ra_heap_free(RaHeap *heap, void *p);

/* The bytes that an allocation takes, including its header */
extern size_t ra_heap_size(const void *p);
extern bool ra_heap_is_pinned(const void *p);

/* Return the next allocation from the hand on.  At the heap's end, start over and return NULL. */
extern void *ra_heap_next(RaHeap *heap);

/* Move the hand past the allocation that ra_heap_next() has returned, which stays where it is */
extern void ra_heap_skip(RaHeap *heap);

/*
 * Move the allocation that ra_heap_next() has returned to the start of the gap, and the hand past it.  Returns
 * the allocation's new address.
 */
extern void *ra_heap_slide(RaHeap *heap);

#endif							/* RA_CORE_HEAP_H */
