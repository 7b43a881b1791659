/*
 * throttle.h
 *	  Limits how fast passwords can be guessed.
 */
#ifndef RA_CONSOLE_THROTTLE_H
#define RA_CONSOLE_THROTTLE_H

extern void throttle_init(void);

/* Count an attempt and return 0, or return the seconds to wait and count nothing */
extern int	throttle_charge(const char *role, const char *address);

/* Take back an attempt that was not a wrong guess */
extern void throttle_refund(const char *role, const char *address);

#endif							/* RA_CONSOLE_THROTTLE_H */
