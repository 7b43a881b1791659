/*
 * currency.c
 *	  Finds the column that holds a payment's currency: the declared one, or else by its name.
 */
#include "postgres.h"

#include "catalog/pg_type.h"

#include "features/define/currency.h"

static bool names_currency(const char *name);


Form_pg_attribute
ra_currency_column(TupleDesc desc, const char *declared)
{
	Form_pg_attribute found = NULL;

	for (int i = 0; i < desc->natts; i++)
	{
		Form_pg_attribute column = TupleDescAttr(desc, i);
		Oid			type = column->atttypid;

		if (strcmp(NameStr(column->attname), declared) == 0)
			return column;

		/* a fractional column is an exchange rate or a converted amount, not a currency */
		if (*declared != '\0' || type == NUMERICOID || type == FLOAT8OID || type == FLOAT4OID)
			continue;
		if (names_currency(NameStr(column->attname)) &&
			(found == NULL || strlen(NameStr(column->attname)) < strlen(NameStr(found->attname))))
			found = column;
	}
	return found;
}

static bool
names_currency(const char *name)
{
	static const char *const names[] = {"ccy", "ccy_id", "ccy_code", "asset", "asset_id", "asset_code"};

	for (size_t i = 0; i < lengthof(names); i++)
	{
		if (pg_strcasecmp(name, names[i]) == 0)
			return true;
	}
	for (; *name != '\0'; name++)
	{
		if (pg_strncasecmp(name, "currency", strlen("currency")) == 0)
			return true;
	}
	return false;
}
