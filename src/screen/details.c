/*
 * details.c
 *	  What an approval covers in a stream that does not declare its parties.
 *
 * In such a stream, any column could name the payee.  So an approval covers the *details* of a payment besides its
 * terms: the columns in RaLifecycle.details that had a value.  A column that is filled in later, such as the provider's
 * reference, does not matter.  Details are read from the row itself, since rules need not read them.
 *
 * A stored row is judged again if a detail changes.  The review of a payment that was not stored has a digest of each
 * detail behind the digest of the terms: four bytes for the column's name, and eight for its value.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/lsyscache.h"
#include "utils/numeric.h"
#include "utils/rel.h"

#include "features/eval/identity.h"
#include "screen/details.h"
#include "screen/mark.h"
#include "screen/refusal/held.h"

#define NAME_SIZE 4

static bool has_changed(const RaScreen *screen, int attno);
static int	detail_attno(const RaScreen *screen, const char *name);
static char *value_text(Form_pg_attribute att, Datum value);
static const char *name_digest(const char *name);
static const char *digest_of(const StringInfoData *text);

const char *
ra_changed_detail(const RaScreen *screen)
{
	const RaLifecycle *life = &screen->rs->lifecycle;
	ListCell   *lc;

	/* without such rules, there is nothing that an approval could have lifted */
	foreach(lc, life->rule_columns != NULL || life->checks_payout ? life->details : NIL)
	{
		int			attno = SPI_fnumber(RelationGetDescr(screen->rel), lfirst(lc));

		if (attno > 0 && has_changed(screen, attno) && !bms_is_member(attno, ra_marked_columns(screen)))
			return pstrdup(lfirst(lc));
	}
	return NULL;
}

/* Has the column had a value, and has the screened UPDATE given it another? */
static bool
has_changed(const RaScreen *screen, int attno)
{
	Form_pg_attribute att = TupleDescAttr(RelationGetDescr(screen->rel), attno - 1);
	bool		was_null;
	bool		is_null;
	Datum		before = slot_getattr(screen->replaced, attno, &was_null);
	Datum		after = slot_getattr(screen->slot, attno, &is_null);

	/* identical bytes are the common case, and spare reading a toasted value */
	if (was_null || (!is_null && datumIsEqual(before, after, att->attbyval, att->attlen)))
		return false;
	return !ra_screen_same(screen->rel, bms_make_singleton(attno), screen->slot, screen->replaced);
}

void
ra_append_details(const RaScreen *screen, StringInfo terms)
{
	ListCell   *lc;

	foreach(lc, screen->rs->lifecycle.details)
	{
		int			attno = detail_attno(screen, lfirst(lc));
		bool		isnull = true;
		Datum		value = attno > 0 ? slot_getattr(screen->slot, attno, &isnull) : 0;
		StringInfoData text;

		if (isnull || terms->len == RA_TERMS_SIZE + RA_MOST_DETAILS * RA_DETAIL_SIZE)
			continue;

		/* begin with the terms, so that the same value gives another digest in each payment */
		initStringInfo(&text);
		appendBinaryStringInfo(&text, terms->data, RA_TERMS_SIZE);
		appendStringInfoString(&text, value_text(TupleDescAttr(RelationGetDescr(screen->rel), attno - 1), value));
		appendBinaryStringInfo(terms, name_digest(lfirst(lc)), NAME_SIZE);
		appendBinaryStringInfo(terms, digest_of(&text), RA_DETAIL_SIZE - NAME_SIZE);
	}
}

bool
ra_has_reviewed_details(const RaScreen *screen, Datum reviewed, Datum attempt, const char **differing)
{
	const bytea *wanted = DatumGetByteaPP(reviewed);
	const bytea *given = DatumGetByteaPP(attempt);
	ListCell   *lc;

	for (Size w = RA_TERMS_SIZE; w < VARSIZE_ANY_EXHDR(wanted); w += RA_DETAIL_SIZE)
	{
		bool		found = false;

		for (Size g = RA_TERMS_SIZE; g < VARSIZE_ANY_EXHDR(given) && !found; g += RA_DETAIL_SIZE)
			found = memcmp(VARDATA_ANY(wanted) + w, VARDATA_ANY(given) + g, RA_DETAIL_SIZE) == 0;

		/* a column that is no detail any more, as after the parties were declared, may differ */
		foreach(lc, found ? NIL : screen->rs->lifecycle.details)
		{
			if (memcmp(VARDATA_ANY(wanted) + w, name_digest(lfirst(lc)), NAME_SIZE) != 0)
				continue;
			*differing = pstrdup(lfirst(lc));
			return false;
		}
	}
	return true;
}

/* Return the number of a detail's column in the screened table, or 0 if the screen fills it in */
static int
detail_attno(const RaScreen *screen, const char *name)
{
	int			attno = SPI_fnumber(RelationGetDescr(screen->rel), name);

	return attno > 0 && !bms_is_member(attno, ra_marked_columns(screen)) ? attno : 0;
}

/* Return a value as a text that depends neither on settings nor on the scale of a number */
static char *
value_text(Form_pg_attribute att, Datum value)
{
	Oid			output;
	bool		is_varlena;
	char	   *text;
	int			level;

	if (getBaseType(att->atttypid) == NUMERICOID)
		return numeric_normalize(DatumGetNumeric(value));
	level = ra_settings_enter();
	getTypeOutputInfo(att->atttypid, &output, &is_varlena);
	text = OidOutputFunctionCall(output, value);
	ra_settings_leave(level);
	return text;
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
