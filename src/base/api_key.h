/*
 * api_key.h
 *	  Runs a transaction as the role of an API key.
 */
#ifndef RA_API_KEY_H
#define RA_API_KEY_H

#include "postgres.h"

#include "access/xact.h"

/* Does this transaction run for the holder of an API key? */
extern bool ra_serves_api_request(void);

/* Return to the login's role when the transaction of a request has ended */
extern void ra_api_key_xact(XactEvent event);

#endif							/* RA_API_KEY_H */
