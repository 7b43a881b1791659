/*
 * message.h
 *	  The bodies of webhooks, Slack messages and e-mail, and the signatures of webhooks.
 */
#ifndef RA_DELIVER_MESSAGE_H
#define RA_DELIVER_MESSAGE_H

#include <time.h>

#include <curl/curl.h>

#include "config.h"

/* An alert in a Slack message or an e-mail */
typedef struct DlLine
{
	const char *alert_id;
	const char *heading;		/* only the extension's own words */
	const char *content;		/* any text */
} DlLine;

/* What a message says, before it is put into a destination's format.  The strings belong to the caller. */
typedef struct DlMessage
{
	const char *id;
	const char *console_url;	/* NULL: no links */

	/* a webhook */
	const char *payload;

	/* a Slack message or an e-mail */
	const char *title;
	DlLine		lines[10];
	int			line_count;
	const char *footer;
	const char *reached;		/* DlResult.reached of an earlier attempt, or NULL */
} DlMessage;

extern char *dl_message_body(const DlSection *destination, const DlMessage *message);
extern struct curl_slist *dl_mail_headers(const DlSection *destination, const DlMessage *message,
										  time_t now);
extern void dl_add_line(struct curl_slist **list, char *line);
extern char *dl_signatures(const DlSection *destination, const char *id, time_t now, const char *body);

#endif							/* RA_DELIVER_MESSAGE_H */
