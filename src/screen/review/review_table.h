/*
 * review_table.h
 *	  Reads table review for screens.
 */
#ifndef RA_SCREEN_REVIEW_TABLE_H
#define RA_SCREEN_REVIEW_TABLE_H

#include "postgres.h"

#include "datatype/timestamp.h"
#include "nodes/pg_list.h"

/* Bytes with which the terms of a review begin: a digest from ra_terms_digest().  See details.c. */
#define RA_TERMS_SIZE 32

/* Of several reviews that fit a payment, the one with the last of these states decides */
typedef enum RaReviewState
{
	RA_VOIDED, RA_WAITING, RA_APPROVED, RA_DENIED
} RaReviewState;

typedef struct RaReview
{
	char	   *node;			/* NULL for this one; of another, only the next three are known */
	char	   *key;
	RaReviewState state;
	Datum		terms;			/* a bytea, or 0 */
	TimestampTz event_time;
	TimestampTz decided_at;
	bool		of_attempt;		/* true if the payment could not wait in its row */
	bool		is_used;		/* true if such a payment has passed, and so has a row now */
	bool		in_force;		/* true if it decides about a repetition of the attempt */
	bool		is_ours;		/* true if this transaction has written it last */
} RaReview;

/* Return the latest review under this key, or NULL */
extern RaReview *ra_review_of_key(int32 stream_id, const char *key);

/* Has the key the review of an earlier payment? */
extern bool ra_key_has_retired(int32 stream_id, const char *key);

/* Return the RaReviews in force whose terms begin like these, on this node or on the others */
extern List *ra_reviews_of_terms(int32 stream_id, Datum terms);
extern List *ra_reviews_elsewhere(const char *stream, Datum terms);

#endif							/* RA_SCREEN_REVIEW_TABLE_H */
