/*
 * sender.h
 *	  The threads that deliver alerts.
 */
#ifndef RA_DELIVER_SENDER_H
#define RA_DELIVER_SENDER_H

#include "config.h"

extern void dl_run_senders(const DlConfig *config);

#endif							/* RA_DELIVER_SENDER_H */
