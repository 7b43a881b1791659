/*
 * needed.c
 *	  Decides which features a backtest computes, and where.
 *
 * A feature that no expression reads cannot change a result, so it is left NULL.  If that holds for
 * all features of an entity, its windows keep no events.
 *
 * Warnings do not depend on this choice.  The rows that are read, and the checks of their order,
 * are the same for all questions.  Features that read another stream, or the windows of other rows,
 * find causes for warnings while they are computed, and so are always needed.
 *
 * For a feature with "last", a partition passes the last rows to the session, which evaluates the
 * expressions.  If those can be many rows, the session keeps the window itself.  It also keeps the
 * windows of nested features, since only it learns which of them an event reads.
 */
#include "postgres.h"

#include "backtest/windows/needed.h"
#include "features/last.h"

/* The most rows that a partition passes to the session, for one feature of one event */
#define MOST_PASSED_ROWS 100

static void add_feature(RaNeeded *needed, const RaFeatureSet *fs, int f);


RaNeeded
ra_needed(const RaFeatureSet *fs, const Bitmapset *used)
{
	RaNeeded	needed = {
		.features = palloc0(fs->nfeatures * sizeof(bool)),
		.in_partitions = palloc0(fs->nfeatures * sizeof(bool)),
		.in_session = palloc0(fs->nfeatures * sizeof(bool)),
		.partitioned = palloc0(fs->nentities * sizeof(bool)),
		.resident = palloc0(fs->nentities * sizeof(bool))
	};

	for (int f = 0; f < fs->nfeatures; f++)
	{
		const RaFeature *feature = &fs->features[f];

		if (bms_is_member(f, used) ||
			fs->entities[fs->lookups[feature->lookup].entity].source != NULL ||
			(feature->last != NULL && feature->last->nested != NIL))
			add_feature(&needed, fs, f);
	}
	return needed;
}

/* Add a feature, and those from which it is computed */
static void
add_feature(RaNeeded *needed, const RaFeatureSet *fs, int f)
{
	const RaFeature *feature = &fs->features[f];
	const RaLast *last = feature->last;
	int			entity = fs->lookups[feature->lookup].entity;
	List	   *nested = last != NULL ? last->nested : NIL;
	ListCell   *lc;

	if (needed->features[f])
		return;
	needed->features[f] = true;
	if (!ra_entity_has_windows(&fs->entities[entity]))
		needed->in_session[f] = true;
	else if (last != NULL && (last->test.filter != NULL || last->n > MOST_PASSED_ROWS))
		needed->in_session[f] = needed->resident[entity] = true;
	else
		needed->in_partitions[f] = needed->partitioned[entity] = true;
	add_feature(needed, fs, feature->answer);
	foreach(lc, nested)
	{
		int			other = fs->lookups[fs->features[lfirst_int(lc)].lookup].entity;

		needed->resident[other] = ra_entity_has_windows(&fs->entities[other]);
		add_feature(needed, fs, lfirst_int(lc));
	}
}
