/*
 * name_roles.c
 *	  Finds the roles of a name's words.
 *
 * Minor words are titles, legal forms and particles.  They are often left out or abbreviated, and
 * say little about who is meant.  They are never dropped, but weigh less.  Some are also names,
 * such as Ben or Sheikh, so their place matters.
 *
 * Version 2 also finds where a name may end and an address or a second holder begin, and which
 * words of a person's name are often left out.
 */
#include <string.h>

#include "core/name/name_words.h"

/* Most letters of a legal form that is written with dots, such as "G.m.b.H." */
#define MOST_DOTTED(method) ((method) == RA_NAME_V1 ? 4 : 6)

/* Words are optional only in a name of up to this many */
#define MOST_WORDS_OF_PERSON 7

/* A postcode or an account number has at least this many characters */
#define LONG_NUMBER 4

#define SURNAMES "ov,ova,ev,eva,in,ina,sky,skiy,skaya,enko,chuk,"

static void load_phrases(RaNameReader *reader);
static void match_phrases(const RaNameReader *reader, const RaName *name, int first, int length,
						  int counts[RA_NROLES]);
static int	count_dotted(const RaNameReader *reader, const RaName *name, int first);
static int	count_minor(const RaName *name, int first, const int counts[RA_NROLES], bool syllables);
static void note_form(RaName *name, int first, int count);
static bool is_pinyin(const RaName *name);
static void find_boundaries(RaName *name, int word, const int counts[RA_NROLES]);
static bool is_abbreviation(const RaName *name, int word);
static uint64_t find_optional(const RaName *name);
static bool has_ending(const RaName *name, int word, const char *endings);

static inline uint32_t
next_hash(uint32_t hash, RaLetter letter)
{
	return (hash + letter) * 2654435761U >> 7;
}

/* Does a text of a list of phrases start with this word? */
static inline bool
starts_with_word(const char *text, const RaLetter *word, int length)
{
	for (int i = 0; i < length; i++)
		if (word[i] != (RaLetter) text[i])
			return false;
	return text[length] == ' ' || text[length] == ',';
}


void
ra_find_roles(RaNameReader *reader, RaName *name)
{
	bool		syllables = name->syllables || (name->method != RA_NAME_V1 && is_pinyin(name));
	bool		titled = false; /* the previous word can be a title */
	int			next = 0;		/* the first word that is not part of an earlier minor phrase */

	if (!reader->has_phrases)
		load_phrases(reader);
	for (int i = 0; i < name->nwords; i++)
	{
		int			counts[RA_NROLES];

		match_phrases(reader, name, i, name->words[i].length, counts);
		if (i >= next && !name->syllables)
		{
			int			dotted = count_dotted(reader, name, i);

			if (dotted == 2 && i == 0)
				name->starts |= ra_word_set(2, 1);	/* "M.V." before a ship, or initials */
			else if (dotted == 2 && name->method != RA_NAME_V1 && has_ending(name, i - 1, SURNAMES))
				name->ends |= ra_word_set(i - 1, 1);	/* "Ivanov S.A." has initials */
			else
			{
				next = i + (dotted > 0 ? dotted : count_minor(name, i, counts, syllables));
				name->minor |= ra_word_set(i, next - i);
				name->titles |= ra_word_set(i, next > i ? counts[RA_ROLE_TITLE] : 0);
				if (dotted > 0 || counts[RA_ROLE_FORM] > 0)
					note_form(name, i, next - i);
			}
		}

		/* "General Motors" has no title */
		if (i == 1 && titled && counts[RA_ROLE_GENERIC] > 0 && name->words[0].length > 3)
			name->minor &= ~UINT64_C(1);
		titled = counts[RA_ROLE_TITLE] == 1;
		name->generic |= ra_word_set(i, counts[RA_ROLE_GENERIC]);
		name->common |= ra_word_set(i, counts[RA_ROLE_PLACE]) |
			ra_word_set(i, counts[RA_ROLE_COMMON]);
		find_boundaries(name, i, counts);
	}

	/* a name such as "The Company" has nothing else to be recognized by */
	if (name->minor == ra_all_words(name))
		name->minor = 0;
	name->initials &= ~name->minor;
	name->generic &= ~name->minor;
	if (name->method == RA_NAME_V2)
	{
		name->starts &= ra_all_words(name) & ~UINT64_C(1);
		name->ends &= ra_all_words(name) >> 1;
		name->optional = name->syllables ? 0 : find_optional(name);
	}
	else
		name->starts = name->ends = 0;
}

/* Fill the reader's hash table, in which a phrase is found by its first word */
static void
load_phrases(RaNameReader *reader)
{
	for (int list = 0; ra_phrases[list].text != NULL; list++)
	{
		const char *text = ra_phrases[list].text;

		for (const char *phrase = text; *phrase != '\0'; phrase = strchr(phrase, ',') + 1)
		{
			uint32_t	slot = 0;

			for (const char *c = phrase; *c != ' ' && *c != ','; c++)
				slot = next_hash(slot, (RaLetter) *c);
			while (reader->phrases[slot % RA_PHRASE_SLOTS].list != 0)
				slot++;
			reader->phrases[slot % RA_PHRASE_SLOTS].list = (uint16_t) (list + 1);
			reader->phrases[slot % RA_PHRASE_SLOTS].offset = (uint16_t) (phrase - text);
		}
	}
	reader->has_phrases = true;
}

/*
 * For each role, count the words of the longest phrase that starts at this word.  If "length" is
 * more than the word's, that many letters are looked up as a single word.
 */
static void
match_phrases(const RaNameReader *reader, const RaName *name, int first, int length,
			  int counts[RA_NROLES])
{
	const RaWord *word = &name->words[first];
	const RaLetter *letters = name->letters + word->start;
	uint32_t	slot = 0;

	memset(counts, 0, RA_NROLES * sizeof(int));
	for (int i = 0; i < length; i++)
		slot = next_hash(slot, letters[i]);
	for (; reader->phrases[slot % RA_PHRASE_SLOTS].list != 0; slot++)
	{
		const RaPhrases *list = &ra_phrases[reader->phrases[slot % RA_PHRASE_SLOTS].list - 1];
		const char *rest = list->text + reader->phrases[slot % RA_PHRASE_SLOTS].offset;
		int			count = 1;

		if (list->since > name->method || !starts_with_word(rest, letters, length))
			continue;
		rest += length;
		while (*rest == ' ' && length == word->length && first + count < name->nwords &&
			   starts_with_word(rest + 1, name->letters + word[count].start, word[count].length))
			rest += 1 + word[count++].length;
		if (*rest == ',' && count > counts[list->role])
			counts[list->role] = count;
	}
}

/*
 * Return the number of single letters from this word on if they spell a legal form, or 0.  Two
 * letters at the start of a name are more likely initials, except for a title such as "M.V.".
 */
static int
count_dotted(const RaNameReader *reader, const RaName *name, int first)
{
	const RaWord *word = &name->words[first];
	int			count = 0;
	int			counts[RA_NROLES];

	if (first > 0 && word[-1].length == 1 && !word[-1].ends_part)
		return 0;
	while (first + count < name->nwords && word[count].length == 1)
		count++;
	if (count < 2 || count > MOST_DOTTED(name->method))
		return 0;
	match_phrases(reader, name, first, count, counts);
	if (first == 0 && count == 2)
		return counts[RA_ROLE_TITLE] > 0 ? count : 0;
	if (count == 2 && name->method != RA_NAME_V1)
		counts[RA_ROLE_MINOR] = 0;	/* "M.R." is no title */
	return counts[RA_ROLE_FORM] + counts[RA_ROLE_MINOR] > 0 ? count : 0;
}

/* Return the number of words in the longest phrase that is minor at this word, or 0 */
static int
count_minor(const RaName *name, int first, const int counts[RA_NROLES], bool syllables)
{
	const RaWord *word = &name->words[first];
	bool		starts_part = first == 0 || word[-1].ends_part;
	bool		leads = first == 0 || name->method == RA_NAME_IN_TEXT ||
		ra_has_word(name->minor, first - 1) || ra_has_word(name->starts, first);
	const bool	applies[] = {
		[RA_ROLE_FORM] = true,
		[RA_ROLE_MINOR] = true,
		[RA_ROLE_NOT_LAST] = !word->ends_part && !syllables,
		[RA_ROLE_INSIDE] = !word->ends_part && !starts_part && !syllables,
		[RA_ROLE_TITLE] = !word->ends_part && leads
	};
	int			longest = 0;

	for (int role = 0; role <= RA_ROLE_TITLE; role++)
		if (applies[role] && counts[role] > longest)
			longest = counts[role];
	return longest;
}

/* Note a legal form.  Two letters that do not end the name could also be a syllable. */
static void
note_form(RaName *name, int first, int count)
{
	if (ra_count_letters(name, ra_word_set(first, count)) > 2 || first + count == name->nwords)
		name->forms |= ra_word_set(first, count);
	name->ends |= ra_word_set(first + count - 1, 1);
}

/* Does a name consist of three words that could be Chinese syllables, as "Wang Da Ming" does? */
static bool
is_pinyin(const RaName *name)
{
	for (const RaWord *word = name->words; word < name->words + name->nwords; word++)
	{
		const RaLetter *c = name->letters + word->start;
		const RaLetter *end = c + word->length;

		c += !ra_is_vowel(*c);
		c += c < end && *c == 'h';
		if (c == end || !ra_is_vowel(*c))
			return false;
		while (c < end && ra_is_vowel(*c))
			c++;
		if (c < end && !(*c == 'n' && (c + 1 == end || (c[1] == 'g' && c + 2 == end))))
			return false;
	}
	return name->nwords == 3;
}

/* Note it if a second holder or an address may begin at this word */
static void
find_boundaries(RaName *name, int word, const int counts[RA_NROLES])
{
	uint64_t	previous = ra_word_set(word, 1) >> 1;
	uint64_t	commas = 0;
	bool		number = name->words[word].exact;
	int			connector = counts[RA_ROLE_CONNECTOR] + counts[RA_ROLE_CONJUNCTION];

	if (name->method != RA_NAME_V2 || word == 0)
		return;
	if (connector > 0 && word + connector < name->nwords)
	{
		name->ends |= previous;
		name->starts |= ra_word_set(word + connector, 1);
		name->conjoined |= counts[RA_ROLE_CONJUNCTION] > 0 ? previous : 0;
	}

	/* the place in "Bank of Chad" is part of the name */
	if ((counts[RA_ROLE_PLACE] > 0 && (name->minor & previous) == 0) ||
		counts[RA_ROLE_STREET_FIRST] > 0 ||
		(number && (word + 1 < name->nwords || name->words[word].length >= LONG_NUMBER)) ||
		has_ending(name, word, "strasse,str,gasse,platz,weg,allee,straat,laan,gracht,gatan,vej,"))
		name->ends |= previous;
	if (is_abbreviation(name, word))
		name->ends |= previous;
	if (counts[RA_ROLE_STREET_LAST] > 0)
		name->ends |= previous >> 1;

	/* the first comma is that of "Last, First", unless a number follows */
	for (int i = 0; i < word; i++)
		commas |= ra_word_set(i, name->words[i].ends_part);
	name->ends |= number ? commas : commas & (commas - 1);
}

/* Could the rest of a name be an unknown legal form: a few single letters, or a few consonants? */
static bool
is_abbreviation(const RaName *name, int word)
{
	int			start = name->words[word].start;
	int			length = name->nletters - start;
	bool		consonants = word == name->nwords - 1;

	if (length < 3 || length > MOST_DOTTED(name->method))
		return false;
	for (const RaLetter *c = name->letters + start; c < name->letters + name->nletters; c++)
		consonants &= *c >= 'a' && *c != 'y' && !ra_is_vowel(*c);
	return consonants || length == name->nwords - word;
}

/*
 * Return the words that a person's name is often written without: all but the first of each part
 * of "Last, First", or else a patronymic, or else those in the middle.
 */
static uint64_t
find_optional(const RaName *name)
{
	uint64_t	plain = ra_ordinary_words(name) & ~name->numbers;
	uint64_t	required = 0;
	uint64_t	given = 0;		/* the words after the first comma */

	if ((name->generic | name->forms | name->starts) != 0 || ra_count_words(plain) < 2 ||
		ra_count_words(plain) > MOST_WORDS_OF_PERSON)
		return 0;
	for (int i = name->nwords - 1; i > 0; i--)
		given = name->words[i - 1].ends_part ? plain >> i << i : given;
	for (int i = 1; i < name->nwords; i++)
		required |= ra_is_patronymic(name, i) ? plain & ~ra_word_set(i, 1) : 0;
	if (given != 0 && given != plain)
		required = ra_word_set(ra_first_word(plain), 1) | ra_word_set(ra_first_word(given), 1);
	else if (ra_count_words(required) < 2)
		required = ra_word_set(ra_first_word(plain), 1) | ra_word_set(ra_last_word(plain), 1);
	return (plain | name->initials) & ~required;
}

bool
ra_is_patronymic(const RaName *name, int word)
{
	return has_ending(name, word, "vich,vych,vitch,witsch,ovna,evna,ivna,ichna,");
}

/* Does a word consist of at least three letters and one of these endings? */
static bool
has_ending(const RaName *name, int word, const char *endings)
{
	const RaWord *w = &name->words[word];

	for (int length; *endings != '\0'; endings += length + 1)
	{
		length = (int) (strchr(endings, ',') - endings);
		if (w->length >= length + 3 &&
			starts_with_word(endings, name->letters + w->start + w->length - length, length))
			return true;
	}
	return false;
}
