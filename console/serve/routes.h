/*
 * routes.h
 *	  The fixed table of statements that browsers can run.
 */
#ifndef RA_CONSOLE_ROUTES_H
#define RA_CONSOLE_ROUTES_H

#include <libpq-fe.h>

#include "text.h"

#define ROUTE_MAX_PARAMETERS 32

typedef enum RouteKind
{
	ROUTE_READ,					/* in a read-only transaction */
	ROUTE_WRITE,
	ROUTE_SLOW,					/* on the second connection; can be cancelled, and is rolled back */
	ROUTE_KEEP,					/* like ROUTE_SLOW, but it is committed */
} RouteKind;

typedef struct Route
{
	RouteKind	kind;
	char	   *name;
	char	   *statement;		/* without its semicolon */
	int			nparameters;
	char	   *parameters[ROUTE_MAX_PARAMETERS];	/* the names of $1 and so on */
} Route;

extern void routes_load(void);
extern const Route *routes_find(const char *name);
extern void routes_append_sql(Text *sql, const Route *route, PGconn *conn, const char *const *values);

#endif							/* RA_CONSOLE_ROUTES_H */
