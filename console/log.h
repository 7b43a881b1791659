/*
 * log.h
 *	  The program's log, on standard error.  The service manager adds the time.
 */
#ifndef RA_CONSOLE_LOG_H
#define RA_CONSOLE_LOG_H

#include <stdarg.h>
#include <stdbool.h>

/* Chooses the format of "serve" instead of that of "deliver".  Set before the first thread starts. */
extern bool log_as_server;

/* Write one line.  No caller may pass a password, or a destination's address or secret. */
extern void log_line(const char *format,...) __attribute__((format(printf, 1, 2)));
extern void log_vline(const char *format, va_list arguments) __attribute__((format(printf, 1, 0)));

/* Report that memory has run out, and end the program */
extern _Noreturn void log_out_of_memory(void);

#endif							/* RA_CONSOLE_LOG_H */
