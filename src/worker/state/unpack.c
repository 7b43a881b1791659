/*
 * unpack.c
 *	  Unpacks the rows of queued events into the columns that a rule set uses.
 *
 * An event holds the columns of the layout that it was captured with.  The rules may have changed
 * since, so each layout is mapped to the columns of the current rule set.
 */
#include "postgres.h"

#include "utils/hsearch.h"

#include "capture/capture.h"
#include "features/define/owner.h"
#include "worker/state/streams.h"
#include "worker/state/unpack.h"

static MemoryContext kept_cxt;	/* lives as long as the worker */
static HTAB *layouts;			/* of RaLayoutMap */

static bool is_key(const RaFeatureSet *fs, AttrNumber attno);
static bool convert(const RaFeatureSet *fs, Oid from, AttrNumber attno, Datum value,
					Datum *converted);

void
ra_unpack_init(MemoryContext cxt)
{
	HASHCTL		ctl;

	kept_cxt = cxt;
	memset(&ctl, 0, sizeof(ctl));
	ctl.hcxt = cxt;
	ctl.keysize = sizeof(int32);
	ctl.entrysize = sizeof(RaLayoutMap);
	layouts = hash_create("risk_alert layouts", 16, &ctl, HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
}

bool
ra_events_keys(const RaQueueEvent *queued, uint64 *before, uint64 *after)
{
	RaStream   *stream = ra_stream(queued->stream_id);
	RaRuleSet  *rs = stream ? stream->rs : NULL;
	RaLayoutMap *map;
	const char *data = queued->data;
	const char *end = queued->data + queued->len;
	RaRow		row;

	if (rs == NULL || rs->broken || queued->op == RA_OP_FORGET || queued->op == RA_OP_REFERENCE)
		return false;
	map = ra_layout_map(queued->layout_id, rs);
	if (map->layout == NULL)
		return false;
	(void) ra_unpack_row(stream, map, &data, end, &row);
	*before = *after = row.key;
	if (queued->op == RA_OP_UPDATE)
	{
		(void) ra_unpack_row(stream, map, &data, end, &row);
		*after = row.key;
	}
	return true;
}

bool
ra_events_new_row(const RaQueueEvent *queued, RaRow *row)
{
	RaStream   *stream = ra_stream(queued->stream_id);
	RaLayoutMap *map;
	const char *data = queued->data;

	row->timed = false;
	if (stream == NULL || stream->rs == NULL || stream->rs->broken)
		return false;
	map = ra_layout_map(queued->layout_id, stream->rs);
	if (map->layout == NULL)
		return false;
	if (queued->op == RA_OP_UPDATE)	/* skip the old row */
		(void) ra_unpack_row(stream, map, &data, queued->data + queued->len, row);
	return ra_unpack_row(stream, map, &data, queued->data + queued->len, row) == RA_IMAGE_COMPLETE;
}

RaLayoutMap *
ra_layout_map(int32 layout_id, RaRuleSet *rs)
{
	RaLayoutMap *map;
	bool		found;
	int			i,
				k;

	map = hash_search(layouts, &layout_id, HASH_ENTER, &found);
	if (!found)
	{
		map->layout = NULL;
		map->map = NULL;
		map->rs = NULL;
	}
	if (map->layout == NULL)
		map->layout = ra_layout_load(layout_id, kept_cxt);
	if (map->layout == NULL || (map->rs == rs && map->generation == ra_config_generation))
		return map;

	if (map->map)
		pfree(map->map);
	map->map = MemoryContextAlloc(kept_cxt, Max(rs->fs.ncaptured, 1) * 2 * sizeof(int));
	map->other_type = map->map + rs->fs.ncaptured;
	map->rs = rs;
	map->generation = ra_config_generation;
	map->complete = true;
	map->identical = rs->fs.ncaptured == map->layout->n;
	for (i = 0; i < rs->fs.ncaptured; i++)
	{
		map->map[i] = map->other_type[i] = -1;
		for (k = 0; k < map->layout->n; k++)
		{
			if (map->layout->attnums[k] != rs->fs.captured[i])
				continue;
			/* a column whose type has changed counts as missing, so the row is read again */
			if (TupleDescAttr(map->layout->desc, k)->atttypid ==
				TupleDescAttr(rs->fs.row->tts_tupleDescriptor, rs->fs.captured[i] - 1)->atttypid)
				map->map[i] = k;
			else
				map->other_type[i] = k;
		}
		if (map->map[i] < 0)
			map->complete = false;
		if (map->map[i] != i)
			map->identical = false;
	}
	return map;
}

RaImage
ra_unpack_row(RaStream *stream, RaLayoutMap *map, const char **data, const char *end, RaRow *row)
{
	RaRuleSet  *rs = stream->rs;
	RaImage		image;

	row->values = palloc(Max(rs->fs.ncaptured, 1) * sizeof(Datum));
	row->nulls = palloc(Max(rs->fs.ncaptured, 1) * sizeof(bool));
	if (map->identical)
		image = ra_image_unpack(map->layout, data, end, row->values, row->nulls);
	else
	{
		Datum	   *values = palloc(map->layout->n * sizeof(Datum));
		bool	   *nulls = palloc(map->layout->n * sizeof(bool));
		int			i;

		image = ra_image_unpack(map->layout, data, end, values, nulls);
		if (image == RA_IMAGE_COMPLETE && !map->complete)
			image = RA_IMAGE_INCOMPLETE;
		for (i = 0; i < rs->fs.ncaptured; i++)
		{
			int			k = map->map[i];

			row->values[i] = k >= 0 ? values[k] : (Datum) 0;
			row->nulls[i] = k >= 0 ? nulls[k] : true;

			/* convert a key column whose type has changed, since the row is found by its key */
			k = map->other_type[i];
			if (k >= 0 && !nulls[k] && is_key(&rs->fs, rs->fs.captured[i]))
				row->nulls[i] = !convert(&rs->fs, TupleDescAttr(map->layout->desc, k)->atttypid,
										 rs->fs.captured[i], values[k], &row->values[i]);
		}
	}
	ra_row_identify(&rs->fs, row);
	return image;
}

/* Is the column a part of the stream's key? */
static bool
is_key(const RaFeatureSet *fs, AttrNumber attno)
{
	for (int i = 0; i < fs->key.n; i++)
	{
		if (fs->key.attnos[i] == attno)
			return true;
	}
	return false;
}

/*
 * Convert a value of type "from" to the column's present type.  Returns false if that fails.  The
 * conversion runs as the table's owner, who may have written the constraints of a domain.
 */
static bool
convert(const RaFeatureSet *fs, Oid from, AttrNumber attno, Datum value, Datum *converted)
{
	Oid			to = TupleDescAttr(fs->row->tts_tupleDescriptor, attno - 1)->atttypid;
	RaIdentity	save;
	bool		good;

	ra_owner_become(ra_owner_of(fs->relid), &save);
	good = ra_layout_convert(from, to, value, converted);
	ra_unbecome(&save);
	return good;
}
