/*
 * update.h
 *	  Updates the extension to the library's version, for risk_alert.update_at_start.
 */
#ifndef RA_UPDATE_H
#define RA_UPDATE_H

#include "postgres.h"

/* Run the update in a transaction of its own.  Returns NULL, or the error that it has logged. */
extern ErrorData *ra_update_extension(void);

#endif							/* RA_UPDATE_H */
