/*
 * prepared.h
 *	  Restores the record of rows written by prepared transactions after a server restart.
 */
#ifndef RA_WORKER_PREPARED_H
#define RA_WORKER_PREPARED_H

#include "postgres.h"

#include "capture/reader.h"

/*
 * Tell features/overlay/unapplied.c what prepared transactions wrote to screened tables before the
 * server was started.  Does nothing once all of these rows are recorded.
 */
extern void ra_note_prepared(RaQueueReader *reader);

#endif							/* RA_WORKER_PREPARED_H */
