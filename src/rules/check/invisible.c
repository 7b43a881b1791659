/*
 * invisible.c
 *	  Detects invisible characters in names.
 *
 * Two rule names that differ only by a zero-width space look the same, and a character that changes
 * the text direction can make one name look like another.  New names must not contain such
 * characters.  Unicode calls them default-ignorable.  That property includes ranges reserved for
 * future characters, so the list below does not become outdated.
 *
 * Many scripts do need some of them: Persian separates parts of a word with a zero-width
 * non-joiner, and joiners combine several emoji into one.  These characters are accepted where they
 * have an effect, as judged from the preceding character.
 */
#include "postgres.h"

#include "fmgr.h"
#include "lib/stringinfo.h"
#include "mb/pg_wchar.h"
#include "utils/builtins.h"

typedef struct Range
{
	pg_wchar	first;
	pg_wchar	last;
} Range;

/* Default_Ignorable_Code_Point, control characters, separators of lines, annotations */
static const Range invisible[] = {
	{0x0000, 0x001F}, {0x007F, 0x009F}, {0x00AD, 0x00AD}, {0x034F, 0x034F}, {0x061C, 0x061C},
	{0x115F, 0x1160}, {0x17B4, 0x17B5}, {0x180B, 0x180F}, {0x200B, 0x200F}, {0x2028, 0x202E},
	{0x2060, 0x206F}, {0x3164, 0x3164}, {0xFE00, 0xFE0F}, {0xFEFF, 0xFEFF}, {0xFFA0, 0xFFA0},
	{0xFFF0, 0xFFFB}, {0x1BCA0, 0x1BCA3}, {0x1D173, 0x1D17A}, {0xE0000, 0xE0FFF}
};

/* Invisible characters that are allowed, and the characters that they may follow */
static const struct
{
	Range		character;
	Range		after;
}			needed[] = {
	/* zero-width space between words: Thai, Lao, Tibetan, Myanmar; Khmer; Tai scripts, Javanese */
	{{0x200B, 0x200B}, {0x0E00, 0x109F}},
	{{0x200B, 0x200B}, {0x1780, 0x17FF}},
	{{0x200B, 0x200B}, {0x1950, 0x1AAF}},
	{{0x200B, 0x200B}, {0xA980, 0xAADF}},
	/* joiner and non-joiner: Arabic and its neighbours, India; South-East Asia, Mongolian */
	{{0x200C, 0x200D}, {0x0620, 0x109F}},
	{{0x200C, 0x200D}, {0x1700, 0x1CFF}},
	{{0x200C, 0x200D}, {0xA800, 0xABFF}},
	{{0x200C, 0x200D}, {0x10A00, 0x11FFF}},
	{{0x180B, 0x180F}, {0x1820, 0x18AA}},
	/* variants of Chinese characters in names */
	{{0xE0100, 0xE01EF}, {0x3400, 0x9FFF}},
	{{0xE0100, 0xE01EF}, {0xF900, 0xFAFF}},
	{{0xE0100, 0xE01EF}, {0x20000, 0x3FFFF}},
	/* emoji: text or picture, keycaps, several in one, flags */
	{{0xFE0E, 0xFE0F}, {0x0023, 0x0023}},
	{{0xFE0E, 0xFE0F}, {0x002A, 0x002A}},
	{{0xFE0E, 0xFE0F}, {0x0030, 0x0039}},
	{{0xFE0E, 0xFE0F}, {0x203C, 0x2BFF}},
	{{0xFE0E, 0xFE0F}, {0x1F000, 0x1FAFF}},
	{{0x200D, 0x200D}, {0x2600, 0x27BF}},
	{{0x200D, 0x200D}, {0x1F000, 0x1FAFF}},
	{{0x200D, 0x200D}, {0xFE0F, 0xFE0F}},
	{{0xE0020, 0xE007F}, {0x1F3F4, 0x1F3F4}},
	{{0xE0020, 0xE007F}, {0xE0020, 0xE007E}}
};

PG_FUNCTION_INFO_V1(ra_show_invisible);

static inline bool
within(pg_wchar c, const Range *range)
{
	return c >= range->first && c <= range->last;
}

static bool
is_refused(pg_wchar c, pg_wchar before)
{
	for (int i = 0; i < lengthof(needed); i++)
	{
		if (within(c, &needed[i].character) && within(before, &needed[i].after))
			return false;
	}
	for (int i = 0; i < lengthof(invisible); i++)
	{
		if (within(c, &invisible[i]))
			return true;
	}
	return false;
}

/*
 * risk_alert_internal._show_invisible(name text) returns text
 *
 * Return the name with each forbidden character written as <U+XXXX>, or NULL if there is none.
 */
Datum
ra_show_invisible(PG_FUNCTION_ARGS)
{
	char	   *name = text_to_cstring(PG_GETARG_TEXT_PP(0));
	bool		found = false;
	pg_wchar	before = 0;
	StringInfoData shown;

	/* convert to UTF-8, except from SQL_ASCII, where characters beyond ASCII are just bytes */
	if (GetDatabaseEncoding() != PG_SQL_ASCII)
		name = pg_server_to_any(name, strlen(name), PG_UTF8);
	initStringInfo(&shown);
	for (const char *p = name; *p != '\0';)
	{
		bool		is_byte = GetDatabaseEncoding() == PG_SQL_ASCII;
		int			len = is_byte ? 1 : pg_utf_mblen((const unsigned char *) p);
		pg_wchar	c = is_byte ? (unsigned char) *p : utf8_to_unicode((const unsigned char *) p);

		if (is_byte && IS_HIGHBIT_SET(*p))
			c = 0xFFFD;
		if (is_refused(c, before))
		{
			appendStringInfo(&shown, "<U+%04X>", c);
			found = true;
		}
		else
			appendBinaryStringInfo(&shown, p, len);
		before = c;
		p += len;
	}
	if (!found)
		PG_RETURN_NULL();
	name = shown.data;
	if (GetDatabaseEncoding() != PG_SQL_ASCII)
		name = pg_any_to_server(name, shown.len, PG_UTF8);
	PG_RETURN_TEXT_P(cstring_to_text(name));
}
