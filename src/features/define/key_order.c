/*
 * key_order.c
 *	  The order of events with equal times: that of the stream's key.
 *
 * lag(), first() and "since" depend on the order of events, so that order must be the same whether
 * a window was updated event by event or read from the table.  The table does not record arrival:
 * an UPDATE or CLUSTER changes both a row's position and its xmin.  The key does stay, and in most
 * tables it grows with each row.
 *
 * Windows compare keys while a lightweight lock is held, where a type's comparison function cannot
 * be called.  So a key is converted to a form that sorts as an unsigned integer or with memcmp().
 * Numbers, dates and times sort by value.  All other types sort by their bytes, which for strings
 * is the order of COLLATE "C".  NULL comes last.  The event time is left out if it is part of the
 * key, so the usual keys of partitioned tables need only one word, too.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "lib/stringinfo.h"
#include "port/pg_bswap.h"
#include "utils/numeric.h"

#include "base/compat.h"
#include "features/define/key_order.h"

#define SIGN_BIT (UINT64CONST(1) << 63)

static uint64 sortable_word(Oid type, int16 typlen, Datum value);
static void append_word(StringInfo buf, uint64 word);
static void append_numeric(StringInfo buf, Numeric number);
static void append_bytes(StringInfo buf, const char *bytes, Size len);

static inline Form_pg_attribute
key_attribute(const RaFeatureSet *fs, int i)
{
	return TupleDescAttr(fs->row->tts_tupleDescriptor, fs->key.attnos[i] - 1);
}

bool
ra_key_order_is_word(const RaFeatureSet *fs)
{
	int			ncolumns = 0;

	for (int i = 0; i < fs->key.n; i++)
	{
		if (fs->key.attnos[i] != fs->time_attno &&
			(++ncolumns > 1 || !key_attribute(fs, i)->attbyval))
			return false;
	}
	return true;
}

void
ra_key_order_value(const RaFeatureSet *fs, const RaRow *row, RaValue *value)
{
	bool		is_word = ra_key_order_is_word(fs);
	StringInfoData buf = {0};

	*value = (RaValue) {.state = RA_VALUE_FINITE};
	if (!is_word)
	{
		/* initStringInfo() would take a kilobyte for each event of a batch */
		buf.maxlen = 32;
		buf.data = palloc(buf.maxlen);
	}
	for (int i = 0; i < fs->key.n; i++)
	{
		Form_pg_attribute att = key_attribute(fs, i);
		Datum		column = fs->row->tts_values[att->attnum - 1];
		bool		isnull = fs->row->tts_isnull[att->attnum - 1];

		if (att->attnum == fs->time_attno)
			continue;
		if (row != NULL)
			column = ra_row_value(fs, row, att->attnum, &isnull);
		if (is_word)
		{
			value->v.h = isnull ? PG_UINT64_MAX :
				sortable_word(fs->key.types[i], att->attlen, column);
			return;
		}

		appendStringInfoChar(&buf, (char) isnull);
		if (isnull)
			continue;
		if (att->attbyval)
			append_word(&buf, sortable_word(fs->key.types[i], att->attlen, column));
		else if (att->attlen > 0)
			appendBinaryStringInfo(&buf, DatumGetPointer(column), att->attlen);
		else if (fs->key.types[i] == NUMERICOID)
			append_numeric(&buf, DatumGetNumeric(column));
		else
		{
			struct varlena *bytes = PG_DETOAST_DATUM_PACKED(column);

			append_bytes(&buf, VARDATA_ANY(bytes), VARSIZE_ANY_EXHDR(bytes));
		}
	}
	if (!is_word)
	{
		value->v.p = buf.data;
		value->len = buf.len;
	}
}

int
ra_key_order_compare(const RaFeatureSet *fs, const RaValue *a, const RaValue *b)
{
	return ra_window_compare_order(ra_key_order_is_word(fs) ? RA_MEASURE_WORD : RA_MEASURE_BYTES,
								   a, b);
}

/* Map a pass-by-value datum to an unsigned integer that has the same order */
static uint64
sortable_word(Oid type, int16 typlen, Datum value)
{
	if (type == FLOAT4OID || type == FLOAT8OID)
	{
		double		number = type == FLOAT4OID ? DatumGetFloat4(value) : DatumGetFloat8(value);
		uint64		bits;

		memcpy(&bits, &number, sizeof(bits));
		return (bits & SIGN_BIT) != 0 ? ~bits : bits | SIGN_BIT;
	}
	if (type == OIDOID)
		return DatumGetObjectId(value);
	switch (typlen)
	{
		case sizeof(uint8):
			return DatumGetUInt8(value);
		case sizeof(int16):
			return (uint64) (int64) DatumGetInt16(value) ^ SIGN_BIT;
		case sizeof(int32):
			return (uint64) (int64) DatumGetInt32(value) ^ SIGN_BIT;
		default:
			return (uint64) DatumGetInt64(value) ^ SIGN_BIT;
	}
}

static void
append_word(StringInfo buf, uint64 word)
{
	word = pg_hton64(word);
	appendBinaryStringInfo(buf, (const char *) &word, sizeof(word));
}

/*
 * Append the number of digits before the decimal point, and then the digits.  For a negative number
 * both are inverted.  Infinities and NaN count as longer than any finite number.
 */
static void
append_numeric(StringInfo buf, Numeric number)
{
	const char *text = numeric_normalize(number);
	bool		negative = text[0] == '-';
	int64		length;
	int			first;

	text += negative;
	length = numeric_is_nan(number) || numeric_is_inf(number) ? PG_INT32_MAX : strcspn(text, ".");
	append_word(buf, (uint64) (negative ? -length : length) ^ SIGN_BIT);
	first = buf->len;
	appendBinaryStringInfo(buf, text, strlen(text) + 1);
	for (int i = first; negative && i < buf->len; i++)
		buf->data[i] = ~buf->data[i];
}

/* Append a string so that it sorts before all longer strings that begin with it, whatever column follows */
static void
append_bytes(StringInfo buf, const char *bytes, Size len)
{
	for (Size i = 0; i < len; i++)
	{
		appendStringInfoCharMacro(buf, bytes[i]);
		if (bytes[i] == '\0')
			appendStringInfoChar(buf, '\1');
	}
	appendBinaryStringInfo(buf, "\0", 2);
}
