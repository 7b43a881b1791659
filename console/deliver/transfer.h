/*
 * transfer.h
 *	  One attempt to hand a message to its receiver, by HTTP or SMTP.
 */
#ifndef RA_DELIVER_TRANSFER_H
#define RA_DELIVER_TRANSFER_H

#include <curl/curl.h>

#include "message.h"

/* finish_deliveries() in sql/install/delivery/delivery.sql says what follows from each. */
typedef enum DlOutcome
{
	DL_DELIVERED,
	DL_REFUSED,
	DL_UNAVAILABLE,
	DL_GONE,
	DL_INTERRUPTED,
	DL_SENDING
} DlOutcome;

typedef struct DlResult
{
	DlOutcome	outcome;
	char		error[1000];	/* has no url, no secret, and no free text of the receiver */
	char	   *reached;		/* the recipients that have an e-mail, each in <>, or NULL; the caller frees it */
	long long	retry_after;	/* seconds that the receiver asks to wait, or 0 */
} DlResult;

typedef struct DlSmtp DlSmtp;

/* It must not be moved between dl_transfer_begin() and dl_transfer_end(). */
typedef struct DlTransfer
{
	const DlSection *destination;
	CURL	   *curl;
	CURLcode	setup;			/* the first option that libcurl has refused, if any */
	struct curl_slist *headers;
	struct curl_slist *recipients;
	char	   *body;
	curl_mime  *mime;			/* of an e-mail */
	size_t		received;		/* bytes of the answer's body */
	char		answer[48];		/* its beginning */
	bool		uses_proxy;
	DlSmtp	   *smtp;			/* NULL for HTTP */
} DlTransfer;

extern void dl_transfer_begin(DlTransfer *transfer, const DlSection *destination, const DlMessage *message);
extern bool dl_transfer_is_needless(const DlTransfer *transfer);
extern DlResult dl_transfer_result(const DlTransfer *transfer, CURLcode code);
extern void dl_transfer_end(DlTransfer *transfer);

#endif							/* RA_DELIVER_TRANSFER_H */
