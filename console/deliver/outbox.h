/*
 * outbox.h
 *	  The SQL calls with which one destination is served from one database.
 */
#ifndef RA_DELIVER_OUTBOX_H
#define RA_DELIVER_OUTBOX_H

#include <libpq-fe.h>

#include "transfer.h"

#define DL_LEASE_SIZE	37		/* a uuid as text */

typedef struct DlOutbox
{
	const DlSection *database;
	const DlSection *destination;
	char		label[160];		/* names both in the log */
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

extern void dl_outbox_init(DlOutbox *outbox, const DlSection *database, const DlSection *destination);
extern bool dl_outbox_open(DlOutbox *outbox, bool dry_run);
extern bool dl_outbox_queue(DlOutbox *outbox, bool *more);
extern bool dl_outbox_lease(DlOutbox *outbox, int max_messages, DlMessageHandler *handle, void *argument);
extern bool dl_outbox_finish(DlOutbox *outbox, const DlReport *reports, int count);
extern void dl_outbox_free(DlOutbox *outbox);

#endif							/* RA_DELIVER_OUTBOX_H */
