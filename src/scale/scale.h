/*
 * scale.h
 *	  What the rest of the extension uses of this module, through hooks that risk_alert.c sets.
 */
#ifndef RA_SCALE_H
#define RA_SCALE_H

#include "postgres.h"

#include "access/xact.h"

#include "base/command.h"
#include "features/compute/shared.h"
#include "rules/newrow/owners.h"

/* gather.c: see ra_gather_hook */
extern void ra_gather(RaFeatureSet *fs, const RaTableQuery *query, TupleDesc desc,
					  DestReceiver *dest);

/*
 * Note that features lack a node's rows.  In the worker, this may raise an error that makes the stream wait for the
 * node: always if "needed" is set, and otherwise for up to risk_alert.node_timeout.
 */
extern void ra_node_is_missing(RaFeatureSet *fs, const char *node, const char *reason, bool needed);

/* ask_owners.c: see ra_ask_owners_hook */
extern void ra_ask_owners(RaFeatureSet *fs, List *requests, RaAsking how);

/* consult.c: see ra_owner_hooks */
extern const RaOwnerHooks ra_consult_hooks;

/* reservations.c: see ra_reserve_prepared_hook, and the callbacks in hooks.c */
extern void ra_reserve_prepared(const RaFeatureSet *fs, const RaRow *row, uint64 xid,
								bool replaces);
extern void ra_reservations_xact(XactEvent event);
extern void ra_reservations_subxact(SubXactEvent event, SubTransactionId subid);

/* exchange.c: a handler of commands */
extern void ra_exchange_command(RaCommand *command);

/* owner_census.c: a duty of the worker, and the process that it starts */
extern void ra_owner_census_tick(void);
extern PGDLLEXPORT void ra_owner_census_main(Datum main_arg);

/* citus_sync.c: a duty of the worker, and handlers of commands and of transactions */
extern void ra_citus_tick(void);
extern void ra_citus_command(RaCommand *command);
extern void ra_citus_xact(XactEvent event);

/* Return the default of risk_alert.node_name: empty, unless Citus is preloaded */
extern char *ra_default_node_name(void);

#endif							/* RA_SCALE_H */
