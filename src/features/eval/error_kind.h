/*
 * error_kind.h
 *	  Distinguishes errors caused by an event's data from transient ones ("not now").
 */
#ifndef RA_ERROR_KIND_H
#define RA_ERROR_KIND_H

#include "postgres.h"

typedef enum RaErrorKind
{
	RA_ERROR_OF_DATA,			/* caused by the data: the same values would fail again */
	RA_ERROR_UNCLEAR,			/* cause unknown; counts as caused by the data if it recurs */
	RA_ERROR_NOT_NOW			/* transient and unrelated to the event, so the work must be repeated */
} RaErrorKind;

/* Classify an error that has been caught */
extern RaErrorKind ra_error_kind(const ErrorData *error);

/* Does the SQLSTATE alone show that an error is caused by the data? */
extern bool ra_is_caused_by_values(int errcode);

/* Is the SQLSTATE a cancellation, a deadlock, a lack of resources or an I/O error?  These end a statement. */
extern bool ra_is_interruption(int errcode);

#endif							/* RA_ERROR_KIND_H */
