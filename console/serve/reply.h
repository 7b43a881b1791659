/*
 * reply.h
 *	  The answer to a request, before it is handed to libmicrohttpd.
 */
#ifndef RA_CONSOLE_REPLY_H
#define RA_CONSOLE_REPLY_H

#include <stdbool.h>

#include <libpq-fe.h>

#include "serve/serve.h"
#include "text.h"

/* Starts as {0} */
typedef struct Reply
{
	unsigned int status;		/* 0 until there is an answer */
	Text		body;
	const char *content_type;	/* NULL means JSON */
	bool		gzip;			/* the body is compressed */
	bool		immutable;		/* browsers may keep it */
	int			retry_after;	/* seconds, or 0 */
	char		nonce[SERVE_TOKEN_SIZE];	/* of the page's styles, or "" */
	Text		cookie;			/* the Set-Cookie header, if any */
} Reply;

/* An error that the console raises itself, in the form of PostgreSQL's */
typedef struct Refusal
{
	unsigned int status;
	const char *sqlstate;
	const char *message;
	const char *detail;			/* may be NULL */
	const char *hint;			/* may be NULL */
} Refusal;

extern const Refusal reply_session_ended;

extern void reply_refusal(Reply *reply, const Refusal *refusal);
extern void reply_database_error(Reply *reply, const PGresult *error);
extern void reply_add_sql(Reply *reply, const char *sql);
extern void reply_append_notice(Text *notices, const PGresult *notice);
extern void reply_free(Reply *reply);

#endif							/* RA_CONSOLE_REPLY_H */
