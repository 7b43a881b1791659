/*
 * details.c
 *	  Compares the columns that an approval covers in addition to a payment's terms.
 *
 * In a stream that does not declare its parties, any column could name the payee.  So an approval
 * covers the *details* of a payment: the columns in RaLifecycle.details that had a value.  A column
 * that is filled in later, such as the provider's reference, does not matter.  Details are read
 * from the row itself, since rules need not read them.  A stored row is judged again if one
 * changes.
 *
 * In any stream, the parties that are in referenced tables are details too (RaLifecycle.joined),
 * such as the currency of an account.  They can change without an UPDATE of the row, so a payout
 * compares them with its approval.
 *
 * A review stores the digest of the payment's terms, followed by one item for each detail.  An item
 * has four bytes of a hash of the column's name, and eight bytes of a hash of its value, or zeros
 * if it has no value.  A list test is a call in a rule that looks a value up in a list
 * (rules/load/rules/list_tests.c).  Each that was true has an item too, with zeros in place of the
 * name.
 */
#include "postgres.h"

#include "executor/executor.h"
#include "executor/spi.h"
#include "nodes/nodeFuncs.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "features/define/computed.h"
#include "features/eval/identity.h"
#include "features/eval/trial.h"
#include "rules/api/assess.h"
#include "screen/review/details.h"
#include "screen/row/errcodes.h"
#include "screen/row/mark.h"
#include "screen/score/decide.h"

#define NAME_SIZE 4
#define VALUE_SIZE (RA_DETAIL_SIZE - NAME_SIZE)

static const char zeros[VALUE_SIZE] = {0};

/* The argument of run_list_test() */
typedef struct ListTest
{
	const RaScreen *screen;
	const RaListTest *test;
	bool		is_true;
} ListTest;

/* The argument of read_joined() */
typedef struct Joined
{
	RaRuleSet  *rs;
	const RaRow *row;
	RaComputed *party;
	const char *text;			/* the result; see joined_text() */
} Joined;

/* Set by note_failure() */
static bool is_unreadable;

static bool has_changed(const RaScreen *screen, const RaDetail *detail, int attno);
static void append_joined(const RaScreen *screen, const bytea *kept, StringInfo terms);
static bool joined_differs(const RaComputed *party, const char *text, const bytea *terms);
static const char *joined_text(const RaScreen *screen, const RaRow *row, RaComputed *party);
static void read_joined(void *arg);
static void note_failure(const RaFeatureSet *fs, RaExpression *expr, const RaFailure *failure);
static int	detail_attno(const RaScreen *screen, const RaDetail *detail);
static bool is_blank(const RaDetail *detail, TupleTableSlot *row, int attno);
static const char *column_text(TupleTableSlot *row, int attno);
static const char *value_digest(const char *value, const char *terms);
static bool has_item(const bytea *terms, const char *item);
static const char *find_item(const bytea *terms, const char *start, Size len);
static List *true_list_tests(const RaScreen *screen, RaRule *rule);
static void run_list_test(void *arg);
static const char *name_digest(const char *name);
static const char *digest_of(const StringInfoData *text);

const char *
ra_changed_detail(const RaScreen *screen)
{
	ListCell   *lc;

	foreach(lc, screen->rs->lifecycle.details)
	{
		const RaDetail *detail = lfirst(lc);
		int			attno = SPI_fnumber(RelationGetDescr(screen->rel), detail->name);

		if (attno > 0 && has_changed(screen, detail, attno) && detail_attno(screen, detail) != 0)
			return pstrdup(detail->name);
	}
	return NULL;
}

/* Did the column have a value, and does the screened UPDATE change it? */
static bool
has_changed(const RaScreen *screen, const RaDetail *detail, int attno)
{
	Form_pg_attribute att = TupleDescAttr(RelationGetDescr(screen->rel), attno - 1);
	bool		was_null;
	bool		is_null;
	Datum		before = slot_getattr(screen->replaced, attno, &was_null);
	Datum		after = slot_getattr(screen->slot, attno, &is_null);

	/* identical bytes are the common case, and comparing them avoids detoasting */
	if (was_null || (!is_null && datumIsEqual(before, after, att->attbyval, att->attlen)))
		return false;
	return !is_blank(detail, screen->replaced, attno) &&
		!ra_screen_same(screen->rel, bms_make_singleton(attno), screen->slot, screen->replaced);
}

void
ra_append_details(const RaScreen *screen, Datum earlier, StringInfo terms)
{
	RaRuleSet  *rs = screen->rs;
	const bytea *kept = earlier != (Datum) 0 ? DatumGetByteaPP(earlier) : NULL;
	ListCell   *lc;

	append_joined(screen, kept, terms);
	foreach(lc, rs->lifecycle.details)
	{
		const RaDetail *detail = lfirst(lc);
		int			attno = detail_attno(screen, detail);

		if (attno == 0)
			continue;
		appendBinaryStringInfo(terms, name_digest(detail->name), NAME_SIZE);
		appendBinaryStringInfo(terms, is_blank(detail, screen->slot, attno) ? zeros :
							   value_digest(column_text(screen->slot, attno), terms->data),
							   VALUE_SIZE);
	}
	for (RaRule *rule = rs->rules; kept == NULL && rule < rs->rules + rs->nrules; rule++)
	{
		foreach(lc, ra_rule_is_screened(rule) ? true_list_tests(screen, rule) : NIL)
			appendBinaryStringInfo(terms, lfirst(lc), RA_DETAIL_SIZE);
	}
	for (Size at = RA_TERMS_SIZE; kept != NULL && at < VARSIZE_ANY_EXHDR(kept); at += RA_DETAIL_SIZE)
	{
		if (memcmp(VARDATA_ANY(kept) + at, zeros, NAME_SIZE) == 0)
			appendBinaryStringInfo(terms, VARDATA_ANY(kept) + at, RA_DETAIL_SIZE);
	}
	terms->len = Min(terms->len, RA_TERMS_SIZE + RA_MOST_DETAILS * RA_DETAIL_SIZE);
}

/*
 * Append an item for each party in a referenced table.  It matches no value if the party cannot be
 * read, or differs from the one in "kept", which the analyst sees.
 */
static void
append_joined(const RaScreen *screen, const bytea *kept, StringInfo terms)
{
	ListCell   *lc;

	foreach(lc, screen->rs->lifecycle.joined)
	{
		RaComputed *party = ra_computed(&screen->rs->fs, (AttrNumber) lfirst_int(lc));
		const char *text = joined_text(screen, &screen->row, party);
		bool		is_known = text != NULL && (kept == NULL || !joined_differs(party, text, kept));

		appendBinaryStringInfo(terms, name_digest(party->label), NAME_SIZE);
		appendBinaryStringInfo(terms, is_known ? value_digest(text, terms->data) : zeros,
							   VALUE_SIZE);
	}
}

bool
ra_joined_party_differs(const RaScreen *screen, const RaRow *row, Datum reviewed)
{
	ListCell   *lc;

	foreach(lc, screen->rs->lifecycle.joined)
	{
		RaComputed *party = ra_computed(&screen->rs->fs, (AttrNumber) lfirst_int(lc));
		const char *text = joined_text(screen, row, party);

		if (text == NULL)
			ereport(ERROR,
					(errcode(RA_ERRCODE_REFUSED),
					 errmsg("a row of table \"%s\" is refused", get_rel_name(screen->rs->fs.relid)),
					 errdetail("Its party %s could not be read, and so not be compared with its "
							   "review.", party->label),
					 errhint("Repeat the statement once the referenced table can be read.")));
		if (joined_differs(party, text, DatumGetByteaPP(reviewed)))
			return true;
	}
	return false;
}

/* Do the terms have an item for this party, with another value? */
static bool
joined_differs(const RaComputed *party, const char *text, const bytea *terms)
{
	const char *item = find_item(terms, name_digest(party->label), NAME_SIZE);

	return item != NULL &&
		memcmp(item + NAME_SIZE, value_digest(text, VARDATA_ANY(terms)), VALUE_SIZE) != 0;
}

/*
 * Return a text that identifies the value of a party, also if that is NULL.  Returns NULL if the
 * referenced table cannot be read, for example because it is locked.
 */
static const char *
joined_text(const RaScreen *screen, const RaRow *row, RaComputed *party)
{
	Joined		joined = {screen->rs, row, party};
	typeof(ra_failure_hook) hook = ra_failure_hook;

	is_unreadable = false;
	ra_failure_hook = note_failure;
	PG_TRY();
	{
		ra_screen_describe(screen, read_joined, &joined);
	}
	PG_FINALLY();
	{
		ra_failure_hook = hook;
	}
	PG_END_TRY();
	return is_unreadable ? NULL : joined.text;
}

/* A step of ra_screen_describe(): set Joined.text */
static void
read_joined(void *arg)
{
	Joined	   *joined = arg;
	int			level = ra_ruleset_settings(joined->rs);
	bool		isnull;
	Datum		value = ra_computed_value(&joined->rs->fs, joined->party, joined->row, &isnull);

	joined->text = isnull ? "" :
		psprintf("=%s", ra_term_text(value, getBaseType(exprType(joined->party->parsed))));
	ra_settings_leave(level);
}

/* The ra_failure_hook of joined_text().  A party that fails because of the row's values is NULL. */
static void
note_failure(const RaFeatureSet *fs, RaExpression *expr, const RaFailure *failure)
{
	is_unreadable |= !ra_is_caused_by_values(failure->sqlerrcode);
}

/* Return the text of a column that has been read and is not NULL */
static const char *
column_text(TupleTableSlot *row, int attno)
{
	return ra_term_text(row->tts_values[attno - 1],
						getBaseType(SPI_gettypeid(row->tts_tupleDescriptor, attno)));
}

/*
 * Hash a value together with the digest that begins "terms", so that equal values of different
 * payments hash differently
 */
static const char *
value_digest(const char *value, const char *terms)
{
	StringInfoData text;

	initStringInfo(&text);
	appendBinaryStringInfo(&text, terms, RA_TERMS_SIZE);
	appendStringInfoString(&text, value);
	return digest_of(&text);
}

bool
ra_has_reviewed_details(const RaScreen *screen, Datum reviewed, Datum attempt, const char **differing)
{
	const bytea *wanted = DatumGetByteaPP(reviewed);
	const bytea *given = DatumGetByteaPP(attempt);
	ListCell   *lc;

	if (ra_joined_party_differs(screen, &screen->row, reviewed))
		return false;
	for (Size w = RA_TERMS_SIZE; w < VARSIZE_ANY_EXHDR(wanted); w += RA_DETAIL_SIZE)
	{
		const char *item = VARDATA_ANY(wanted) + w;

		/*
		 * an item may differ if its column is no longer a detail, as when parties were declared
		 * since
		 */
		foreach(lc, has_item(given, item) ? NIL : screen->rs->lifecycle.details)
		{
			const RaDetail *detail = lfirst(lc);

			if (memcmp(item, name_digest(detail->name), NAME_SIZE) != 0 ||
				(!detail->is_listed && memcmp(item + NAME_SIZE, zeros, VALUE_SIZE) == 0))
				continue;
			*differing = pstrdup(detail->name);
			return false;
		}
	}
	return true;
}

bool
ra_has_new_listing(const RaScreen *screen, Datum reviewed)
{
	ListCell   *lc;

	for (int i = 0; screen->scored && i < screen->score.nfired; i++)
	{
		foreach(lc, true_list_tests(screen, &screen->rs->rules[screen->score.fired[i]]))
		{
			if (reviewed == (Datum) 0 || !has_item(DatumGetByteaPP(reviewed), lfirst(lc)))
				return true;
		}
	}
	return false;
}

/* Return the number of a detail's column in the screened table, or 0 if the screen fills it in */
static int
detail_attno(const RaScreen *screen, const RaDetail *detail)
{
	int			attno = SPI_fnumber(RelationGetDescr(screen->rel), detail->name);

	return attno > 0 && !bms_is_member(attno, ra_marked_columns(screen)) ? attno : 0;
}

/* Does the row lack a value for the detail?  Frameworks often store '' or 0 instead of NULL. */
static bool
is_blank(const RaDetail *detail, TupleTableSlot *row, int attno)
{
	bool		isnull;

	(void) slot_getattr(row, attno, &isnull);
	return isnull || (detail->blank != NULL && strcmp(column_text(row, attno), detail->blank) == 0);
}

static bool
has_item(const bytea *terms, const char *item)
{
	return find_item(terms, item, RA_DETAIL_SIZE) != NULL;
}

/* Return the first item that begins with these bytes, or NULL */
static const char *
find_item(const bytea *terms, const char *start, Size len)
{
	for (Size at = RA_TERMS_SIZE; at < VARSIZE_ANY_EXHDR(terms); at += RA_DETAIL_SIZE)
	{
		if (memcmp(VARDATA_ANY(terms) + at, start, len) == 0)
			return VARDATA_ANY(terms) + at;
	}
	return NULL;
}

/*
 * Return an item for each of the rule's list tests that is true for the screened row or raises an
 * error.  Returns NIL for a rule that does not count against the row.
 */
static List *
true_list_tests(const RaScreen *screen, RaRule *rule)
{
	List	   *items = NIL;
	ListCell   *lc;

	foreach(lc, ra_rule_accuses(rule) ? rule->list_tests : NIL)
	{
		ListTest	run = {screen, lfirst(lc)};

		if (ra_attempt(rule->owner, run_list_test, &run) != NULL || run.is_true)
		{
			items = lappend(items, palloc0(RA_DETAIL_SIZE));
			memcpy((char *) llast(items) + NAME_SIZE, name_digest(run.test->text), VALUE_SIZE);
		}
	}
	return items;
}

/* A step of ra_attempt(): set ListTest.is_true */
static void
run_list_test(void *arg)
{
	ListTest   *run = arg;
	RaFeatureSet *fs = &run->screen->rs->fs;
	int			level = ra_settings_enter_scoring();
	bool		isnull;

	ra_row_store(fs, &run->screen->row);
	run->is_true = DatumGetBool(ExecEvalExprSwitchContext(run->test->call, fs->econtext, &isnull)) && !isnull;
	ra_settings_leave(level);
}

static const char *
name_digest(const char *name)
{
	return digest_of(&(StringInfoData) {.data = unconstify(char *, name), .len = (int) strlen(name)});
}

/* Return the bytes of a text's SHA-256 */
static const char *
digest_of(const StringInfoData *text)
{
	return VARDATA(DatumGetPointer(DirectFunctionCall1(sha256_bytea,
													   PointerGetDatum(cstring_to_text_with_len(text->data, text->len)))));
}
