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

static void put_slack(FILE *out, const DlMessage *message);
static void put_slack_text(FILE *out, const char *text);
static void put_slack_plain(FILE *out, const char *text);
static void put_slack_markup(FILE *out, char *markup);
static void put_mail(FILE *out, const DlSection *destination, const DlMessage *message, time_t now);
static void put_subject(FILE *out, const char *title);
static char *mail_text(const DlMessage *message);
static void put_mail_line(FILE *out, const char *indent, const char *text);
static void put_signature(FILE *out, const DlSecret *secret, const char *content);

/* Returns the request's body, or the whole e-mail with its headers. */
char *
dl_message_body(const DlSection *destination, const DlMessage *message, time_t now)
{
	DlText		body;

	if (destination->kind == DL_WEBHOOK)
		return dl_valid_utf8(message->payload);
	if (destination->kind == DL_SLACK)
		put_slack(dl_text_begin(&body), message);
	else
		put_mail(dl_text_begin(&body), destination, message, now);
	return dl_text_end(&body);
}

/* Returns the value of the header webhook-signature, with one signature for each secret. */
char *
dl_signatures(const DlSection *destination, const char *id, time_t now, const char *body)
{
	char	   *content = dl_format("%s.%lld.%s", id, (long long) now, body);
	DlText		header;

	put_signature(dl_text_begin(&header), &destination->secret, content);
	if (destination->old_secret.length > 0)
	{
		fputc(' ', header.out);
		put_signature(header.out, &destination->old_secret, content);
	}
	free(content);
	return dl_text_end(&header);
}

/* "text" is what notifications show; the channel shows "blocks". */
static void
put_slack(FILE *out, const DlMessage *message)
{
	const char *url = message->console_url;

	fputs("{\"text\":", out);
	put_slack_text(out, message->title);
	fputs(",\"mrkdwn\":false,\"unfurl_links\":false,\"blocks\":[{\"type\":\"section\",\"text\":", out);
	put_slack_plain(out, message->title);
	fputc('}', out);

	for (int i = 0; i < message->line_count; i++)
	{
		const DlLine *line = &message->lines[i];

		fputs(",{\"type\":\"section\",\"fields\":[", out);
		if (url != NULL)
			put_slack_markup(out, dl_format("<%s/alerts/%s|Alert %s> %s",
											url, line->alert_id, line->alert_id, line->heading));
		else
			put_slack_markup(out, dl_format("*Alert %s* %s", line->alert_id, line->heading));
		fputc(',', out);
		put_slack_plain(out, line->content);
		fputs("]}", out);
	}

	fputs(",{\"type\":\"context\",\"elements\":[", out);
	put_slack_plain(out, message->footer);
	if (url != NULL)
	{
		fputc(',', out);
		put_slack_markup(out, dl_format("<%s/|Open the queue>", url));
	}
	fputs("]}]}", out);
}

/* Writes any text as a JSON string, with Slack's three control characters escaped. */
static void
put_slack_text(FILE *out, const char *text)
{
	char	   *line = dl_one_line(text);
	DlText		escaped;

	dl_text_begin(&escaped);
	for (const char *p = line; *p != '\0'; p++)
	{
		if (*p == '&')
			fputs("&amp;", escaped.out);
		else if (*p == '<')
			fputs("&lt;", escaped.out);
		else if (*p == '>')
			fputs("&gt;", escaped.out);
		else
			fputc(*p, escaped.out);
	}
	dl_put_json(out, dl_text_end(&escaped));
	free(escaped.data);
	free(line);
}

static void
put_slack_plain(FILE *out, const char *text)
{
	fputs("{\"type\":\"plain_text\",\"emoji\":false,\"text\":", out);
	put_slack_text(out, text);
	fputc('}', out);
}

/* Writes a text object for markup that has no text of users, and frees the markup. */
static void
put_slack_markup(FILE *out, char *markup)
{
	fputs("{\"type\":\"mrkdwn\",\"verbatim\":true,\"text\":", out);
	dl_put_json(out, markup);
	fputc('}', out);
	free(markup);
}

static void
put_mail(FILE *out, const DlSection *destination, const DlMessage *message, time_t now)
{
	const size_t line_bytes = 57;	/* 76 characters in base64 */
	char	   *text = mail_text(message);
	size_t		length = strlen(text);
	char		date[64];
	struct tm	tm;

	/* The program keeps the C locale, so the names of day and month are English. */
	strftime(date, sizeof(date), "%a, %d %b %Y %H:%M:%S +0000", gmtime_r(&now, &tm));
	fprintf(out, "Date: %s\r\nFrom: %s\r\nTo: ", date, destination->from);
	for (int i = 0; i < destination->to.count; i++)
		fprintf(out, "%s%s", i > 0 ? ",\r\n " : "", destination->to.items[i]);
	fprintf(out, "\r\nMessage-ID: <%s%s>\r\n", message->id, strchr(destination->from, '@'));
	put_subject(out, message->title);
	fputs("Auto-Submitted: auto-generated\r\n"
		  "MIME-Version: 1.0\r\n"
		  "Content-Type: text/plain; charset=utf-8\r\n"
		  "Content-Transfer-Encoding: base64\r\n\r\n", out);

	for (size_t done = 0; done < length; done += line_bytes)
	{
		dl_put_base64(out, text + done, length - done < line_bytes ? length - done : line_bytes);
		fputs("\r\n", out);
	}
	free(text);
}

/* Writes the header Subject.  It is encoded if it is not ASCII, or if a reader would take a part of it as encoded. */
static void
put_subject(FILE *out, const char *title)
{
	const size_t word_bytes = 39;	/* keeps lines within 76 characters */
	char	   *line = dl_one_line(title);
	char	   *subject = dl_format("[risk_alert] %s", line);
	bool		is_simple = strstr(subject, "=?") == NULL;

	for (const char *p = subject; *p != '\0'; p++)
		is_simple = is_simple && (unsigned char) *p < 0x80;

	fputs("Subject:", out);
	if (is_simple)
		fprintf(out, " %s\r\n", subject);
	for (const char *p = subject; !is_simple && *p != '\0';)
	{
		size_t		length = strnlen(p, word_bytes);

		/* An encoded word must hold whole characters. */
		while (((unsigned char) p[length] & 0xC0) == 0x80)
			length--;
		fputs(" =?UTF-8?B?", out);
		dl_put_base64(out, p, length);
		fputs("?=\r\n", out);
		p += length;
	}
	free(subject);
	free(line);
}

static char *
mail_text(const DlMessage *message)
{
	DlText		text;
	FILE	   *out = dl_text_begin(&text);

	put_mail_line(out, "", message->title);
	for (int i = 0; i < message->line_count; i++)
	{
		const DlLine *line = &message->lines[i];

		fprintf(out, "\r\nAlert %s %s\r\n", line->alert_id, line->heading);
		put_mail_line(out, "  ", line->content);
		if (message->console_url != NULL)
			fprintf(out, "  %s/alerts/%s\r\n", message->console_url, line->alert_id);
	}
	put_mail_line(out, "\r\n", message->footer);
	if (message->console_url != NULL)
		fprintf(out, "The queue: %s/\r\n", message->console_url);
	return dl_text_end(&text);
}

static void
put_mail_line(FILE *out, const char *indent, const char *text)
{
	char	   *line = dl_one_line(text);

	fprintf(out, "%s%s\r\n", indent, line);
	free(line);
}

static void
put_signature(FILE *out, const DlSecret *secret, const char *content)
{
	unsigned char digest[EVP_MAX_MD_SIZE];
	unsigned int length = 0;

	dl_allocated(HMAC(EVP_sha256(), secret->bytes, secret->length, (const unsigned char *) content, strlen(content),
					  digest, &length));
	fputs("v1,", out);
	dl_put_base64(out, digest, length);
}
