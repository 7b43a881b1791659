/*
 * webhook.c
 *	  Answers the webhooks of Stripe and Adyen.
 *
 * A message is authenticated with the webhook's secrets, and then stored with its API key, by the
 * route "ingest".  That leaves out a known event, so a duplicate is acknowledged and counts once.
 *
 * Only the authorization request of Stripe Issuing is decided.  Stripe waits two seconds for the
 * answer, so there are two deadlines.  At the first, PostgreSQL cancels the statement, and nothing
 * is stored.  At the second, the payment is declined even if the database has not answered.  The
 * call runs in a thread of its own for that: connecting can block, and a connection that comes too
 * late for this request still serves the next one.
 */
#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include "api/body.h"
#include "api/pool.h"
#include "api/problem.h"
#include "api/webhook.h"

#define STATEMENT_DEADLINE_MS 1200
#define ANSWER_DEADLINE_MS 1500
#define TOLERANCE_SECONDS 300	/* as in Stripe's libraries */
#define AUTHORIZATION_REQUEST "issuing_authorization.request"
#define THIN_EVENT "v2.core.event"
#define VERSION_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789.-"
#define DEFAULT_VERSION "2024-06-20"
#define BASIC "Basic "

/* A call of "decide".  The last of its two threads frees it. */
typedef struct Authorization
{
	const Webhook *webhook;
	char	   *event;
	int64_t		deadline;		/* of the statement */
	Reply		reply;			/* belongs to the calling thread until "done" is posted */
	sem_t		done;
	atomic_int	users;
} Authorization;

static const Refusal no_webhook = {404, "42704", "there is no such webhook", NULL,
	"Define it in the file that the option --webhooks names."};
static const Refusal wrong_login = {401, "28000", "the request lacks the webhook's user name and password", NULL,
	"Set basic authentication in Adyen's Customer Area to the webhook's \"login\"."};
static const Refusal wrong_signature = {401, "28000", "the signature is missing or wrong", NULL,
	"Check the webhook's \"secret\", and that no proxy changes the body."};
static const Refusal stale_signature = {401, "28000", "the signature's time is more than 5 minutes off", NULL,
	"Check the clock of the API's server."};
static const Refusal not_object = {400, "22P02", "the body is not a JSON object within the API's limits"};
static const Refusal thin_event = {422, "0A000", "Stripe's thin events are not supported",
	"A thin event only names its object, so it has no amount or card to check.",
	"At Stripe, create the event destination with the payload style \"snapshot\"."};
static const Refusal not_one_item = {422, "22023", "the body must have one item in \"notificationItems\"", NULL,
	"Choose a standard webhook with the method JSON."};

static bool check_login(const Webhook *webhook, const char *header);
static const Refusal *check_stripe_signature(const WebhookRequest *request, const Text *data);
static void check_adyen_signature(const Webhook *webhook, const Text *data, Reply *reply);
static void compute_hmac(const Text *secret, const char *data, size_t length, unsigned char *digest);
static void store_event(const Webhook *webhook, const Text *data, Reply *reply);
static void answer_authorization(WebhookRequest *request, const Text *data, const Body *event, Reply *reply);
static void *call_decide(void *argument);
static void release_authorization(Authorization *authorization);
static void log_failure(const Webhook *webhook, const char *what, const char *sqlstate);
static char *copy_member(const Text *json, const char *name);
static const char *get_member(const Body *body, const char *name);

/* Find a request's webhook, and check what the headers allow.  Returns why it is refused, or NULL. */
const Refusal *
webhook_admit(WebhookRequest *request, struct MHD_Connection *connection, const char *name)
{
	request->arrived = serve_now_ms();
	request->webhook = webhook_file_find(name);
	request->signature = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Stripe-Signature");
	if (request->webhook == NULL)
		return &no_webhook;
	if (request->webhook->is_stripe)
		return request->signature != NULL ? NULL : &wrong_signature;
	return check_login(request->webhook, MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Authorization")) ?
		NULL : &wrong_login;
}

/* Answer an admitted request whose body has arrived */
void
webhook_answer(WebhookRequest *request, const Text *data, Reply *reply)
{
	const Webhook *webhook = request->webhook;
	const Refusal *refusal = webhook->is_stripe ? check_stripe_signature(request, data) : NULL;
	Body		event = {0};

	if (refusal != NULL)
		problem_reply(reply, refusal, NULL);
	else if (data->length == 0 || !body_parse(data->data, data->length, &event) ||
			 !json_is_object(event.json))
		problem_reply(reply, &not_object, NULL);
	else if (!webhook->is_stripe)
		check_adyen_signature(webhook, data, reply);
	else if (strcmp(get_member(&event, "object"), THIN_EVENT) == 0)
	{
		problem_reply(reply, &thin_event, NULL);
		log_line("webhook \"%s\" has refused a thin event. %s", webhook->name, thin_event.hint);
	}
	else if (strcmp(get_member(&event, "type"), AUTHORIZATION_REQUEST) == 0)
		answer_authorization(request, data, &event, reply);
	if (reply->status == 0)
		store_event(webhook, data, reply);
	body_free(&event);
}

/* Does the header Authorization have one of the logins?  Digests are compared, so that no length shows. */
static bool
check_login(const Webhook *webhook, const char *header)
{
	unsigned char received[SHA256_DIGEST_LENGTH];
	bool		found = false;

	if (header == NULL || strncasecmp(header, BASIC, strlen(BASIC)) != 0)
		return false;
	SHA256((const unsigned char *) header + strlen(BASIC), strlen(header) - strlen(BASIC), received);
	for (int i = 0; i < webhook->nlogins; i++)
	{
		size_t		length = strlen(webhook->logins[i]);
		unsigned char *encoded = text_allocated(malloc(2 * length + 4));
		unsigned char expected[SHA256_DIGEST_LENGTH];

		length = (size_t) EVP_EncodeBlock(encoded, (const unsigned char *) webhook->logins[i], (int) length);
		SHA256(encoded, length, expected);
		found |= CRYPTO_memcmp(received, expected, sizeof(expected)) == 0;
		free(encoded);
	}
	return found;
}

/*
 * Check a header "t=TIME,v1=HMAC,...", where "TIME.BODY" is signed.  While a secret is being
 * replaced, it has a v1 for each secret.  Returns why the request is refused, or NULL.
 */
static const Refusal *
check_stripe_signature(const WebhookRequest *request, const Text *data)
{
	char	   *header = text_format(",%s", request->signature);
	const char *stamp = strstr(header, ",t=");
	long long	signed_at = stamp != NULL ? strtoll(stamp + strlen(",t="), NULL, 10) : 0;
	long long	now = time(NULL);
	Text		message = {0};
	bool		found = false;

	text_appendf(&message, "%lld.", signed_at);
	if (data->length > 0)
		text_append_bytes(&message, data->data, data->length);
	for (int i = 0; i < request->webhook->nsecrets; i++)
	{
		unsigned char digest[SHA256_DIGEST_LENGTH];
		char		expected[2 * SHA256_DIGEST_LENGTH + 1];

		compute_hmac(&request->webhook->secrets[i], message.data, message.length, digest);
		for (size_t j = 0; j < sizeof(digest); j++)
			snprintf(expected + 2 * j, 3, "%02x", digest[j]);
		for (const char *item = header; (item = strstr(item, ",v1=")) != NULL;)
		{
			item += strlen(",v1=");
			found |= strcspn(item, ",") == 2 * sizeof(digest) && CRYPTO_memcmp(item, expected, 2 * sizeof(digest)) == 0;
		}
	}
	text_free(&message);
	free(header);
	if (!found)
		return &wrong_signature;
	return signed_at < now - TOLERANCE_SECONDS || signed_at > now + TOLERANCE_SECONDS ? &stale_signature : NULL;
}

/*
 * Give the reply a status unless the item's signature is right.  The database extracts the signed
 * fields, so that they are the ones that it will store.  The sender has passed check_login().
 */
static void
check_adyen_signature(const Webhook *webhook, const Text *data, Reply *reply)
{
	char	   *message;
	char	   *signature;
	bool		found = false;

	pool_call(routes_find("adyen_signature"), (const char *[]) {data->data}, webhook->key, reply);
	if (reply->status == MHD_HTTP_NOT_FOUND)
		problem_reply(reply, &not_one_item, NULL);
	if (reply->status != MHD_HTTP_OK)
		return;
	message = copy_member(&reply->body, "message");
	signature = copy_member(&reply->body, "signature");
	for (int i = 0; i < webhook->nsecrets; i++)
	{
		unsigned char digest[SHA256_DIGEST_LENGTH];
		unsigned char expected[2 * SHA256_DIGEST_LENGTH];
		size_t		length;

		compute_hmac(&webhook->secrets[i], message, strlen(message), digest);
		length = (size_t) EVP_EncodeBlock(expected, digest, sizeof(digest));
		found |= strlen(signature) == length && CRYPTO_memcmp(signature, expected, length) == 0;
	}
	free(message);
	free(signature);
	reply_free(reply);
	*reply = (Reply) {0};
	if (!found)
		problem_reply(reply, &wrong_signature, NULL);
}

/* Compute HMAC-SHA256, which fails only for lack of memory */
static void
compute_hmac(const Text *secret, const char *data, size_t length, unsigned char *digest)
{
	text_allocated(HMAC(EVP_sha256(), secret->data, (int) secret->length, (const unsigned char *) data, length,
						digest, NULL));
}

/* Store an event, and acknowledge it after the commit.  After any other reply, the provider sends it again. */
static void
store_event(const Webhook *webhook, const Text *data, Reply *reply)
{
	char	   *events = text_format("[%s]", data->data);

	pool_call(routes_find("ingest"), (const char *[]) {webhook->stream, events}, webhook->key, reply);
	free(events);
	if (reply->status != MHD_HTTP_OK)
	{
		char	   *sqlstate = copy_member(&reply->body, "sqlstate");

		log_failure(webhook, "could not store an event", sqlstate);
		free(sqlstate);
	}
	else if (!webhook->is_stripe)
	{
		text_free(&reply->body);
		text_append(&reply->body, "[accepted]");
		reply->content_type = "text/plain";
	}
}

/* Approve a request of Stripe Issuing if the stream does so in time, and decline it in every other case */
static void
answer_authorization(WebhookRequest *request, const Text *data, const Body *event, Reply *reply)
{
	Authorization *authorization = text_allocated(calloc(1, sizeof(Authorization)));
	struct timespec until = pool_time_after(request->arrived + ANSWER_DEADLINE_MS - serve_now_ms());
	const char *version = get_member(event, "api_version");
	pthread_t	thread;
	bool		answered = false;
	bool		decided;
	char	   *outcome;

	*authorization = (Authorization) {request->webhook, text_copy(data->data), request->arrived + STATEMENT_DEADLINE_MS,
		.users = 2};
	sem_init(&authorization->done, 0, 0);
	if (pthread_create(&thread, NULL, call_decide, authorization) != 0)
		authorization->users--;
	else
	{
		pthread_detach(thread);
		do
			answered = sem_clockwait(&authorization->done, CLOCK_MONOTONIC, &until) == 0;
		while (!answered && errno == EINTR);
	}
	decided = answered && authorization->reply.status == MHD_HTTP_OK;
	outcome = answered ? copy_member(&authorization->reply.body, decided ? "decision" : "sqlstate") :
		text_copy(problem_unavailable.sqlstate);
	release_authorization(authorization);
	if (!decided)
		log_failure(request->webhook, "has declined a payment without a decision", outcome);

	reply->status = MHD_HTTP_OK;
	text_appendf(&reply->body, "{\"approved\": %s, \"metadata\": {\"risk_alert\": ",
				 decided && strcmp(outcome, "approve") == 0 ? "true" : "false");
	text_append_json(&reply->body, decided ? outcome : "error");
	text_append(&reply->body, "}}");
	free(outcome);
	snprintf(request->version, sizeof(request->version), "%s",
			 *version != '\0' && version[strspn(version, VERSION_CHARACTERS)] == '\0' ? version : DEFAULT_VERSION);
}

/* The thread of an Authorization */
static void *
call_decide(void *argument)
{
	Authorization *authorization = argument;

	pool_call_until(routes_find("decide"), (const char *[]) {authorization->webhook->stream, authorization->event},
					authorization->webhook->key, &authorization->reply, authorization->deadline);
	sem_post(&authorization->done);
	release_authorization(authorization);
	return NULL;
}

/* Free an Authorization, unless the other thread still uses it */
static void
release_authorization(Authorization *authorization)
{
	if (--authorization->users > 0)
		return;
	sem_destroy(&authorization->done);
	reply_free(&authorization->reply);
	free(authorization->event);
	free(authorization);
}

/* Log a failure.  The error's message is left out, since it may quote the event. */
static void
log_failure(const Webhook *webhook, const char *what, const char *sqlstate)
{
	log_line("webhook \"%s\" %s: SQLSTATE %s", webhook->name, what, sqlstate);
}

/* Return a string member of a JSON object, or "".  The caller frees the result. */
static char *
copy_member(const Text *json, const char *name)
{
	Body		body = {json_loadb(json->data, json->length, JSON_DECODE_INT_AS_REAL, NULL)};
	char	   *value = text_copy(get_member(&body, name));

	body_free(&body);
	return value;
}

/* Return a string member of a parsed object, or "" */
static const char *
get_member(const Body *body, const char *name)
{
	const char *value = json_string_value(json_object_get(body->json, name));

	return value != NULL ? value : "";
}
