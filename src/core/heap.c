/*
 * heap.c
 *	  An allocator over a fixed piece of memory, whose blocks can be moved to join free space.
 *
 * A block begins with a word that has its size and flags.  A free block is in the doubly linked
 * list of its size class, and ends with its size, so that the block after it can find its start.
 * Adjacent free blocks are always merged.  An empty block that counts as used marks the heap's end.
 */
#include <string.h>

#include "core/heap.h"

#define USED		1
#define PINNED		2
#define AFTER_FREE	4			/* flag: the preceding block is free */
#define FLAGS		7

#define WORD		sizeof(uint64_t)
#define FIRST		sizeof(RaHeap)	/* offset of the first block */
#define SMALLEST	(sizeof(Block) + WORD)

/* Blocks of the wanted size class may be too small; this many are tried before a larger class */
#define TRIES		8

typedef struct Block
{
	uint64_t	head;			/* size and flags */
	uint64_t	next;			/* in a free block, offset of the next one in its list, or 0; "prev" likewise */
	uint64_t	prev;
} Block;

static uint64_t find_free(RaHeap *heap, uint64_t size);
static void release(RaHeap *heap, uint64_t at, uint64_t size);
static void unlist(RaHeap *heap, uint64_t at);

/* Return the block at an offset */
static inline Block *
block(RaHeap *heap, uint64_t at)
{
	return (Block *) ((char *) heap + at);
}

/* Return the size of the block at an offset */
static inline uint64_t
size_at(RaHeap *heap, uint64_t at)
{
	return block(heap, at)->head & ~(uint64_t) FLAGS;
}

/* Return the size of the block at an offset if it is free, else 0 */
static inline uint64_t
gap_at(RaHeap *heap, uint64_t at)
{
	return (block(heap, at)->head & USED) != 0 ? 0 : size_at(heap, at);
}

/* Return the class of a size.  There are four for each power of two. */
static inline int
class_of(uint64_t size)
{
	int			log = 63 - __builtin_clzll(size);

	return 4 * log + (int) ((size >> (log - 2)) & 3);
}

RaHeap *
ra_heap_init(void *mem, size_t size)
{
	RaHeap	   *heap = memset(mem, 0, sizeof(RaHeap));

	heap->size = (size - FIRST - sizeof(Block)) & ~(uint64_t) FLAGS;
	heap->hand = FIRST;
	block(heap, FIRST + heap->size)->head = USED;
	release(heap, FIRST, heap->size);
	return heap;
}

void *
ra_heap_alloc(RaHeap *heap, size_t size, bool pinned)
{
	uint64_t	wanted = size + WORD < SMALLEST ? SMALLEST : (size + 2 * WORD - 1) / WORD * WORD;
	uint64_t	at = size < heap->free ? find_free(heap, wanted) : 0;
	uint64_t	found;

	if (at == 0)
		return NULL;
	found = size_at(heap, at);
	unlist(heap, at);
	if (found - wanted < SMALLEST)
		wanted = found;
	else
		release(heap, at + wanted, found - wanted);
	block(heap, at)->head = wanted | USED | (pinned ? PINNED : 0);
	heap->pinned += pinned;
	if (heap->hand == at)
		heap->hand += wanted;
	return (char *) heap + at + WORD;
}

void
ra_heap_free(RaHeap *heap, void *p)
{
	uint64_t	at = (uint64_t) ((char *) p - (char *) heap) - WORD;
	uint64_t	before = (block(heap, at)->head & AFTER_FREE) != 0 ? ((uint64_t *) p)[-2] : 0;

	heap->pinned -= ra_heap_is_pinned(p);
	if (before > 0)
		unlist(heap, at - before);
	release(heap, at - before, before + size_at(heap, at));
}

size_t
ra_heap_size(const void *p)
{
	return ((const uint64_t *) p)[-1] & ~(uint64_t) FLAGS;
}

bool
ra_heap_is_pinned(const void *p)
{
	return (((const uint64_t *) p)[-1] & PINNED) != 0;
}

void *
ra_heap_next(RaHeap *heap)
{
	uint64_t	at = heap->hand + gap_at(heap, heap->hand);

	if (at < FIRST + heap->size)
		return (char *) heap + at + WORD;
	heap->hand = FIRST;
	return NULL;
}

void
ra_heap_skip(RaHeap *heap)
{
	heap->hand += gap_at(heap, heap->hand);
	heap->hand += size_at(heap, heap->hand);
}

void *
ra_heap_slide(RaHeap *heap)
{
	uint64_t	to = heap->hand;
	uint64_t	gap = gap_at(heap, to);
	uint64_t	size = size_at(heap, to + gap);

	heap->hand += size;
	if (gap > 0)
	{
		unlist(heap, to);
		memmove(block(heap, to), block(heap, to + gap), size);
		release(heap, to + size, gap);
	}
	return (char *) heap + to + WORD;
}

/* Return the offset of a free block of at least this size, or 0 */
static uint64_t
find_free(RaHeap *heap, uint64_t size)
{
	int			wanted = class_of(size);
	uint64_t	at = heap->lists[wanted];

	for (int i = 0; i < TRIES && at != 0; i++, at = block(heap, at)->next)
	{
		if (size_at(heap, at) >= size)
			return at;
	}
	for (int c = wanted + 1; c < RA_HEAP_CLASSES; c += 64 - c % 64)
	{
		uint64_t	larger = heap->filled[c / 64] >> (c % 64);

		if (larger != 0)
			return heap->lists[c + __builtin_ctzll(larger)];
	}
	return gap_at(heap, heap->hand) >= size ? heap->hand : 0;
}

/* Make a free block of a range that follows a used block, and of any free block after it */
static void
release(RaHeap *heap, uint64_t at, uint64_t size)
{
	uint64_t	after = gap_at(heap, at + size);
	int			c;

	if (after > 0)
		unlist(heap, at + size);
	size += after;
	c = class_of(size);
	*block(heap, at) = (Block) {size, heap->lists[c], 0};
	if (heap->lists[c] != 0)
		block(heap, heap->lists[c])->prev = at;
	heap->lists[c] = at;
	heap->filled[c / 64] |= UINT64_C(1) << (c % 64);
	heap->free += size;
	block(heap, at + size - WORD)->head = size;
	block(heap, at + size)->head |= AFTER_FREE;
	if (heap->hand > at && heap->hand < at + size)
		heap->hand = at;
}

/* Take a free block out of its list */
static void
unlist(RaHeap *heap, uint64_t at)
{
	const Block *gone = block(heap, at);
	uint64_t	size = size_at(heap, at);
	int			c = class_of(size);

	if (gone->next != 0)
		block(heap, gone->next)->prev = gone->prev;
	if (gone->prev != 0)
		block(heap, gone->prev)->next = gone->next;
	else
		heap->lists[c] = gone->next;
	if (heap->lists[c] == 0)
		heap->filled[c / 64] &= ~(UINT64_C(1) << (c % 64));
	heap->free -= size;
	block(heap, at + size)->head &= ~(uint64_t) AFTER_FREE;
}
