/*
 * pages.h
 *	  Serves the files of the front end.
 */
#ifndef RA_CONSOLE_PAGES_H
#define RA_CONSOLE_PAGES_H

#include "serve/reply.h"

extern void pages_check(void);
extern void pages_get(const char *path, bool accepts_gzip, Reply *reply);

#endif							/* RA_CONSOLE_PAGES_H */
