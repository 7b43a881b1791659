/*
 * amount.c
 *	  The amounts of events and alerts.
 *
 * No value in a user's row may keep an alert from being written, or spoil the sum of an alert's
 * events.  So NaN, the infinities and numbers whose sum could overflow count as NULL.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "utils/fmgrprotos.h"
#include "utils/numeric.h"

#include "alerts/amount.h"

#define AMOUNT_MAX "1e100"

static Datum to_numeric(Datum value, Oid type);


Datum
ra_amount(const RaRuleSet *rs, const RaRow *row)
{
	bool		isnull = true;
	Datum		amount = rs->amount != 0 ? ra_row_value(&rs->fs, row, rs->amount, &isnull) : 0;

	amount = isnull ? (Datum) 0 : to_numeric(amount, rs->amount_type);
	return amount != (Datum) 0 && ra_amount_is_valid(amount) ? amount : (Datum) 0;
}

Datum
ra_amount_add(Datum a, Datum b)
{
	if (a == (Datum) 0)
		return b;
	return b == (Datum) 0 ? a : DirectFunctionCall2(numeric_add, a, b);
}

Datum
ra_amount_negate(Datum amount)
{
	return amount == (Datum) 0 ? amount : DirectFunctionCall1(numeric_uminus, amount);
}

/* Convert an amount to numeric.  Returns 0 if the column has been changed to a type that is not a number. */
static Datum
to_numeric(Datum value, Oid type)
{
	switch (type)
	{
		case INT2OID:
			return DirectFunctionCall1(int2_numeric, value);
		case INT4OID:
			return DirectFunctionCall1(int4_numeric, value);
		case INT8OID:
			return DirectFunctionCall1(int8_numeric, value);
		case FLOAT4OID:
			return DirectFunctionCall1(float4_numeric, value);
		case FLOAT8OID:
			return DirectFunctionCall1(float8_numeric, value);
		case NUMERICOID:
			return NumericGetDatum(DatumGetNumericCopy(value));
		default:
			return (Datum) 0;
	}
}

bool
ra_amount_is_valid(Datum amount)
{
	Datum		max = DirectFunctionCall3(numeric_in, CStringGetDatum(AMOUNT_MAX),
										  ObjectIdGetDatum(InvalidOid), Int32GetDatum(-1));
	Datum		size = DirectFunctionCall1(numeric_abs, amount);

	return DatumGetBool(DirectFunctionCall2(numeric_lt, size, max));
}
