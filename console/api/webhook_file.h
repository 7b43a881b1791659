/*
 * webhook_file.h
 *	  The webhooks that --webhooks defines, with their secrets.
 */
#ifndef RA_CONSOLE_API_WEBHOOK_FILE_H
#define RA_CONSOLE_API_WEBHOOK_FILE_H

#include <stdbool.h>

#include "text.h"

#define WEBHOOK_MAX_SECRETS 4

/* Constant once it can be found, and valid until the program ends */
typedef struct Webhook
{
	struct Webhook *next;
	bool		is_stripe;		/* else it is Adyen's */
	const char *name;
	const char *stream;
	const char *key;			/* the API key that it runs with */
	Text		secrets[WEBHOOK_MAX_SECRETS];	/* keys for HMAC, as bytes */
	int			nsecrets;
	const char *logins[WEBHOOK_MAX_SECRETS];	/* Adyen's, as user:password */
	int			nlogins;
} Webhook;

extern bool webhook_file_load(const char *path);
extern const Webhook *webhook_file_find(const char *name);

#endif							/* RA_CONSOLE_API_WEBHOOK_FILE_H */
