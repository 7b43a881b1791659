/*
 * error_kind.c
 *	  Distinguishes errors caused by an event's data from transient ones ("not now").
 *
 * After an error of the data, the rule does not fire for that event, and the error is recorded.
 * After any other error, the work is repeated.  Either mistake does harm: a lock timeout that counts as
 * bad data loses an alert, and bad data that counts as "not now" is repeated without end.
 * The first is silent and the second is reported, so the errors of data are the ones listed here.
 */
#include "postgres.h"

#include "features/eval/error_kind.h"

/* Has the error been raised by the C function of this name? */
static inline bool
is_raised_in(const ErrorData *error, const char *function)
{
	return error->funcname != NULL && strcmp(error->funcname, function) == 0;
}

RaErrorKind
ra_error_kind(const ErrorData *error)
{
	int			code = error->sqlerrcode;

	/* ra_models_require() only passes on a model's failure, which has been classified before */
	if (ra_is_caused_by_values(code) || is_raised_in(error, "ra_models_require"))
		return RA_ERROR_OF_DATA;

	/* PL/Python and PL/Perl have one code for bad values and for a service that is down */
	if (ERRCODE_TO_CATEGORY(code) == ERRCODE_EXTERNAL_ROUTINE_EXCEPTION)
		return RA_ERROR_UNCLEAR;

	/* RAISE can have any SQLSTATE, but may also pass on a lock timeout that it has caught */
	if (is_raised_in(error, "exec_stmt_raise") && !ra_is_interruption(code) &&
		code != ERRCODE_LOCK_NOT_AVAILABLE)
		return RA_ERROR_OF_DATA;

	/*
	 * Some functions reject their arguments with these codes: PostGIS, to_tsquery(), extract() or a
	 * cast to regconfig.  With an internal query, the mistake is in a function's own SQL instead.
	 */
	if (error->internalquery == NULL &&
		(code == ERRCODE_INTERNAL_ERROR || code == ERRCODE_SYNTAX_ERROR ||
		 code == ERRCODE_FEATURE_NOT_SUPPORTED || code == ERRCODE_INVALID_NAME ||
		 code == ERRCODE_NAME_TOO_LONG))
		return RA_ERROR_UNCLEAR;
	return RA_ERROR_NOT_NOW;
}

bool
ra_is_caused_by_values(int errcode)
{
	switch (ERRCODE_TO_CATEGORY(errcode))
	{
		case ERRCODE_CASE_NOT_FOUND:
		case ERRCODE_CARDINALITY_VIOLATION:
		case ERRCODE_DATA_EXCEPTION:
		case ERRCODE_INTEGRITY_CONSTRAINT_VIOLATION:
		case ERRCODE_SQL_ROUTINE_EXCEPTION:
		case ERRCODE_EXTERNAL_ROUTINE_INVOCATION_EXCEPTION:
		case ERRCODE_PROGRAM_LIMIT_EXCEEDED:
		case ERRCODE_PLPGSQL_ERROR:
			return true;
		default:
			return false;
	}
}

bool
ra_is_interruption(int errcode)
{
	int			category = ERRCODE_TO_CATEGORY(errcode);

	return category == ERRCODE_TRANSACTION_ROLLBACK || category == ERRCODE_INSUFFICIENT_RESOURCES ||
		category == ERRCODE_OPERATOR_INTERVENTION || category == ERRCODE_SYSTEM_ERROR;
}
