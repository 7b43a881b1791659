/*
 * event.c
 *	  Converts an event passed as jsonb to a row of its stream's table.
 *
 * A field matches the column with exactly its name.  Applications have their own naming
 * conventions, so cardId also matches card_id, unless the event has a field card_id too.  An
 * ambiguous match is an error, because a wrong guess would give a wrong score.  Other fields are
 * ignored, with a warning if one looks like a misspelling of a column that is in use and has no
 * value.
 *
 * An event that is going to be stored is read more strictly: every field must have a column, and
 * that column must hold its value without loss.
 *
 * If the table follows a source table, a field also matches the names that a column has or had at the source.
 *
 * If the stream has a payload column, the whole event is the value of that column.
 */
#include "postgres.h"

#include <math.h>

#include "access/htup_details.h"
#include "access/xact.h"
#include "catalog/pg_type.h"
#include "funcapi.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "parser/parse_coerce.h"
#include "utils/builtins.h"
#include "utils/date.h"
#include "utils/fmgroids.h"
#include "utils/fmgrprotos.h"
#include "utils/json.h"
#include "utils/lsyscache.h"
#include "utils/numeric.h"
#include "utils/rel.h"
#include "utils/timestamp.h"
#include "utils/typcache.h"
#include "utils/varlena.h"

#include "base/compat.h"
#include "capture/bypass/migrations.h"
#include "features/define/json.h"
#include "features/eval/identity.h"
#include "rules/api/event.h"
#include "rules/api/generated.h"
#include "rules/parse/expr.h"

/* A warning stops listing unknown fields once the list has this many bytes */
#define MAX_LISTED 500

typedef struct Field
{
	JsonbValue	name;
	JsonbValue	value;
	char	   *plain;			/* normalized name, see plain_name() */
	bool		exact;			/* true if this is exactly a column's name, or an alias of a column */
	bool		known;			/* true if a column has the same normalized name */
} Field;

typedef struct Column
{
	const char *name;			/* the column's name; NULL if the column is dropped */
	char	   *plain;			/* normalized name, see plain_name() */
	const Field *field;			/* the event's field that supplies the column's value, or NULL */
} Column;

typedef struct Names
{
	const char *stream;
	int			nfields;
	Field	   *fields;
	int			ncolumns;
	Column	   *columns;		/* the table's columns, indexed by attribute number - 1 */
	bool		aliased;		/* true if some field was matched to its column by an alias */
} Names;

static bool is_payload(const RaFeatureSet *fs, Jsonb *event, TupleDesc desc);
static void warn_of_lost_fields(const RaFeatureSet *fs, Jsonb *event, TupleDesc desc,
								const bool *nulls);
static void refuse_field(const Names *names, Relation rel, const Field *field);
static void name_field(void *name);
static Jsonb *name_columns(const RaFeatureSet *fs, Jsonb *event);
static bool has_column_names(Jsonb *event, TupleDesc desc);
static void read_names(Jsonb *event, TupleDesc desc, Names *names);
static void apply_aliases(Names *names, Oid relid);
static bool overflows(const JsonbValue *value, Oid type);
static char *plain_name(const char *name, int len);
static bool find_column(const Names *names, Field *field);
static void warn_of_typos(const Names *names, const RaFeatureSet *fs);
static bool is_typo(const char *field, const char *column);
static Jsonb *make_event(const Names *names);
static Datum read_value(Form_pg_attribute att, JsonbValue value, bool *isnull);
static void require_year_first(const char *time);
static Datum populate_value(Oid type, int32 typmod, JsonbValue *value, bool *isnull);
static void default_to_now(const RaFeatureSet *fs, Datum *time, bool *isnull);
static Jsonb *times_in_utc(Jsonb *event, TupleDesc desc);
static bool convert_to_utc(JsonbValue *value, Oid type);
static HeapTupleHeader populate_row_as_owner(Oid relid, Jsonb *event);
static HeapTupleHeader populate_row(Oid type, HeapTuple base, Jsonb *event);

void
ra_event_row(const RaFeatureSet *fs, Jsonb *event, RaRow *row)
{
	TupleDesc	desc = lookup_rowtype_tupdesc(get_rel_type_id(fs->relid), -1);
	bool		wrap = is_payload(fs, event, desc);
	Jsonb	   *named = wrap ? ra_event_as_payload(NameStr(fs->payload), fs->relid, event) :
		name_columns(fs, event);
	HeapTupleHeader header = populate_row_as_owner(fs->relid, times_in_utc(named, desc));
	Datum	   *values = palloc(desc->natts * sizeof(Datum));
	bool	   *nulls = palloc(desc->natts * sizeof(bool));
	int			time = fs->time_attno - 1;
	HeapTupleData tuple;

	tuple.t_len = HeapTupleHeaderGetDatumLength(header);
	ItemPointerSetInvalid(&tuple.t_self);
	tuple.t_tableOid = InvalidOid;
	tuple.t_data = header;
	heap_deform_tuple(&tuple, desc, values, nulls);

	/* default the event time before generating columns, which may read it, and after, since it may be generated */
	if (!TupleDescAttr(desc, time)->attgenerated)
		default_to_now(fs, &values[time], &nulls[time]);
	ra_generate_columns(fs, desc, values, nulls, named);
	default_to_now(fs, &values[time], &nulls[time]);
	if (wrap && has_column_names(event, desc))
		warn_of_lost_fields(fs, event, desc, nulls);
	ReleaseTupleDesc(desc);

	row->values = palloc0(Max(fs->ncaptured, 1) * sizeof(Datum));
	row->nulls = palloc(Max(fs->ncaptured, 1) * sizeof(bool));
	for (int i = 0; i < fs->ncaptured; i++)
	{
		row->values[i] = values[fs->captured[i] - 1];
		row->nulls[i] = nulls[fs->captured[i] - 1];
	}
}

bool
ra_event_warn_of_unknown(const RaFeatureSet *fs, Jsonb *event)
{
	TupleDesc	desc = lookup_rowtype_tupdesc(get_rel_type_id(fs->relid), -1);
	Names		names = {fs->name};
	StringInfoData unknown;

	if (NameStr(fs->payload)[0] == '\0' && !has_column_names(event, desc))
		read_names(event, desc, &names);
	initStringInfo(&unknown);
	for (Field *field = names.fields; field < names.fields + names.nfields; field++)
	{
		if (!field->exact && !find_column(&names, field) && unknown.len < MAX_LISTED)
			appendStringInfo(&unknown, "%s\"%.*s\"", unknown.len > 0 ? ", " : "",
							 pg_mbcliplen(field->name.val.string.val, field->name.val.string.len,
										  NAMEDATALEN), field->name.val.string.val);
	}
	ReleaseTupleDesc(desc);
	if (unknown.len > 0)
		ereport(WARNING,
				(errcode(ERRCODE_UNDEFINED_COLUMN),
				 errmsg("stream \"%s\" has no columns for some fields of the event", fs->name),
				 errdetail("These fields are ignored: %s.", unknown.data),
				 errhint("SELECT * FROM risk_alert.stream_fields WHERE stream = %s",
						 quote_literal_cstr(fs->name))));
	return unknown.len > 0;
}

List *
ra_event_fields(const char *stream, Relation rel, Jsonb *event)
{
	TupleDesc	desc = RelationGetDescr(rel);
	Names		names = {stream};
	List	   *fields = NIL;

	if (!JB_ROOT_IS_OBJECT(event))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("an event must be a JSON object with the columns of stream \"%s\"", stream)));
	read_names(event, desc, &names);
	for (Field *field = names.fields; field < names.fields + names.nfields; field++)
	{
		if (!field->exact && !find_column(&names, field))
			refuse_field(&names, rel, field);
	}
	for (int i = 0; i < desc->natts; i++)
	{
		ErrorContextCallback context = {error_context_stack, name_field};
		const Field *field = names.columns[i].field;
		RaEventField *read;

		if (field == NULL)
			continue;
		read = palloc(sizeof(RaEventField));
		read->attno = (AttrNumber) (i + 1);
		context.arg = pnstrdup(field->name.val.string.val, field->name.val.string.len);
		error_context_stack = &context;
		read->value = read_value(TupleDescAttr(desc, i), field->value, &read->isnull);
		error_context_stack = context.previous;
		fields = lappend(fields, read);
	}
	return fields;
}

bool
ra_event_fits(Relation rel, Jsonb *event)
{
	TupleDesc	desc = RelationGetDescr(rel);
	Names		names = {RelationGetRelationName(rel)};
	bool		fits = true;

	if (JB_ROOT_IS_SCALAR(event))
		return true;
	if (JB_ROOT_IS_ARRAY(event))
	{
		for (uint32 i = 0; i < JB_ROOT_COUNT(event) && fits; i++)
		{
			Jsonb	   *element = JsonbValueToJsonb(getIthJsonbValueFromContainer(&event->root, i));

			fits = !JB_ROOT_IS_OBJECT(element) || ra_event_fits(rel, element);
		}
		return fits;
	}
	read_names(event, desc, &names);
	for (Field *field = names.fields; field < names.fields + names.nfields; field++)
		fits &= field->exact || find_column(&names, field);
	for (int i = 0; i < desc->natts && fits; i++)
		fits = names.columns[i].field == NULL ||
			!overflows(&names.columns[i].field->value, TupleDescAttr(desc, i)->atttypid);
	return fits;
}

/* Is the value a number that is too large for an integer type, or has a fraction? */
static bool
overflows(const JsonbValue *value, Oid type)
{
	char	   *text;
	char	   *end;
	long long	number;

	if ((type != INT2OID && type != INT4OID && type != INT8OID) ||
		(value->type != jbvNumeric && value->type != jbvString))
		return false;
	text = value->type == jbvString ? pnstrdup(value->val.string.val, value->val.string.len) :
		numeric_normalize(value->val.numeric);
	errno = 0;
	number = strtoll(text, &end, 10);
	return errno == ERANGE || *end == '.' || (type == INT4OID && number != (int32) number) ||
		(type == INT2OID && number != (int16) number);
}

Jsonb *
ra_event_as_payload(const char *column, Oid relid, Jsonb *event)
{
	AttrNumber	attno = get_attnum(relid, column);
	JsonbParseState *state = NULL;
	JsonbValue	value;

	if (attno <= 0 || get_atttype(relid, attno) != JSONBOID)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("table \"%s\" no longer has the jsonb column \"%s\" for its payload",
						get_rel_name(relid), column),
				 errhint("Name another one, or an empty text, as \"payload\" of "
						 "risk_alert.alter_stream().")));
	if (!JB_ROOT_IS_OBJECT(event))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("an event must be a JSON object")));
	JsonbToJsonbValue(event, &value);
	ra_jsonb_push(&state, WJB_BEGIN_OBJECT, NULL);
	ra_json_string(&state, WJB_KEY, column);
	ra_jsonb_push(&state, WJB_VALUE, &value);
	return JsonbValueToJsonb(ra_jsonb_push(&state, WJB_END_OBJECT, NULL));
}

/*
 * Is the whole event the value of the stream's payload column?  It is taken as a row instead if all its fields are
 * named like columns, and the payload column is among them.
 */
static bool
is_payload(const RaFeatureSet *fs, Jsonb *event, TupleDesc desc)
{
	const char *column = NameStr(fs->payload);

	return column[0] != '\0' &&
		!(JB_ROOT_IS_OBJECT(event) && has_column_names(event, desc) &&
		  getKeyJsonValueFromContainer(&event->root, column, (int) strlen(column), NULL) != NULL);
}

/* Warn if a field of a payload is named like a column that stays NULL, since the caller probably meant a row */
static void
warn_of_lost_fields(const RaFeatureSet *fs, Jsonb *event, TupleDesc desc, const bool *nulls)
{
	for (int i = 0; i < desc->natts; i++)
	{
		const char *name = NameStr(TupleDescAttr(desc, i)->attname);
		JsonbValue *value = getKeyJsonValueFromContainer(&event->root, name, (int) strlen(name),
														 NULL);

		if (!nulls[i] || value == NULL || value->type == jbvNull)
			continue;
		ereport(WARNING,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("column \"%s\" is NULL, since the event is taken as a payload", name),
				 errhint("To pass columns, add the field \"%s\": null.", NameStr(fs->payload))));
		return;
	}
}


/*
 * Names
 */

/* Raise the error for a field that matches no column, or the same column as another field */
static void
refuse_field(const Names *names, Relation rel, const Field *field)
{
	char	   *name = pnstrdup(field->name.val.string.val,
								pg_mbcliplen(field->name.val.string.val, field->name.val.string.len,
											 2 * NAMEDATALEN));
	char	   *hint = ra_similar_names(&(RaNames) {rel}, name, false);

	ereport(ERROR,
			(errcode(ERRCODE_UNDEFINED_COLUMN),
			 field->known ? errmsg("field \"%s\" repeats another field of the event", name) :
			 errmsg("stream \"%s\" has no column for field \"%s\"", names->stream, name),
			 hint != NULL ? errhint("%s", hint) : 0,
			 err_generic_string(PG_DIAG_COLUMN_NAME, name)));
}

/* Error context callback: name the field that is being read */
static void
name_field(void *name)
{
	errcontext("field \"%s\" of the event", (const char *) name);
	err_generic_string(PG_DIAG_COLUMN_NAME, name);
}

/* Return the event with its fields renamed to column names.  Most events need no change. */
static Jsonb *
name_columns(const RaFeatureSet *fs, Jsonb *event)
{
	TupleDesc	desc = lookup_rowtype_tupdesc(get_rel_type_id(fs->relid), -1);

	if (!has_column_names(event, desc))
	{
		Names		names = {fs->name};
		bool		renamed = false;

		read_names(event, desc, &names);
		for (int f = 0; f < names.nfields; f++)
			if (!names.fields[f].exact)
				renamed |= find_column(&names, &names.fields[f]);
		warn_of_typos(&names, fs);
		if (renamed || names.aliased)
			event = make_event(&names);
	}
	ReleaseTupleDesc(desc);
	return event;
}

/* Does every field of the event have exactly the name of a column? */
static bool
has_column_names(Jsonb *event, TupleDesc desc)
{
	int			others = JsonContainerSize(&event->root);

	for (int i = 0; i < desc->natts && others > 0; i++)
	{
		Form_pg_attribute att = TupleDescAttr(desc, i);
		JsonbValue	value;

		if (!att->attisdropped &&
			getKeyJsonValueFromContainer(&event->root, NameStr(att->attname),
										 strlen(NameStr(att->attname)), &value) != NULL)
			others--;
	}
	return others == 0;
}

/* Collect all fields and columns, and pair those with identical names */
static void
read_names(Jsonb *event, TupleDesc desc, Names *names)
{
	JsonbIterator *it = JsonbIteratorInit(&event->root);
	JsonbValue	value;

	names->ncolumns = desc->natts;
	names->columns = palloc0(desc->natts * sizeof(Column));
	for (int i = 0; i < desc->natts; i++)
	{
		Form_pg_attribute att = TupleDescAttr(desc, i);

		if (att->attisdropped)
			continue;
		names->columns[i].name = NameStr(att->attname);
		names->columns[i].plain = plain_name(NameStr(att->attname), strlen(NameStr(att->attname)));
	}

	names->fields = palloc0(JsonContainerSize(&event->root) * sizeof(Field));
	(void) JsonbIteratorNext(&it, &value, true);	/* the object begins */
	while (JsonbIteratorNext(&it, &value, true) == WJB_KEY)
	{
		Field	   *field = &names->fields[names->nfields++];

		field->name = value;
		field->plain = plain_name(value.val.string.val, value.val.string.len);
		(void) JsonbIteratorNext(&it, &field->value, true);
		for (int i = 0; i < names->ncolumns && !field->exact; i++)
		{
			Column	   *column = &names->columns[i];

			if (column->name != NULL && strlen(column->name) == value.val.string.len &&
				memcmp(column->name, value.val.string.val, value.val.string.len) == 0)
			{
				field->exact = true;
				column->field = field;
			}
		}
	}
	apply_aliases(names, get_typ_typrelid(desc->tdtypeid));
}

/*
 * Match fields to columns by the columns' aliases.  An alias takes precedence over a column of the same name, which
 * exists only for the replication feed.  A field whose column has yet to be added is ignored, since no rule can
 * read that column.
 */
static void
apply_aliases(Names *names, Oid relid)
{
	ListCell   *lc;

	foreach(lc, ra_migrations_aliases(relid))
	{
		const RaAlias *alias = lfirst(lc);
		const char *name = NameStr(alias->name);
		char	   *plain = plain_name(name, (int) strlen(name));
		Column	   *column = alias->attno > 0 && alias->attno <= names->ncolumns ?
			&names->columns[alias->attno - 1] : NULL;

		/* skip an outdated alias, whose column has since been added or dropped */
		if (alias->attno == 0 ? get_attnum(relid, name) != InvalidAttrNumber :
			column == NULL || column->name == NULL)
			continue;
		for (Field *field = names->fields; field < names->fields + names->nfields; field++)
		{
			bool		same = strlen(name) == field->name.val.string.len &&
				memcmp(name, field->name.val.string.val, field->name.val.string.len) == 0;

			if (!same && (field->exact || strcmp(plain, field->plain) != 0))
				continue;
			field->known = true;
			field->exact = column == NULL || column->field == NULL || column->field == field;
			if (column == NULL || !field->exact)
				continue;
			for (int i = 0; i < names->ncolumns; i++)
				names->columns[i].field = names->columns[i].field == field ? NULL :
					names->columns[i].field;
			column->field = field;
			names->aliased = true;
		}
	}
}

/* Normalize a name, so that card_id, cardId, CARD-ID and "Card ID" become equal */
static char *
plain_name(const char *name, int len)
{
	char	   *plain = palloc(len + 1);
	int			n = 0;

	for (int i = 0; i < len; i++)
		if (name[i] != '_' && name[i] != '-' && name[i] != ' ')
			plain[n++] = pg_ascii_tolower((unsigned char) name[i]);
	plain[n] = '\0';
	return plain;
}

/* Pair a field that has no exact match with a column by normalized name.  True on success. */
static bool
find_column(const Names *names, Field *field)
{
	Column	   *found = NULL;
	Column	   *another = NULL;

	for (int i = 0; i < names->ncolumns; i++)
	{
		Column	   *column = &names->columns[i];

		if (column->name == NULL || strcmp(column->plain, field->plain) != 0)
			continue;
		field->known = true;
		if (column->field != NULL && column->field->exact)
			return false;
		another = found;
		found = column;
	}
	if (found == NULL)
		return false;
	if (another != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_AMBIGUOUS_COLUMN),
				 errmsg("field \"%s\" of an event is ambiguous",
						pnstrdup(field->name.val.string.val, field->name.val.string.len)),
				 errdetail("It could mean column \"%s\" or \"%s\" of stream \"%s\".",
						   another->name, found->name, names->stream),
				 errhint("Give it the column's exact name.")));
	if (found->field != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_AMBIGUOUS_COLUMN),
				 errmsg("fields \"%s\" and \"%s\" of an event mean the same column",
						pnstrdup(found->field->name.val.string.val,
								 found->field->name.val.string.len),
						pnstrdup(field->name.val.string.val, field->name.val.string.len)),
				 errdetail("It is column \"%s\" of stream \"%s\".", found->name, names->stream),
				 errhint("Leave one out, or give it the column's exact name.")));
	found->field = field;
	return true;
}

/* Warn of each unknown field that looks like a misspelling of a captured column that has no value */
static void
warn_of_typos(const Names *names, const RaFeatureSet *fs)
{
	for (int i = 0; i < fs->ncaptured; i++)
	{
		const Column *column = &names->columns[fs->captured[i] - 1];

		for (int f = 0; f < names->nfields && column->field == NULL; f++)
		{
			const Field *field = &names->fields[f];

			if (!field->exact && !field->known && is_typo(field->plain, column->plain))
				ereport(WARNING,
						(errmsg("event of stream \"%s\" has a field \"%s\", but none for column "
								"\"%s\"",
								names->stream,
								pnstrdup(field->name.val.string.val, field->name.val.string.len),
								column->name),
						 errhint("If they are the same, correct the field's name. If not, pass null for "
								 "the column.")));
		}
	}
}

/*
 * Is the field's name a typo for the column's: one letter missing, added or wrong, or two adjacent
 * letters swapped?  Short names never qualify, because they resemble too many others.
 */
static bool
is_typo(const char *field, const char *column)
{
	int			flen = strlen(field);
	int			clen = strlen(column);
	int			distance;

	/* a single typo leaves the first or the last letter intact */
	if (clen < 4 || flen < 3 || (field[0] != column[0] && field[flen - 1] != column[clen - 1]))
		return false;
	distance = varstr_levenshtein_less_equal(field, flen, column, clen, 1, 1, 1, 2, true);
	if (distance != 2 || flen != clen)
		return distance == 1;
	while (*field == *column)
	{
		field++;
		column++;
	}
	return field[0] == column[1] && field[1] == column[0] && strcmp(field + 2, column + 2) == 0;
}

/* Build a JSON object that has the matched fields under the names of their columns */
static Jsonb *
make_event(const Names *names)
{
	JsonbParseState *state = NULL;

	ra_jsonb_push(&state, WJB_BEGIN_OBJECT, NULL);
	for (int i = 0; i < names->ncolumns; i++)
	{
		const Column *column = &names->columns[i];
		JsonbValue	name = {.type = jbvString};
		JsonbValue	value;

		if (column->field == NULL)
			continue;
		name.val.string.val = unconstify(char *, column->name);
		name.val.string.len = strlen(column->name);
		value = column->field->value;
		ra_jsonb_push(&state, WJB_KEY, &name);
		ra_jsonb_push(&state, WJB_VALUE, &value);
	}
	return JsonbValueToJsonb(ra_jsonb_push(&state, WJB_END_OBJECT, NULL));
}


/*
 * Values
 */

/* Convert a JSON value to a column's type like jsonb_populate_record(), but reject ambiguous or lossy input */
static Datum
read_value(Form_pg_attribute att, JsonbValue value, bool *isnull)
{
	Oid			type = getBaseType(att->atttypid);
	char		category = TypeCategory(type);
	bool		is_json = type == JSONOID || type == JSONBOID;
	Datum		datum;

	/* refuse JSON of the wrong kind; for a time column, the number 20260101 could be a date or seconds */
	if ((value.type == jbvNumeric &&
		 (category == TYPCATEGORY_DATETIME || category == TYPCATEGORY_TIMESPAN)) ||
		(value.type == jbvBinary && !is_json && category != TYPCATEGORY_ARRAY &&
		 category != TYPCATEGORY_COMPOSITE))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_TEXT_REPRESENTATION),
				 errmsg("column \"%s\" of type %s cannot take %s", NameStr(att->attname),
						format_type_be(att->atttypid),
						value.type == jbvNumeric ? "a number" : "an object or array"),
				 errhint("Pass a string.")));
	if (value.type == jbvString &&
		(type == TIMESTAMPTZOID || type == TIMESTAMPOID || type == DATEOID))
		require_year_first(pnstrdup(value.val.string.val, value.val.string.len));
	if (value.type == jbvString && (type == TIMESTAMPOID || type == DATEOID))
		(void) convert_to_utc(&value, type);
	datum = populate_value(att->atttypid, att->atttypmod, &value, isnull);
	if (!*isnull && ((type == NUMERICOID && (numeric_is_nan(DatumGetNumeric(datum)) ||
											 numeric_is_inf(DatumGetNumeric(datum)))) ||
					 (type == FLOAT8OID && !isfinite(DatumGetFloat8(datum))) ||
					 (type == FLOAT4OID && !isfinite(DatumGetFloat4(datum)))))
		ereport(ERROR,
				(errcode(ERRCODE_NUMERIC_VALUE_OUT_OF_RANGE),
				 errmsg("column \"%s\" needs a finite number", NameStr(att->attname)),
				 errdetail("NaN or Infinity would spoil the sums of later events.")));
	if (type == NUMERICOID && !*isnull &&
		!DatumGetBool(DirectFunctionCall2(numeric_eq, datum,
										  populate_value(NUMERICOID, -1, &value, isnull))))
		ereport(ERROR,
				(errcode(ERRCODE_NUMERIC_VALUE_OUT_OF_RANGE),
				 errmsg("the value has more decimal places than column \"%s\" of type %s",
						NameStr(att->attname),
						format_type_with_typemod(att->atttypid, att->atttypmod)),
				 errhint("Round the value before you send it.")));
	return datum;
}

/* Refuse a date such as 03/04/2026, which is in March or in April depending on the sender */
static void
require_year_first(const char *time)
{
	if (strspn(time, "0123456789") < 4 && strcmp(time + (time[0] == '-'), "infinity") != 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_DATETIME_FORMAT),
				 errmsg("a date or time must begin with the year"),
				 errhint("Write it as in 2026-03-04T10:20:30Z.")));
}

/* Convert a JSON value to a type, by way of a record with one column */
static Datum
populate_value(Oid type, int32 typmod, JsonbValue *value, bool *isnull)
{
	TupleDesc	desc = CreateTemplateTupleDesc(1);
	JsonbParseState *state = NULL;
	HeapTupleData tuple = {0};

	TupleDescInitEntry(desc, 1, "value", type, typmod, 0);
	ra_finish_desc(desc);
	ra_jsonb_push(&state, WJB_BEGIN_OBJECT, NULL);
	ra_json_string(&state, WJB_KEY, "value");
	ra_jsonb_push(&state, WJB_VALUE, value);
	tuple.t_data = populate_row(RECORDOID,
								heap_form_tuple(BlessTupleDesc(desc), &(Datum) {0}, &(bool) {true}),
								JsonbValueToJsonb(ra_jsonb_push(&state, WJB_END_OBJECT, NULL)));
	tuple.t_len = HeapTupleHeaderGetDatumLength(tuple.t_data);
	return heap_getattr(&tuple, 1, desc, isnull);
}

/* Replace a missing event time with the start of the transaction */
static void
default_to_now(const RaFeatureSet *fs, Datum *time, bool *isnull)
{
	TimestampTz now = GetCurrentTransactionStartTimestamp();

	if (!*isnull)
		return;
	*isnull = false;
	*time = fs->time_type == DATEOID ? DateADTGetDatum((DateADT) (now / USECS_PER_DAY)) :
		TimestampTzGetDatum(now);
}

/*
 * Return the event with the times for its timestamp and date columns converted to UTC.  The input
 * functions of these types would ignore an offset, and the values are read as UTC.
 */
static Jsonb *
times_in_utc(Jsonb *event, TupleDesc desc)
{
	for (int i = 0; i < desc->natts; i++)
	{
		Form_pg_attribute att = TupleDescAttr(desc, i);
		JsonbValue	name = {.type = jbvString};
		JsonbParseState *state = NULL;
		JsonbValue	value;
		Jsonb	   *field;
		Oid			type;

		if (att->attisdropped || !att->attbyval)
			continue;
		name.val.string.val = NameStr(att->attname);
		name.val.string.len = (int) strlen(NameStr(att->attname));
		if (getKeyJsonValueFromContainer(&event->root, name.val.string.val, name.val.string.len,
										 &value) == NULL || value.type != jbvString)
			continue;
		type = getBaseType(att->atttypid);
		if ((type != TIMESTAMPOID && type != DATEOID) || !convert_to_utc(&value, type))
			continue;
		ra_jsonb_push(&state, WJB_BEGIN_OBJECT, NULL);
		ra_jsonb_push(&state, WJB_KEY, &name);
		ra_jsonb_push(&state, WJB_VALUE, &value);
		field = JsonbValueToJsonb(ra_jsonb_push(&state, WJB_END_OBJECT, NULL));
		event = DatumGetJsonbP(DirectFunctionCall2(jsonb_concat, JsonbPGetDatum(event),
												   JsonbPGetDatum(field)));
	}
	return event;
}

/* Convert a JSON string for a timestamp or date column to UTC.  Returns false if it has no time of day. */
static bool
convert_to_utc(JsonbValue *value, Oid type)
{
	char	   *string = pnstrdup(value->val.string.val, value->val.string.len);
	pg_tz	   *zone = session_timezone;
	volatile Datum instant = 0;

	if (strpbrk(string, "Tt ") == NULL)
		return false;

	/* parse as the column's type first, so that a syntax error names that type */
	(void) OidInputFunctionCall(type == DATEOID ? F_DATE_IN : F_TIMESTAMP_IN, string, type, -1);

	/* a time without a zone stays as it is */
	session_timezone = pg_tzset_offset(0);
	PG_TRY();
	{
		instant = OidInputFunctionCall(F_TIMESTAMPTZ_IN, string, TIMESTAMPTZOID, -1);
	}
	PG_FINALLY();
	{
		session_timezone = zone;
	}
	PG_END_TRY();
	value->val.string.val = JsonEncodeDateTime(NULL, instant, TIMESTAMPOID, NULL);
	value->val.string.len = (int) strlen(value->val.string.val);
	return true;
}

/* Build the table's row from an event, as the role that may safely run the constraints of domain columns */
static HeapTupleHeader
populate_row_as_owner(Oid relid, Jsonb *event)
{
	Oid			role = ra_table_code_role(relid);
	HeapTupleHeader row;
	RaIdentity	save;

	if (role == GetUserId())
		return populate_row(get_rel_type_id(relid), NULL, event);
	ra_become(role, &save);
	row = populate_row(get_rel_type_id(relid), NULL, event);
	ra_unbecome(&save);
	return row;
}

/*
 * Call jsonb_populate_record(base::type, event), where base may be NULL.  That function takes the
 * type from its call expression, so we construct one.  Its cached type information is discarded
 * after each call: it would not notice changes of the type, and a domain constraint may call us
 * recursively.
 */
static HeapTupleHeader
populate_row(Oid type, HeapTuple base, Jsonb *event)
{
	FmgrInfo	flinfo;
	LOCAL_FCINFO(fcinfo, 2);
	Datum		record;

	fmgr_info(F_JSONB_POPULATE_RECORD, &flinfo);
	fmgr_info_set_expr((Node *) makeFuncExpr(F_JSONB_POPULATE_RECORD, type,
											 list_make2(makeNullConst(type, -1, InvalidOid),
														makeNullConst(JSONBOID, -1, InvalidOid)),
											 InvalidOid, InvalidOid, COERCE_EXPLICIT_CALL),
					   &flinfo);
	InitFunctionCallInfoData(*fcinfo, &flinfo, 2, InvalidOid, NULL, NULL);
	fcinfo->args[0].value = base != NULL ? HeapTupleGetDatum(base) : (Datum) 0;
	fcinfo->args[0].isnull = base == NULL;
	fcinfo->args[1].value = JsonbPGetDatum(event);
	fcinfo->args[1].isnull = false;
	record = FunctionCallInvoke(fcinfo);
	if (fcinfo->isnull)
		elog(ERROR, "could not make a row from an event");
	return DatumGetHeapTupleHeader(record);
}
