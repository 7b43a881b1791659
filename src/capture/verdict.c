/*
 * verdict.c
 *	  The decision of screen() about a row, as stored in the row's event in the queue.
 *
 * The verdict follows the row image.  It consists of a header, the IDs of the rules, the
 * zero-terminated notification, the basis of the decision, and a deferred alert.  An event can stay
 * in the queue across an update of the extension, so the header has a format number.  A worker that
 * does not know the format scores the row itself.
 */
#include "postgres.h"

#include "capture/verdict.h"

#define VERDICT_FORMAT 1

/* Flags in VerdictHead.format */
#define VERDICT_DENIED 0x80
#define VERDICT_RAISED 0x40
#define VERDICT_RENEWS 0x20
#define VERDICT_BY_WINDOW 0x10	/* the basis has the present format, and not that of 0.5 */
#define FORMAT_FLAGS 0xF0

/* Flags in VerdictHead.alert */
#define VERDICT_RESCORE 0x80
#define VERDICT_RESERVED 0x40
#define VERDICT_CONFIRMS 0x20
#define VERDICT_BASIS 0x10
#define VERDICT_FLAGS 0xF0

typedef struct VerdictHead
{
	uint8		format;
	uint8		alert;
	uint16		notification;	/* its length, or 0 */
	int32		nfired;
} VerdictHead;


char *
ra_verdict_pack(const RaVerdict *verdict, Size *len)
{
	VerdictHead head = {
		.format = VERDICT_FORMAT | VERDICT_BY_WINDOW | (verdict->denied ? VERDICT_DENIED : 0) |
		(verdict->raised ? VERDICT_RAISED : 0) | (verdict->renews ? VERDICT_RENEWS : 0),
		.alert = (uint8) verdict->alert | (verdict->rescore ? VERDICT_RESCORE : 0) |
		(verdict->reserved ? VERDICT_RESERVED : 0) | (verdict->confirms ? VERDICT_CONFIRMS : 0) |
		(verdict->basis != NULL ? VERDICT_BASIS : 0),
		.notification = verdict->notification ? (uint16) (strlen(verdict->notification) + 1) : 0,
		.nfired = verdict->nfired
	};
	Size		rules = verdict->nfired * sizeof(int32);
	uint32		basis = verdict->basis != NULL ? *(const uint32 *) verdict->basis : 0;
	char	   *data;

	*len = sizeof(head) + rules + head.notification + basis + verdict->draft_len;
	data = palloc(*len);
	memcpy(data, &head, sizeof(head));
	if (rules > 0)
		memcpy(data + sizeof(head), verdict->fired, rules);
	if (head.notification > 0)
		memcpy(data + sizeof(head) + rules, verdict->notification, head.notification);
	if (basis > 0)
		memcpy(data + sizeof(head) + rules + head.notification, verdict->basis, basis);
	if (verdict->draft_len > 0)
		memcpy(data + *len - verdict->draft_len, verdict->draft, verdict->draft_len);
	return data;
}

bool
ra_verdict_tells(const char *data)
{
	VerdictHead head;

	memcpy(&head, data, sizeof(head));
	return head.notification > 0 || (head.alert & ~VERDICT_FLAGS) == RA_VERDICT_DEFERRED ||
		(head.alert & VERDICT_RESCORE) != 0;
}

bool
ra_verdict_has_basis(const char *data)
{
	return (data[offsetof(VerdictHead, alert)] & VERDICT_BASIS) != 0;
}

RaVerdict *
ra_verdict_unpack(const char *data, Size len)
{
	VerdictHead head;
	RaVerdict  *verdict;
	int32	   *fired;
	Size		rules;
	Size		fixed;
	uint32		basis = 0;

	if (len < sizeof(head))
		return NULL;
	memcpy(&head, data, sizeof(head));
	rules = head.nfired * sizeof(int32);
	fixed = sizeof(head) + rules + head.notification;
	if ((head.format & ~FORMAT_FLAGS) != VERDICT_FORMAT || head.nfired < 0 || len < fixed)
		return NULL;
	if ((head.alert & VERDICT_BASIS) != 0 && len - fixed >= sizeof(basis))
		memcpy(&basis, data + fixed, sizeof(basis));
	if (len - fixed < basis)
		return NULL;

	/* copy what is not aligned in the event */
	fired = palloc(Max(rules, 1));
	memcpy(fired, data + sizeof(head), rules);
	verdict = palloc(sizeof(RaVerdict));
	verdict->alert = (RaVerdictAlert) (head.alert & ~VERDICT_FLAGS);
	verdict->denied = (head.format & VERDICT_DENIED) != 0;
	verdict->raised = (head.format & VERDICT_RAISED) != 0;
	verdict->renews = (head.format & VERDICT_RENEWS) != 0;
	verdict->confirms = (head.alert & VERDICT_CONFIRMS) != 0;
	verdict->reserved = (head.alert & VERDICT_RESERVED) != 0;
	verdict->rescore = (head.alert & VERDICT_RESCORE) != 0;
	verdict->basis = basis > 0 && (head.format & VERDICT_BY_WINDOW) != 0 ?
		memcpy(palloc(basis), data + fixed, basis) : NULL;
	verdict->draft = data + fixed + basis;
	verdict->draft_len = len - fixed - basis;
	verdict->nfired = head.nfired;
	verdict->fired = fired;
	verdict->notification = head.notification > 0 ? data + sizeof(head) + rules : NULL;
	return verdict;
}
