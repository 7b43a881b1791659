/*
 * major_units.c
 *	  Converts an amount from the minor unit of its currency, such as cents, to whole units.
 */
#include "postgres.h"

#include "fmgr.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/numeric.h"

PG_FUNCTION_INFO_V1(ra_major_units);

static int	minor_digits(const char *currency);


/*
 * major_units(minor numeric, currency anycompatible)
 *
 * The currency may have any type, because an enum has no immutable cast to text.
 */
Datum
ra_major_units(PG_FUNCTION_ARGS)
{
	FmgrInfo   *output = fcinfo->flinfo->fn_extra;
	int			digits;
	Numeric		unit;

	if (output == NULL)
	{
		Oid			function;
		bool		is_varlena;

		getTypeOutputInfo(get_fn_expr_argtype(fcinfo->flinfo, 1), &function, &is_varlena);
		output = MemoryContextAlloc(fcinfo->flinfo->fn_mcxt, sizeof(FmgrInfo));
		fmgr_info_cxt(function, output, fcinfo->flinfo->fn_mcxt);
		fcinfo->flinfo->fn_extra = output;
	}
	digits = minor_digits(OutputFunctionCall(output, PG_GETARG_DATUM(1)));
	unit = int64_div_fast_to_numeric(1, digits);
	return DirectFunctionCall2(numeric_mul, PG_GETARG_DATUM(0), NumericGetDatum(unit));
}

/* Return a currency's number of decimals in ISO 4217.  Any other text has two. */
static int
minor_digits(const char *currency)
{
	static const char *const codes[] = {
		[0] = "BIF CLP DJF GNF ISK JPY KMF KRW PYG RWF UGX UYI VND VUV XAF XOF XPF ",
		[3] = "BHD IQD JOD KWD LYD OMR TND ",
		[4] = "CLF UYW "
	};

	currency += strspn(currency, " ");
	if (strcspn(currency, " ") != 3)
		return 2;
	for (int digits = 0; digits < (int) lengthof(codes); digits++)
	{
		for (const char *code = codes[digits]; code != NULL && *code != '\0'; code += 4)
		{
			if (pg_strncasecmp(code, currency, 3) == 0)
				return digits;
		}
	}
	return 2;
}
