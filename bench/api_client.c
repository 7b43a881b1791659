/*
 * api_client.c
 *	  The application of bench/api: eight clients that ask for decisions over HTTP on this machine.
 *
 * Usage: api_client PORT KEY CARDS FIRST_ID SECONDS
 *
 * Prints the latency of each payment in microseconds, and fails at the first status other than 200.
 */
#include <arpa/inet.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define CLIENTS 8
#define LENGTH "Content-Length: "

static char **arguments;

/* Return the time in microseconds */
static long
now(void)
{
	struct timespec time;

	clock_gettime(CLOCK_MONOTONIC, &time);
	return time.tv_sec * 1000000L + time.tv_nsec / 1000;
}

/* Report what has gone wrong, and exit */
static void
fail(const char *what)
{
	fprintf(stderr, "api_client: %s\n", what);
	exit(1);
}

/* Read one reply, which must have status 200 */
static void
read_reply(int server)
{
	char		reply[16384] = "";
	const char *body = NULL;
	const char *length = NULL;
	size_t		received = 0;

	while (body == NULL || length == NULL || strlen(body + 4) < strtoul(length + strlen(LENGTH), NULL, 10))
	{
		ssize_t		count = read(server, reply + received, sizeof(reply) - 1 - received);

		if (count <= 0)
			fail("the connection was closed");
		received += (size_t) count;
		body = strstr(reply, "\r\n\r\n");
		length = strstr(reply, LENGTH);
	}
	if (strncmp(reply, "HTTP/1.1 200", 12) != 0)
		fail(reply);
}

/* One client; the argument points to its first id */
static void *
pay(void *first_id)
{
	struct sockaddr_in address = {AF_INET, htons(strtol(arguments[1], NULL, 10)), {htonl(INADDR_LOOPBACK)}};
	int			server = socket(AF_INET, SOCK_STREAM, 0);
	long		end = now() + 1000000 * strtol(arguments[5], NULL, 10);

	if (server < 0 || connect(server, (struct sockaddr *) &address, sizeof(address)) != 0)
		fail("could not connect");
	for (long id = *(long *) first_id, began; (began = now()) < end; id += CLIENTS)
	{
		long		card = random() % strtol(arguments[3], NULL, 10);
		char		body[512];
		int			length;

		length = snprintf(body, sizeof(body), "{\"id\": %ld, \"card\": %ld, \"merchant\": %ld, \"amount\": %ld, "
						  "\"currency\": %ld, \"customer\": %ld, \"device\": \"device-%ld\", \"ip\": \"1.0.0.1\", "
						  "\"card_country\": \"DE\", \"ip_country\": \"DE\"}",
						  id, card, 1 + random() % 5000, 2 + random() % 89, card % 10, 5 * card, card);
		dprintf(server, "POST /v1/streams/payments/decisions HTTP/1.1\r\nHost: localhost\r\n"
				"Authorization: Bearer %s\r\nContent-Type: application/json\r\n" LENGTH "%d\r\n\r\n%s",
				arguments[2], length, body);
		read_reply(server);
		printf("%ld\n", now() - began);
	}
	close(server);
	return NULL;
}

int
main(int argc, char **argv)
{
	pthread_t	threads[CLIENTS];
	long		first_ids[CLIENTS];

	if (argc != 6)
		fail("usage: api_client PORT KEY CARDS FIRST_ID SECONDS");
	arguments = argv;
	srandom((unsigned int) strtol(argv[4], NULL, 10));
	for (int i = 0; i < CLIENTS; i++)
	{
		first_ids[i] = strtol(argv[4], NULL, 10) + i;
		pthread_create(&threads[i], NULL, pay, &first_ids[i]);
	}
	for (int i = 0; i < CLIENTS; i++)
		pthread_join(threads[i], NULL);
	return 0;
}
