/*
 * tls.h
 *	  The rule for all connections to a database: another host is reached only over verified TLS.
 */
#ifndef RA_CONSOLE_TLS_H
#define RA_CONSOLE_TLS_H

#include <libpq-fe.h>

#define TLS_HINT "Use sslmode=verify-full, and name the certificate authority's file with sslrootcert."

typedef enum TlsNeed
{
	TLS_NOT_NEEDED,				/* all hosts are Unix sockets or loopback addresses */
	TLS_NEEDED,					/* there is another host, and sslmode is verify-full or not given */
	TLS_TOO_WEAK				/* there is another host, and sslmode has a weaker value */
} TlsNeed;

/* Judge parameters of PQconnectdbParams() together with the environment and service files.  Does not connect. */
extern TlsNeed tls_need(const char *const *keywords, const char *const *values, int expand_dbname);

/* The same for a connection string, or the name of a database */
extern TlsNeed tls_need_of(const char *conninfo);

/* Exit with status 2 if the connection string asks for too weak a mode */
extern void tls_check(const char *conninfo);

/* PQconnectdbParams() with expand_dbname, which verifies another host whatever sslmode says.  Never returns NULL. */
extern PGconn *tls_connect(const char *const *keywords, const char *const *values);

#endif							/* RA_CONSOLE_TLS_H */
