/*
 * part.h
 *	  Records this node's parts of global transactions, and finds those lost in a promotion.
 */
#ifndef RA_PART_H
#define RA_PART_H

#include "postgres.h"

#include "access/xact.h"
#include "datatype/timestamp.h"
#include "nodes/pg_list.h"

#include "base/command.h"

/* Record a branch of a global transaction before it is prepared */
extern void ra_part_command(RaCommand *command);
extern void ra_part_xact(XactEvent event);

/*
 * Starts the comment after PREPARE TRANSACTION in which the coordinator tells a participant the
 * names of all parts, separated by commas.
 */
#define RA_PART_COMMENT " -- "

/* Announces participants that joined later; the transaction's name, a space and the names follow */
#define RA_PART_LATER "SHOW client_encoding -- "

/* Timeout for a node's answer after a promotion; the node may have to read many notes */
#define RA_PART_ASK_MS 10000

/*
 * A part is named "node/database OID", as reported by that database itself.  Foreign server names
 * would not work, because only the coordinator knows where they lead.
 */
#define RA_PART_NAME_SIZE (NAMEDATALEN + 11)
#define RA_PART_NAME_QUERY \
	"SELECT pg_catalog.concat(pg_catalog.current_setting('risk_alert.node_name', true)," \
	" '/', d.oid) FROM pg_catalog.pg_database d" \
	" WHERE d.datname OPERATOR(pg_catalog.=) pg_catalog.current_database()"

/* Return this database's part name, palloc'd */
extern char *ra_part_name(void);

/*
 * Record that the current transaction is a part of global transaction gid.  "participants" lists
 * all parts, including this one.  Call just before commit or prepare, outside of subtransactions.
 */
extern void ra_part_note(const char *gid, const char *participants);

/*
 * Check whether this server run is the first after a promotion, and if so schedule the comparison
 * with the other nodes.  Call within SPI, just after writing the run's row of global_epoch.
 */
extern void ra_part_run_noted(void);

/*
 * Advance each pending comparison by one step, and return how many were pending.  Sets *silent if a
 * node did not answer, which may have taken long.  Call within a transaction.
 */
extern int	ra_part_compare(bool *silent);

/* Ask whether a node's database has the extension, and so may have parts; false if no answer */
extern bool ra_part_ask_installed(const char *node, bool *installed, char **reason);

/*
 * Return true if any node has committed its part of the transaction.  If the result is false but
 * uncertain, *why gives the reason; otherwise it is NULL.  Call within a transaction.
 */
extern bool ra_part_committed(const char *gid, char **why);

/*
 * Return the part names of a transaction that has a branch prepared here, or NIL if the coordinator did not send
 * the names.
 */
extern List *ra_part_participants(const char *gid);

/* Does the list of strings contain this name? */
extern bool ra_part_is_among(const List *names, const char *name);

/*
 * Has a branch been prepared here for so long that another node may have deleted its own note?
 * "retention" is that node's answer to RA_PART_RETENTION_QUERY.
 */
#define RA_PART_RETENTION_QUERY \
	"SELECT s.setting FROM pg_catalog.pg_settings s" \
	" WHERE s.name OPERATOR(pg_catalog.=) 'risk_alert.decision_retention'"
extern bool ra_part_may_be_forgotten(const char *gid, const char *retention);

/* Return when the transaction's first branch in this database was prepared, or 0 if none is */
extern TimestampTz ra_part_prepared_at(const char *gid);

/* Delete some expired notes; return true if there may be more.  Call within a transaction. */
extern bool ra_part_expire(void);

/* Is a comparison pending, or has a note expired?  Call within SPI. */
extern bool ra_part_anything_to_do(void);

#endif							/* RA_PART_H */
