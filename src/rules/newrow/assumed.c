/*
 * assumed.c
 *	  Rows that count as if they were stored, so that the payments of one call of payable() count each other.
 *
 * Nothing is written to shared memory, so other sessions never count these rows.  They are added to each window that is
 * read from the table, which is how a row that is only tried gets all its windows.
 */
#include "postgres.h"

#include "utils/memutils.h"

#include "features/load/rebuild.h"
#include "rules/newrow/assumed.h"

/* The assumed rows of one window */
typedef struct Rows
{
	struct
	{
		uint64		layout;		/* RaEntity.layout_hash */
		RaEntityHash entity;
	}			key;
	List	   *events;			/* RaEvents */
} Rows;

HTAB *
ra_assumed_create(void)
{
	return hash_create("risk_alert assumed rows", 64,
					   &(HASHCTL) {.keysize = offsetof(Rows, events), .entrysize = sizeof(Rows), .hcxt = CurrentMemoryContext},
					   HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
}

void
ra_assume_stored(HTAB *assumed, const RaFeatureSet *fs, const RaRow *row, const RaAnswer *answer)
{
	MemoryContext caller = MemoryContextSwitchTo(GetMemoryChunkContext(assumed));

	for (int e = 0; e < fs->nentities; e++)
	{
		const RaEntity *entity = &fs->entities[e];
		Size		size = entity->spec.nmeasures * sizeof(RaValue);
		RaValue    *values;
		RaEvent    *event;
		Rows	   *rows;
		bool		found;

		if (!answer->ids[e].present || !ra_entity_has_windows(entity) || entity->counts == RA_COUNTS_REFUSED)
			continue;
		values = memcpy(palloc(size), answer->measures[e], size);
		for (int m = 0; m < entity->spec.nmeasures; m++)
		{
			if (entity->spec.measures[m].kind == RA_MEASURE_BYTES && values[m].state != RA_VALUE_NONE)
				values[m].v.p = memcpy(palloc(values[m].len), values[m].v.p, values[m].len);
		}
		event = palloc(sizeof(RaEvent));
		*event = (RaEvent) {row->time, row->key, values};
		rows = hash_search(assumed, &(Rows) {{entity->layout_hash, answer->ids[e].hash}}, HASH_ENTER, &found);
		rows->events = lappend(found ? rows->events : NIL, event);
	}
	MemoryContextSwitchTo(caller);
}

RaWindow *
ra_assumed_add(HTAB *assumed, RaWindow *window, const RaEntity *entity, RaEntityHash hash)
{
	const Rows *rows = hash_search(assumed, &(Rows) {{entity->layout_hash, hash}}, HASH_FIND, NULL);
	ListCell   *lc;

	foreach(lc, rows != NULL ? rows->events : NIL)
	{
		const RaEvent *event = lfirst(lc);

		if (window == NULL || !ra_values_fit(entity, event->values))
			return NULL;
		(void) ra_window_remove(window, &entity->spec, event->time, event->key);
		window = ra_window_append(window, &entity->spec, event);
	}
	return window;
}
