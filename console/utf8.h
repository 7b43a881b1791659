/*
 * utf8.h
 *	  Checks and cleans text that users control.
 */
#ifndef RA_CONSOLE_UTF8_H
#define RA_CONSOLE_UTF8_H

#include <stdbool.h>

extern bool utf8_is_valid(const char *string);

/* Return a copy with U+FFFD for each byte that is not UTF-8.  A database in SQL_ASCII can hold any bytes. */
extern char *utf8_repaired(const char *string);

/* The same, and with blanks for characters that could start a line or reorder the text around them */
extern char *utf8_one_line(const char *string);

#endif							/* RA_CONSOLE_UTF8_H */
