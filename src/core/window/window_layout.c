/*
 * window_layout.c
 *	  Computing the size of a window and the offsets of its columns.
 *
 * window_columns.h describes the columns, and locates each one within its group.
 */
#include "core/window/window.h"
#include "core/window/window_slots.h"
#include "core/window/window_tally.h"

static uint64_t group_size(const RaMeasureSpec *measure, uint32_t flags, uint64_t capacity);

size_t
ra_window_size(const RaWindowSpec *spec, const RaWindowForm *form, uint32_t capacity,
			   uint64_t bytes_capacity)
{
	uint64_t	size = ra_window_layout(spec, form, capacity, bytes_capacity, NULL);

	return size <= RA_WINDOW_MAX_SIZE ? (size_t) size : 0;
}

/* Return the size of a window.  If w is not NULL, also store the column offsets in it. */
uint64_t
ra_window_layout(const RaWindowSpec *spec, const RaWindowForm *form, uint32_t capacity,
				 uint64_t bytes_capacity, Window *w)
{
	uint64_t	size = offsetof(Window, groups) + spec->nmeasures * sizeof(uint32_t);

	if (hinted(capacity))
		size += NEDGES * sizeof(uint32_t);
	size = align8(size);
	if (w)
		w->times = (uint32_t) size;
	size += (uint64_t) capacity * sizeof(int64_t);
	if (w)
		w->keys = (uint32_t) size;
	size = align8(size + (uint64_t) capacity * (sizeof(uint32_t) + sizeof(uint16_t)));
	for (int m = 0; m < spec->nmeasures; m++)
	{
		uint32_t	flags = 0;

		if (form && (form->long_sums >> m) & 1)
			flags |= GROUP_LONG_SUMS;
		if (form && (form->dscales >> m) & 1)
			flags |= GROUP_DSCALES;
		if (w)
			w->groups[m] = (uint32_t) size | flags;
		size += group_size(&spec->measures[m], flags, capacity);
	}
	return size + align8(bytes_capacity);
}

/* Return the size in bytes of a measure's group of columns */
static uint64_t
group_size(const RaMeasureSpec *measure, uint32_t flags, uint64_t capacity)
{
	uint64_t	nblocks = measure->minmax ? capacity / BLOCK : 0;
	uint64_t	size = group_nbits(measure) * bits_size((uint32_t) capacity);

	switch ((RaMeasureKind) measure->kind)
	{
		case RA_MEASURE_COUNT:
			break;
		case RA_MEASURE_INT:
			size += sizeof(IntHead) + sums_size(capacity + 1, (flags & GROUP_LONG_SUMS) != 0) +
				nblocks * sizeof(IntBlock);
			if (flags & GROUP_DSCALES)
				size += capacity;
			if (measure->minmax && hinted((uint32_t) capacity))
				size += NEXTREMA * sizeof(Extremum);
			size += squares_words(measure, (uint32_t) capacity) * sizeof(uint64_t);
			break;
		case RA_MEASURE_FLOAT:
			size += 8 * capacity + nblocks * sizeof(FloatBlock);
			if (measure->sum && capacity >= DOUBLES_KEPT)
				size += align8(sizeof(DoublesHead)) +
					(capacity / BLOCK + 2) * doubles_size(measure);
			break;
		case RA_MEASURE_HASH:
			size += (8 + (distances_narrow((uint32_t) capacity) ? 2 : 4)) * capacity;
			if (hinted((uint32_t) capacity))
				size += NDISTINCT * sizeof(Distinct);
			break;
		case RA_MEASURE_WORD:
			size += 8 * capacity;
			break;
		case RA_MEASURE_BYTES:
			size += 4 * capacity;
			break;
	}
	size = align8(size) + ra_tallies_size(measure, flags, (uint32_t) capacity);
	if (remembers_near(measure, (uint32_t) capacity))
		size += measure->ranked * NEAR_SIZE(near_room((uint32_t) capacity));
	return size;
}
