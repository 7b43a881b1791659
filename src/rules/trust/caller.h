/*
 * caller.h
 *	  Lets one role call configuration functions in the name of another.
 */
#ifndef RA_CALLER_H
#define RA_CALLER_H

#include "postgres.h"

/* While "agent" is valid, the tickets that it takes name "principal" */
typedef struct RaProxy
{
	Oid			agent;
	Oid			principal;
} RaProxy;

extern RaProxy ra_ticket_proxy;

#endif							/* RA_CALLER_H */
