/*
 * serve.h
 *	  What all parts of the server use: its options, the log, the clock and random tokens.
 */
#ifndef RA_CONSOLE_SERVE_H
#define RA_CONSOLE_SERVE_H

#include <stdbool.h>
#include <stdint.h>

#include "log.h"
#include "serve/request.h"

/* Set before the first thread starts, and constant from then on.  Times are in seconds. */
typedef struct ServeOptions
{
	bool		api;			/* the command is "api", not "serve" */
	Authority	listen;
	Authority	url;			/* of --url; the host is "" without that option */
	bool		https;			/* browsers use TLS, to the console or to a proxy */
	bool		behind_proxy;
	const char *user_header;	/* NULL without single sign-on */
	const char *proxy_secret_file;
	const char *tls_cert;
	const char *tls_key;
	const char *database;
	const char *webhooks;		/* the API's file of webhooks, or NULL */
	const char *pages;			/* directories to read instead of the embedded files */
	const char *routes;
	int			pool;			/* database connections of the API */
	int			max_sessions;
	int			idle_timeout;
	int			session_timeout;
	int			statement_timeout;
	int			backtest_timeout;
	bool		check;
} ServeOptions;

extern ServeOptions serve_options;

/* Exit status for wrong options or files, after which a restart does not help */
#define SERVE_EXIT_USAGE 2

/* 256 random bits in hexadecimal, and a zero byte */
#define SERVE_TOKEN_SIZE 65

/* options.c */
extern void serve_parse_options(int argc, char **argv);

/* util.c */
extern _Noreturn void serve_refuse_start(const char *hint, const char *format,...)
			__attribute__((format(printf, 2, 3)));
extern int64_t serve_now_ms(void);
extern void serve_random_token(char token[SERVE_TOKEN_SIZE]);
extern bool serve_token_equals(const char token[SERVE_TOKEN_SIZE], const char *candidate);
extern bool serve_client_has_left(int client_socket);

static inline int64_t
seconds_to_ms(int seconds)
{
	return (int64_t) seconds * 1000;
}

#endif							/* RA_CONSOLE_SERVE_H */
