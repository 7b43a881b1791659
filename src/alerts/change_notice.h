/*
 * change_notice.h
 *	  Notifies the channel risk_alert_changes of analysts' actions.
 */
#ifndef RA_CHANGE_NOTICE_H
#define RA_CHANGE_NOTICE_H

#include "postgres.h"

#include "access/xact.h"

extern void ra_change_notice_xact(XactEvent event);
extern void ra_change_notice_subxact(SubXactEvent event, SubTransactionId subid);

#endif							/* RA_CHANGE_NOTICE_H */
