/*
 * transfer.c
 *	  One attempt to hand a message to its receiver, by HTTP or SMTP.
 *
 * Errors go to the log and into the database, where monitoring roles read them.  So they are made only of status
 * codes, Slack's error codes, recipients and fixed texts.  libcurl's detailed messages name the host, and a receiver's
 * answer can quote anything.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "smtp.h"
#include "text.h"
#include "transfer.h"

/* An answer is read so that its connection can be used again, but only up to this size. */
#define MAX_ANSWER	65536

/* Sets an option, unless an earlier one has failed. */
#define SET_OPTION(transfer, option, value) \
	do { \
		if ((transfer)->setup == CURLE_OK) \
			(transfer)->setup = curl_easy_setopt((transfer)->curl, option, value); \
	} while (0)

static void prepare_request(DlTransfer *transfer, const char *id, time_t now);
static void prepare_mail(DlTransfer *transfer, const DlMessage *message, time_t now);
static size_t read_answer(char *data, size_t size, size_t count, void *argument);
static int	read_trace(CURL *curl, curl_infotype type, char *data, size_t size, void *argument);
static void judge_status(const DlTransfer *transfer, long status, DlResult *result);
static DlOutcome http_outcome(long status);
static const char *http_permanence(long status);
static const char *explain_failure(const DlTransfer *transfer, CURLcode code);

/* Builds and signs the message.  If transfer->setup is CURLE_OK afterwards, the caller runs transfer->curl. */
void
dl_transfer_begin(DlTransfer *transfer, const DlSection *destination, const DlMessage *message)
{
	time_t		now = time(NULL);

	*transfer = (DlTransfer) {
		.destination = destination,
		.curl = text_allocated(curl_easy_init()),
		.body = dl_message_body(destination, message)
	};
	SET_OPTION(transfer, CURLOPT_NOSIGNAL, 1L);
	SET_OPTION(transfer, CURLOPT_TIMEOUT, (long) destination->timeout);
	SET_OPTION(transfer, CURLOPT_WRITEFUNCTION, read_answer);
	SET_OPTION(transfer, CURLOPT_WRITEDATA, transfer);
	SET_OPTION(transfer, CURLOPT_DEBUGFUNCTION, read_trace);
	SET_OPTION(transfer, CURLOPT_DEBUGDATA, transfer);
	SET_OPTION(transfer, CURLOPT_VERBOSE, 1L);
	if (destination->is_loopback)
		SET_OPTION(transfer, CURLOPT_NOPROXY, "*");
	if (destination->ca_file != NULL)
	{
		SET_OPTION(transfer, CURLOPT_CAINFO, destination->ca_file);
		/* Trust no other authority.  A libcurl without such a directory refuses the option. */
		(void) curl_easy_setopt(transfer->curl, CURLOPT_CAPATH, (char *) NULL);
	}

	if (destination->kind == DL_EMAIL)
		prepare_mail(transfer, message, now);
	else
		prepare_request(transfer, message->id, now);
}

/* Whether all recipients of an e-mail have it already, because the others were removed from the file. */
bool
dl_transfer_is_needless(const DlTransfer *transfer)
{
	return transfer->smtp != NULL && transfer->recipients == NULL;
}

/* Judges a transfer that has ended with the given code.  An HTTP status counts even if the rest of the answer fails. */
DlResult
dl_transfer_result(const DlTransfer *transfer, CURLcode code)
{
	DlResult	result = {.outcome = DL_UNAVAILABLE};
	long		status = 0;
	long		tunnel_status = 0;

	curl_easy_getinfo(transfer->curl, CURLINFO_RESPONSE_CODE, &status);
	curl_easy_getinfo(transfer->curl, CURLINFO_HTTP_CONNECTCODE, &tunnel_status);
	if (tunnel_status < 300 && transfer->smtp == NULL && status == 407)
		tunnel_status = status;

	if (tunnel_status >= 300)
		snprintf(result.error, sizeof(result.error), "proxy: HTTP %ld (%s)%s", tunnel_status,
				 http_permanence(tunnel_status), tunnel_status == 407 ? "; user or password is missing or wrong" : "");
	else if (transfer->smtp == NULL && status >= 200)
		judge_status(transfer, status, &result);
	else if (transfer->smtp == NULL || !dl_smtp_result(transfer->smtp, code, &result))
		snprintf(result.error, sizeof(result.error), "%s", explain_failure(transfer, code));
	return result;
}

void
dl_transfer_end(DlTransfer *transfer)
{
	curl_easy_cleanup(transfer->curl);
	curl_mime_free(transfer->mime);
	curl_slist_free_all(transfer->headers);
	curl_slist_free_all(transfer->recipients);
	free(transfer->body);
	free(transfer->smtp);
	*transfer = (DlTransfer) {0};
}

/* A POST to Slack, or with the headers of Standard Webhooks.  libcurl follows no redirect unless it is told to. */
static void
prepare_request(DlTransfer *transfer, const char *id, time_t now)
{
	const DlSection *destination = transfer->destination;

	dl_add_line(&transfer->headers, text_copy("Content-Type: application/json"));
	dl_add_line(&transfer->headers, text_copy("Expect:"));
	if (destination->kind == DL_WEBHOOK)
	{
		char	   *signatures = dl_signatures(destination, id, now, transfer->body);

		dl_add_line(&transfer->headers, text_format("webhook-id: %s", id));
		dl_add_line(&transfer->headers, text_format("webhook-timestamp: %lld", (long long) now));
		dl_add_line(&transfer->headers, text_format("webhook-signature: %s", signatures));
		free(signatures);
	}
	if (destination->authorization != NULL)
		dl_add_line(&transfer->headers,
					text_format("Authorization: %s", destination->authorization));

	SET_OPTION(transfer, CURLOPT_URL, destination->url);
	SET_OPTION(transfer, CURLOPT_HTTPHEADER, transfer->headers);
	SET_OPTION(transfer, CURLOPT_USERAGENT, "risk-alert-console");
	SET_OPTION(transfer, CURLOPT_POSTFIELDS, transfer->body);
}

/*
 * Sets the options for e-mail.  smtp:// requires STARTTLS, except with allow_unencrypted, or on the loopback address
 * without ca_file.  It is never merely tried, since anybody on the way could then turn it off.
 */
static void
prepare_mail(DlTransfer *transfer, const DlMessage *message, time_t now)
{
	const DlSection *destination = transfer->destination;
	bool		may_be_plain = destination->allow_unencrypted ||
		(destination->is_loopback && destination->ca_file == NULL);
	char	   *url = dl_smtp_url(destination);
	curl_mimepart *part;

	SET_OPTION(transfer, CURLOPT_URL, url);
	curl_free(url);
	transfer->smtp = dl_smtp_begin(destination, message->reached);
	for (int i = 0; i < destination->to.count; i++)
		if (!dl_smtp_is_reached(transfer->smtp, i))
			dl_add_line(&transfer->recipients, text_format("<%s>", destination->to.items[i]));
	SET_OPTION(transfer, CURLOPT_MAIL_RCPT, transfer->recipients);
	SET_OPTION(transfer, CURLOPT_MAIL_RCPT_ALLLOWFAILS, 1L);
	SET_OPTION(transfer, CURLOPT_MAIL_FROM, destination->from);
	SET_OPTION(transfer, CURLOPT_USE_SSL, (long) (may_be_plain ? CURLUSESSL_NONE : CURLUSESSL_ALL));
	SET_OPTION(transfer, CURLOPT_SERVER_RESPONSE_TIMEOUT, (long) destination->timeout);
	if (destination->user != NULL)
	{
		SET_OPTION(transfer, CURLOPT_USERNAME, destination->user);
		SET_OPTION(transfer, CURLOPT_PASSWORD, destination->password);

		/* Only methods that use the password.  libcurl would prefer GSSAPI, and fail for lack of a ticket. */
		SET_OPTION(transfer, CURLOPT_LOGIN_OPTIONS, "AUTH=PLAIN;AUTH=LOGIN;AUTH=CRAM-MD5;AUTH=DIGEST-MD5;AUTH=NTLM");
	}

	transfer->headers = dl_mail_headers(destination, message, now);
	transfer->mime = text_allocated(curl_mime_init(transfer->curl));
	part = text_allocated(curl_mime_addpart(transfer->mime));
	if (curl_mime_data(part, transfer->body, CURL_ZERO_TERMINATED) != CURLE_OK ||
		curl_mime_type(part, "text/plain; charset=utf-8") != CURLE_OK ||
		curl_mime_encoder(part, "base64") != CURLE_OK)
		transfer->setup = CURLE_OUT_OF_MEMORY;
	SET_OPTION(transfer, CURLOPT_HTTPHEADER, transfer->headers);
	SET_OPTION(transfer, CURLOPT_MIMEPOST, transfer->mime);

	/* Servers drop idle connections, and minutes pass between two e-mails. */
	SET_OPTION(transfer, CURLOPT_FORBID_REUSE, 1L);
}

/* Keeps the beginning of the answer's body, and discards the rest. */
static size_t
read_answer(char *data, size_t size, size_t count, void *argument)
{
	DlTransfer *transfer = argument;

	for (size_t i = 0; i < size * count && transfer->received + i < sizeof(transfer->answer) - 1; i++)
		transfer->answer[transfer->received + i] = data[i];
	transfer->received += size * count;
	return transfer->received <= MAX_ANSWER ? size * count : 0;
}

/* Reads libcurl's trace.  Before version 8.7, nothing else tells whether it has chosen a proxy. */
static int
read_trace(CURL *curl, curl_infotype type, char *data, size_t size, void *argument)
{
	DlTransfer *transfer = argument;
	char		line[40] = "";

	memcpy(line, data, size < sizeof(line) ? size : sizeof(line) - 1);
	if (type == CURLINFO_TEXT && strstr(line, "Uses proxy env variable") != NULL && strcasestr(line, "no_proxy") == NULL)
		transfer->uses_proxy = true;
	if (transfer->smtp != NULL)
		dl_smtp_trace(transfer->smtp, curl, type, line);
	return 0;
}

/* Fills the result from an HTTP status.  Slack's whole answer is an error code, such as channel_is_archived. */
static void
judge_status(const DlTransfer *transfer, long status, DlResult *result)
{
	const char *answer = transfer->answer;
	size_t		length = strspn(answer, "abcdefghijklmnopqrstuvwxyz_");
	bool		is_code = transfer->destination->kind == DL_SLACK && length > 0 &&
		length + strspn(answer + length, "\r\n") == transfer->received;
	curl_off_t	retry_after = 0;

	curl_easy_getinfo(transfer->curl, CURLINFO_RETRY_AFTER, &retry_after);
	result->outcome = http_outcome(status);
	result->retry_after = retry_after;
	if (result->outcome != DL_DELIVERED)
		snprintf(result->error, sizeof(result->error), "HTTP %ld%s%.*s (%s)%s", status, is_code ? " " : "",
				 is_code ? (int) length : 0, answer, http_permanence(status),
				 status / 100 == 3 ? "; redirects are not followed" : "");
}

/* 429, 502, 503 and 504 are about the receiver as a whole.  Any other failure may be due to the one message. */
static DlOutcome
http_outcome(long status)
{
	if (status / 100 == 2)
		return DL_DELIVERED;
	if (status == 410)
		return DL_GONE;
	return status == 429 || (status >= 502 && status <= 504) ? DL_UNAVAILABLE : DL_REFUSED;
}

/* Says whether a failure may end by itself. */
static const char *
http_permanence(long status)
{
	return status >= 500 || status == 408 || status == 425 || status == 429 ? "temporary" : "permanent";
}

/* Says why there was no answer, in the operator's terms for the usual causes. */
static const char *
explain_failure(const DlTransfer *transfer, CURLcode code)
{
	long		os_error = 0;

	switch (code)
	{
		case CURLE_COULDNT_RESOLVE_PROXY:
			return "proxy: could not resolve the host name";
		case CURLE_COULDNT_CONNECT:
			if (transfer->uses_proxy)
				return "proxy: could not connect";
			curl_easy_getinfo(transfer->curl, CURLINFO_OS_ERRNO, &os_error);
			return os_error == ECONNREFUSED ? "connection refused" : "could not connect";
		case CURLE_COULDNT_RESOLVE_HOST:
			return "could not resolve the host name";
		case CURLE_OPERATION_TIMEDOUT:
			return transfer->uses_proxy ? "no answer through the proxy within the timeout" :
				"no answer within the timeout";
		case CURLE_PEER_FAILED_VERIFICATION:
			return "the certificate is expired, for another host, or from an unknown authority (see ca_file)";
		case CURLE_USE_SSL_FAILED:
			return "the mail server does not offer STARTTLS (see allow_unencrypted)";
		default:
			return curl_easy_strerror(code);
	}
}
