/*
 * test_heap.c
 *	  Tests of src/core/heap.c: allocations keep their contents, no memory is lost, and sliding
 *	  joins free space.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "core/heap.h"
#include "seed.h"

#define HEAP_SIZE	(1 << 18)
#define SLOTS		600

/* An allocation begins with its slot's number, and is filled with that number's low byte */
static struct
{
	unsigned char *p;
	size_t		size;
}			slots[SLOTS];

static uint64_t random_state;

/* Return a random number below n */
static size_t
below(size_t n)
{
	random_state = random_state * UINT64_C(6364136223846793005) + 1;
	return (size_t) (random_state >> 33) % n;
}

/* Allocate memory for a slot.  Returns false if there is none. */
static bool
fill(RaHeap *heap, int slot, size_t size, bool pinned)
{
	slots[slot].p = ra_heap_alloc(heap, size, pinned);
	slots[slot].size = size;
	if (slots[slot].p == NULL)
		return false;
	assert_int_equal((uintptr_t) slots[slot].p % 8, 0);
	assert_true(ra_heap_is_pinned(slots[slot].p) == pinned);
	memset(slots[slot].p, slot, size);
	memcpy(slots[slot].p, &slot, sizeof(int));
	return true;
}

/* Check the contents of a slot, and free it */
static void
empty(RaHeap *heap, int slot)
{
	size_t		wrong = 0;

	assert_memory_equal(slots[slot].p, &slot, sizeof(int));
	for (size_t i = sizeof(int); i < slots[slot].size; i++)
		wrong += slots[slot].p[i] != (unsigned char) slot;
	assert_int_equal(wrong, 0);
	ra_heap_free(heap, slots[slot].p);
	slots[slot].p = NULL;
}

/* Return the slot of the allocation at the hand, or -1 at the heap's end */
static int
next_slot(RaHeap *heap)
{
	const int  *p = ra_heap_next(heap);

	if (p != NULL)
		assert_ptr_equal(p, slots[*p].p);
	return p != NULL ? *p : -1;
}

/* Any sequence of operations keeps the contents, and leaves one free block in the end */
static void
random_operations(void **state)
{
	RaHeap	   *heap = ra_heap_init(malloc(HEAP_SIZE), HEAP_SIZE);

	(void) state;
	random_state = test_seed(1);
	for (int step = 0; step < 200000; step++)
	{
		bool		at_hand = below(3) == 0;
		int			slot = at_hand ? next_slot(heap) : (int) below(SLOTS);

		if (slot < 0)
			continue;
		if (slots[slot].p == NULL)
			(void) fill(heap, slot, sizeof(int) + below((size_t) 4 << below(13)), below(10) == 0);
		else if (!at_hand || below(4) == 0)
			empty(heap, slot);
		else if (ra_heap_is_pinned(slots[slot].p) || below(4) == 0)
			ra_heap_skip(heap);
		else
			slots[slot].p = ra_heap_slide(heap);
	}
	for (int slot = 0; slot < SLOTS; slot++)
	{
		if (slots[slot].p != NULL)
			empty(heap, slot);
	}
	assert_int_equal(heap->free, heap->size);
	assert_int_equal(heap->pinned, 0);
	assert_null(ra_heap_alloc(heap, SIZE_MAX, false));
	assert_null(ra_heap_alloc(heap, heap->size - 7, false));
	assert_non_null(ra_heap_alloc(heap, heap->size - 8, false));
	free(heap);
}

/* Freeing every fourth block of a full heap makes room for one as large as those together */
static void
sliding_joins_free_space(void **state)
{
	RaHeap	   *heap = ra_heap_init(malloc(HEAP_SIZE), HEAP_SIZE);
	int			n = 0;
	int			freed = 0;

	(void) state;
	while (fill(heap, n, 1000, false))
		n++;
	assert_int_equal(n, heap->size / 1008);
	while (!fill(heap, n, 50 * 1008 - 8, false))
	{
		int			slot = next_slot(heap);

		if (slot >= 0 && slot % 4 == 0)
		{
			empty(heap, slot);
			freed++;
		}
		else if (slot >= 0)
			slots[slot].p = ra_heap_slide(heap);
	}
	assert_int_equal(freed, 50);
	for (int slot = 0; slot <= n; slot++)
	{
		if (slots[slot].p != NULL)
			empty(heap, slot);
	}
	free(heap);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(random_operations),
		cmocka_unit_test(sliding_joins_free_space),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
