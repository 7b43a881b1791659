/*
 * bank_client.c
 *	  The application of bench/bank: it makes payments, and prints how each one went.
 *
 * Usage: bank_client CONNINFO CARDS FIRST_ID load RATE
 *		  bank_client CONNINFO CARDS FIRST_ID steady RATE SUSPECT
 *		  bank_client CONNINFO CARDS FIRST_ID insert|settle FIRST_CARD COUNT MERCHANT
 *
 * "load" runs until SIGTERM, with eight clients that make RATE payments a second together.  The
 * first of them reconnects every second, and all of them do after a restart.  A payment follows
 * three logins, and gets its outcome from an UPDATE in a later transaction.
 *
 * "steady" is the same with a known share of alerts.  No client reconnects, and no card is stolen.
 * The cards pay in turn, but SUSPECT in 100 payments have a wrong security code.  Those come from
 * one card in 20, so some of them join an open alert, or exceed the card's limit.
 *
 * "insert" makes one ordinary payment for each of COUNT cards, one after the other, at MERCHANT or
 * else (0) at any.  "settle" also sets each outcome.
 *
 * CONNINFO may be several connection strings, separated by semicolons.  Then client i of "load",
 * which has the cards with card % 8 = i, uses number i modulo their count.
 *
 * The output is the content of table bank.log.  CPU times are those of the server process, which
 * therefore has to run on this machine.
 */
#include <math.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <libpq-fe.h>

#define CLIENTS 8

typedef enum Statement
{
	PAY, SETTLE, LOG_IN, REFUND, PROMOTE, BLOCK, STATEMENTS
} Statement;

static const char *const statements[STATEMENTS] = {
	[PAY] = "INSERT INTO payments (id, card, merchant, amount, ip, lat, lon, currency, customer,"
	" device, bin, card_country, ip_country, prepaid, cvc_failed)"
	" VALUES ($1, $2::bigint, $3, $4, inet '1.0.0.0' + $5::bigint, $6, $7, $2 % 10, 5 * $2,"
	" 'device-' || $2, 400000 + $2 % 200, 'DE', 'DE', $2 % 20 = 0, $8)",
	[SETTLE] = "UPDATE payments SET declined = $2 WHERE id = $1",
	[LOG_IN] = "INSERT INTO logins (customer, ok) VALUES ($1, $2), ($1, $3), ($1, $4)",
	[REFUND] = "INSERT INTO refunds (merchant, amount) VALUES ($1, $2)",
	[PROMOTE] = "UPDATE customers SET tier = tier + 1 WHERE id = $1",
	[BLOCK] = "UPDATE customers SET blocked = true, blocked_at = now()"
	" WHERE id = $1 AND NOT blocked"
};

typedef struct Client
{
	int			number;
	unsigned short seed[3];
	PGconn	   *conn;
	clockid_t	cpu_clock;		/* of the server process */
	bool		prepared[STATEMENTS];
	long		turn;			/* how many ordinary cards have paid, under "steady" */
} Client;

static const char *conninfos[CLIENTS];
static int	nodes;
static long cards;
static double rate;
static double suspect = -1;		/* the share of wrong security codes; negative unless "steady" */
static atomic_long next_id;
static atomic_bool stopping;

/* Return the time of a clock in seconds, or 0 if it is that of a process that has ended */
static double
seconds(clockid_t clock)
{
	struct timespec t = {0};

	(void) clock_gettime(clock, &t);
	return (double) t.tv_sec + (double) t.tv_nsec / 1e9;
}

/* Sleep for "length" seconds; return at once if that is not positive */
static void
pause_for(double length)
{
	struct timespec t = {(time_t) length, (long) (fmod(length, 1) * 1e9)};

	if (length > 0)
		(void) nanosleep(&t, NULL);
}

/* Return a random number from 0 to below 1 */
static double
uniform(Client *client)
{
	return erand48(client->seed);
}

/* A notice processor.  The log has what the warnings would say. */
static void
ignore_notice(void *arg, const char *message)
{
}

/* Replace the client's connection, waiting for the server if it is down */
static void
reconnect(Client *client)
{
	for (int tries = 0;; tries++)
	{
		PQfinish(client->conn);
		client->conn = PQconnectdb(conninfos[client->number % nodes]);
		if (PQstatus(client->conn) == CONNECTION_OK)
			break;
		if (tries == 6000)
		{
			fprintf(stderr, "bank_client: %s", PQerrorMessage(client->conn));
			exit(1);
		}
		pause_for(0.02);
	}
	(void) PQsetNoticeProcessor(client->conn, ignore_notice, NULL);
	(void) clock_getcpuclockid(PQbackendPID(client->conn), &client->cpu_clock);
	memset(client->prepared, 0, sizeof(client->prepared));
}

/*
 * Run a statement, whose parameters are the words that the format produces.  Returns "stored",
 * "refused", "unscored" or "disconnected".  Any other error ends the program.
 */
static const char *__attribute__((format(printf, 3, 4)))
run(Client *client, Statement statement, const char *format, ...)
{
	char		name[] = {(char) ('a' + statement), '\0'};
	const char *result = "stored";
	const char *values[8];
	char		words[200];
	char	   *rest;
	int			n = 0;
	va_list		args;
	PGresult   *res;
	const char *state;

	va_start(args, format);
	(void) vsnprintf(words, sizeof(words), format, args);
	va_end(args);
	for (char *word = strtok_r(words, " ", &rest); word != NULL; word = strtok_r(NULL, " ", &rest))
		values[n++] = word;

	if (!client->prepared[statement])
		PQclear(PQprepare(client->conn, name, statements[statement], 0, NULL));
	client->prepared[statement] = true;
	res = PQexecPrepared(client->conn, name, n, values, NULL, NULL, 0);
	state = PQresultErrorField(res, PG_DIAG_SQLSTATE);
	if (PQstatus(client->conn) != CONNECTION_OK || (state != NULL && strcmp(state, "57P01") == 0))
	{
		result = "disconnected";
		reconnect(client);
	}
	else if (state != NULL && strcmp(state, "RA001") == 0)
		result = strstr(PQresultErrorMessage(res), " be scored") ||
			strstr(PQresultErrorMessage(res), "No answer came") ? "unscored" : "refused";
	else if (PQresultStatus(res) != PGRES_COMMAND_OK)
	{
		fprintf(stderr, "bank_client: %s", PQresultErrorMessage(res));
		exit(1);
	}
	PQclear(res);
	return result;
}

/* Print a time as a column of the log */
static void
print_time(double time)
{
	time_t		whole = (time_t) time;
	struct tm	fields;
	char		text[32];

	(void) strftime(text, sizeof(text), "%F %T", gmtime_r(&whole, &fields));
	printf("\t%s.%06dZ", text, (int) ((time - (double) whole) * 1e6));
}

/* Return one of the merchants 1 to 5,000, of which the first has a tenth of all payments */
static int
any_merchant(Client *client)
{
	return (int) pow(5001, pow(uniform(client), 1.09));
}

/* Return an ordinary amount */
static double
any_amount(Client *client)
{
	return 2 - 45 * log(1 - uniform(client));
}

/* Make a payment, set its outcome if "settle" is true, and print its line of the log */
static void
pay(Client *client, long card, int merchant, double amount, bool settle)
{
	long		id = atomic_fetch_add(&next_id, 1);
	long		ip = uniform(client) < 0.3 ? (long) (uniform(client) * 1280 * (double) cards)
		: card * 1279;
	bool		declined = uniform(client) < 0.04;
	bool		wrong_code = suspect >= 0 && card < cards / 20;
	double		cpu = seconds(client->cpu_clock);
	double		sent = seconds(CLOCK_REALTIME);
	const char *result = run(client, PAY, "%ld %ld %d %.2f %ld %f %f %d", id, card, merchant,
							 amount, ip, 48 + uniform(client), 8 + uniform(client), wrong_code);
	double		answered = seconds(CLOCK_REALTIME);

	cpu = seconds(client->cpu_clock) - cpu;

	/* a payment whose connection was lost may have been stored */
	settle = settle && (strcmp(result, "stored") == 0 || strcmp(result, "disconnected") == 0);
	while (settle)
		settle = strcmp(run(client, SETTLE, "%ld %d", id, declined), "disconnected") == 0;

	flockfile(stdout);
	printf("%ld\t%s", id, result);
	print_time(sent);
	print_time(answered);
	print_time(seconds(CLOCK_REALTIME));
	printf("\t%.4f\n", 1000 * cpu);
	funlockfile(stdout);
}

/* Do what precedes a payment of a card, and now and then something else that a bank does */
static void
visit(Client *client, long card)
{
	double		failing = uniform(client) < 0.005 ? 1 : 0.05;

	(void) run(client, LOG_IN, "%ld %d %d %d", 5 * card, uniform(client) > failing,
			   uniform(client) > failing, uniform(client) > failing);
	if (uniform(client) < 0.05)
		(void) run(client, REFUND, "%d %.2f", any_merchant(client), any_amount(client));
	if (uniform(client) < 0.05)
		(void) run(client, PROMOTE, "%ld", (long) (uniform(client) * 5 * (double) cards));
	if (uniform(client) < 0.003)
		(void) run(client, BLOCK, "%ld", 5 * card);
}

/* Return the card of a client's next visit */
static long
next_card(Client *client)
{
	long		suspects = cards / 20;
	long		card;

	if (suspect < 0)
		card = (long) (uniform(client) * (double) cards);
	else if (uniform(client) < suspect)
		card = (long) (uniform(client) * (double) (suspects - CLIENTS));
	else
		card = suspects + CLIENTS + client->turn++ * CLIENTS % (cards - suspects - CLIENTS);
	return card / CLIENTS * CLIENTS + client->number;
}

/* The thread of a client under "load" or "steady".  It has every eighth card. */
static void *
keep_paying(void *arg)
{
	Client	   *client = arg;
	double		due = seconds(CLOCK_MONOTONIC);
	double		connected = due;

	reconnect(client);
	while (!atomic_load(&stopping))
	{
		long		card = next_card(client);

		/* one card in 100 is stolen: a tiny payment tests it, and large ones follow */
		int			payments = suspect < 0 && uniform(client) < 0.01 ? 6 : 1;

		for (int i = 0; i < payments; i++)
		{
			double		now = seconds(CLOCK_MONOTONIC);

			/* a client that has fallen behind makes up for one second at most */
			due = fmax(due, now - 1) - log(1 - uniform(client)) * CLIENTS / rate;
			if (suspect < 0 && client->number == 0 && now > connected + 1)
			{
				reconnect(client);
				connected = now;
			}
			pause_for(due - seconds(CLOCK_MONOTONIC));
			visit(client, card);
			pay(client, card, any_merchant(client),
				payments == 1 ? any_amount(client) : i == 0 ? 0.5 : 300 + any_amount(client), true);
		}
	}
	PQfinish(client->conn);
	return NULL;
}

/* Run the clients until SIGTERM */
static void
make_load(Client *clients)
{
	pthread_t	threads[CLIENTS];
	sigset_t	terminate;
	int			received;

	sigemptyset(&terminate);
	sigaddset(&terminate, SIGTERM);
	pthread_sigmask(SIG_BLOCK, &terminate, NULL);
	for (int i = 0; i < CLIENTS; i++)
		pthread_create(&threads[i], NULL, keep_paying, &clients[i]);
	sigwait(&terminate, &received);
	atomic_store(&stopping, true);
	for (int i = 0; i < CLIENTS; i++)
		pthread_join(threads[i], NULL);
}

int
main(int argc, char **argv)
{
	Client		clients[CLIENTS];
	bool		steady = argc == 7 && strcmp(argv[4], "steady") == 0;
	bool		load = steady || (argc == 6 && strcmp(argv[4], "load") == 0);
	long		numbers[8] = {0};

	if (!load && argc != 8)
	{
		fprintf(stderr, "bank_client: see the top of bank_client.c for the arguments\n");
		return 2;
	}
	for (int i = 2; i < argc; i++)
		numbers[i] = strtol(argv[i], NULL, 10);
	while (nodes < CLIENTS && argv[1] != NULL)
		conninfos[nodes++] = strsep(&argv[1], ";");
	cards = numbers[2];
	atomic_store(&next_id, numbers[3]);
	for (int i = 0; i < CLIENTS; i++)
		clients[i] = (Client) {i, {54, (unsigned short) (numbers[3] / 1000),
		(unsigned short) (i * 7919)}};

	if (load)
	{
		rate = (double) numbers[5];
		suspect = steady ? (double) numbers[6] / 100 : -1;
		make_load(clients);
		return 0;
	}
	reconnect(clients);
	for (long card = numbers[5]; card < numbers[5] + numbers[6]; card++)
		pay(clients, card, numbers[7] != 0 ? (int) numbers[7] : any_merchant(clients),
			any_amount(clients), strcmp(argv[4], "settle") == 0);
	PQfinish(clients->conn);
	return 0;
}
