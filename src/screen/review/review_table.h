/*
 * review_table.h
 *	  Looks up a payment's review in the table risk_alert.review.
 */
#ifndef RA_SCREEN_REVIEW_TABLE_H
#define RA_SCREEN_REVIEW_TABLE_H

#include "postgres.h"

#include "datatype/timestamp.h"
#include "nodes/pg_list.h"

/* Size of the digest from ra_terms_digest() with which a review's terms begin; see details.c */
#define RA_TERMS_SIZE 32

/* If several reviews match a payment, the one with the highest state decides */
typedef enum RaReviewState
{
	RA_VOIDED, RA_WAITING, RA_APPROVED, RA_DENIED
} RaReviewState;

typedef struct RaReview
{
	char	   *node;			/* NULL for this node.  For another node, only key, state and
								 * terms are set. */
	char	   *key;
	RaReviewState state;
	Datum		terms;			/* a bytea, or 0 */
	TimestampTz event_time;
	TimestampTz decided_at;
	bool		of_attempt;		/* true if the payment was held, and so was not stored (held.c) */
	bool		is_used;		/* true if the held payment has since used its approval, and has
								 * a row */
	bool		in_force;		/* true if the review still applies to a retry of the attempt */
	bool		is_ours;		/* true if this transaction wrote the review's current version */
} RaReview;

/* Does the stream have any review, in whatever state? */
extern bool ra_any_review(int32 stream_id);

/* Like ra_any_review(), but remembers a true result, which may therefore be stale */
extern bool ra_had_any_review(int32 stream_id);

/* Return the latest review under this key, or NULL */
extern RaReview *ra_review_of_key(int32 stream_id, const char *key);

/* Return the review of a held attempt whose approval the row with this key has used, or NULL */
extern RaReview *ra_review_used_by(int32 stream_id, const char *key);

/* Is there a retired review under this key, left by an earlier payment? */
extern bool ra_key_has_retired(int32 stream_id, const char *key);

/*
 * Return the RaReviews in force whose terms begin with the same digest as "terms".  The first
 * function searches this node, and the second all other nodes.
 */
extern List *ra_reviews_of_terms(int32 stream_id, Datum terms);
extern List *ra_reviews_elsewhere(const char *stream, Datum terms);

#endif							/* RA_SCREEN_REVIEW_TABLE_H */
