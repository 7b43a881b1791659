/*
 * installation.h
 *	  Where the extension's files are.
 */
#ifndef RA_INSTALLATION_H
#define RA_INSTALLATION_H

#include "postgres.h"

/* Return the directory of this library, which also has our other libraries.  The server's own is "$libdir". */
extern char *ra_library_directory(void);

#endif							/* RA_INSTALLATION_H */
