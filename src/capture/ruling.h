/*
 * ruling.h
 *	  The ruling: what screen() has decided about a row, as stored in the row's event in the queue.
 *
 * The worker lets a ruling stand if it finds the inputs that the screen saw (worker/score/rulings.c).
 */
#ifndef RA_RULING_H
#define RA_RULING_H

#include "postgres.h"

/* What has become of the row's alert */
typedef enum RaRulingAlert
{
	RA_RULING_NONE,				/* the row needs no alert */
	RA_RULING_RAISED,
	RA_RULING_FOLDED,			/* deduplicated into an open alert */
	RA_RULING_SNOOZED,			/* its rules are snoozed for the entity */
	RA_RULING_DEFERRED,			/* the worker is to write it */
	RA_RULING_APPROVED,			/* an earlier attempt has had the alert, and was approved */
	RA_RULING_PASSED			/* an earlier attempt was refused, and has been given a pass */
} RaRulingAlert;

typedef struct RaRuling
{
	RaRulingAlert alert;
	bool		rescore;		/* true if the worker must score the row, which is not as the screen scored it */
	bool		reserved;		/* true if the owners of its shared entities had reserved it */
	bool		confirms;		/* true for a replicated row that replaces its reservation */
	bool		denied;			/* true if the screen has denied the row, but stored it (on_deny=mark) */
	bool		raised;			/* true for a change without a screen's result; only a decision that
								 * stops the payment raises an alert */
	bool		within_limits;	/* true if the row could not be measured, but passed the limits once
								 * it was stored */
	bool		renews;			/* true if the deferred alert always replaces the row's earlier alert */
	int			nfired;			/* number of fired rules, including shadow rules */
	const int32 *fired;			/* their rule_ids */
	const char *notification;	/* payload for NOTIFY, or NULL */
	const struct RaBasis *basis;	/* what the score rests on, or NULL; begins with its size as a
									 * uint32 */
	const char *draft;			/* a deferred alert, from ra_alert_pack() */
	Size		draft_len;
} RaRuling;

/* Serialize a ruling, in the current memory context */
extern char *ra_ruling_pack(const RaRuling *ruling, Size *len);

/* Is a serialized ruling urgent?  It is if the worker must write an alert or score the row. */
extern bool ra_ruling_is_urgent(const char *data);

/* Does a serialized ruling have a notification for the worker to send? */
extern bool ra_ruling_notifies(const char *data);

/* Does a serialized ruling have a basis, so that the worker may accept it without scoring the row? */
extern bool ra_ruling_has_basis(const char *data);

/* Deserialize a ruling; NULL if the format is unknown.  The result points into data. */
extern RaRuling *ra_ruling_unpack(const char *data, Size len);

#endif							/* RA_RULING_H */
