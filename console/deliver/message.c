/*
 * message.c
 *	  The bodies of webhooks, Slack messages and e-mail, and the signatures of webhooks.
 *
 * Names of streams and rules, and values of events, can be any text, and must arrive as text:
 *
 * - A webhook's JSON is written by PostgreSQL.
 * - In Slack they stand only in objects of type plain_text, where markup has no meaning.  The characters that begin
 *	 mentions and links are escaped as well.
 * - In e-mail the body is plain text in base64, and a subject that is not simple is encoded as RFC 2047 describes.
 *
 * In Slack and e-mail, such text is kept on one line, so that it cannot imitate another alert of the message.
 */
#include <stdlib.h>
#include <string.h>

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "message.h"
#include "text.h"
#include "utf8.h"

static void put_slack(Text *out, const DlMessage *message);
static void put_slack_text(Text *out, const char *text);
static void put_slack_plain(Text *out, const char *text);
static void put_slack_markup(Text *out, char *markup);
static char *mail_subject(const char *title);
static char *mail_text(const DlMessage *message);
static void put_mail_line(Text *out, const char *indent, const char *text);
static void put_signature(Text *out, const DlSecret *secret, const char *content);
static void put_base64(Text *out, const void *data, size_t length);

/* Returns the request's body, or the e-mail's text. */
char *
dl_message_body(const DlSection *destination, const DlMessage *message)
{
	Text		body = {0};

	if (destination->kind == DL_WEBHOOK)
		return utf8_repaired(message->payload);
	if (destination->kind == DL_EMAIL)
		return mail_text(message);
	put_slack(&body, message);
	return body.data;
}

/* Returns an e-mail's headers.  libcurl adds those of MIME. */
struct curl_slist *
dl_mail_headers(const DlSection *destination, const DlMessage *message, time_t now)
{
	struct curl_slist *headers = NULL;
	Text		to = {0};
	char		date[64];
	struct tm	tm;

	/* The program keeps the C locale, so the names of day and month are English. */
	strftime(date, sizeof(date), "Date: %a, %d %b %Y %H:%M:%S +0000", gmtime_r(&now, &tm));
	for (int i = 0; i < destination->to.count; i++)
		text_appendf(&to, "%s %s", i > 0 ? ",\r\n" : "To:", destination->to.items[i]);
	dl_add_line(&headers, text_copy(date));
	dl_add_line(&headers, text_format("From: %s", destination->from));
	dl_add_line(&headers, to.data);
	dl_add_line(&headers,
				text_format("Message-ID: <%s%s>", message->id, strchr(destination->from, '@')));
	dl_add_line(&headers, mail_subject(message->title));
	dl_add_line(&headers, text_copy("Auto-Submitted: auto-generated"));
	return headers;
}

/* Appends a header or a recipient to a list, and frees it. */
void
dl_add_line(struct curl_slist **list, char *line)
{
	*list = text_allocated(curl_slist_append(*list, line));
	free(line);
}

/* Returns the value of the header webhook-signature, with one signature for each secret. */
char *
dl_signatures(const DlSection *destination, const char *id, time_t now, const char *body)
{
	char	   *content = text_format("%s.%lld.%s", id, (long long) now, body);
	Text		header = {0};

	put_signature(&header, &destination->secret, content);
	if (destination->old_secret.length > 0)
	{
		text_append(&header, " ");
		put_signature(&header, &destination->old_secret, content);
	}
	free(content);
	return header.data;
}

/* "text" is what notifications show; the channel shows "blocks". */
static void
put_slack(Text *out, const DlMessage *message)
{
	const char *url = message->console_url;

	text_append(out, "{\"text\":");
	put_slack_text(out, message->title);
	text_append(out, ",\"mrkdwn\":false,\"unfurl_links\":false,\"blocks\":[{\"type\":\"section\",\"text\":");
	put_slack_plain(out, message->title);
	text_append(out, "}");

	for (int i = 0; i < message->line_count; i++)
	{
		const DlLine *line = &message->lines[i];

		text_append(out, ",{\"type\":\"section\",\"fields\":[");
		if (url != NULL)
			put_slack_markup(out, text_format("<%s/alerts/%s|Alert %s> %s",
											  url, line->alert_id, line->alert_id, line->heading));
		else
			put_slack_markup(out, text_format("*Alert %s* %s", line->alert_id, line->heading));
		text_append(out, ",");
		put_slack_plain(out, line->content);
		text_append(out, "]}");
	}

	text_append(out, ",{\"type\":\"context\",\"elements\":[");
	put_slack_plain(out, message->footer);
	if (url != NULL)
	{
		text_append(out, ",");
		put_slack_markup(out, text_format("<%s/|Open the queue>", url));
	}
	text_append(out, "]}]}");
}

/* Writes any text as a JSON string, with Slack's three control characters escaped. */
static void
put_slack_text(Text *out, const char *text)
{
	char	   *line = utf8_one_line(text);
	Text		escaped = {0};

	text_reserve(&escaped, 0);
	for (const char *p = line; *p != '\0'; p++)
	{
		if (*p == '&')
			text_append(&escaped, "&amp;");
		else if (*p == '<')
			text_append(&escaped, "&lt;");
		else if (*p == '>')
			text_append(&escaped, "&gt;");
		else
			text_append_bytes(&escaped, p, 1);
	}
	text_append_json(out, escaped.data);
	text_free(&escaped);
	free(line);
}

static void
put_slack_plain(Text *out, const char *text)
{
	text_append(out, "{\"type\":\"plain_text\",\"emoji\":false,\"text\":");
	put_slack_text(out, text);
	text_append(out, "}");
}

/* Writes a text object for markup that has no text of users, and frees the markup. */
static void
put_slack_markup(Text *out, char *markup)
{
	text_append(out, "{\"type\":\"mrkdwn\",\"verbatim\":true,\"text\":");
	text_append_json(out, markup);
	text_append(out, "}");
	free(markup);
}

/* Returns the header Subject.  It is encoded if it is not ASCII, or looks as if it were encoded. */
static char *
mail_subject(const char *title)
{
	const size_t word_bytes = 39;	/* keeps lines within 76 characters */
	char	   *line = utf8_one_line(title);
	char	   *subject = text_format("[risk_alert] %s", line);
	bool		is_simple = strstr(subject, "=?") == NULL;
	Text		out = {0};

	for (const char *p = subject; *p != '\0'; p++)
		is_simple = is_simple && (unsigned char) *p < 0x80;

	text_appendf(&out, "Subject: %s", is_simple ? subject : "");
	for (const char *p = subject; !is_simple && *p != '\0';)
	{
		size_t		length = strnlen(p, word_bytes);

		/* An encoded word must hold whole characters. */
		while (((unsigned char) p[length] & 0xC0) == 0x80)
			length--;
		text_append(&out, "=?UTF-8?B?");
		put_base64(&out, p, length);
		p += length;
		text_append(&out, *p != '\0' ? "?=\r\n " : "?=");
	}
	free(subject);
	free(line);
	return out.data;
}

static char *
mail_text(const DlMessage *message)
{
	Text		text = {0};

	put_mail_line(&text, "", message->title);
	for (int i = 0; i < message->line_count; i++)
	{
		const DlLine *line = &message->lines[i];

		text_appendf(&text, "\r\nAlert %s %s\r\n", line->alert_id, line->heading);
		put_mail_line(&text, "  ", line->content);
		if (message->console_url != NULL)
			text_appendf(&text, "  %s/alerts/%s\r\n", message->console_url, line->alert_id);
	}
	put_mail_line(&text, "\r\n", message->footer);
	if (message->console_url != NULL)
		text_appendf(&text, "The queue: %s/\r\n", message->console_url);
	return text.data;
}

static void
put_mail_line(Text *out, const char *indent, const char *text)
{
	char	   *line = utf8_one_line(text);

	text_appendf(out, "%s%s\r\n", indent, line);
	free(line);
}

static void
put_signature(Text *out, const DlSecret *secret, const char *content)
{
	unsigned char digest[EVP_MAX_MD_SIZE];
	unsigned int length = 0;

	text_allocated(HMAC(EVP_sha256(), secret->bytes, secret->length, (const unsigned char *) content, strlen(content),
						digest, &length));
	text_append(out, "v1,");
	put_base64(out, digest, length);
}

/* Writes base64 without line breaks. */
static void
put_base64(Text *out, const void *data, size_t length)
{
	text_reserve(out, (length + 2) / 3 * 4);
	out->length += EVP_EncodeBlock((unsigned char *) out->data + out->length, data, (int) length);
}
