/*
 * names.h
 *	  What the unit test and the fuzz target of core/name share: comparing the index with a scan.
 */
#ifndef TEST_NAMES_H
#define TEST_NAMES_H

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/name/name.h"

/* The blocks of an index, so that they can be freed */
typedef struct Blocks
{
	int			n;
	void	   *all[8192];
} Blocks;

static void *
resize_block(void *block, size_t size, void *arg)
{
	Blocks	   *blocks = arg;
	int			i = 0;

	while (i < blocks->n && blocks->all[i] != block)
		i++;
	blocks->n += i == blocks->n;
	if (size == 0)
		free(block);
	blocks->all[i] = size == 0 ? NULL : realloc(block, size);
	if (size > 0 && blocks->all[i] == NULL)
		abort();
	return blocks->all[i];
}

/* Read a name, or all windows of free text; the windows are to be freed with free_windows() */
static RaNameFault
read_by(RaNameReader *reader, const char *text, size_t length, RaNameMethod method, RaName *name)
{
	size_t		start = 0;
	RaNameFault fault;

	name->next = NULL;
	if (method != RA_NAME_IN_TEXT)
		return ra_name_read(reader, text, length, method, name);
	while ((fault = ra_name_read_window(reader, text, length, &start, name)) == RA_NAME_OK &&
		   start < length)
		name = name->next = calloc(1, sizeof(RaName));
	return fault;
}

static void
free_windows(RaName *name)
{
	for (RaName *window; (window = name->next) != NULL; free(window))
		name->next = window->next;
}

/* Is a name among the candidates of a search? */
static bool
is_found(const uint32_t *found, uint32_t count, int name)
{
	while (count > 0 && found[count - 1] != (uint32_t) name)
		count--;
	return count > 0;
}

/*
 * Score each of n texts against each of n names, which are the same unless they are free text.
 * Returns the number of scores from 0.7 on, or -1 if a score is not symmetric, or the index loses a
 * name at a threshold that equals its score.
 */
static long
compare_with_scan(const RaName *queries, const RaName *names, int n)
{
	Blocks		blocks = {0};
	RaNameIndex *index = ra_name_index_create(resize_block, &blocks);
	long		hits = 0;

	for (int i = 0; i < n; i++)
		ra_name_index_add(index, &names[i]);
	ra_name_index_finish(index);
	for (int i = 0; i < n * n && hits >= 0; i++)
	{
		const RaName *query = &queries[i / n];
		const RaName *listed = &names[i % n];
		RaNameMatch match;
		double		score = ra_name_score(query, listed, &match);
		const uint32_t *found = NULL;
		uint32_t	count = score > 0 ? ra_name_index_search(index, query, score, &found) : 0;

		hits += score >= 0.7;
		if ((score > 0 && !is_found(found, count, i % n)) || !(score >= 0 && score <= 1) ||
			(queries == names && score != ra_name_score(listed, query, &match)) ||
			(query == listed && score != (query->nwords > 0)))
		{
			fprintf(stderr, "method %d: wrong or lost: query %d, name %d, score %g\n",
					(int) query->method, i / n, i % n, score);
			hits = -1;
		}
	}
	for (int i = 0; i < blocks.n; i++)
		free(blocks.all[i]);
	return hits;
}

#endif							/* TEST_NAMES_H */
