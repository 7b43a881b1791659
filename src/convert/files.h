/*
 * files.h
 *	  Adds the checksum to the files that version 0.5 and older have left in the data directory.
 */
#ifndef RA_CONVERT_FILES_H
#define RA_CONVERT_FILES_H

#include "postgres.h"

/* Convert the server's own files.  Call in the postmaster, before any process can read them. */
extern void ra_convert_server_files(void);

/* Convert this database's files of refusals.  Call before any of its workers reads them. */
extern void ra_convert_refusal_files(void);

#endif							/* RA_CONVERT_FILES_H */
