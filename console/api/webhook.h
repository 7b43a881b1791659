/*
 * webhook.h
 *	  Answers the webhooks of Stripe and Adyen.
 */
#ifndef RA_CONSOLE_API_WEBHOOK_H
#define RA_CONSOLE_API_WEBHOOK_H

#include <microhttpd.h>

#include "api/webhook_file.h"
#include "serve/reply.h"

#define WEBHOOK_VERSION_SIZE 64

typedef struct WebhookRequest
{
	const Webhook *webhook;		/* NULL for other requests */
	int64_t		arrived;		/* when its headers did, by serve_now_ms() */
	const char *signature;		/* the header Stripe-Signature */
	char		version[WEBHOOK_VERSION_SIZE];	/* for the reply's header Stripe-Version, or "" */
} WebhookRequest;

extern const Refusal *webhook_admit(WebhookRequest *request, struct MHD_Connection *connection, const char *name);
extern void webhook_answer(WebhookRequest *request, const Text *data, Reply *reply);

#endif							/* RA_CONSOLE_API_WEBHOOK_H */
