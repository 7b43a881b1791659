/*
 * problem.h
 *	  The API's errors, in the format of RFC 9457.
 */
#ifndef RA_CONSOLE_API_PROBLEM_H
#define RA_CONSOLE_API_PROBLEM_H

#include "serve/reply.h"

extern const Refusal problem_unavailable;

/* Make an error the reply, in place of whatever the reply had.  The field may be NULL. */
extern void problem_reply(Reply *reply, const Refusal *refusal, const char *field);
extern void problem_reply_database(Reply *reply, const PGresult *error, const char *field);

#endif							/* RA_CONSOLE_API_PROBLEM_H */
