/*
 * readers.h
 *	  Decides which roles may see table values in statistics, and redacts errors for others.
 */
#ifndef RA_READERS_H
#define RA_READERS_H

#include "postgres.h"

#include "base/compat.h"
#include "fmgr.h"

/*
 * May the role see the table's values and rules?  With InvalidOid, the question is about all
 * watched tables.
 */
extern bool ra_sees_values(Oid relid, Oid reader);

/*
 * Return the role on whose behalf a statistics function runs: the role named by its first argument,
 * if it has one (as when check_setup() asks for a role), else the current user.
 */
extern Oid	ra_reader(FunctionCallInfo fcinfo);

/*
 * Return the redacted form of an error: only its SQLSTATE, since the message may quote a value or a
 * condition.  The result is valid until the next call.
 */
extern const char *ra_plain_error(int sqlerrcode);

/*
 * In PG_CATCH(), in a parallel query, where errors cannot be recovered from: rethrow the error in
 * redacted form, since the user may not be allowed to see values.  The original message goes to the
 * server log.  "what" names the operation that failed.
 */
pg_noreturn extern void ra_throw_plain(const char *what, MemoryContext cxt);

#endif							/* RA_READERS_H */
