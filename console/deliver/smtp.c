/*
 * smtp.c
 *	  What a mail server has answered to each command, and what follows from it.
 *
 * libcurl tells only the last reply, so the dialogue is read from its trace.  Of a reply, only the codes are kept.
 *
 * A message goes to all recipients that the server accepts.  If it refuses one for the time being, the delivery stays
 * pending, and the outbox remembers who was reached, so that the retry goes only to the others.
 */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "smtp.h"
#include "text.h"

/* The wait for the confirmation of a message, in timeouts and in seconds.  RFC 5321 asks for ten minutes. */
#define CONFIRMATION_TIMEOUTS	40
#define MAX_CONFIRMATION_WAIT	600

/* The reply to DATA */
#define SEND_THE_MESSAGE		354

typedef enum Step
{
	STEP_CONNECT,
	STEP_EHLO,
	STEP_STARTTLS,
	STEP_LOGIN,
	STEP_SENDER,
	STEP_RECIPIENT,
	STEP_MESSAGE,
	STEP_QUIT
} Step;

/* The command with which each step begins, and its name in errors */
static const struct
{
	const char *command;
	const char *name;
}			steps[] = {
	{"", "connection"}, {"EHLO ", "greeting"}, {"STARTTLS\r", "STARTTLS"}, {"AUTH ", "login"},
	{"MAIL FROM:", "sender"}, {"RCPT TO:", "recipient"}, {"DATA\r", "message"}, {"QUIT\r", ""}
};

typedef struct Reply
{
	int			code;			/* 0: none yet */
	char		status[12];		/* a blank and the enhanced status code, such as 5.1.1; or empty */
} Reply;

typedef struct Recipient
{
	bool		is_reached;		/* by an earlier attempt, so this one leaves it out */
	Reply		reply;
} Recipient;

struct DlSmtp
{
	const DlSection *destination;
	bool		has_quit;
	Step		step;			/* the last one before QUIT */
	Reply		reply;			/* to the last command of that step */
	int			current;		/* the recipient of the last RCPT TO */
	Recipient	recipients[];	/* in the order of destination->to */
};

static void note_command(DlSmtp *smtp, CURL *curl, const char *line);
static void note_reply(DlSmtp *smtp, CURL *curl, const char *line);
static void set_timeout(CURL *curl, long seconds);
static void judge_recipients(const DlSmtp *smtp, bool is_sent, DlResult *result);
static void put_reply(Text *out, const Reply *reply);

/* "reached" is DlResult.reached of an earlier attempt, or NULL.  The caller frees the result. */
DlSmtp *
dl_smtp_begin(const DlSection *destination, const char *reached)
{
	DlSmtp	   *smtp = text_allocated(calloc(1, sizeof(DlSmtp) + (size_t) destination->to.count * sizeof(Recipient)));

	smtp->destination = destination;
	smtp->current = -1;
	for (int i = 0; reached != NULL && i < destination->to.count; i++)
	{
		char	   *address = text_format("<%s>", destination->to.items[i]);

		smtp->recipients[i].is_reached = strstr(reached, address) != NULL;
		free(address);
	}
	return smtp;
}

/* Whether an earlier attempt has reached this item of the setting "to". */
bool
dl_smtp_is_reached(const DlSmtp *smtp, int recipient)
{
	return smtp->recipients[recipient].is_reached;
}

/*
 * Returns the destination's url with a path, which libcurl uses as the name in EHLO.  Its own default is the host's
 * name without the domain, which strict servers refuse.  The caller frees the result with curl_free().
 */
char *
dl_smtp_url(const DlSection *destination)
{
	CURLU	   *parts = text_allocated(curl_url());
	char		host[256] = "";
	const char *name = host;
	char	   *path = NULL;
	char	   *url = NULL;

	if (gethostname(host, sizeof(host) - 1) != 0 || strchr(host, '.') == NULL || strncmp(host, "localhost.", 10) == 0)
		name = strrchr(destination->from, '@') + 1;
	if (strchr(name, '.') == NULL)
		name = "[127.0.0.1]";

	/* dl_check_url() has parsed the url, so these fail only for lack of memory. */
	curl_url_set(parts, CURLUPART_URL, destination->url, 0);
	curl_url_get(parts, CURLUPART_PATH, &path, 0);
	if (path == NULL || strcmp(path, "/") == 0)
		curl_url_set(parts, CURLUPART_PATH, name, CURLU_URLENCODE);
	curl_url_get(parts, CURLUPART_URL, &url, 0);
	curl_free(path);
	curl_url_cleanup(parts);
	return text_allocated(url);
}

/* Takes the beginning of a line of libcurl's trace. */
void
dl_smtp_trace(DlSmtp *smtp, CURL *curl, curl_infotype type, const char *line)
{
	if (type == CURLINFO_HEADER_OUT)
		note_command(smtp, curl, line);
	else if (type == CURLINFO_HEADER_IN && !smtp->has_quit)
		note_reply(smtp, curl, line);
}

/* Fills the result and returns true, unless the transfer has failed for another reason than the server's replies. */
bool
dl_smtp_result(const DlSmtp *smtp, CURLcode code, DlResult *result)
{
	Text		error = {0};

	if (code == CURLE_OK || (smtp->step == STEP_RECIPIENT && smtp->reply.code >= 400))
	{
		judge_recipients(smtp, code == CURLE_OK, result);
		return true;
	}
	if (smtp->reply.code >= 400)
	{
		result->outcome = smtp->reply.code >= 500 ? DL_REFUSED : DL_UNAVAILABLE;
		text_appendf(&error, "%s: ", steps[smtp->step].name);
		put_reply(&error, &smtp->reply);
		if (smtp->reply.code == 535)
			text_append(&error, "; user or password is wrong");
	}
	else if (code == CURLE_LOGIN_DENIED)
		text_append(&error, "the mail server offers no login with a password");
	else if (code == CURLE_OPERATION_TIMEDOUT && smtp->reply.code == SEND_THE_MESSAGE)
		text_append(&error, "the mail server has not confirmed the message");
	else
		return false;
	snprintf(result->error, sizeof(result->error), "%s", error.data);
	text_free(&error);
	return true;
}

/* Records which step a command begins. */
static void
note_command(DlSmtp *smtp, CURL *curl, const char *line)
{
	Step		step = STEP_QUIT;

	while (strncmp(line, steps[step].command, strlen(steps[step].command)) != 0)
		step--;
	if (step == STEP_QUIT)
	{
		smtp->has_quit = true;
		set_timeout(curl, smtp->destination->timeout);
		return;
	}

	/* Other lines, such as those of a login, continue the step. */
	smtp->reply = (Reply) {0};
	if (step != STEP_CONNECT)
		smtp->step = step;
	if (step == STEP_RECIPIENT)
		while (++smtp->current < smtp->destination->to.count && smtp->recipients[smtp->current].is_reached)
			continue;
}

/*
 * Keeps the codes of a line such as "550 5.1.1 no such user".
 *
 * A server may scan a message for minutes before it confirms it, and giving up then would send a duplicate.  libcurl
 * has no time limit for that reply alone, but reads its limits again before each wait.  So they are raised when the
 * server asks for the message, until QUIT.
 */
static void
note_reply(DlSmtp *smtp, CURL *curl, const char *line)
{
	long		timeout = smtp->destination->timeout;
	long		wait = CONFIRMATION_TIMEOUTS * timeout;
	size_t		length;

	if (strspn(line, "0123456789") != 3 || line[3] == '\0' || line[3] == '-')
		return;
	smtp->reply = (Reply) {.code = (int) strtol(line, NULL, 10)};
	length = strspn(line + 4, "0123456789.");
	if (line[4] == line[0] && line[5] == '.' && length <= 9)
		snprintf(smtp->reply.status, sizeof(smtp->reply.status), " %.*s", (int) length, line + 4);
	if (smtp->step == STEP_RECIPIENT && smtp->current < smtp->destination->to.count)
		smtp->recipients[smtp->current].reply = smtp->reply;
	if (smtp->reply.code == SEND_THE_MESSAGE)
		set_timeout(curl, timeout + (wait < MAX_CONFIRMATION_WAIT ? wait : MAX_CONFIRMATION_WAIT));
}

/* Sets the time limits of the whole transfer and of each reply. */
static void
set_timeout(CURL *curl, long seconds)
{
	curl_easy_setopt(curl, CURLOPT_TIMEOUT, seconds);
	curl_easy_setopt(curl, CURLOPT_SERVER_RESPONSE_TIMEOUT, seconds);
}

/* Names the refused recipients.  The message is delivered if somebody has it, and all others are refused for good. */
static void
judge_recipients(const DlSmtp *smtp, bool is_sent, DlResult *result)
{
	const DlList *to = &smtp->destination->to;
	Text		reached = {0};
	Text		error = {0};
	bool		is_owed = false;

	for (int i = 0; i < to->count; i++)
	{
		const Reply *reply = &smtp->recipients[i].reply;

		if (smtp->recipients[i].is_reached || (is_sent && reply->code < 300))
			text_appendf(&reached, "<%s>", to->items[i]);
		else
			is_owed |= reply->code < 500;
		if (reply->code >= 300)
		{
			text_appendf(&error, "%srecipient %s: ", error.length > 0 ? "; " : "", to->items[i]);
			put_reply(&error, reply);
		}
	}
	if (error.length > 0)
		snprintf(result->error, sizeof(result->error), "%s%s", error.data,
				 reached.length > 0 && (is_sent || !is_owed) ? "; the others have the message" : "");
	result->outcome = is_owed ? DL_UNAVAILABLE : reached.length > 0 ? DL_DELIVERED : DL_REFUSED;
	result->reached = reached.data;
	text_free(&error);
}

/* Describes a refusal. */
static void
put_reply(Text *out, const Reply *reply)
{
	text_appendf(out, "SMTP %d%s (%s)", reply->code, reply->status, reply->code >= 500 ? "permanent" : "temporary");
}
