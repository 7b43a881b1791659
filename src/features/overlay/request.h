/*
 * request.h
 *	  A question or change for the owner of a shared entity's window.
 */
#ifndef RA_REQUEST_H
#define RA_REQUEST_H

#include "postgres.h"

#include "features/define/feature.h"

/* What is wanted of a window.  The letters are sent to other nodes. */
typedef enum RaRequestKind
{
	RA_SCORE_NEW = 'n',			/* compute the features of a row that has just arrived */
	RA_SCORE_OTHER = 'o',		/* compute the features of any other row */
	RA_SCORE_SCREENED = 's',	/* compute the features of a row that is about to be stored (scale/owner/steps.c) */
	RA_RESERVE_ROW = 'r',		/* count a row that is about to be stored as an uncommitted row */
	RA_ADD_ROW = '+',
	RA_REMOVE_ROW = '-',

	/* only as parts of RA_SCORE_SCREENED: see RaQuestion */
	RA_MARKED_ROW = 'm',
	RA_REPLACED_ROW = 'x'
} RaRequestKind;

/* What has become of a request.  These letters are sent too. */
typedef enum RaRequestStatus
{
	RA_REQUEST_OPEN = '?',
	RA_REQUEST_DONE = 'd',
	RA_REQUEST_LOAD = 'l',		/* the window's owner would have to read rows from the table */
	RA_REQUEST_LARGE = 'L',		/* the owner would have to read many rows */
	RA_REQUEST_WAIT = 'w',		/* the owner is reading the rows for another request */
	RA_REQUEST_UNABLE = 'u',	/* the owner's windows cannot answer, so the asker must read the tables */
	RA_REQUEST_FAILED = 'f',	/* no owner has taken the request, so the asker must read the tables */
	RA_REQUEST_LATE = 't'		/* there is no time left for an answer */
} RaRequestStatus;

typedef struct RaRequest
{
	RaRequestKind kind;
	const RaRow *row;
	int			lookup;			/* index of the lookup; for a change or reservation, any lookup of the entity */
	struct RaKnownFeatures *known;	/* receives the features; one for all requests of the row */
	char	   *note;			/* further arguments, or NULL */
	List	   *parts;			/* RaRequests with further rows */
	bool		substitute;		/* true if the request goes to the next owner, since the right one is down */
	int			position;		/* the request's position in the list; set by ra_requests_by_window() */

	RaRequestStatus status;
	bool		partial;		/* true if the answer lacks the rows of nodes that are down */
	List	   *reply;			/* the reply's fields as C strings, each of which may be NULL */
} RaRequest;

static inline bool
ra_is_question(const RaRequest *request)
{
	return request->kind == RA_SCORE_NEW || request->kind == RA_SCORE_OTHER ||
		request->kind == RA_SCORE_SCREENED;
}

static inline RaRequest *
ra_make_request(RaRequestKind kind, const RaRow *row, int lookup, struct RaKnownFeatures *known)
{
	RaRequest  *request = palloc(sizeof(RaRequest));

	*request = (RaRequest) {kind, row, lookup, known, .status = RA_REQUEST_OPEN};
	return request;
}

#endif							/* RA_REQUEST_H */
