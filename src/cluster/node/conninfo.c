/*
 * conninfo.c
 *	  Parses the connection string that add_node() is given.
 *
 * The string may contain a password, and in a malformed string any part may be the password.  So
 * errors quote neither the string nor libpq's message about it.
 */
#include "postgres.h"

#include "fmgr.h"
#include "funcapi.h"
#include "libpq-fe.h"
#include "mb/pg_wchar.h"
#include "utils/builtins.h"
#include "utils/tuplestore.h"

#include "base/compat.h"

PG_FUNCTION_INFO_V1(ra_parse_conninfo);

/* Would libpq take the rest of a URI's password, after an unescaped @ or /, for the address? */
static bool
is_ambiguous_uri(const char *conninfo)
{
	const char *rest;

	if (strncmp(conninfo, "postgres", strlen("postgres")) != 0 ||
		(rest = strstr(conninfo, "://")) == NULL)
		return false;
	rest = strpbrk(rest + strlen("://"), "@/");
	return rest != NULL && strchr(rest + 1, '@') != NULL;
}

/*
 * risk_alert_internal._parse_conninfo(conninfo): keyword and value of each option that is set
 */
Datum
ra_parse_conninfo(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *rsinfo = (ReturnSetInfo *) fcinfo->resultinfo;
	char	   *conninfo = text_to_cstring(PG_GETARG_TEXT_PP(0));
	PQconninfoOption *options;

	InitMaterializedSRF(fcinfo, 0);
	if (is_ambiguous_uri(conninfo) || (options = PQconninfoParse(conninfo, NULL)) == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("invalid connection string"),
				 errdetail("It is not shown because it may contain a password."),
				 errhint("Write it like host=b.example dbname=app user=postgres password=secret. "
						 "Quote values that contain spaces; in a URI, percent-encode @ and /.")));
	PG_TRY();
	{
		for (PQconninfoOption *option = options; option->keyword; option++)
		{
			Datum		values[2];
			bool		nulls[2] = {false};

			if (option->val == NULL || option->val[0] == '\0')
				continue;
			pg_verifymbstr(option->val, strlen(option->val), false);
			values[0] = CStringGetTextDatum(option->keyword);
			values[1] = CStringGetTextDatum(option->val);
			tuplestore_putvalues(rsinfo->setResult, rsinfo->setDesc, values, nulls);
		}
	}
	PG_FINALLY();
	{
		PQconninfoFree(options);
	}
	PG_END_TRY();
	PG_RETURN_NULL();
}
