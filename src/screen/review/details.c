/*
 * details.c
 *	  Compares the columns that an approval covers in addition to a payment's terms.
 *
 * In a stream that does not declare its parties, any column could name the payee.  So an approval
 * covers the *details* of a payment: the columns in RaLifecycle.details that had a value.  A column
 * that is filled in later, such as the provider's reference, does not matter.  Details are read
 * from the row itself, since rules need not read them.  A stored row is judged again if one
 * changes.  In any stream, the values that limits group by in referenced tables are details too,
 * such as the currency of an account (RaLifecycle.joined).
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
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "features/define/computed.h"
#include "features/eval/identity.h"
#include "rules/api/assess.h"
#include "screen/review/details.h"
#include "screen/row/mark.h"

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

static bool has_changed(const RaScreen *screen, const RaDetail *detail, int attno);
static int	detail_attno(const RaScreen *screen, const RaDetail *detail);
static bool is_blank(const RaDetail *detail, TupleTableSlot *row, int attno);
static const char *column_text(TupleTableSlot *row, int attno);
static const char *value_digest(const char *value, const StringInfoData *terms);
static const char *joined_name(const RaRuleSet *rs, int attno);
static bool has_item(const bytea *terms, const char *item);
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

	foreach(lc, rs->lifecycle.details)
	{
		const RaDetail *detail = lfirst(lc);
		int			attno = detail_attno(screen, detail);

		if (attno == 0)
			continue;
		appendBinaryStringInfo(terms, name_digest(detail->name), NAME_SIZE);
		appendBinaryStringInfo(terms, is_blank(detail, screen->slot, attno) ? zeros :
							   value_digest(column_text(screen->slot, attno), terms), VALUE_SIZE);
	}
	foreach(lc, rs->lifecycle.joined)
	{
		int			level = ra_ruleset_settings(rs);
		const char *value = ra_party_text(rs, &screen->row, (AttrNumber) lfirst_int(lc));

		ra_settings_leave(level);
		appendBinaryStringInfo(terms, joined_name(rs, lfirst_int(lc)), NAME_SIZE);
		appendBinaryStringInfo(terms, value_digest(value, terms), VALUE_SIZE);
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

/* Return the text of a column that has been read and is not NULL */
static const char *
column_text(TupleTableSlot *row, int attno)
{
	return ra_term_text(row->tts_values[attno - 1],
						getBaseType(SPI_gettypeid(row->tts_tupleDescriptor, attno)));
}

/*
 * Hash a value together with the terms, so that equal values of different payments hash differently
 */
static const char *
value_digest(const char *value, const StringInfoData *terms)
{
	StringInfoData text;

	initStringInfo(&text);
	appendBinaryStringInfo(&text, terms->data, RA_TERMS_SIZE);
	appendStringInfoString(&text, value);
	return digest_of(&text);
}

/* Return the digest of the name of a party in a referenced table */
static const char *
joined_name(const RaRuleSet *rs, int attno)
{
	return name_digest(ra_computed(&rs->fs, (AttrNumber) attno)->label);
}

bool
ra_has_reviewed_details(const RaScreen *screen, Datum reviewed, Datum attempt, const char **differing)
{
	const bytea *wanted = DatumGetByteaPP(reviewed);
	const bytea *given = DatumGetByteaPP(attempt);
	ListCell   *lc;

	for (Size w = RA_TERMS_SIZE; w < VARSIZE_ANY_EXHDR(wanted); w += RA_DETAIL_SIZE)
	{
		const char *item = VARDATA_ANY(wanted) + w;

		if (has_item(given, item))
			continue;

		/*
		 * an item may differ if its column is no longer a detail, as when parties were declared
		 * since
		 */
		foreach(lc, screen->rs->lifecycle.joined)
		{
			if (memcmp(item, joined_name(screen->rs, lfirst_int(lc)), NAME_SIZE) == 0)
				return false;
		}
		foreach(lc, screen->rs->lifecycle.details)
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
	for (Size at = RA_TERMS_SIZE; at < VARSIZE_ANY_EXHDR(terms); at += RA_DETAIL_SIZE)
	{
		if (memcmp(VARDATA_ANY(terms) + at, item, RA_DETAIL_SIZE) == 0)
			return true;
	}
	return false;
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
