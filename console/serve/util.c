/*
 * util.c
 *	  The server's refusal to start, its clock and random tokens.
 */
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <openssl/crypto.h>
#include <openssl/rand.h>

#include "serve/serve.h"

/* Say why the server cannot start with its options, and exit */
void
serve_refuse_start(const char *hint, const char *format,...)
{
	va_list		arguments;

	va_start(arguments, format);
	log_vline(format, arguments);
	va_end(arguments);
	log_line("hint: %s", hint);
	exit(SERVE_EXIT_USAGE);
}

/* A clock that is never set, and goes on while the machine is suspended so that sessions expire */
int64_t
serve_now_ms(void)
{
	struct timespec now;

	clock_gettime(CLOCK_BOOTTIME, &now);
	return (int64_t) now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

void
serve_random_token(char token[SERVE_TOKEN_SIZE])
{
	unsigned char bytes[SERVE_TOKEN_SIZE / 2];

	if (RAND_bytes(bytes, sizeof(bytes)) != 1)
	{
		log_line("could not generate random numbers");
		abort();
	}
	for (size_t i = 0; i < sizeof(bytes); i++)
		snprintf(token + 2 * i, 3, "%02x", bytes[i]);
}

/* Compare in constant time.  The candidate may be NULL. */
bool
serve_token_equals(const char token[SERVE_TOKEN_SIZE], const char *candidate)
{
	return candidate != NULL && strlen(candidate) == SERVE_TOKEN_SIZE - 1 &&
		CRYPTO_memcmp(token, candidate, SERVE_TOKEN_SIZE) == 0;
}

/* Has the browser closed its connection? */
bool
serve_client_has_left(int client_socket)
{
	struct pollfd watched = {.fd = client_socket,.events = POLLRDHUP};

	return poll(&watched, 1, 0) > 0;
}
