/*
 * identity.c
 *	  As whom, and under which settings, users' expressions are parsed,
 *	  printed and evaluated.
 *
 * An expression means the same in the worker, in any session and in a dump that
 * is restored elsewhere.  So what a session may set and an expression's meaning
 * depends on is fixed here.  Entering costs nothing if the settings are in force
 * already, as in the worker; else only what differs is set, and undone at the end
 * (or by the server, at the end of the (sub)transaction).
 */
#include "postgres.h"

#include "access/parallel.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "jit/jit.h"
#include "miscadmin.h"
#include "parser/parse_expr.h"
#include "parser/parser.h"
#include "pgtime.h"
#include "utils/builtins.h"
#include "utils/bytea.h"
#include "utils/float.h"
#include "utils/guc.h"
#include "utils/resowner.h"
#include "utils/rls.h"
#include "utils/syscache.h"

#include "base/compat.h"
#include "base/readers.h"
#include "features/eval/budget.h"
#include "features/eval/error_kind.h"
#include "features/eval/identity.h"
#include "features/eval/settings.h"

#define RA_SEARCH_PATH "pg_catalog, pg_temp"

static int	attempt_errcode;	/* see ra_attempt_errcode() */
static const char *attempt_hint;

static void
set(int *nestlevel, const char *name, const char *value)
{
	if (*nestlevel < 0)
		*nestlevel = NewGUCNestLevel();
	(void) set_config_option(name, value, PGC_USERSET, PGC_S_SESSION, GUC_ACTION_SAVE,
							 true, 0, false);
}

static int
enter(bool placeholders)
{
	int			nestlevel = -1;

	if (strcmp(namespace_search_path, RA_SEARCH_PATH) != 0)
		set(&nestlevel, "search_path", RA_SEARCH_PATH);
	if (strcmp(pg_get_timezone_name(session_timezone), "UTC") != 0)
		set(&nestlevel, "timezone", "UTC");
	if (DateStyle != USE_ISO_DATES || DateOrder != DATEORDER_MDY)
		set(&nestlevel, "datestyle", "ISO, MDY");
	if (IntervalStyle != INTSTYLE_POSTGRES)
		set(&nestlevel, "intervalstyle", "postgres");
	if (extra_float_digits != 1)
		set(&nestlevel, "extra_float_digits", "1");
	if (bytea_output != BYTEA_OUTPUT_HEX)
		set(&nestlevel, "bytea_output", "hex");
	if (strcmp(locale_monetary, "C") != 0)
		set(&nestlevel, "lc_monetary", "C");
	if (strcmp(locale_numeric, "C") != 0)
		set(&nestlevel, "lc_numeric", "C");
	if (strcmp(locale_time, "C") != 0)
		set(&nestlevel, "lc_time", "C");
	if (quote_all_identifiers)
		set(&nestlevel, "quote_all_identifiers", "off");
	if (!standard_conforming_strings)
		set(&nestlevel, "standard_conforming_strings", "on");
	if (Transform_null_equals)
		set(&nestlevel, "transform_null_equals", "off");
	if (!row_security)
		set(&nestlevel, "row_security", "on");

	/* our queries are short, but their estimated cost can be high; compiling one takes 100 ms */
	if (jit_enabled)
		set(&nestlevel, "jit", "off");
	ra_settings_restore(&nestlevel, placeholders);
	return nestlevel;
}

int
ra_settings_enter(void)
{
	return enter(false);
}

int
ra_settings_enter_scoring(void)
{
	return enter(true);
}

void
ra_settings_leave(int nestlevel)
{
	if (nestlevel >= 0)
		AtEOXact_GUC(false, nestlevel);
}

/*
 * No SET ROLE, no temporary tables, no deferred triggers, nothing by which what
 * runs could outlast ra_unbecome(), which also undoes what was SET.  After an error the server restores the
 * identity with the (sub)transaction.
 */
void
ra_become(Oid owner, RaIdentity *save)
{
	static const RaNature anything = {.may_fail = true, .by_settings = true};

	ra_become_to_evaluate(owner, &anything, save);
}

void
ra_become_to_evaluate(Oid owner, const RaNature *nature, RaIdentity *save)
{
	GetUserIdAndSecContext(&save->userid, &save->sec_context);
	save->gucs = nature->by_settings ? NewGUCNestLevel() : -1;
	SetUserIdAndSecContext(owner, save->sec_context | SECURITY_LOCAL_USERID_CHANGE |
						   SECURITY_RESTRICTED_OPERATION);
}

void
ra_unbecome(const RaIdentity *save)
{
	ra_settings_leave(save->gucs);
	SetUserIdAndSecContext(save->userid, save->sec_context);
}

char *
ra_attempt(Oid owner, void (*step) (void *arg), void *arg)
{
	MemoryContext cxt = CurrentMemoryContext;
	ResourceOwner resowner = CurrentResourceOwner;
	RaExpression *culprit = ra_culprit;
	RaIdentity	save;
	char	   *volatile message = NULL;

	attempt_hint = NULL;
	if (!SearchSysCacheExists1(AUTHOID, ObjectIdGetDatum(owner)))
	{
		attempt_errcode = ERRCODE_UNDEFINED_OBJECT;
		return psprintf("its owner, the role with OID %u, no longer exists", owner);
	}

	if (IsInParallelMode())
	{
		/* no subtransactions there, so what is broken can't be left out */
		PG_TRY();
		{
			ra_become(owner, &save);
			step(arg);
			ra_unbecome(&save);
		}
		PG_CATCH();
		{
			if (ra_is_interruption(geterrcode()))
				PG_RE_THROW();
			ra_throw_plain("loading of rules", cxt);
		}
		PG_END_TRY();
		return NULL;
	}

	BeginInternalSubTransaction(NULL);
	MemoryContextSwitchTo(cxt);
	PG_TRY();
	{
		ra_become(owner, &save);
		step(arg);
		if (ra_loading_end())
			ereport(ERROR,
					(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
					 errmsg("evaluating its constant parts took too long")));
		ra_unbecome(&save);
		ReleaseCurrentSubTransaction();
		MemoryContextSwitchTo(cxt);
		CurrentResourceOwner = resowner;
	}
	PG_CATCH();
	{
		bool		too_long = ra_loading_end();
		ErrorData  *edata;

		ra_culprit = culprit;
		MemoryContextSwitchTo(cxt);
		edata = CopyErrorData();
		FlushErrorState();
		RollbackAndReleaseCurrentSubTransaction();
		MemoryContextSwitchTo(cxt);
		CurrentResourceOwner = resowner;

		/* that was our own cancellation */
		if (too_long)
			message = "evaluating its constant parts took too long";
		else
			message = edata->message != NULL ? edata->message : "unknown error";
		attempt_errcode = too_long ? ERRCODE_PROGRAM_LIMIT_EXCEEDED : edata->sqlerrcode;
		attempt_hint = edata->hint;
		if (ra_is_interruption(attempt_errcode))
			ReThrowError(edata);
	}
	PG_END_TRY();
	return message;
}

int
ra_attempt_errcode(void)
{
	return attempt_errcode;
}

const char *
ra_attempt_hint(void)
{
	return attempt_hint;
}
