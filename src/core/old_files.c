/*
 * old_files.c
 *	  Checks the structure of the files of version 0.5 and older, which have no checksum.
 *
 * A refusal's file is a Note (screen/refusal/refused.c) followed by a packed alert (alerts/pack.c).
 * Both hold values in PostgreSQL's storage format.  The server follows their offsets unchecked, and
 * they end up in tables, so each is checked to its full depth.  The layouts here are those of 0.5,
 * and never change.
 */
#include <stdint.h>
#include <string.h>

#include "core/old_files.h"

/*
 * The types of values: t text, T text[], I int[], n numeric, { and [ a jsonb object and array, and
 * "-" a value that the note holds itself
 */
#define NOTE_TYPES "-----tttttTt[{{[I{"
#define NOTE_FIELDS (sizeof(NOTE_TYPES) - 1)
#define MAX_DEPTH 1000			/* maximum nesting depth of a jsonb value */
#define PACKED_DIGEST (4 + 4 + 64)	/* size, header, and SHA-256 in hexadecimal */

typedef struct OldNote
{
	uint32_t	size;
	uint8_t		read;
	uint8_t		held;			/* padding in 0.5, and so zero */
	int32_t		text_max;
	uint8_t		isnull[NOTE_FIELDS];
	uint64_t	values[NOTE_FIELDS];
} OldNote;

enum { STREAM_ID, REFUSED_AT, EVENT_TIME, SCORE, VERSION, STREAM };

typedef struct OldAlert
{
	int64_t		version, epoch, time, fold_after, fold_before;
	uint32_t	stream_id, score, decision, severity;
} OldAlert;

/* The bytes that are still to be checked */
typedef struct Input
{
	const char *data;
	size_t		len;
	RaTextCheck is_text;
} Input;

static bool has_shape(const char *data, size_t len, const char *shape);
static bool take_key(Input *in);
static bool take_packed(Input *in, const char *types, bool optional);
static bool take_value(Input *in, char type, uint32_t *size);
static bool is_numeric(Input in);
static bool is_array(Input in, bool of_text);
static bool is_jsonb(Input in, char type, int depth);

/* Consume n bytes, and copy them unless "to" is NULL */
static bool
take(Input *in, void *to, size_t n)
{
	if (n > in->len)
		return false;
	if (to != NULL)
		memcpy(to, in->data, n);
	in->data += n;
	in->len -= n;
	return true;
}

/* Consume n bytes, which become an input of their own */
static bool
take_part(Input *in, Input *part, size_t n)
{
	*part = (Input) {in->data, n, in->is_text};
	return take(in, NULL, n);
}

/* Is the time infinite, or within the range of a timestamp? */
static bool
is_time(int64_t time)
{
	return time == INT64_MIN || time == INT64_MAX ||
		(time >= INT64_C(-211813488000000000) && time < INT64_C(9223371331200000000));
}

bool
ra_is_old_admission(const char *data, size_t len)
{
	return has_shape(data, len, "w d d d\n");
}

bool
ra_is_old_generation(const char *data, size_t len)
{
	return len < 20 && has_shape(data, len, "d\n");
}

bool
ra_is_old_place(const char *data, size_t len)
{
	return has_shape(data, len, "w w\n");
}

bool
ra_is_old_session(const char *data, size_t len)
{
	return has_shape(data, len, "l\nl");
}

/* Match a text with a pattern in which d stands for digits, w for a word, and l for a line */
static bool
has_shape(const char *data, size_t len, const char *shape)
{
	size_t		at = 0;

	for (; *shape != '\0'; shape++)
	{
		int			low = *shape == 'd' ? '0' : *shape == 'w' ? '!' : *shape == 'l' ? ' ' : *shape;
		int			high = *shape == 'd' ? '9' : low == *shape ? low : UINT8_MAX;
		size_t		start = at;

		while (at < len && (uint8_t) data[at] >= low && (uint8_t) data[at] <= high)
			at++;
		if (at == start)
			return false;
	}
	return at == len;
}

bool
ra_is_old_refusal(const char *data, size_t len, RaTextCheck is_text)
{
	Input		in = {data, len, is_text};
	OldNote		note;
	OldAlert	alert;
	uint32_t	size;

	if (!take(&in, &note, sizeof(note)) || note.size < sizeof(note) ||
		!take(&in, NULL, note.size - sizeof(note)) || !take(&in, &alert, sizeof(alert)))
		return false;
	for (size_t i = 0; i < NOTE_FIELDS; i++)
	{
		Input		value = {data, note.size, is_text};

		if (note.isnull[i] > 1 || (note.isnull[i] && note.values[i] != 0))
			return false;
		if (!note.isnull[i] && NOTE_TYPES[i] != '-' &&
			(note.values[i] < sizeof(note) || note.values[i] % 8 != 0 ||
			 !take(&value, NULL, note.values[i]) || !take_value(&value, NOTE_TYPES[i], &size)))
			return false;
	}
	if (note.read > 1 || note.held != 0 || note.isnull[STREAM_ID] || note.isnull[REFUSED_AT] || note.isnull[STREAM] ||
		!is_time((int64_t) note.values[REFUSED_AT]) || !is_time((int64_t) note.values[EVENT_TIME]) ||
		!is_time(alert.time) || alert.stream_id != note.values[STREAM_ID] ||
		alert.decision != 2 || alert.severity > 3)
		return false;

	/* the alert's fields: stream; key and id; entity; lead rule, rules, reasons, features; amount; entity hash */
	if (!take_packed(&in, "t", false) || !take_key(&in) || !take_packed(&in, "t", true) ||
		!take_packed(&in, "tT[{", false) || !take_packed(&in, "n", true) || !take(&in, NULL, 8))
		return false;

	/* optional sanctions hits: their lines, their pairs and a bool */
	return in.len == 0 || (take_packed(&in, "[T", false) && in.len == 1 && (uint8_t) *in.data <= 1);
}

/* Consume an event's key, and its id, which is a copy of the key or a digest */
static bool
take_key(Input *in)
{
	const char *key = in->data;
	const char *id = take_packed(in, "t", false) ? in->data : NULL;

	return id != NULL && take_packed(in, "t", false) &&
		(in->data - id == PACKED_DIGEST ||
		 (in->data - id == id - key && memcmp(key, id, id - key) == 0));
}

/* Consume values of a packed alert, each of which is preceded by its size */
static bool
take_packed(Input *in, const char *types, bool optional)
{
	for (; *types != '\0'; types++)
	{
		uint32_t	stated;
		uint32_t	size;

		if (!take(in, &stated, 4) ||
			(stated == 0 ? !optional : !take_value(in, *types, &size) || size != stated))
			return false;
	}
	return true;
}

/* Consume an uncompressed varlena with a header of four bytes */
static bool
take_value(Input *in, char type, uint32_t *size)
{
	Input		value;

	if (!take(in, size, 4))
		return false;
#if __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__
	*size = *size >> 2 | *size << 30;	/* any flag makes the size too large */
#endif
	if (*size < 4 || !take_part(in, &value, *size - 4))
		return false;
	if (type == 't')
		return in->is_text(value.data, value.len);
	if (type == 'n')
		return is_numeric(value);
	return type == 'T' || type == 'I' ? is_array(value, type == 'T') : is_jsonb(value, type, 0);
}

/* Is this a valid finite numeric?  It has a header of one word (top bits 10) or two (0x), then digits in base 10000 */
static bool
is_numeric(Input in)
{
	uint16_t	word;

	if (!take(&in, &word, 2) || word >> 14 == 3 || (word >> 15 == 0 && !take(&in, NULL, 2)))
		return false;
	for (bool first = true; take(&in, &word, 2); first = false)
	{
		if (word > 9999 || (word == 0 && (first || in.len == 0)))
			return false;
	}
	return in.len == 0;
}

/* Is this a valid one-dimensional array without NULLs?  Version 0.5 wrote no empty ones. */
static bool
is_array(Input in, bool of_text)
{
	struct { uint32_t ndim, null_offset, type, count, first; } head;
	uint32_t	size;

	if (!take(&in, &head, sizeof(head)) || head.ndim != 1 || head.null_offset != 0 ||
		head.type != (of_text ? 25 : 23) || head.count == 0 || head.first != 1)
		return false;
	for (uint32_t i = 0; i < head.count; i++)
	{
		if (of_text ? !take_value(&in, 't', &size) || !take(&in, NULL, -size % 4) : !take(&in, NULL, 4))
			return false;
	}
	return in.len == 0;
}

/*
 * Is this a valid jsonb container of the given type (0 allows either)?  A header is followed by an
 * entry for each key and value, and then by their data.  An entry has a kind, and the length or, if
 * its top bit is set, the end of its data.  See PostgreSQL's jsonb.h.
 */
static bool
is_jsonb(Input in, char type, int depth)
{
	enum { STRING, NUMBER, CONTAINER = 5, OBJECT = 2, ARRAY = 4, LOW_BITS = 0x0FFFFFFF };
	uint32_t	word;
	size_t		keys;
	Input		entries;

	if (depth > MAX_DEPTH || !take(&in, &word, 4) ||
		!((word >> 28 == OBJECT && type != '[') || (word >> 28 == ARRAY && type != '{')))
		return false;
	keys = word >> 28 == OBJECT ? word & LOW_BITS : 0;
	if (!take_part(&in, &entries, 4 * (keys + (word & LOW_BITS))))
		return false;
	for (size_t i = 0, start = 0; take(&entries, &word, 4); i++)
	{
		uint32_t	kind = word >> 28 & 7;
		size_t		end = (word & LOW_BITS) + (word >> 31 ? 0 : start);
		Input		item;

		if (kind > CONTAINER || (i < keys && kind != STRING) || end < start ||
			!take_part(&in, &item, end - start) ||
			(kind == STRING && !in.is_text(item.data, item.len)) ||
			((kind == NUMBER || kind == CONTAINER) && !take(&item, NULL, -start % 4)) ||
			(kind == NUMBER && !take_value(&item, 'n', &word)) ||
			(kind == CONTAINER && !is_jsonb(item, 0, depth + 1)))
			return false;
		start = end;
	}
	return in.len == 0;
}
