/*
 * name_score.c
 *	  The SQL functions that compare names.  The work is done in core/name.
 */
#include "postgres.h"

#include "access/detoast.h"
#include "catalog/pg_type.h"
#include "funcapi.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "port/pg_bitutils.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgrprotos.h"
#include "utils/memutils.h"
#include "utils/tuplestore.h"

#include "base/compat.h"
#include "features/define/name_score.h"
#include "features/eval/budget.h"

/* Of several names in a field, those with this score are graded, or else the best one */
#define GRADED_SCORE 0.7

/* The latest value of an argument of name_score(); in a scan, one argument stays the same */
typedef struct Argument
{
	int			length;			/* number of bytes in "bytes"; -1 if there is no value yet */
	RaNameMethod method;
	char	   *bytes;
	MemoryContext windows;		/* holds what name.next points to; NULL for the listed name */
	RaName		name;
} Argument;

volatile sig_atomic_t ra_names_preparing = false;
volatile sig_atomic_t ra_names_prepared = false;

/* Kept for the life of the process, since opening a transliterator takes 20 ms */
static RaNameReader reader;

PG_FUNCTION_INFO_V1(ra_name_score_latest);
PG_FUNCTION_INFO_V1(ra_name_score_text);
PG_FUNCTION_INFO_V1(ra_name_score_in_text);
PG_FUNCTION_INFO_V1(ra_name_grade_text);
PG_FUNCTION_INFO_V1(ra_name_is_comparable_text);
PG_FUNCTION_INFO_V1(ra_name_key_text);
PG_FUNCTION_INFO_V1(ra_explain_name_score_latest);
PG_FUNCTION_INFO_V1(ra_explain_name_score);
PG_FUNCTION_INFO_V1(ra_name_score_version);
PG_FUNCTION_INFO_V1(ra_match_names);

static double score_arguments(FunctionCallInfo fcinfo, RaNameMethod method);
static double score_best(const RaName *a, const RaName *b, RaNameMatch *match);
static RaNameGrade grade_names(FunctionCallInfo fcinfo, const RaName *field, const RaName *listed,
							   RaPartyKind party);
static void keep_arguments(FunctionCallInfo fcinfo, RaNameMethod method);
static const RaName *read_argument(FunctionCallInfo fcinfo, int n, RaNameMethod method);
static RaNameFault read_text(const text *value, RaNameMethod method, RaName *name);
static RaNameFault read_further_names(const char *utf8, size_t size, RaName *name);
static const char *to_utf8(const char *string);
static void check_interrupts(void);
static void append_words(StringInfo text, const RaName *name, uint64 words);
static void *resize_block(void *block, size_t size, void *cxt);
static void read_element(Datum value, RaNameMethod method, RaName *name);
static int	non_null_elements(ArrayType *array, Datum **elements);

static inline Size
most_bytes(RaNameMethod method)
{
	return (Size) (method == RA_NAME_IN_TEXT ? RA_TEXT_MAX_CHARACTERS : RA_NAME_MAX_CHARACTERS) *
		MAX_MULTIBYTE_CHAR_LEN;
}

/*
 * Return the scoring method of a call, given by its optional version in argument number n.  A call
 * without it reads a stored format: a user's index or column, until the extension is updated.
 */
static inline RaNameMethod
method_of_call(FunctionCallInfo fcinfo, int n)
{
	return PG_NARGS() > n ? ra_name_method(PG_GETARG_INT32(n)) : RA_NAME_V1;
}


void
ra_names_preload(void)
{
	static const char scripts[] = "Иван Νίκος محمد 王";
	RaName		name;

	/* ignore a failure: each session then tries again, and reports the error */
	(void) ra_name_read(&reader, scripts, strlen(scripts), RA_NAME_V2, &name);
	ra_prepare_evidence();
}

RaNameMethod
ra_name_method(int32 version)
{
	if (version < RA_NAME_V1 || version > RA_NAME_V4)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("name_score() has no version %d", version),
				 errdetail("The versions are 1 to 4."),
				 errhint("Use version 3, or 4 for a field that may have former names.")));
	return (RaNameMethod) version;
}

/* risk_alert.name_score(a text, b text) returns double precision */
Datum
ra_name_score_latest(PG_FUNCTION_ARGS)
{
	PG_RETURN_FLOAT8(score_arguments(fcinfo, RA_NAME_V3));
}

/*
 * risk_alert.name_score(a text, b text, version integer) returns double precision
 *
 * Until the extension is updated to 0.7, name_score(a, b) calls this too, and must keep version 1 for users' indexes.
 */
Datum
ra_name_score_text(PG_FUNCTION_ARGS)
{
	PG_RETURN_FLOAT8(score_arguments(fcinfo, method_of_call(fcinfo, 2)));
}

/* risk_alert.name_score_in_text(free_text text, name text) returns double precision */
Datum
ra_name_score_in_text(PG_FUNCTION_ARGS)
{
	PG_RETURN_FLOAT8(score_arguments(fcinfo, RA_NAME_IN_TEXT));
}

/* Does the first argument have an address, in which the listed name is only a street or a town? */
static bool
is_hit_of_address(FunctionCallInfo fcinfo, RaPartyKind party)
{
	const char *field = TextDatumGetCString(PG_GETARG_DATUM(0));
	RaName	   *names;			/* the address, the listed name as it is sought in a text, and the rest of the field */
	RaNameMatch match;
	size_t		start;
	size_t		end;

	ra_find_address(field, strlen(field), &start, &end);
	if (start == end)
		return false;
	names = palloc(3 * sizeof(RaName));
	(void) ra_name_of_datum(CStringGetTextDatum(pnstrdup(field + start, end - start)), RA_NAME_IN_TEXT, &names[0], true);
	(void) ra_name_of_datum(PG_GETARG_DATUM(1), ra_listed_method(RA_NAME_IN_TEXT), &names[1], true);
	(void) ra_name_of_datum(CStringGetTextDatum(psprintf("%.*s%s", (int) start, field, field + end)), RA_NAME_V2, &names[2], true);
	return ra_name_score(&names[0], &names[1], &match) > 0 && ra_name_score(&names[2], &names[1], &match) == 0 &&
		ra_text_grade(&names[0], &names[1], party, true) == RA_GRADE_NONE;
}

/* risk_alert.name_grade(name text, listed_name text, kind text [, field text]) returns text */
Datum
ra_name_grade_text(PG_FUNCTION_ARGS)
{
	static const char *const grades[] = {"none", "possible", "certain"};
	const char *field = PG_NARGS() > 3 && !PG_ARGISNULL(3) ? TextDatumGetCString(PG_GETARG_DATUM(3)) : NULL;
	RaNameMethod method = field == NULL ? RA_NAME_V3 :
		strcmp(field, "name") == 0 ? RA_NAME_V4 : RA_NAME_IN_TEXT;
	const char *kind = PG_ARGISNULL(2) ? "" : TextDatumGetCString(PG_GETARG_DATUM(2));
	RaPartyKind party = strcmp(kind, "person") == 0 ? RA_PARTY_PERSON :
		strcmp(kind, "organisation") == 0 ? RA_PARTY_ORGANISATION :
		strcmp(kind, "vessel") == 0 || strcmp(kind, "aircraft") == 0 ? RA_PARTY_CRAFT :
		RA_PARTY_UNKNOWN;
	const RaName *name;
	const RaName *listed;
	RaNameGrade grade;

	if (method == RA_NAME_IN_TEXT && strcmp(field, "address") != 0 && strcmp(field, "text") != 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("field must be name, address or text")));
	if (PG_ARGISNULL(0) || PG_ARGISNULL(1))
		PG_RETURN_NULL();

	/* the field can differ from row to row, so there must be room for free text */
	keep_arguments(fcinfo, PG_NARGS() > 3 ? RA_NAME_IN_TEXT : method);
	name = read_argument(fcinfo, 0, method);
	listed = read_argument(fcinfo, 1, ra_listed_method(method));
	grade = field == NULL ? ra_name_grade(name, listed, party) :
		method == RA_NAME_V4 ? grade_names(fcinfo, name, listed, party) :
		ra_text_grade(name, listed, party, strcmp(field, "address") == 0);
	PG_RETURN_TEXT_P(cstring_to_text(grades[grade]));
}

/* Return the best grade of a field as a whole and of the names in it, if they score well */
static RaNameGrade
grade_names(FunctionCallInfo fcinfo, const RaName *field, const RaName *listed, RaPartyKind party)
{
	RaNameMatch match;
	double		best_score = field->next != NULL ? score_best(field, listed, &match) : 0;
	RaNameGrade best = RA_GRADE_NONE;

	for (const RaName *name = field; name != NULL; name = name->next)
	{
		RaNameGrade grade;

		if (best_score > 0 && ra_name_score(name, listed, &match) < Min(best_score, GRADED_SCORE))
			continue;
		grade = ra_company_grade(name, listed, party);
		if (name != field || grade != RA_GRADE_POSSIBLE || !is_hit_of_address(fcinfo, party))
			best = Max(best, grade);
	}
	return best;
}

/* risk_alert.name_is_comparable(name text, free_text boolean) returns boolean */
Datum
ra_name_is_comparable_text(PG_FUNCTION_ARGS)
{
	const char *name = to_utf8(TextDatumGetCString(PG_GETARG_DATUM(0)));

	if (PG_GETARG_BOOL(1))
		PG_RETURN_BOOL(ra_text_is_comparable(name, (int32) strlen(name)));
	PG_RETURN_BOOL(ra_name_is_comparable(name, (int32) strlen(name)));
}

/* risk_alert_internal._name_key(name text) returns uuid */
Datum
ra_name_key_text(PG_FUNCTION_ARGS)
{
	PG_RETURN_UUID_P(ra_name_key(TextDatumGetCString(PG_GETARG_DATUM(0))));
}

pg_uuid_t *
ra_name_key(const char *name)
{
	const char *utf8 = to_utf8(name);
	Size		length = strlen(utf8);
	bytea	   *folded = palloc(VARHDRSZ + RA_FOLDED_ROOM(length) * sizeof(RaLetter));
	int32		n = ra_name_fold(utf8, (int32) length, (RaLetter *) VARDATA(folded));
	Datum		digest;

	if (n < 0)
		ereport(ERROR,
				(errcode(ERRCODE_EXTERNAL_ROUTINE_EXCEPTION),
				 errmsg("could not normalize a name"),
				 errdetail("ICU is out of memory, or lacks its normalization data.")));
	SET_VARSIZE(folded, VARHDRSZ + n * sizeof(RaLetter));
	digest = DirectFunctionCall1(sha256_bytea, PointerGetDatum(folded));
	pfree(folded);
	return memcpy(palloc(UUID_LEN), VARDATA_ANY(DatumGetPointer(digest)), UUID_LEN);
}

/* Convert a string from the database's encoding to UTF-8.  Text in SQL_ASCII is returned as it is. */
static const char *
to_utf8(const char *string)
{
	return GetDatabaseEncoding() == PG_SQL_ASCII ? string :
		pg_server_to_any(string, (int) strlen(string), PG_UTF8);
}

/* Score the first two arguments of a call */
static double
score_arguments(FunctionCallInfo fcinfo, RaNameMethod method)
{
	const RaName *a;
	RaNameMatch match;

	keep_arguments(fcinfo, method);
	a = read_argument(fcinfo, 0, method);
	return score_best(a, read_argument(fcinfo, 1, ra_listed_method(method)), &match);
}

/* Like ra_name_score(), but return the best score of the names that version 4 has found in "a" */
static double
score_best(const RaName *a, const RaName *b, RaNameMatch *match)
{
	double		best = ra_name_score(a, b, match);

	while (a->needs_evidence && (a = a->next) != NULL)
	{
		RaNameMatch other;
		double		score = ra_name_score(a, b, &other);

		if (score > best)
		{
			best = score;
			*match = other;
		}
	}
	return best;
}

/* Make room for the latest values of a call's first two arguments */
static void
keep_arguments(FunctionCallInfo fcinfo, RaNameMethod method)
{
	Argument   *arguments = fcinfo->flinfo->fn_extra;

	if (arguments == NULL)
	{
		MemoryContext cxt = fcinfo->flinfo->fn_mcxt;

		arguments = MemoryContextAlloc(cxt, 2 * sizeof(Argument));
		for (int n = 0; n < 2; n++)
		{
			arguments[n].length = -1;
			arguments[n].bytes = MemoryContextAlloc(cxt, most_bytes(method));
			arguments[n].windows = n > 0 ? NULL :
				AllocSetContextCreate(cxt, "risk_alert names", ALLOCSET_SMALL_SIZES);
		}
		fcinfo->flinfo->fn_extra = arguments;
	}
}

/* Return an argument as a parsed name, reusing the previous call's result if the text is the same */
static const RaName *
read_argument(FunctionCallInfo fcinfo, int n, RaNameMethod method)
{
	Argument   *argument = (Argument *) fcinfo->flinfo->fn_extra + n;
	Datum		value = PG_GETARG_DATUM(n);
	const text *plain;

	if (toast_raw_datum_size(value) - VARHDRSZ > most_bytes(method))
		(void) ra_name_of_datum(value, method, &argument->name, true);	/* raises the error */
	plain = DatumGetTextPP(value);
	if (argument->length != VARSIZE_ANY_EXHDR(plain) || argument->method != method ||
		memcmp(argument->bytes, VARDATA_ANY(plain), argument->length) != 0)
	{
		MemoryContext old = CurrentMemoryContext;

		argument->length = -1;
		if (argument->windows != NULL)
		{
			MemoryContextReset(argument->windows);
			MemoryContextSwitchTo(argument->windows);
		}
		(void) ra_name_of_datum(PointerGetDatum(plain), method, &argument->name, true);
		MemoryContextSwitchTo(old);
		argument->length = (int) VARSIZE_ANY_EXHDR(plain);
		argument->method = method;
		memcpy(argument->bytes, VARDATA_ANY(plain), argument->length);
	}
	return &argument->name;
}

bool
ra_name_of_datum(Datum value, RaNameMethod method, RaName *name, bool raise)
{
	RaNameFault fault = toast_raw_datum_size(value) - VARHDRSZ > most_bytes(method) ?
		RA_NAME_TOO_LONG : read_text(DatumGetTextPP(value), method, name);

	if (fault == RA_NAME_ICU_FAILED)
		ereport(ERROR,
				(errcode(ERRCODE_EXTERNAL_ROUTINE_EXCEPTION),
				 errmsg("could not transliterate a name"),
				 errdetail("ICU is out of memory, or lacks its transliteration data.")));
	if (fault != RA_NAME_OK && raise && method == RA_NAME_IN_TEXT)
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("free text is too long"),
				 errdetail("It can have up to %d characters.", RA_TEXT_MAX_CHARACTERS),
				 errhint("Search each field of the message separately.")));
	if (fault != RA_NAME_OK && raise)
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 fault == RA_NAME_TOO_LONG ? errmsg("name is too long") :
				 errmsg("name has too many words"),
				 errdetail("A name can have up to %d characters and %d words.",
						   RA_NAME_MAX_CHARACTERS, RA_NAME_MAX_WORDS),
				 errhint("Pass only the name, or use name_score_in_text() for a message.")));
	return fault == RA_NAME_OK;
}

/* Read text in the database's encoding, which for SQL_ASCII must be valid UTF-8 */
static RaNameFault
read_text(const text *value, RaNameMethod method, RaName *name)
{
	const char *bytes = VARDATA_ANY(value);
	const char *utf8 = bytes;
	int			length = (int) VARSIZE_ANY_EXHDR(value);
	bool		preparing = ra_names_preparing;
	size_t		size;
	size_t		start = 0;
	RaNameFault fault;

	ra_name_check_interrupts = check_interrupts;
	if (GetDatabaseEncoding() != PG_UTF8)
		utf8 = pg_server_to_any(bytes, length, PG_UTF8);

	/* ICU's first use of a script would exceed the time limits of rules and screens */
	for (int i = 0; i < length && !ra_names_preparing; i++)
		ra_names_preparing = IS_HIGHBIT_SET(bytes[i]) != 0;
	ra_budget_relax();
	size = utf8 == bytes ? length : strlen(utf8);
	fault = method == RA_NAME_IN_TEXT ? ra_name_read_window(&reader, utf8, size, &start, name) :
		ra_name_read(&reader, utf8, size, method, name);
	for (; method == RA_NAME_IN_TEXT && fault == RA_NAME_OK && start < size; name = name->next)
	{
		/* an error must not leave the time limits relaxed */
		name->next = palloc_extended(sizeof(RaName), MCXT_ALLOC_NO_OOM);
		fault = name->next == NULL ? RA_NAME_ICU_FAILED :
			ra_name_read_window(&reader, utf8, size, &start, name->next);
	}
	if (method == RA_NAME_V4 && fault == RA_NAME_OK)
		fault = read_further_names(utf8, size, name);
	ra_budget_restore();
	ra_names_preparing = preparing;
	return fault;
}

/* If a field has several names, parse them into a list at name->next.  Raises no error. */
static RaNameFault
read_further_names(const char *utf8, size_t size, RaName *name)
{
	RaNameFault fault = RA_NAME_OK;
	bool		after_ex = false;

	for (size_t next = 0; next < size && fault == RA_NAME_OK;)
	{
		size_t		start = next;
		size_t		length = ra_next_name(utf8, size, &next, &after_ex);

		if (length == 0 || (start == 0 && next == size))
			continue;
		name->next = palloc_extended(sizeof(RaName), MCXT_ALLOC_NO_OOM);
		name = name->next;
		fault = name == NULL ? RA_NAME_ICU_FAILED :
			ra_name_read(&reader, utf8 + start, length, RA_NAME_V3, name);
	}
	return fault;
}

/* Let a long search of free text be cancelled */
static void
check_interrupts(void)
{
	CHECK_FOR_INTERRUPTS();
}

/* risk_alert.explain_name_score(a text, b text) returns text */
Datum
ra_explain_name_score_latest(PG_FUNCTION_ARGS)
{
	double		score;

	PG_RETURN_TEXT_P(cstring_to_text(ra_name_explain(PG_GETARG_DATUM(0), PG_GETARG_DATUM(1), RA_NAME_V3, &score)));
}

/* risk_alert.explain_name_score(a text, b text, version integer) returns text */
Datum
ra_explain_name_score(PG_FUNCTION_ARGS)
{
	double		score;

	PG_RETURN_TEXT_P(cstring_to_text(ra_name_explain(PG_GETARG_DATUM(0), PG_GETARG_DATUM(1),
													 method_of_call(fcinfo, 2), &score)));
}

char *
ra_name_explain(Datum a, Datum b, RaNameMethod method, double *score)
{
	RaName	   *names = palloc(2 * sizeof(RaName));
	const char *separator = "; unmatched: ";
	RaNameMatch match;
	StringInfoData text;

	(void) ra_name_of_datum(a, method, &names[0], true);
	(void) ra_name_of_datum(b, ra_listed_method(method), &names[1], true);
	*score = score_best(&names[0], &names[1], &match);

	initStringInfo(&text);
	for (int word = 0; word < match.names[0]->nwords; word++)
	{
		for (const RaWordPair *pair = match.pairs; pair < match.pairs + match.npairs; pair++)
		{
			if (pg_rightmost_one_pos64(pair->words[0]) != word)
				continue;
			appendStringInfoString(&text, text.len > 0 ? ", " : "");
			append_words(&text, match.names[0], pair->words[0]);
			appendStringInfoString(&text, pair->kind == RA_PAIR_EQUAL ? " = " : " ~ ");
			append_words(&text, match.names[1], pair->words[1]);
		}
	}
	if (match.npairs == 0)
		appendStringInfoString(&text, "no word matches");
	for (int side = 0; side < 2 && match.npairs > 0; side++)
	{
		for (int word = 0; word < match.names[side]->nwords; word++)
		{
			if ((match.unpaired[side] >> word & 1) == 0)
				continue;
			appendStringInfoString(&text, separator);
			append_words(&text, match.names[side], UINT64CONST(1) << word);
			separator = ", ";
		}
	}
	pfree(names);
	return text.data;
}

/* Append a set of words.  Letters that are not ASCII become "?" unless the database has UTF-8. */
static void
append_words(StringInfo text, const RaName *name, uint64 words)
{
	for (uint64 rest = words; rest != 0; rest &= rest - 1)
	{
		const RaWord *word = &name->words[pg_rightmost_one_pos64(rest)];

		appendStringInfoString(text, rest != words ? " " : "");
		for (int at = word->start; at < word->start + word->length; at++)
		{
			pg_wchar	letter = name->letters[at];
			unsigned char utf8[MAX_MULTIBYTE_CHAR_LEN + 1] = {0};

			if (is_utf16_surrogate_first(letter))
				letter = surrogate_pair_to_codepoint(letter, name->letters[++at]);
			unicode_to_utf8(letter < 0x80 || GetDatabaseEncoding() == PG_UTF8 ? letter : '?', utf8);
			appendStringInfoString(text, (const char *) utf8);
		}
	}
}

/* risk_alert.name_score_version(version integer) returns text */
Datum
ra_name_score_version(PG_FUNCTION_ARGS)
{
	char		icu[32];

	ra_name_icu_version(icu);
	PG_RETURN_TEXT_P(cstring_to_text(psprintf("%d (transliteration %d, ICU %s)",
											  (int) method_of_call(fcinfo, 0),
											  RA_NAME_TRANSLITERATION, icu)));
}

RaNameIndex *
ra_name_index_begin(MemoryContext parent, char *stored)
{
	MemoryContext cxt = AllocSetContextCreate(parent, "risk_alert names", ALLOCSET_SMALL_SIZES);

	return stored != NULL ? ra_name_index_open(stored, resize_block, cxt) :
		ra_name_index_create(resize_block, cxt);
}

static void *
resize_block(void *block, size_t size, void *cxt)
{
	if (size > 0)
		return block == NULL ? MemoryContextAllocHuge(cxt, size) : repalloc_huge(block, size);
	pfree(block);
	return NULL;
}

/*
 * risk_alert.match_names(names text[], listed text[], threshold double precision, version integer)
 * returns table (name text, listed_name text, score double precision)
 */
Datum
ra_match_names(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;
	double		threshold = PG_GETARG_FLOAT8(2);
	RaNameMethod method = method_of_call(fcinfo, 3);
	Datum	   *names;
	Datum	   *listed;
	int			nnames = non_null_elements(PG_GETARG_ARRAYTYPE_P(0), &names);
	int			nlisted = non_null_elements(PG_GETARG_ARRAYTYPE_P(1), &listed);
	RaName	   *pair = palloc(2 * sizeof(RaName));
	RaNameIndex *index = ra_name_index_begin(CurrentMemoryContext, NULL);
	MemoryContext name_cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert name",
												   ALLOCSET_SMALL_SIZES);
	MemoryContext old;

	if (!(threshold > 0 && threshold <= 1))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("threshold must be above 0 and at most 1"),
				 errhint("The usual value is 0.7.")));
	InitMaterializedSRF(fcinfo, 0);
	old = MemoryContextSwitchTo(name_cxt);
	for (int i = 0; i < nlisted; i++)
	{
		read_element(listed[i], ra_listed_method(method), &pair[1]);
		ra_name_index_add(index, &pair[1]);
		MemoryContextReset(name_cxt);
		CHECK_FOR_INTERRUPTS();
	}
	ra_name_index_finish(index);
	for (int i = 0; i < nnames; i++)
	{
		const uint32_t *found;

		read_element(names[i], method, &pair[0]);
		for (uint32 n = ra_name_index_search(index, &pair[0], threshold, &found); n-- > 0;)
		{
			RaNameMatch match;
			double		score;

			(void) ra_name_of_datum(listed[found[n]], ra_listed_method(method), &pair[1], true);
			score = score_best(&pair[0], &pair[1], &match);
			if (score >= threshold)
				tuplestore_putvalues(result->setResult, result->setDesc,
									 (Datum[]) {names[i], listed[found[n]], Float8GetDatum(score)},
									 (bool[]) {false, false, false});
			CHECK_FOR_INTERRUPTS();
		}
		MemoryContextReset(name_cxt);
		CHECK_FOR_INTERRUPTS();
	}
	MemoryContextSwitchTo(old);
	return (Datum) 0;
}

/* Parse an array element as a name; if it is too long, raise an error that quotes it */
static void
read_element(Datum value, RaNameMethod method, RaName *name)
{
	const char *string;

	if (ra_name_of_datum(value, method, name, false))
		return;
	string = TextDatumGetCString(value);
	ereport(ERROR,
			(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
			 errmsg("the name that starts with \"%.*s\" is too long",
					pg_mbcliplen(string, (int) strlen(string), 60), string),
			 errdetail("A name can have up to %d characters and %d words.",
					   RA_NAME_MAX_CHARACTERS, RA_NAME_MAX_WORDS),
			 errhint("Leave it out of the array, or pass only the name.")));
}

/* Set *elements to the elements of a text array that are not NULL, and return their number */
static int
non_null_elements(ArrayType *array, Datum **elements)
{
	bool	   *nulls;
	int			n;
	int			kept = 0;

	deconstruct_array(array, TEXTOID, -1, false, TYPALIGN_INT, elements, &nulls, &n);
	for (int i = 0; i < n; i++)
		if (!nulls[i])
			(*elements)[kept++] = (*elements)[i];
	return kept;
}
