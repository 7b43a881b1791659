/*
 * verdict.h
 *	  The decision of screen() about a row, as stored in the row's event in the queue.
 */
#ifndef RA_VERDICT_H
#define RA_VERDICT_H

#include "postgres.h"

/* What has become of the row's alert */
typedef enum RaVerdictAlert
{
	RA_VERDICT_NONE,			/* the row needs no alert */
	RA_VERDICT_RAISED,
	RA_VERDICT_FOLDED,			/* deduplicated into an open alert */
	RA_VERDICT_SNOOZED,			/* its rules are snoozed for the entity */
	RA_VERDICT_DEFERRED,		/* the worker is to write it */
	RA_VERDICT_APPROVED,		/* an earlier attempt has had the alert, and was approved */
	RA_VERDICT_PASSED			/* an earlier attempt was refused, and has been given a pass */
} RaVerdictAlert;

typedef struct RaVerdict
{
	RaVerdictAlert alert;
	bool		rescore;		/* the row is not the one that was scored, or no longer */
	bool		reserved;		/* the owners of its shared entities had reserved it */
	bool		confirms;		/* a replicated row replaces its reservation */
	bool		denied;			/* the screen has denied the row, and stored it */
	bool		raised;			/* an unscreened UPDATE; only a stopping decision raises an alert */
	bool		renews;			/* its deferred alert replaces the row's earlier one in any case */
	int			nfired;			/* number of fired rules, including shadow rules */
	const int32 *fired;			/* their rule_ids */
	const char *notification;	/* payload for NOTIFY, or NULL */
	const struct RaBasis *basis;	/* or NULL; it begins with its size as a uint32 */
	const char *draft;			/* a deferred alert, from ra_alert_pack() */
	Size		draft_len;
} RaVerdict;

/* Serialize a verdict, in the current memory context */
extern char *ra_verdict_pack(const RaVerdict *verdict, Size *len);

/* Could anybody be waiting for what the worker does with this serialized verdict? */
extern bool ra_verdict_tells(const char *data);

/* Does it have a basis, so that the worker may let it stand? */
extern bool ra_verdict_has_basis(const char *data);

/* Deserialize a verdict; NULL if the format is unknown.  The result points into data. */
extern RaVerdict *ra_verdict_unpack(const char *data, Size len);

#endif							/* RA_VERDICT_H */
