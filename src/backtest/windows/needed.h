/*
 * needed.h
 *	  Decides which features a backtest computes, and where.
 */
#ifndef RA_NEEDED_H
#define RA_NEEDED_H

#include "postgres.h"

#include "features/define/feature.h"
#include "features/overlay/source_changes.h"

/* How a backtest handles the windows of one entity */
typedef struct RaNeededEntity
{
	bool		partitioned;	/* true if some of the entity's features are computed in partitions */
	bool		has_rest;		/* true if some feature in partitions has no cell, and so needs
								 * by_row.c */
	bool		resident;		/* true if its windows stay in memory while rows are scored; see
								 * resident.c */
	int64		span;			/* length of its longest needed window, with the delay */
	uint64		measures;		/* bitmap of the measures that are evaluated */
	Size		cells_size;		/* size in bytes of the entity's RaCells, including the cells */
} RaNeededEntity;

/*
 * Which features a backtest computes, and in which pass.  The boolean arrays are indexed by
 * feature, and can be used as RaWindowAccess.only.
 */
typedef struct RaNeeded
{
	bool	   *features;		/* true if the feature is computed at all */
	bool	   *in_partitions;	/* true if the feature is computed in the partitions */
	bool	   *in_session;		/* true if the feature is computed while the row is scored */
	Size	   *cell_at;		/* by feature, its offset in RaCells if it is computed by column; else 0 */
	RaNeededEntity *entities;
	int64		span;			/* length of the longest needed window over the stream's own rows */
} RaNeeded;

/* Plan the computation of the features whose indexes are in "used", and of those they depend on */
extern RaNeeded ra_needed(const RaFeatureSet *fs, const Bitmapset *used);

/* Is any of the lookup's features marked in the array "features"? */
static inline bool
ra_lookup_has_any(const RaFeatureSet *fs, int lookup, const bool *features)
{
	for (int i = 0; i < fs->lookups[lookup].nfeatures; i++)
	{
		if (features[fs->lookups[lookup].features[i]])
			return true;
	}
	return false;
}

/*
 * Return the entity that defines an entity's windows.  That is the entity itself or, if its windows
 * hold the rows of another stream (a source), the source's entity.
 */
static inline RaEntity *
ra_window_entity(const RaFeatureSet *fs, int entity)
{
	RaEntity   *own = &fs->entities[entity];

	return own->source != NULL ? ra_source_entity(own) : own;
}

/* Return a feature's definition, which is the source's if the feature reads another stream */
static inline const RaFeature *
ra_window_feature(const RaFeatureSet *fs, int feature)
{
	const RaFeature *own = &fs->features[feature];
	const RaFeatureSet *source = fs->entities[fs->lookups[own->lookup].entity].source;

	return source != NULL ? &source->features[own->source_feature] : own;
}

/* Return the measure that a feature aggregates */
static inline const RaMeasure *
ra_window_measure(const RaFeatureSet *fs, int feature)
{
	return &ra_window_entity(fs, fs->lookups[fs->features[feature].lookup].entity)->measures[
		ra_window_feature(fs, feature)->measure];
}

#endif							/* RA_NEEDED_H */
