/*
 * list.h
 *	  Access to stored lists, either current or as of an earlier time.
 *
 * In this file, "past" means earlier contents of a list, not a window's bucketed history.
 */
#ifndef RA_LIST_H
#define RA_LIST_H

#include "postgres.h"

#include "utils/timestamp.h"

/* Return the list's current list_id, or 0 if there is no such list.  Checks no privileges. */
extern int32 ra_list_id(const char *name, int len);

/*
 * ra_lists_at() makes in_list() answer as of the given time, unless
 * risk_alert.backtest_present_lists is on.  ra_lists_now() ends that, and must also be called after
 * an error.
 */
extern void ra_lists_at(TimestampTz time);
extern void ra_lists_now(void);

/* Discard the cached history of lists.  Call before the first ra_lists_at() and after the last. */
extern void ra_lists_forget_past(void);

/* Return the time that ra_lists_at() has set, or else the present time */
extern TimestampTz ra_lists_time(void);

/* For in_list(): has ra_lists_at() set a time, and did the list contain the value at that time? */
extern bool ra_lists_are_past(void);
extern bool ra_list_had(const char *name, int name_len, const char *value, int len);

#endif							/* RA_LIST_H */
