/*
 * layout.c
 *	  Capture layouts: the columns that an event in the queue carries.
 *
 * Each change of a stream's configuration stores a layout, which lists the columns that its
 * features and rules use, with their types (rules/ddl/depend.c).  Events refer to it by ID.
 *
 * The table can change without a refresh of the stream.  A column can be dropped or change its type
 * when the dependencies are missing (after pg_upgrade, or after the trigger was recreated), and a
 * stream restored from a dump has no layout yet.  Rows must still be captured.  So sessions build a
 * layout from the existing columns, and put its description into each event.  The worker does not
 * need a dropped column, and reads other missing columns from the table.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/skey.h"
#include "access/table.h"
#include "access/xact.h"
#include "fmgr.h"
#include "utils/array.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/resowner.h"
#include "utils/syscache.h"

#include "base/compat.h"
#include "base/extension.h"
#include "capture/layout.h"

/* columns of risk_alert.capture_layout that are read here */
#define Anum_layout_id		1
#define Anum_layout_attnums 3
#define Anum_layout_types	4

/* A description is the number of columns, followed by one of these per column */
typedef struct DescribedColumn
{
	AttrNumber	attnum;
	Oid			type;
} DescribedColumn;

/* Descriptions that this process has seen; the n-th has the ID -n */
typedef struct Description
{
	Size		len;
	char	   *data;
} Description;

static List *met = NIL;

static DescribedColumn *read_columns(int32 layout_id, int *n);
static RaLayout *build_layout(int32 layout_id, int n, const DescribedColumn *columns,
							  MemoryContext cxt);


RaLayout *
ra_layout_load(int32 layout_id, MemoryContext cxt)
{
	int			n;
	DescribedColumn *columns = read_columns(layout_id, &n);

	return columns != NULL ? build_layout(layout_id, n, columns, cxt) : NULL;
}

RaLayout *
ra_layout_make(int32 layout_id, Oid root, MemoryContext cxt)
{
	int			n = 0;
	DescribedColumn *wanted = layout_id != 0 ? read_columns(layout_id, &n) : NULL;
	DescribedColumn *columns;
	RaLayout   *layout;
	int			kept = 0;

	if (wanted == NULL)
		n = MaxHeapAttributeNumber;
	columns = palloc0(Max(n, 1) * sizeof(DescribedColumn));
	for (int i = 0; i < n; i++)
	{
		AttrNumber	attnum = wanted != NULL ? wanted[i].attnum : i + 1;
		HeapTuple	tuple = SearchSysCache2(ATTNUM, ObjectIdGetDatum(root), Int16GetDatum(attnum));
		Form_pg_attribute att;

		if (!HeapTupleIsValid(tuple))
			break;
		att = (Form_pg_attribute) GETSTRUCT(tuple);
		if (!att->attisdropped && !ra_attribute_is_virtual(att))
		{
			columns[kept].attnum = attnum;
			columns[kept++].type = att->atttypid;
		}
		ReleaseSysCache(tuple);
	}

	layout = build_layout(0, kept, columns, cxt);
	if (layout == NULL)
		elog(ERROR, "a type of table %u has gone while it was looked up", root);
	layout->len = sizeof(int) + kept * sizeof(DescribedColumn);
	layout->description = MemoryContextAlloc(cxt, layout->len);
	memcpy(layout->description, &kept, sizeof(int));
	memcpy(layout->description + sizeof(int), columns, kept * sizeof(DescribedColumn));
	return layout;
}

Oid *
ra_layout_types(int32 layout_id, int *natts)
{
	int			n;
	DescribedColumn *columns = read_columns(layout_id, &n);
	Oid		   *types;

	if (columns == NULL)
		return NULL;
	*natts = 0;
	for (int i = 0; i < n; i++)
		*natts = Max(*natts, columns[i].attnum);
	types = palloc0(Max(*natts, 1) * sizeof(Oid));
	for (int i = 0; i < n; i++)
		types[columns[i].attnum - 1] = columns[i].type;
	return types;
}

bool
ra_layout_convert(Oid from, Oid to, Datum value, Datum *converted)
{
	Oid			function;
	Oid			param;
	bool		varlena;
	char	   *text;
	MemoryContext cxt = CurrentMemoryContext;
	ResourceOwner owner = CurrentResourceOwner;
	volatile bool good = false;

	if (get_typlen(from) == 0)
		return false;
	getTypeOutputInfo(from, &function, &varlena);
	text = OidOutputFunctionCall(function, value);
	getTypeInputInfo(to, &function, &param);

	/* this costs a subtransaction per value, but types seldom change */
	BeginInternalSubTransaction(NULL);
	MemoryContextSwitchTo(cxt);
	PG_TRY();
	{
		*converted = OidInputFunctionCall(function, text, param, -1);
		ReleaseCurrentSubTransaction();
		good = true;
	}
	PG_CATCH();
	{
		if (ERRCODE_TO_CATEGORY(geterrcode()) != ERRCODE_DATA_EXCEPTION)
			PG_RE_THROW();
		MemoryContextSwitchTo(cxt);
		FlushErrorState();
		RollbackAndReleaseCurrentSubTransaction();
	}
	PG_END_TRY();
	MemoryContextSwitchTo(cxt);
	CurrentResourceOwner = owner;
	return good;
}

int32
ra_layout_described(char **data, uint32 *len)
{
	int			n;
	Size		size;
	Description *description;
	ListCell   *lc;
	MemoryContext old;

	if (*len < sizeof(int))
		elog(ERROR, "malformed event in the queue");
	memcpy(&n, *data, sizeof(int));
	if (n < 0 || n > MaxHeapAttributeNumber ||
		*len < sizeof(int) + n * sizeof(DescribedColumn))
		elog(ERROR, "malformed event in the queue");
	size = sizeof(int) + n * sizeof(DescribedColumn);

	*data += size;
	*len -= size;
	foreach(lc, met)
	{
		description = lfirst(lc);
		if (description->len == size && memcmp(description->data, *data - size, size) == 0)
			return -(foreach_current_index(lc) + 1);
	}

	old = MemoryContextSwitchTo(TopMemoryContext);
	description = palloc(sizeof(Description));
	description->len = size;
	description->data = palloc(size);
	memcpy(description->data, *data - size, size);
	met = lappend(met, description);
	MemoryContextSwitchTo(old);
	return -list_length(met);
}

/* Read the columns of a layout; NULL if the ID is unknown */
static DescribedColumn *
read_columns(int32 layout_id, int *n)
{
	Oid			relid = ra_extension_relid("capture_layout");
	DescribedColumn *columns = NULL;
	Relation	rel;
	SysScanDesc scan;
	ScanKeyData key;
	HeapTuple	tuple;

	if (layout_id < 0)
	{
		Description *description = list_nth(met, -layout_id - 1);

		memcpy(n, description->data, sizeof(int));
		columns = palloc(Max(*n, 1) * sizeof(DescribedColumn));
		memcpy(columns, description->data + sizeof(int), *n * sizeof(DescribedColumn));
		return columns;
	}

	if (!OidIsValid(relid))
		return NULL;
	rel = table_open(relid, AccessShareLock);
	ScanKeyInit(&key, Anum_layout_id, BTEqualStrategyNumber, F_INT4EQ, Int32GetDatum(layout_id));
	scan = systable_beginscan(rel, InvalidOid, false, NULL, 1, &key);
	tuple = systable_getnext(scan);
	if (HeapTupleIsValid(tuple))
	{
		bool		isnull;
		ArrayType  *attnums = DatumGetArrayTypePCopy(heap_getattr(tuple, Anum_layout_attnums,
																  RelationGetDescr(rel), &isnull));
		ArrayType  *types = DatumGetArrayTypePCopy(heap_getattr(tuple, Anum_layout_types,
																RelationGetDescr(rel), &isnull));

		*n = ARR_DIMS(attnums)[0];
		columns = palloc0(*n * sizeof(DescribedColumn));
		for (int i = 0; i < *n; i++)
		{
			columns[i].attnum = ((AttrNumber *) ARR_DATA_PTR(attnums))[i];
			columns[i].type = ((Oid *) ARR_DATA_PTR(types))[i];
		}
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return columns;
}

/* Build a layout of these columns; NULL if a type has been dropped */
static RaLayout *
build_layout(int32 layout_id, int n, const DescribedColumn *columns, MemoryContext cxt)
{
	MemoryContext old;
	RaLayout   *layout;

	for (int i = 0; i < n; i++)
	{
		if (get_typlen(columns[i].type) == 0)
			return NULL;
	}

	old = MemoryContextSwitchTo(cxt);
	layout = palloc0(sizeof(RaLayout));
	layout->layout_id = layout_id;
	layout->n = n;
	layout->attnums = palloc(Max(n, 1) * sizeof(AttrNumber));
	layout->desc = CreateTemplateTupleDesc(n);
	for (int i = 0; i < n; i++)
	{
		layout->attnums[i] = columns[i].attnum;
		TupleDescInitEntry(layout->desc, i + 1, NULL, columns[i].type, -1, 0);
	}
	ra_finish_desc(layout->desc);
	MemoryContextSwitchTo(old);
	return layout;
}
