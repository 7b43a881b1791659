/*
 * login.h
 *	  Turns a role's name and password into a session.
 */
#ifndef RA_CONSOLE_LOGIN_H
#define RA_CONSOLE_LOGIN_H

#include "serve/reply.h"
#include "serve/session/session.h"

/* Returns an active reference to the new session, or NULL with the refusal in the reply */
extern Session *login_attempt(const Credentials *credentials, const char *address, Reply *reply);

/* The same for the user whom the trusted proxy names */
extern Session *login_sign_on(const Credentials *credentials, const char *address, Reply *reply);

#endif							/* RA_CONSOLE_LOGIN_H */
