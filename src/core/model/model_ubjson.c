/*
 * model_ubjson.c
 *	  Converts Universal Binary JSON, XGBoost's default file format, to JSON.
 *
 * The input is read twice: first to check it and measure the result, then to write the result.
 * Every value consumes input, so the time is proportional to the length, whatever counts it claims.
 */
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "core/model/model_read.h"

typedef struct Converter
{
	const unsigned char *at;
	const unsigned char *end;
	char	   *json;			/* the output buffer; NULL while only its length is computed */
	size_t		len;
} Converter;

static bool convert_value(Converter *c, int type, int depth);
static bool convert_container(Converter *c, bool object, int depth);
static bool convert_string(Converter *c);
static bool convert_real(Converter *c, bool wide);
static bool take_integer(Converter *c, int type, int64_t *x);

/* Consume a byte, or return -1 at the end */
static inline int
take_byte(Converter *c)
{
	return c->at < c->end ? *c->at++ : -1;
}

/* Consume the next byte if it is this one */
static inline bool
take_if(Converter *c, int byte)
{
	return c->at < c->end && *c->at == byte && take_byte(c) >= 0;
}

/* Consume a big-endian number */
static bool
take_bits(Converter *c, int bytes, uint64_t *bits)
{
	*bits = 0;
	if (c->end - c->at < bytes)
		return false;
	while (bytes-- > 0)
		*bits = *bits << 8 | *c->at++;
	return true;
}

/* Append to the result.  Returns false if that has become too long. */
static bool
put(Converter *c, const char *text)
{
	size_t		len = strlen(text);

	if (c->json != NULL)
		memcpy(c->json + c->len, text, len + 1);
	c->len += len;
	return c->len <= RA_MODEL_MAX_BYTES;
}

char *
ra_model_from_ubjson(const unsigned char *bytes, size_t len, RaAllocate allocate, RaModelFile *file)
{
	RaModelReader r = {.allocate = allocate, .file = file};
	Converter	c = {bytes, bytes + len, NULL, 0};

	memset(file, 0, sizeof(RaModelFile));
	if (!convert_value(&c, take_byte(&c), 0) || c.at != c.end)
	{
		if (c.len > RA_MODEL_MAX_BYTES)
			(void) ra_read_refuse(&r, RA_MODEL_TOO_LARGE, "Train a smaller model.",
								  "As JSON, it has more than %zu bytes.", RA_MODEL_MAX_BYTES);
		else
			(void) ra_read_refuse(&r, RA_MODEL_DAMAGED, "Save it again, and pass it as bytea.",
								  "Its UBJSON is damaged near byte %td.", c.at - bytes);
		return NULL;
	}
	c = (Converter) {bytes, bytes + len, ra_read_allocate(&r, c.len + 1), 0};
	if (c.json != NULL)
		(void) convert_value(&c, take_byte(&c), 0);
	return c.json;
}

/* Convert a value whose type marker has been consumed */
static bool
convert_value(Converter *c, int type, int depth)
{
	char		text[24];
	int64_t		integer;

	switch (type)
	{
		case '{':
		case '[':
			return depth < RA_JSON_MAX_DEPTH && convert_container(c, type == '{', depth + 1);
		case 'S':
			return convert_string(c);
		case 'd':
		case 'D':
			return convert_real(c, type == 'D');
		case 'T':
			return put(c, "true");
		case 'F':
			return put(c, "false");
		case 'Z':
			return put(c, "null");
		default:
			if (!take_integer(c, type, &integer))
				return false;
			(void) snprintf(text, sizeof(text), "%" PRId64, integer);
			return put(c, text);
	}
}

/* A container may state a count instead of having a closing bracket, and one type for all values */
static bool
convert_container(Converter *c, bool object, int depth)
{
	bool		typed = take_if(c, '$');
	int			type = typed ? take_byte(c) : 0;
	bool		counted = take_if(c, '#');
	int64_t		count = 0;

	if (typed && (!counted || type == 'T' || type == 'F' || type == 'Z'))
		return false;
	if (counted && (!take_integer(c, take_byte(c), &count) || count < 0))
		return false;
	(void) put(c, object ? "{" : "[");
	for (int64_t i = 0; counted ? i < count : !take_if(c, object ? '}' : ']'); i++)
	{
		if ((i > 0 && !put(c, ",")) || (object && !(convert_string(c) && put(c, ":"))) ||
			!convert_value(c, typed ? type : take_byte(c), depth))
			return false;
	}
	return put(c, object ? "}" : "]");
}

static bool
convert_string(Converter *c)
{
	int64_t		len;

	if (!take_integer(c, take_byte(c), &len) || len < 0 || len > c->end - c->at)
		return false;
	(void) put(c, "\"");
	for (; len > 0; len--)
	{
		unsigned char byte = *c->at++;
		char		text[8] = {(char) byte};

		if (byte < ' ' || byte == '"' || byte == '\\')
			(void) snprintf(text, sizeof(text), "\\u%04x", byte);
		(void) put(c, text);
	}
	return put(c, "\"");
}

/* Write a number with enough digits to read it back exactly */
static bool
convert_real(Converter *c, bool wide)
{
	char		text[32];
	uint64_t	bits;
	double		x;

	if (!take_bits(c, wide ? 8 : 4, &bits))
		return false;
	if (wide)
		memcpy(&x, &bits, sizeof(x));
	else
	{
		uint32_t	half = (uint32_t) bits;
		float		narrow;

		memcpy(&narrow, &half, sizeof(narrow));
		x = narrow;
	}
	if (!isfinite(x))
		return put(c, isnan(x) ? "NaN" : x > 0 ? "Infinity" : "-Infinity");
	(void) snprintf(text, sizeof(text), "%.*g", wide ? 17 : 9, x);
	return put(c, text);
}

static bool
take_integer(Converter *c, int type, int64_t *x)
{
	int			bytes = type == 'i' || type == 'U' ? 1 : type == 'I' ? 2 : type == 'l' ? 4 : 8;
	uint64_t	bits;

	*x = 0;
	if ((bytes == 8 && type != 'L') || !take_bits(c, bytes, &bits))
		return false;
	*x = type == 'i' ? (int8_t) bits : type == 'I' ? (int16_t) bits :
		type == 'l' ? (int32_t) bits : (int64_t) bits;
	return true;
}
