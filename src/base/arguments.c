/*
 * arguments.c
 *	  Helpers for SQL function arguments that may be NULL or contain NULLs.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "utils/builtins.h"

#include "base/arguments.h"
#include "base/compat.h"

pg_noreturn static void report_null_argument(const char *name);

void
ra_refuse_null(FunctionCallInfo fcinfo, int arg, const char *name)
{
	if (PG_ARGISNULL(arg))
		report_null_argument(name);
}

char **
ra_texts(ArrayType *array, const char *name, int *n)
{
	Datum	   *values;
	bool	   *nulls;
	char	  **texts;
	int			i;

	deconstruct_array(array, TEXTOID, -1, false, TYPALIGN_INT, &values, &nulls, n);
	texts = palloc(Max(*n, 1) * sizeof(char *));
	for (i = 0; i < *n; i++)
	{
		if (nulls[i] && name)
			report_null_argument(name);
		texts[i] = nulls[i] ? NULL : TextDatumGetCString(values[i]);
	}
	return texts;
}

static void
report_null_argument(const char *name)
{
	ereport(ERROR,
			(errcode(ERRCODE_NULL_VALUE_NOT_ALLOWED),
			 errmsg("%s must not be null", name)));
}
