/*
 * outbox.h
 *	  The SQL calls with which one destination is served from one database.
 */
#ifndef RA_DELIVER_OUTBOX_H
#define RA_DELIVER_OUTBOX_H

#include <libpq-fe.h>

#include "transfer.h"

#define DL_LEASE_SIZE	37		/* a uuid as text */

/* Another node of a database's cluster: a row of delivery_nodes().  What is NULL there is empty here. */
typedef struct DlNode
{
	char		name[64];
	char		host[1024];
	char		hostaddr[256];
	char		port[128];
	char		dbname[64];
	char		since[64];
} DlNode;

typedef struct DlOutbox
{
	const DlSection *database;
	const DlSection *destination;
	DlNode		node;			/* has no name for the database of the file itself */
	char		label[240];		/* names these three in the log */
	PGconn	   *connection;		/* NULL before dl_outbox_open(), and after any error */
	char	   *logged_error;	/* the error that was logged last, until a call succeeds */
} DlOutbox;

/* What became of a leased message */
typedef struct DlReport
{
	char		lease[DL_LEASE_SIZE];
	DlResult	result;
} DlReport;

typedef void DlMessageHandler(void *argument, const char *lease, const DlMessage *message);

extern void dl_outbox_init(DlOutbox *outbox, const DlSection *database, const DlSection *destination,
						   const DlNode *node);
extern bool dl_outbox_open(DlOutbox *outbox, bool dry_run);
extern int	dl_outbox_nodes(DlOutbox *outbox, DlNode **nodes);
extern const char *dl_why_unserved(const DlSection *database, const DlNode *node);
extern bool dl_outbox_queue(DlOutbox *outbox, bool *more);
extern bool dl_outbox_lease(DlOutbox *outbox, int max_messages, DlMessageHandler *handle, void *argument);
extern bool dl_outbox_finish(DlOutbox *outbox, const DlReport *reports, int count);
extern bool dl_outbox_renew(DlOutbox *outbox, const char *lease);
extern void dl_outbox_free(DlOutbox *outbox);

#endif							/* RA_DELIVER_OUTBOX_H */
