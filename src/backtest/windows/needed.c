/*
 * needed.c
 *	  Decides which features a backtest computes, and where.
 *
 * A feature that no expression reads cannot change a result, so it is left NULL.  Rows, entities,
 * measures and sources that serve only such features are not read, and cause no warnings.
 *
 * Most features are computed in the partitions (the second pass), and the others "in the session",
 * that is, while the row is scored (the third pass).  For a feature with "last", the partition only
 * collects the last rows, and the third pass evaluates the expressions on them.  If that can take
 * many rows, the third pass keeps the window itself (resident.c).  It also keeps the windows of
 * nested features, because only then is it known which of them an event reads.
 */
#include "postgres.h"

#include "backtest/windows/cells.h"
#include "backtest/windows/needed.h"
#include "base/guc.h"
#include "features/compute/last.h"

/* Maximum number of rows that the second pass hands to the third, per feature and event */
#define MOST_HANDED_ROWS 100

static void add_feature(RaNeeded *needed, const RaFeatureSet *fs, int f);
static bool is_scanned(const RaFeatureSet *source, const RaEntity *entity,
					   const RaFeature *feature);
static void place_cells(RaNeeded *needed, const RaFeatureSet *fs, const RaLookup *lookup);


RaNeeded
ra_needed(const RaFeatureSet *fs, const Bitmapset *used)
{
	RaNeeded	needed = {
		.features = palloc0(fs->nfeatures * sizeof(bool)),
		.in_partitions = palloc0(fs->nfeatures * sizeof(bool)),
		.in_session = palloc0(fs->nfeatures * sizeof(bool)),
		.cell_at = palloc0(fs->nfeatures * sizeof(Size)),
		.entities = palloc0(fs->nentities * sizeof(RaNeededEntity))
	};

	for (int f = 0; f < fs->nfeatures; f++)
	{
		if (bms_is_member(f, used))
			add_feature(&needed, fs, f);
	}
	for (int l = 0; l < fs->nlookups; l++)
		place_cells(&needed, fs, &fs->lookups[l]);
	return needed;
}

/* Mark a feature and those it depends on as needed, and choose the pass that computes each */
static void
add_feature(RaNeeded *needed, const RaFeatureSet *fs, int f)
{
	int			e = fs->lookups[fs->features[f].lookup].entity;
	const RaFeatureSet *source = fs->entities[e].source;
	const RaEntity *entity = ra_window_entity(fs, e);
	const RaFeature *feature = ra_window_feature(fs, f);
	const RaLast *last = fs->features[f].last;
	RaNeededEntity *of_entity = &needed->entities[e];
	List	   *nested = last != NULL ? last->nested : NIL;
	int64		span = entity->max_span;
	ListCell   *lc;

	if (needed->features[f])
		return;
	needed->features[f] = true;
	if (!ra_entity_has_windows(entity) || (source != NULL && !is_scanned(source, entity, feature)))
		needed->in_session[f] = true;
	else if (feature->calendar.fs != NULL ||
			 (last != NULL && (last->test.filter != NULL || last->n > MOST_HANDED_ROWS)))
		needed->in_session[f] = of_entity->resident = true;
	else
		needed->in_partitions[f] = of_entity->partitioned = true;

	if (needed->in_partitions[f] && feature->zone == NULL && feature->span_months == 0)
		span = feature->span + entity->delay;
	if (source == NULL || needed->in_partitions[f])
		of_entity->span = Max(of_entity->span, span);
	if (source == NULL)
		needed->span = Max(needed->span, span);
	of_entity->measures |= last != NULL ? PG_UINT64_MAX : UINT64CONST(1) << feature->measure |
		(feature->function == RA_AGG_LAG ? UINT64CONST(1) << feature->which : 0) |
		(feature->since >= 0 ? UINT64CONST(1) << feature->since : 0);

	add_feature(needed, fs, fs->features[f].answer);
	foreach(lc, nested)
	{
		int			other = fs->lookups[fs->features[lfirst_int(lc)].lookup].entity;

		needed->entities[other].resident = ra_entity_has_windows(&fs->entities[other]);
		add_feature(needed, fs, lfirst_int(lc));
	}
}

/*
 * Can a feature over a source be computed from a single scan of the source's table (source_rows.c)?
 * If not, features/compute/source.c reads its windows.
 */
static bool
is_scanned(const RaFeatureSet *source, const RaEntity *entity, const RaFeature *feature)
{
	return !source->confirmed && entity->spec.earliest == 0 && feature->last == NULL;
}

/* Choose the features of a lookup that sliding.c computes, and assign each an offset in RaCells */
static void
place_cells(RaNeeded *needed, const RaFeatureSet *fs, const RaLookup *lookup)
{
	RaNeededEntity *entity = &needed->entities[lookup->entity];
	bool		possible = !ra_debug_backtest_by_row &&
		ra_window_entity(fs, lookup->entity)->spec.earliest == 0;
	Size		end = sizeof(RaCells);

	for (int i = 0; i < lookup->nfeatures; i++)
	{
		int			f = lookup->features[i];
		Size		size;

		if (!needed->in_partitions[f])
			continue;
		size = possible ? ra_cell_size(ra_window_feature(fs, f), ra_window_measure(fs, f)) : 0;
		entity->has_rest |= size == 0;
		needed->cell_at[f] = size > 0 ? end : 0;
		end += size;
	}
	entity->cells_size = Max(entity->cells_size, end);
}
