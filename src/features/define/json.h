/*
 * json.h
 *	  Conversion of rows and values to and from jsonb.
 */
#ifndef RA_JSON_H
#define RA_JSON_H

#include "postgres.h"

#include "lib/stringinfo.h"
#include "utils/jsonb.h"

#include "features/define/feature.h"

/* Append text to buf.  Text longer than max bytes is cut and followed by "...". */
extern void ra_clip(StringInfo buf, const char *text, int max);

/*
 * Push a value as to_jsonb() would: numbers and booleans as such, anything else as a string,
 * clipped to max bytes.
 */
extern void ra_json_value(JsonbParseState **json, Datum value, Oid type, Oid output, int max);
extern void ra_json_string(JsonbParseState **json, JsonbIteratorToken token, const char *text);
extern void ra_json_null(JsonbParseState **json);

/* Return {"column": value, ...} for the captured columns, with strings clipped to max bytes */
extern Jsonb *ra_row_json(const RaFeatureSet *fs, const RaRow *row, int max);

/* Add the row's currency to an object from ra_row_json(), if the table has a currency column.  The slot may be NULL. */
extern Jsonb *ra_with_currency(const RaFeatureSet *fs, Jsonb *event, TupleTableSlot *slot);

/* Return the captured columns that an object from ra_row_json() lacks, or has only in clipped form */
extern Bitmapset *ra_clipped_columns(const RaFeatureSet *fs, Jsonb *json, int max);

/*
 * Convert n objects from ra_row_json() back to the values of rows.  A column becomes NULL if it is
 * missing, or if its type has changed and no longer accepts the value.
 */
extern void ra_json_rows(const RaFeatureSet *fs, int n, Jsonb *const *jsons, RaRow *const *rows);

#endif							/* RA_JSON_H */
