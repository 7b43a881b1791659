/*
 * source_changes.h
 *	  Keeps the cached windows of sources valid while their tables change.
 */
#ifndef RA_SOURCE_CHANGES_H
#define RA_SOURCE_CHANGES_H

#include "postgres.h"

#include "commands/trigger.h"

#include "base/shmem_area.h"
#include "features/define/feature.h"

/* Return the entity of a source for which an entity of the reading stream stands */
static inline RaEntity *
ra_source_entity(const RaEntity *own)
{
	return &own->source->entities[own->source->lookups[own->source_lookup].entity];
}

/* May our transaction have changed rows of the source that ra_source_changed() has yet to see? */
extern bool (*ra_source_changing_hook) (const RaFeatureSet *source);

extern const RaShmemArea ra_source_shmem;

/*
 * In the worker: make writers record their changes to the source entity for which "own", an entity of this
 * stream, stands.  Returns whether windows that were read with this snapshot may be cached.
 */
extern bool ra_source_follow(int32 stream_id, const RaEntity *own, RaInstance instance,
							 Snapshot snapshot);

/* Has this process ever had changes recorded by ra_source_follow()? */
extern bool ra_source_any_followed(void);

/* In the worker: end its instances that have missed a change, which frees their windows */
extern void ra_source_end_spoiled(void);

/* Record the change of a row of a watched table.  If "call" is NULL, any row may have changed. */
extern void ra_source_changed(Oid root, const TriggerData *call);

/* In the worker: remove from a cached window what a recorded change may have outdated */
extern void ra_source_absorb(RaInstance instance, RaEntityHash hash, int64 time);

/*
 * Return a copy of a cached window, or NULL.  It is complete up to its last event, and its stale
 * buckets must be read.  Take the snapshot for reading the rest before calling this.
 */
extern RaWindow *ra_source_cached(const RaEntity *own, RaInstance instance, RaEntityHash hash);

#endif							/* RA_SOURCE_CHANGES_H */
