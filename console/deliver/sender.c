/*
 * sender.c
 *	  The threads that deliver alerts.
 *
 * Each pair of a database and a destination has a thread with its own connection and its own libcurl multi handle.
 * The threads share nothing but the configuration and the request to stop, so a receiver or a database that hangs
 * delays no other.  One multi handle for all would not do: libcurl blocks while it waits for a mail server to confirm
 * a message, and while it abandons a name lookup.
 *
 * In a cluster, that thread also looks for the other nodes every few seconds, and starts and stops a thread for each.
 * These go on while its own database is away.
 *
 * A thread repeats:
 *	 1. record the results of transfers that have ended; if the database is away, keep them until it is back
 *	 2. move new events into the outbox
 *	 3. lease as many messages as it has free slots, and start their transfers
 *	 4. wait for the transfers, or for the next poll
 *
 * It polls instead of using LISTEN, which does not work through a transaction pooler.  Retries and groups become due
 * without any notification, too.
 */
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "log.h"
#include "outbox.h"
#include "sender.h"
#include "text.h"

/* Times in milliseconds */
#define POLL_INTERVAL		500
#define NODES_INTERVAL		5000
#define MAX_RECONNECT_WAIT	4000
#define MAX_RENEWAL_INTERVAL 30000
#define FAILURE_LOG_INTERVAL 60000
#define TRANSFER_GRACE		2000	/* how long transfers may go on after a request to stop */
#define THREAD_GRACE		5000	/* how long to wait for the threads after that request */

/* Room for one transfer; free if transfer.curl is NULL */
typedef struct Slot
{
	DlTransfer	transfer;
	char		lease[DL_LEASE_SIZE];
} Slot;

typedef struct Sender
{
	struct Sender *next;
	pthread_t	thread;
	DlOutbox	outbox;
	CURLM	   *multi;

	/* Other nodes.  A thread shares only the last three members with the one that has started it. */
	struct Sender *nodes;		/* their senders, linked by "next" */
	int64_t		next_search;
	DlNode		node;			/* this one's node, if it is one of those */
	atomic_bool stop;
	atomic_bool ended;

	/* A message counts against the destination's concurrency from its lease until its result is recorded. */
	Slot		slots[DL_MAX_CONCURRENCY];
	int			sending;
	DlReport	reports[DL_MAX_CONCURRENCY];
	int			report_count;

	int64_t		next_poll;		/* when to ask the database again, or to connect again */
	int			reconnect_wait;
	int64_t		leased_at;		/* when the lease of the one e-mail in flight began */
	int64_t		next_failure_log;
	bool		failure_logged; /* a failure was logged, and nothing has succeeded since */
} Sender;

static atomic_bool stop_requested;
static atomic_int running_threads;

static void start_sender(Sender **list, const DlSection *database, const DlSection *destination, const DlNode *node);
static void join_senders(Sender **list, bool wait);
static void *run_sender(void *argument);
static void serve_outbox(Sender *sender);
static bool exchange(Sender *sender);
static bool follow_nodes(Sender *sender);
static bool is_same_node(const DlNode *a, const DlNode *b);
static void start_transfer(void *argument, const char *lease, const DlMessage *message);
static int	renew_lease(void *argument, curl_off_t to_get, curl_off_t got, curl_off_t to_send, curl_off_t sent);
static void run_transfers(Sender *sender, int64_t until);
static void end_transfer(Sender *sender, Slot *slot, DlResult result);
static void clear_reports(Sender *sender);
static void log_result(Sender *sender, const DlResult *result);
static void wind_down(Sender *sender);
static int64_t clock_ms(void);

/* Delivers until SIGTERM or SIGINT. */
void
dl_run_senders(const DlConfig *config)
{
	Sender	   *senders = NULL;
	sigset_t	signals;
	int			received;
	int64_t		deadline;

	/* The threads inherit the mask, so only sigwait() gets these signals. */
	sigemptyset(&signals);
	sigaddset(&signals, SIGTERM);
	sigaddset(&signals, SIGINT);
	sigaddset(&signals, SIGHUP);
	pthread_sigmask(SIG_BLOCK, &signals, NULL);

	for (const DlSection *database = config->databases; database != NULL; database = database->next)
		for (const DlSection *destination = config->destinations; destination != NULL; destination = destination->next)
			if (dl_serves(destination, database))
				start_sender(&senders, database, destination, NULL);

	while (sigwait(&signals, &received) == 0 && received == SIGHUP)
		log_line("SIGHUP is ignored; restart the sender to read its file again");
	log_line("stopping");
	stop_requested = true;

	/* A thread may be blocked on a server.  It need not be waited for, since its leases expire. */
	for (deadline = clock_ms() + THREAD_GRACE; running_threads > 0; usleep(10000))
		if (clock_ms() > deadline)
			_exit(0);
	join_senders(&senders, true);
}

/* Adds a sender to the list, and starts its thread. */
static void
start_sender(Sender **list, const DlSection *database, const DlSection *destination, const DlNode *node)
{
	Sender	   *sender = text_allocated(calloc(1, sizeof(Sender)));

	sender->next = *list;
	*list = sender;
	if (node != NULL)
		sender->node = *node;
	dl_outbox_init(&sender->outbox, database, destination, node);
	sender->multi = text_allocated(curl_multi_init());

	/* Keep a connection for each slot.  By default, libcurl closes idle ones whenever few transfers run. */
	curl_multi_setopt(sender->multi, CURLMOPT_MAXCONNECTS, (long) destination->concurrency);
	running_threads++;
	if (pthread_create(&sender->thread, NULL, run_sender, sender) != 0)
	{
		log_line("%s: could not start a thread", sender->outbox.label);
		_exit(1);
	}
}

/* Frees the senders that were stopped and have ended, or waits for all of them. */
static void
join_senders(Sender **list, bool wait)
{
	while (*list != NULL)
	{
		Sender	   *sender = *list;

		if (wait || (sender->stop && sender->ended))
		{
			pthread_join(sender->thread, NULL);
			*list = sender->next;
			free(sender);
		}
		else
			list = &sender->next;
	}
}

/* The main function of a thread.  That of a node which is not served only says so. */
static void *
run_sender(void *argument)
{
	Sender	   *sender = argument;
	const char *unserved = sender->node.name[0] != '\0' ? dl_why_unserved(sender->outbox.database, &sender->node) : NULL;

	if (unserved != NULL)
		log_line("%s: %s", sender->outbox.label, unserved);
	while (!stop_requested && !sender->stop && unserved == NULL)
	{
		serve_outbox(sender);
		run_transfers(sender, sender->next_poll);
	}
	wind_down(sender);
	curl_multi_cleanup(sender->multi);
	dl_outbox_free(&sender->outbox);
	join_senders(&sender->nodes, true);
	sender->ended = true;
	running_threads--;
	return NULL;
}

/* Does steps 1 to 3 if it is time, connecting first if need be.  The wait after an error doubles. */
static void
serve_outbox(Sender *sender)
{
	DlOutbox   *outbox = &sender->outbox;

	if (outbox->connection == NULL)
	{
		if (clock_ms() < sender->next_poll)
			return;
		if (dl_outbox_open(outbox, false) && outbox->logged_error == NULL)
			log_line("%s: connected", outbox->label);
	}
	if (outbox->connection != NULL && exchange(sender))
		sender->reconnect_wait = 0;
	else
	{
		if (sender->reconnect_wait < MAX_RECONNECT_WAIT)
			sender->reconnect_wait = sender->reconnect_wait > 0 ? 2 * sender->reconnect_wait : POLL_INTERVAL;
		sender->next_poll = clock_ms() + sender->reconnect_wait;
	}
}

/* Steps 1 to 3.  Returns false if the connection has failed. */
static bool
exchange(Sender *sender)
{
	DlOutbox   *outbox = &sender->outbox;
	bool		poll_is_due = clock_ms() >= sender->next_poll;
	bool		has_reports = sender->report_count > 0;
	int			room = outbox->destination->concurrency - sender->sending;
	bool		more;

	if (has_reports && !dl_outbox_finish(outbox, sender->reports, sender->report_count))
		return false;
	clear_reports(sender);

	if (sender->node.name[0] == '\0' && clock_ms() >= sender->next_search && !follow_nodes(sender))
		return false;
	if (poll_is_due)
	{
		if (!dl_outbox_queue(outbox, &more))
			return false;
		sender->next_poll = clock_ms() + (more ? 0 : POLL_INTERVAL);
	}
	return room == 0 || !(poll_is_due || has_reports) || dl_outbox_lease(outbox, room, start_transfer, sender);
}

/* Starts senders for new nodes, and stops those whose nodes have left or moved.  Returns false after an error. */
static bool
follow_nodes(Sender *sender)
{
	DlNode	   *nodes;
	int			count = dl_outbox_nodes(&sender->outbox, &nodes);

	if (count < 0)
		return false;
	for (Sender *other = sender->nodes; other != NULL; other = other->next)
	{
		int			i = 0;

		while (i < count && !is_same_node(&nodes[i], &other->node))
			i++;
		if (i < count && !other->stop)
			nodes[i].name[0] = '\0';	/* it needs no new sender */
		else if (!atomic_exchange(&other->stop, true))
			log_line("%s: node %s has left or moved", sender->outbox.label, other->node.name);
	}
	join_senders(&sender->nodes, false);
	for (int i = 0; i < count; i++)
		if (nodes[i].name[0] != '\0')
			start_sender(&sender->nodes, sender->outbox.database, sender->outbox.destination, &nodes[i]);
	free(nodes);
	sender->next_search = clock_ms() + NODES_INTERVAL;
	return true;
}

/* Compares name and address.  The strings are padded with zeros. */
static bool
is_same_node(const DlNode *a, const DlNode *b)
{
	return memcmp(a, b, offsetof(DlNode, since)) == 0;
}

/* Starts to send a leased message.  exchange() has leased no more than there are free slots. */
static void
start_transfer(void *argument, const char *lease, const DlMessage *message)
{
	Sender	   *sender = argument;
	Slot	   *slot = sender->slots;
	DlTransfer *transfer;

	while (slot->transfer.curl != NULL)
		slot++;
	transfer = &slot->transfer;
	snprintf(slot->lease, sizeof(slot->lease), "%s", lease);
	dl_transfer_begin(transfer, sender->outbox.destination, message);
	sender->sending++;
	if (dl_transfer_is_needless(transfer))
	{
		end_transfer(sender, slot, (DlResult) {.outcome = DL_DELIVERED});
		return;
	}
	if (transfer->smtp != NULL)
	{
		sender->leased_at = clock_ms();
		curl_easy_setopt(transfer->curl, CURLOPT_XFERINFOFUNCTION, renew_lease);
		curl_easy_setopt(transfer->curl, CURLOPT_XFERINFODATA, sender);
		curl_easy_setopt(transfer->curl, CURLOPT_NOPROGRESS, 0L);
	}

	if (transfer->setup == CURLE_OK && curl_multi_add_handle(sender->multi, transfer->curl) != CURLM_OK)
		transfer->setup = CURLE_FAILED_INIT;
	if (transfer->setup != CURLE_OK)
		end_transfer(sender, slot, dl_transfer_result(transfer, transfer->setup));
}

/*
 * Keeps other senders from repeating an e-mail while its confirmation is late.  libcurl calls this about once a
 * second, also while it blocks.  A destination for e-mail uses only the first slot.
 */
static int
/* NOLINTNEXTLINE(bugprone-easily-swappable-parameters): libcurl prescribes them */
renew_lease(void *argument, curl_off_t to_get, curl_off_t got, curl_off_t to_send, curl_off_t sent)
{
	Sender	   *sender = argument;
	DlOutbox   *outbox = &sender->outbox;
	int64_t		age = clock_ms() - sender->leased_at;

	if (age >= 500LL * outbox->destination->timeout || age >= MAX_RENEWAL_INTERVAL)
	{
		if (outbox->connection != NULL || dl_outbox_open(outbox, false))
			dl_outbox_renew(outbox, sender->slots[0].lease);
		sender->leased_at = clock_ms();
	}
	return 0;
}

/* Step 4: waits until a transfer can go on, at most until the given time and for one poll interval. */
static void
run_transfers(Sender *sender, int64_t until)
{
	int64_t		wait = until - clock_ms();
	const CURLMsg *ended;
	int			count;

	if (wait > 0)
		curl_multi_poll(sender->multi, NULL, 0, wait < POLL_INTERVAL ? (int) wait : POLL_INTERVAL, NULL);
	curl_multi_perform(sender->multi, &count);

	while ((ended = curl_multi_info_read(sender->multi, &count)) != NULL)
	{
		Slot	   *slot = sender->slots;

		if (ended->msg != CURLMSG_DONE)
			continue;
		while (slot->transfer.curl != ended->easy_handle)
			slot++;
		end_transfer(sender, slot, dl_transfer_result(&slot->transfer, ended->data.result));
	}
}

/* Frees the slot, and keeps the result for step 1. */
static void
end_transfer(Sender *sender, Slot *slot, DlResult result)
{
	DlReport   *report = &sender->reports[sender->report_count++];

	memcpy(report->lease, slot->lease, sizeof(report->lease));
	report->result = result;
	log_result(sender, &result);
	curl_multi_remove_handle(sender->multi, slot->transfer.curl);
	dl_transfer_end(&slot->transfer);
	sender->sending--;
}

/* Forgets the results that were kept. */
static void
clear_reports(Sender *sender)
{
	while (sender->report_count > 0)
		free(sender->reports[--sender->report_count].result.reached);
}

/* Logs one failure a minute at most, and the first success after it.  The outbox has the error of each delivery. */
static void
log_result(Sender *sender, const DlResult *result)
{
	const char *label = sender->outbox.label;

	if (result->outcome == DL_DELIVERED && result->error[0] == '\0')
	{
		if (sender->failure_logged)
			log_line("%s: the receiver accepts messages again", label);
		sender->failure_logged = false;
	}
	else if (result->outcome == DL_GONE)
		log_line("%s: %s; disabled until risk_alert.retry_deliveries() is called", label, result->error);
	else if (result->outcome != DL_INTERRUPTED && clock_ms() >= sender->next_failure_log)
	{
		log_line("%s: could not deliver: %s", label, result->error);
		sender->failure_logged = true;
		sender->next_failure_log = clock_ms() + FAILURE_LOG_INTERVAL;
	}
}

/* Gives transfers a moment to end, and returns the leases of the others, so that the next sender need not wait. */
static void
wind_down(Sender *sender)
{
	int64_t		deadline = clock_ms() + TRANSFER_GRACE;

	while (sender->sending > 0 && clock_ms() < deadline)
		run_transfers(sender, deadline);
	for (int i = 0; i < DL_MAX_CONCURRENCY; i++)
		if (sender->slots[i].transfer.curl != NULL)
			end_transfer(sender, &sender->slots[i], (DlResult) {.outcome = DL_INTERRUPTED});
	if (sender->report_count > 0 && sender->outbox.connection != NULL)
		dl_outbox_finish(&sender->outbox, sender->reports, sender->report_count);
	clear_reports(sender);
}

static int64_t
clock_ms(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return (int64_t) now.tv_sec * 1000 + now.tv_nsec / 1000000;
}
