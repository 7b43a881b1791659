/*
 * ruling.c
 *	  The decision of screen() about a row, as stored in the row's event in the queue.
 *
 * The ruling follows the row image.  It consists of a header, the IDs of the rules, the
 * zero-terminated notification, the basis of the decision, and a deferred alert.  An event can stay
 * in the queue across an update of the extension, so the header has a format number.  A worker that
 * does not know the format scores the row itself.
 */
#include "postgres.h"

#include "capture/ruling.h"

#define RULING_FORMAT 1

/* Flags in RulingHead.format */
#define RULING_DENIED 0x80
#define RULING_RAISED 0x40
#define RULING_RENEWS 0x20
#define RULING_BY_WINDOW 0x10	/* the basis has the present format, and not that of 0.5 */
#define FORMAT_FLAGS 0xF0

/* Flags in RulingHead.alert */
#define RULING_RESCORE 0x80
#define RULING_RESERVED 0x40
#define RULING_CONFIRMS 0x20
#define RULING_BASIS 0x10
#define RULING_WITHIN_LIMITS 0x08
#define RULING_FLAGS 0xF8

StaticAssertDecl((RA_RULING_PASSED & RULING_FLAGS) == 0, "RaRulingAlert overlaps the flags");

typedef struct RulingHead
{
	uint8		format;
	uint8		alert;
	uint16		notification;	/* its length, or 0 */
	int32		nfired;
} RulingHead;


char *
ra_ruling_pack(const RaRuling *ruling, Size *len)
{
	RulingHead	head = {
		.format = RULING_FORMAT | RULING_BY_WINDOW | (ruling->denied ? RULING_DENIED : 0) |
		(ruling->raised ? RULING_RAISED : 0) | (ruling->renews ? RULING_RENEWS : 0),
		.alert = (uint8) ruling->alert | (ruling->rescore ? RULING_RESCORE : 0) |
		(ruling->reserved ? RULING_RESERVED : 0) | (ruling->confirms ? RULING_CONFIRMS : 0) |
		(ruling->basis != NULL ? RULING_BASIS : 0) |
		(ruling->within_limits ? RULING_WITHIN_LIMITS : 0),
		.notification = ruling->notification ? (uint16) (strlen(ruling->notification) + 1) : 0,
		.nfired = ruling->nfired
	};
	Size		rules = ruling->nfired * sizeof(int32);
	uint32		basis = ruling->basis != NULL ? *(const uint32 *) ruling->basis : 0;
	char	   *data;

	*len = sizeof(head) + rules + head.notification + basis + ruling->draft_len;
	data = palloc(*len);
	memcpy(data, &head, sizeof(head));
	if (rules > 0)
		memcpy(data + sizeof(head), ruling->fired, rules);
	if (head.notification > 0)
		memcpy(data + sizeof(head) + rules, ruling->notification, head.notification);
	if (basis > 0)
		memcpy(data + sizeof(head) + rules + head.notification, ruling->basis, basis);
	if (ruling->draft_len > 0)
		memcpy(data + *len - ruling->draft_len, ruling->draft, ruling->draft_len);
	return data;
}

bool
ra_ruling_is_urgent(const char *data)
{
	RulingHead	head;

	memcpy(&head, data, sizeof(head));
	return (head.alert & ~RULING_FLAGS) == RA_RULING_DEFERRED || (head.alert & RULING_RESCORE) != 0;
}

bool
ra_ruling_notifies(const char *data)
{
	RulingHead	head;

	memcpy(&head, data, sizeof(head));
	return head.notification > 0;
}

bool
ra_ruling_has_basis(const char *data)
{
	return (data[offsetof(RulingHead, alert)] & RULING_BASIS) != 0;
}

RaRuling *
ra_ruling_unpack(const char *data, Size len)
{
	RulingHead	head;
	RaRuling   *ruling;
	int32	   *fired;
	Size		rules;
	Size		fixed;
	uint32		basis = 0;

	if (len < sizeof(head))
		return NULL;
	memcpy(&head, data, sizeof(head));
	rules = head.nfired * sizeof(int32);
	fixed = sizeof(head) + rules + head.notification;
	if ((head.format & ~FORMAT_FLAGS) != RULING_FORMAT || head.nfired < 0 || len < fixed)
		return NULL;
	if ((head.alert & RULING_BASIS) != 0 && len - fixed >= sizeof(basis))
		memcpy(&basis, data + fixed, sizeof(basis));
	if (len - fixed < basis)
		return NULL;

	/* copy what is not aligned in the event */
	fired = palloc(Max(rules, 1));
	memcpy(fired, data + sizeof(head), rules);
	ruling = palloc(sizeof(RaRuling));
	ruling->alert = (RaRulingAlert) (head.alert & ~RULING_FLAGS);
	ruling->denied = (head.format & RULING_DENIED) != 0;
	ruling->raised = (head.format & RULING_RAISED) != 0;
	ruling->renews = (head.format & RULING_RENEWS) != 0;
	ruling->confirms = (head.alert & RULING_CONFIRMS) != 0;
	ruling->within_limits = (head.alert & RULING_WITHIN_LIMITS) != 0;
	ruling->reserved = (head.alert & RULING_RESERVED) != 0;
	ruling->rescore = (head.alert & RULING_RESCORE) != 0;
	ruling->basis = basis > 0 && (head.format & RULING_BY_WINDOW) != 0 ?
		memcpy(palloc(basis), data + fixed, basis) : NULL;
	ruling->draft = data + fixed + basis;
	ruling->draft_len = len - fixed - basis;
	ruling->nfired = head.nfired;
	ruling->fired = fired;
	ruling->notification = head.notification > 0 ? data + sizeof(head) + rules : NULL;
	return ruling;
}
