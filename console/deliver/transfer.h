/*
 * transfer.h
 *	  One attempt to hand a message to its receiver, by HTTP or SMTP.
 */
#ifndef RA_DELIVER_TRANSFER_H
#define RA_DELIVER_TRANSFER_H

#include <curl/curl.h>

#include "message.h"

/* finish_deliveries() in sql/install/alerts/delivery.sql says what follows from each. */
typedef enum DlOutcome
{
	DL_DELIVERED,
	DL_REFUSED,
	DL_UNAVAILABLE,
	DL_GONE,
	DL_INTERRUPTED
} DlOutcome;

typedef struct DlResult
{
	DlOutcome	outcome;
	char		error[160];		/* has no address, no secret, and no text of the receiver */
	long long	retry_after;	/* seconds that the receiver asks to wait, or 0 */
} DlResult;

/* It must not be moved between dl_transfer_begin() and dl_transfer_end(). */
typedef struct DlTransfer
{
	const DlSection *destination;
	CURL	   *curl;
	CURLcode	setup;			/* the first option that libcurl has refused, if any */
	struct curl_slist *list;	/* HTTP headers, or recipients */
	char	   *body;
	size_t		sent;			/* bytes of an e-mail that libcurl has taken */
	size_t		received;		/* bytes of the answer's body */
} DlTransfer;

extern void dl_transfer_begin(DlTransfer *transfer, const DlSection *destination, const DlMessage *message);
extern DlResult dl_transfer_result(const DlTransfer *transfer, CURLcode code);
extern void dl_transfer_end(DlTransfer *transfer);

#endif							/* RA_DELIVER_TRANSFER_H */
