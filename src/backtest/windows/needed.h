/*
 * needed.h
 *	  Decides which features a backtest computes, and where.
 */
#ifndef RA_NEEDED_H
#define RA_NEEDED_H

#include "postgres.h"

#include "features/define/feature.h"
#include "features/overlay/source_changes.h"

/* What is needed of an entity */
typedef struct RaNeededEntity
{
	bool		partitioned;	/* true if some of the entity's features are computed in partitions */
	bool		has_rest;		/* true if some feature in partitions is not computed by column */
	bool		resident;		/* true if the session keeps the entity's windows */
	int64		span;			/* length of its longest needed window, with the delay */
	uint64		measures;		/* bitmap of the measures that are evaluated */
	Size		cells_size;		/* size in bytes of the entity's RaCells, including the cells */
} RaNeededEntity;

/* The boolean arrays are by feature, and can serve as RaWindowAccess.only */
typedef struct RaNeeded
{
	bool	   *features;		/* true if the feature is computed at all */
	bool	   *in_partitions;	/* true if the feature is computed in the partitions */
	bool	   *in_session;		/* true if the feature is computed while the row is scored */
	Size	   *cell_at;		/* by feature, its offset in RaCells if it is computed by column; else 0 */
	RaNeededEntity *entities;
	int64		span;			/* length of the longest needed window over the stream's own rows */
} RaNeeded;

/* Find what it takes to compute the features with the indexes in "used" */
extern RaNeeded ra_needed(const RaFeatureSet *fs, const Bitmapset *used);

/* Has a lookup any of these features? */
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

/* Return the entity that describes an entity's windows: itself, or that of its source */
static inline RaEntity *
ra_window_entity(const RaFeatureSet *fs, int entity)
{
	RaEntity   *own = &fs->entities[entity];

	return own->source != NULL ? ra_source_entity(own) : own;
}

/* Likewise for a feature */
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
