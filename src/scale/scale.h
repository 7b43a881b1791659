/*
 * scale.h
 *	  What the rest of the extension uses of this module, through hooks that risk_alert.c sets.
 */
#ifndef RA_SCALE_H
#define RA_SCALE_H

#include "postgres.h"

#include "access/xact.h"

#include "command.h"
#include "features/spread/shared.h"

/* gather.c: see ra_gather_hook */
extern void ra_gather(RaFeatureSet *fs, const RaTableQuery *query, TupleDesc desc,
					  DestReceiver *dest);

/* ask_owners.c: see ra_ask_owners_hook */
extern void ra_ask_owners(RaFeatureSet *fs, List *requests, bool load);

/* citus_sync.c: a duty of the worker, and handlers of commands and of transactions */
extern void ra_citus_tick(void);
extern void ra_citus_command(RaCommand *command);
extern void ra_citus_xact(XactEvent event);

/* The default of risk_alert.node_name: empty, unless Citus is preloaded */
extern char *ra_default_node_name(void);

#endif							/* RA_SCALE_H */
