/*
 * name_script.c
 *	  Writes text in lower-case Latin letters.
 *
 * ICU folds compatibility forms and case, transliterates, and removes accents.  Its defaults write
 * one letter for each, which loses too much once the accents are gone.  So the romanizations of
 * English lists (BGN, for Cyrillic) and of passports (ELOT 743, for Greek) come first.  ICU cannot
 * tell the language, and knows only some letters of the others that use Cyrillic; those are
 * replaced here.  Before all that, version 2 repairs damaged text.
 */
#include <string.h>

#include <unicode/uchar.h>
#include <unicode/unorm2.h>
#include <unicode/uscript.h>
#include <unicode/ustring.h>
#include <unicode/utrans.h>

#include "core/name/name_words.h"

#define FOLDING u"NFKC; [:Default_Ignorable_Code_Point:] Remove; Lower"

/*
 * BGN writes a dot between some letters, and a double prime for the hard sign.  The rules for Greek
 * would change the punctuation of any text.
 */
#define ROMANIZATION \
	u"Russian-Latin/BGN; [\\u00B7\\u02BA] Remove; [[:Greek:][:Mn:]] Greek-Latin/UNGEGN; " \
	u"Any-Latin; Latin-ASCII; Lower"

/* Each letter is followed by its replacement and a comma.  U+E000 is RA_LETTER_DJ. */
#define SERBIAN u"еe,жz,цc,чc,шs,хh,ћc,џdz,јj,љlj,њnj,"
#define AZERBAIJANI u"cj,çch,ğgh,şsh,xkh,qg,јy,"
#define BULGARIAN u"щsht,хh,еe,"
#define ANY_LANGUAGE \
	u"· ,əa,ǝa,đ\uE000,ђ\uE000,ѓgj,ќkj,ѕdz,џdj,єye,їyi,әa,ғgh,ҝg,қk,ңn,өo,үu,ұu,һh,ҳh,ҹj,ҷj,"

/* More of these in a row make a name unreadable: question marks, and words of one letter */
#define MOST_LOST_LETTERS 2
#define MOST_SINGLE_LETTERS 7

/* Foreign letters in a row that count as a word.  A single one is often part of an emoticon. */
#define SHORTEST_FOREIGN_NAME 2

/* Letters of Cyrillic and Greek, and the Latin ones that they look like */
static const UChar foreign_twins[] = u"АВЕКМНОРСТХУІЈЅаеорсухіјѕкԁһԛԝΑΒΕΖΗΙΚΜΝΟΡΤΥΧοναικρυχϲ";
static const UChar latin_twins[] = u"ABEKMHOPCTXYIJSaeopcyxijskdhqwABEZHIKMNOPTYXovaikpuxc";

/* What Windows-1252 shows for the bytes from 0x80 to 0x9F; a space stands for none */
static const UChar windows_1252[] = u"€ ‚ƒ„…†‡ˆ‰Š‹Œ Ž  ‘’“”•–—˜™š›œ žŸ";

/* The letters of a word or a text */
typedef struct Scripts
{
	int			latin;
	int			twins;			/* number of Cyrillic and Greek letters that look like Latin ones */
	int			cyrillic;		/* number of other Cyrillic letters */
	int			other;
} Scripts;

static int	decode_misread(const UChar *text, int32_t n, int32_t at, UChar *c);
static int32_t repair_encoding(UChar *text, int32_t n);
static void replace_twins(UChar *text, int32_t n);
static Scripts count_scripts(const UChar *text, int32_t n);
static bool is_in_han(const UChar *text, int32_t n);
static void apply(void **transliterator, const UChar *id, UChar *text, int32_t *n,
				  UErrorCode *status);
static void replace_letters(UChar *text, int32_t *n, UErrorCode *status);
static const UChar *guess_language(const UChar *text, int32_t n);
static const UChar *find_replacement(const UChar *table, UChar letter);

static inline bool
has_any(const UChar *text, int32_t n, const UChar *letters)
{
	while (*letters != 0 && u_memchr(text, *letters, n) == NULL)
		letters++;
	return *letters != 0;
}

/* Is this Bulgarian's vowel?  Russian's hard sign precedes an iotated vowel or ends a word. */
static inline bool
is_vowel_yer(const UChar *text, int32_t at, int32_t n)
{
	return text[at] == u'ъ' && at + 1 < n && u_isalpha(text[at + 1]) &&
		!has_any(text + at + 1, 1, u"еёюяи");
}


RaNameFault
ra_romanize(RaNameReader *reader, const char *text, size_t length, RaLetter *result, int32_t *n,
			RaName *name)
{
	UErrorCode	status = U_ZERO_ERROR;

	u_strFromUTF8WithSub(result, RA_TEXT_ROOM, n, text, (int32_t) length, ' ', NULL, &status);
	if (U_FAILURE(status) || u_countChar32(result, *n) > RA_NAME_MAX_CHARACTERS)
		return RA_NAME_TOO_LONG;
	if (name->method != RA_NAME_V1)
	{
		*n = repair_encoding(result, *n);
		replace_twins(result, *n);
	}
	name->syllables = is_in_han(result, *n);
	apply(&reader->transliterators[0], FOLDING, result, n, &status);
	replace_letters(result, n, &status);
	apply(&reader->transliterators[1], ROMANIZATION, result, n, &status);
	if (status == U_BUFFER_OVERFLOW_ERROR)
		return RA_NAME_TOO_LONG;
	return U_SUCCESS(status) ? RA_NAME_OK : RA_NAME_ICU_FAILED;
}

/*
 * Is this a letter that ICU does not romanize as the lists do?  Arabic, for example, has no vowels.
 * Chinese characters are read as Mandarin, which is wrong for Korean, Japanese and Cantonese names.
 */
static bool
is_foreign_letter(UChar32 c)
{
	UErrorCode	status = U_ZERO_ERROR;
	UScriptCode script;

	if (c < 0x80 || !u_isalpha(c))
		return false;
	script = uscript_getScript(c, &status);
	return script != USCRIPT_LATIN && script != USCRIPT_CYRILLIC && script != USCRIPT_GREEK &&
		script != USCRIPT_COMMON;
}

/* Is the text one of those that systems write for a missing name, in any case and punctuation? */
static bool
is_placeholder(const char *text, int32_t length)
{
	static const char placeholders[] =
		" na nil none noname notavailable notprovided null undefined unknown ";
	char		word[16] = " ";
	size_t		n = 1;

	for (int32_t at = 0; at < length; at++)
	{
		char		c = (char) (text[at] | 0x20);

		if (n > sizeof(word) - 3 || (text[at] & 0x80) != 0)
			return false;
		if (c >= 'a' && c <= 'z')
			word[n++] = c;
	}
	word[n] = ' ';
	return n == 1 || strstr(placeholders, word) != NULL;
}

bool
ra_text_is_comparable(const char *text, int32_t length)
{
	int			in_a_row = 0;

	for (int32_t at = 0; at < length && in_a_row < SHORTEST_FOREIGN_NAME;)
	{
		UChar32		c;

		U8_NEXT_OR_FFFD(text, at, length, c);
		if (is_foreign_letter(c) || c == 0xFFFD)
			in_a_row++;
		else if (c < 0x80 ? c != ' ' : u_isalpha(c))
			in_a_row = 0;
	}
	return in_a_row < SHORTEST_FOREIGN_NAME;
}

bool
ra_name_is_comparable(const char *text, int32_t length)
{
	int			characters = 0;
	int			words = 0;
	int			word_length = 0;
	int			single_letters = 0; /* words in a row that have one letter */
	int			lost = 0;		/* question marks in a row */
	UChar32		previous = ' ';

	for (int32_t at = 0; at < length; characters++)
	{
		UChar32		c;

		U8_NEXT_OR_FFFD(text, at, length, c);
		lost = c == RA_WILDCARD || c == 0xFFFD ? lost + 1 : 0;
		if (u_isalnum(c))
			words += word_length++ == 0;
		else if (word_length > 0)
		{
			single_letters = word_length == 1 && u_isalpha(previous) ? single_letters + 1 : 0;
			word_length = 0;
		}
		if (lost > MOST_LOST_LETTERS || single_letters > MOST_SINGLE_LETTERS ||
			is_foreign_letter(c))
			return false;
		previous = c;
	}
	return words > 0 && words <= RA_NAME_MAX_WORDS && characters <= RA_NAME_MAX_CHARACTERS &&
		!is_placeholder(text, length);
}

int32_t
ra_name_fold(const char *text, int32_t length, RaLetter *result)
{
	static const UChar stroked[] = u"łøđı";
	UErrorCode	status = U_ZERO_ERROR;
	const UNormalizer2 *decomposer = unorm2_getNFKDInstance(&status);
	int32_t		n = 0;

	for (int32_t at = 0; at < length && U_SUCCESS(status);)
	{
		UChar		parts[RA_FOLDED_ROOM(1)];
		int32_t		nparts;
		UChar32		c;

		U8_NEXT_OR_FFFD(text, at, length, c);
		nparts = unorm2_getDecomposition(decomposer, c, parts, RA_FOLDED_ROOM(1), &status);
		if (nparts < 0)
		{
			nparts = 0;
			U16_APPEND_UNSAFE(parts, nparts, c);
		}
		nparts = u_strFoldCase(result + n, RA_FOLDED_ROOM(1), parts, nparts, 0, &status);
		for (int32_t from = n, end = n + nparts; from < end; from++)
		{
			const UChar *plain = u_strchr(stroked, result[from]);

			if (!u_isUWhiteSpace(result[from]) && u_strchr(u"-.'’", result[from]) == NULL &&
				(result[from] < 0x300 || result[from] > 0x36F))
				result[n++] = plain != NULL ? (UChar) "lodi"[plain - stroked] : result[from];
		}
	}
	return U_SUCCESS(status) ? n : -1;
}

void
ra_name_reader_close(RaNameReader *reader)
{
	for (int i = 0; i < 2; i++)
	{
		if (reader->transliterators[i] != NULL)
			utrans_close(reader->transliterators[i]);
		reader->transliterators[i] = NULL;
	}
}

void
ra_name_icu_version(char version[32])
{
	UVersionInfo info;

	u_getVersion(info);
	u_versionToString(info, version);
}

/* Return the six bits of a continuation byte of UTF-8 that is shown as this character, or -1 */
static int
continuation_bits(UChar c)
{
	const UChar *shown = c > 0xFF ? u_strchr(windows_1252, c) : NULL;

	return shown != NULL ? (int) (shown - windows_1252) : c >= 0x80 && c <= 0xBF ? c - 0x80 : -1;
}

/*
 * If the characters from text[at] on are UTF-8 that was read as Latin-1 or Windows-1252, set *c to
 * what they stand for.  Returns how many they are, or else 1.  Only Latin, Greek, Cyrillic and
 * punctuation count, and not what correct text can look like, such as "Ò" and a no-break space.
 */
static int
decode_misread(const UChar *text, int32_t n, int32_t at, UChar *c)
{
	UChar		lead = text[at];
	int			second = at + 1 < n ? continuation_bits(text[at + 1]) : -1;
	int			third = at + 2 < n ? continuation_bits(text[at + 2]) : -1;
	bool		after_ascii = at > 0 && text[at - 1] < 0x80 && u_isalpha(text[at - 1]);

	*c = lead;
	if (second < 0 || (text[at + 1] == 0xA0 && has_any(&lead, 1, u"ÄÈ")))
		return 1;
	if (has_any(&lead, 1, u"ÂÃÄÅÆÈ") || (lead == u'É' && second == 0x19) ||
		(has_any(&lead, 1, u"ÎÏÐÑÒÓ") && !after_ascii))
	{
		*c = (UChar) ((lead & 0x1F) << 6 | second);
		return 2;
	}
	if (third < 0 || !(lead == u'á' ? second >= 0x38 : lead == u'â' || lead == u'ï'))
		return 1;
	*c = (UChar) ((lead & 0x0F) << 12 | second << 6 | third);
	return 3;
}

/*
 * Decode a text such as "MÃ¼ller", and return the new length.  A text with a correct letter outside
 * ASCII is left alone.  A lead byte before a wildcard or the end has only lost its second byte.
 */
static int32_t
repair_encoding(UChar *text, int32_t n)
{
	bool		misread = true;
	int32_t		kept = 0;
	UChar		c;

	for (int32_t at = 0, length; at < n; at += length)
	{
		length = decode_misread(text, n, at, &c);
		if (length == 1 && c >= 0x80 && u_isalpha(c) && at + 1 < n &&
			!has_any(text + at + 1, 1, u"?\uFFFD"))
			misread = false;
	}
	for (int32_t at = 0; at < n;)
	{
		c = text[at];
		at += misread ? decode_misread(text, n, at, &c) : 1;
		text[kept++] = c == 0xFFFD ? RA_WILDCARD : c;
	}
	return kept;
}

/*
 * Give each word that mixes scripts the one in which all its letters can be read.  A word that has
 * only look-alikes is Latin if the whole text can be read as Latin, and has some.
 */
static void
replace_twins(UChar *text, int32_t n)
{
	Scripts		all = count_scripts(text, n);

	for (int32_t start = 0, end = 0; start < n; start = ++end)
	{
		Scripts		word;
		bool		latin;

		while (end < n && u_isalpha(text[end]))
			end++;
		word = count_scripts(text + start, end - start);
		if (word.latin == 0 && (all.latin == 0 || all.cyrillic + all.other > 0))
			continue;
		latin = word.cyrillic == 0 || word.latin > word.twins + word.cyrillic;
		for (int32_t at = start; at < end; at++)
		{
			const UChar *from = latin ? foreign_twins : latin_twins;
			const UChar *twin = u_strchr(from, text[at]);

			if (twin != NULL)
				text[at] = (latin ? latin_twins : foreign_twins)[twin - from];
		}
	}
}

/* Count the letters of a text by their scripts */
static Scripts
count_scripts(const UChar *text, int32_t n)
{
	Scripts		count = {0};

	for (int32_t at = 0; at < n; at++)
	{
		if (uscript_hasScript(text[at], USCRIPT_LATIN))
			count.latin++;
		else if (text[at] != 0 && u_strchr(foreign_twins, text[at]) != NULL)
			count.twins++;
		else if (uscript_hasScript(text[at], USCRIPT_CYRILLIC))
			count.cyrillic++;
		else
			count.other += u_isalpha(text[at]);
	}
	return count;
}

/* Does the text have Chinese characters, and no letter of an alphabet with cases, such as Latin? */
static bool
is_in_han(const UChar *text, int32_t n)
{
	bool		has_han = false;

	for (int32_t next = 0; next < n;)
	{
		UChar32		c;

		U16_NEXT(text, next, n, c);
		if (u_hasBinaryProperty(c, UCHAR_CASED))
			return false;
		has_han |= u_hasBinaryProperty(c, UCHAR_IDEOGRAPHIC);
	}
	return has_han;
}

/* Apply a transliterator, which is opened at its first use */
static void
apply(void **transliterator, const UChar *id, UChar *text, int32_t *n, UErrorCode *status)
{
	int32_t		limit = *n;

	if (*transliterator == NULL)
		*transliterator = utrans_openU(id, -1, UTRANS_FORWARD, NULL, 0, NULL, status);
	utrans_transUChars(*transliterator, text, n, RA_TEXT_ROOM, 0, &limit, status);
}

/* Replace the lower-case letters that ICU would not write as a passport does */
static void
replace_letters(UChar *text, int32_t *n, UErrorCode *status)
{
	UChar		source[RA_TEXT_ROOM];
	int32_t		length = *n;
	const UChar *language;

	if (U_FAILURE(*status))
		return;
	language = guess_language(u_memcpy(source, text, length), length);
	*n = 0;
	for (int32_t at = 0; at < length; at++)
	{
		const UChar *to = is_vowel_yer(source, at, length) ? u"а," :
			find_replacement(language, source[at]);

		if (*n + 3 > RA_TEXT_ROOM)
		{
			*status = U_BUFFER_OVERFLOW_ERROR;
			return;
		}
		if (to == NULL && (to = find_replacement(ANY_LANGUAGE, source[at])) == NULL)
			text[(*n)++] = source[at];
		while (to != NULL && *to != ',')
			text[(*n)++] = *to++;
	}
}

/* Return the replacements for the language that the text's letters point to */
static const UChar *
guess_language(const UChar *text, int32_t n)
{
	if (has_any(text, n, u"əǝҹҝ"))
		return AZERBAIJANI;
	if (has_any(text, n, u"ђћ") ||
		(has_any(text, n, u"јљњ") && !has_any(text, n, u"ѓќѕ")))
		return SERBIAN;
	for (int32_t at = 0; at < n; at++)
	{
		int32_t		end = at + 2 + (at + 2 < n && text[at + 2] == 'a');

		if (is_vowel_yer(text, at, n))
			return BULGARIAN;

		/* letters of the Turkish alphabet together with a surname in -ov or -ev indicate Azerbaijani */
		if (end <= n && (text[at] == 'o' || text[at] == 'e') && text[at + 1] == 'v' &&
			(end == n || !u_isalpha(text[end])) && has_any(text, n, u"ışğç"))
			return AZERBAIJANI;
	}
	return u"";
}

/* Return a letter's replacement in a table, which ends at a comma, or NULL */
static const UChar *
find_replacement(const UChar *table, UChar letter)
{
	while (*table != 0 && *table != letter)
		table = u_strchr(table, ',') + 1;
	return *table != 0 ? table + 1 : NULL;
}
