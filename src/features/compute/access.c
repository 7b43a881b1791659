/*
 * access.c
 *	  Reads the table on behalf of an RaWindowAccess, and supplies the defaults of its methods.
 */
#include "postgres.h"

#include "features/compute/access.h"

Snapshot
ra_look_snapshot(const RaWindowAccess *look)
{
	return look->snapshot != NULL ? look->snapshot : look->methods->snapshot(look);
}

const RaRow *
ra_look_visible(const RaWindowAccess *look, const struct RaTableRows *rows, const RaRow *other)
{
	if (ra_is_version_of(look->replaced, other))
		return NULL;
	return look->methods->visible != NULL ? look->methods->visible(look, rows, other) : other;
}

Datum *
ra_look_values(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup)
{
	return look->given != NULL ? look->given :
		ra_entity_values(fs, &fs->lookups[lookup].columns, look->row);
}

RaWindow *
ra_look_read(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, RaRebuild *rebuild,
			 int64 upper, Snapshot snapshot, RaSkipEvent skip)
{
	Assert(look->lookups[lookup].present);
	if (rebuild->values == NULL)
		rebuild->values = ra_look_values(fs, look, lookup);
	ra_rebuild(fs, fs->lookups[lookup].entity, rebuild, upper, snapshot, skip);
	ra_row_store(fs, look->row);
	return rebuild->wide ? NULL : rebuild->window;
}

RaWindow *
ra_look_load_range(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, RaLack *lack,
				   bool borrow)
{
	if (look->methods->load_range != NULL)
		return look->methods->load_range(fs, look, lookup, lack, borrow);
	return ra_look_read(fs, look, lookup, &(RaRebuild) {.lower = lack->from}, lack->to,
						ra_look_snapshot(look), NULL);
}
