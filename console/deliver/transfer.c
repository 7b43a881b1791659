/*
 * transfer.c
 *	  One attempt to hand a message to its receiver, by HTTP or SMTP.
 *
 * Errors go to the log and into the database, where monitoring roles read them.  So they are made only of status
 * codes and of fixed texts.  libcurl's detailed messages name the host, and a receiver's answer can quote anything.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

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
static void prepare_mail(DlTransfer *transfer);
static void add_to_list(DlTransfer *transfer, char *item);
static size_t read_mail(char *buffer, size_t size, size_t count, void *argument);
static size_t discard_answer(char *data, size_t size, size_t count, void *argument);
static DlOutcome http_outcome(long status);
static const char *explain_failure(const DlTransfer *transfer, CURLcode code);

/* Builds and signs the message.  If transfer->setup is CURLE_OK afterwards, the caller runs transfer->curl. */
void
dl_transfer_begin(DlTransfer *transfer, const DlSection *destination, const DlMessage *message)
{
	time_t		now = time(NULL);

	*transfer = (DlTransfer) {
		.destination = destination,
		.curl = text_allocated(curl_easy_init()),
		.body = dl_message_body(destination, message, now)
	};
	SET_OPTION(transfer, CURLOPT_URL, destination->url);
	SET_OPTION(transfer, CURLOPT_NOSIGNAL, 1L);
	SET_OPTION(transfer, CURLOPT_TIMEOUT, (long) destination->timeout);
	SET_OPTION(transfer, CURLOPT_WRITEFUNCTION, discard_answer);
	SET_OPTION(transfer, CURLOPT_WRITEDATA, transfer);
	if (destination->is_loopback)
		SET_OPTION(transfer, CURLOPT_NOPROXY, "*");
	if (destination->ca_file != NULL)
	{
		SET_OPTION(transfer, CURLOPT_CAINFO, destination->ca_file);
		/* Trust no other authority.  A libcurl without such a directory refuses the option. */
		(void) curl_easy_setopt(transfer->curl, CURLOPT_CAPATH, (char *) NULL);
	}

	if (destination->kind == DL_EMAIL)
		prepare_mail(transfer);
	else
		prepare_request(transfer, message->id, now);
}

/* Judges a transfer that has ended with the given code.  An HTTP status counts even if the rest of the answer fails. */
DlResult
dl_transfer_result(const DlTransfer *transfer, CURLcode code)
{
	DlResult	result = {.outcome = DL_UNAVAILABLE};
	bool		is_mail = transfer->destination->kind == DL_EMAIL;
	long		status = 0;
	curl_off_t	retry_after = 0;

	curl_easy_getinfo(transfer->curl, CURLINFO_RESPONSE_CODE, &status);
	if (!is_mail && status >= 200)
	{
		curl_easy_getinfo(transfer->curl, CURLINFO_RETRY_AFTER, &retry_after);
		result.outcome = http_outcome(status);
		result.retry_after = retry_after;
		snprintf(result.error, sizeof(result.error), "HTTP %ld%s", status,
				 status / 100 == 3 ? " (redirects are not followed)" : "");
	}
	else if (is_mail && code == CURLE_OK)
		result.outcome = DL_DELIVERED;
	else if (is_mail && status >= 400 && code != CURLE_USE_SSL_FAILED)
	{
		result.outcome = DL_REFUSED;
		snprintf(result.error, sizeof(result.error), "SMTP %ld%s", status,
				 code == CURLE_LOGIN_DENIED ? " (user or password is wrong)" : "");
	}
	else
		snprintf(result.error, sizeof(result.error), "%s", explain_failure(transfer, code));
	return result;
}

void
dl_transfer_end(DlTransfer *transfer)
{
	curl_easy_cleanup(transfer->curl);
	curl_slist_free_all(transfer->list);
	free(transfer->body);
	*transfer = (DlTransfer) {0};
}

/* A POST to Slack, or with the headers of Standard Webhooks.  libcurl follows no redirect unless it is told to. */
static void
prepare_request(DlTransfer *transfer, const char *id, time_t now)
{
	const DlSection *destination = transfer->destination;

	add_to_list(transfer, text_copy("Content-Type: application/json"));
	add_to_list(transfer, text_copy("Expect:"));
	if (destination->kind == DL_WEBHOOK)
	{
		char	   *signatures = dl_signatures(destination, id, now, transfer->body);

		add_to_list(transfer, text_format("webhook-id: %s", id));
		add_to_list(transfer, text_format("webhook-timestamp: %lld", (long long) now));
		add_to_list(transfer, text_format("webhook-signature: %s", signatures));
		free(signatures);
	}
	if (destination->authorization != NULL)
		add_to_list(transfer, text_format("Authorization: %s", destination->authorization));

	SET_OPTION(transfer, CURLOPT_HTTPHEADER, transfer->list);
	SET_OPTION(transfer, CURLOPT_USERAGENT, "risk-alert-console");
	SET_OPTION(transfer, CURLOPT_POSTFIELDS, transfer->body);
}

/*
 * Sets the options for e-mail.  smtp:// requires STARTTLS, except with allow_unencrypted, or on the loopback address
 * without ca_file.  It is never merely tried, since anybody on the way could then turn it off.
 */
static void
prepare_mail(DlTransfer *transfer)
{
	const DlSection *destination = transfer->destination;
	bool		may_be_plain = destination->allow_unencrypted ||
		(destination->is_loopback && destination->ca_file == NULL);

	for (int i = 0; i < destination->to.count; i++)
		add_to_list(transfer, text_format("<%s>", destination->to.items[i]));
	SET_OPTION(transfer, CURLOPT_MAIL_RCPT, transfer->list);
	SET_OPTION(transfer, CURLOPT_MAIL_FROM, destination->from);
	SET_OPTION(transfer, CURLOPT_USE_SSL, (long) (may_be_plain ? CURLUSESSL_NONE : CURLUSESSL_ALL));
	SET_OPTION(transfer, CURLOPT_SERVER_RESPONSE_TIMEOUT, (long) destination->timeout);
	if (destination->user != NULL)
	{
		SET_OPTION(transfer, CURLOPT_USERNAME, destination->user);
		SET_OPTION(transfer, CURLOPT_PASSWORD, destination->password);
	}
	SET_OPTION(transfer, CURLOPT_UPLOAD, 1L);
	SET_OPTION(transfer, CURLOPT_READFUNCTION, read_mail);
	SET_OPTION(transfer, CURLOPT_READDATA, transfer);

	/* Servers drop idle connections, and minutes pass between two e-mails. */
	SET_OPTION(transfer, CURLOPT_FORBID_REUSE, 1L);
}

/* Appends a header or a recipient, and frees it. */
static void
add_to_list(DlTransfer *transfer, char *item)
{
	transfer->list = text_allocated(curl_slist_append(transfer->list, item));
	free(item);
}

static size_t
read_mail(char *buffer, size_t size, size_t count, void *argument)
{
	DlTransfer *transfer = argument;
	size_t		length = strnlen(transfer->body + transfer->sent, size * count);

	memcpy(buffer, transfer->body + transfer->sent, length);
	transfer->sent += length;
	return length;
}

static size_t
discard_answer(char *data, size_t size, size_t count, void *argument)
{
	DlTransfer *transfer = argument;

	(void) data;
	transfer->received += size * count;
	return transfer->received <= MAX_ANSWER ? size * count : 0;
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

/* Says why there was no answer, in the operator's terms for the usual causes. */
static const char *
explain_failure(const DlTransfer *transfer, CURLcode code)
{
	long		os_error = 0;

	switch (code)
	{
		case CURLE_COULDNT_CONNECT:
			curl_easy_getinfo(transfer->curl, CURLINFO_OS_ERRNO, &os_error);
			return os_error == ECONNREFUSED ? "connection refused" : "could not connect";
		case CURLE_COULDNT_RESOLVE_HOST:
			return "could not resolve the host name";
		case CURLE_OPERATION_TIMEDOUT:
			return "no answer within the timeout";
		case CURLE_PEER_FAILED_VERIFICATION:
			return "the certificate is expired, for another host, or from an unknown authority (see ca_file)";
		case CURLE_USE_SSL_FAILED:
			return "the mail server does not offer STARTTLS (see allow_unencrypted)";
		default:
			return curl_easy_strerror(code);
	}
}
