/*
 * text.h
 *	  A string that grows, and allocation that does not fail.
 */
#ifndef RA_CONSOLE_TEXT_H
#define RA_CONSOLE_TEXT_H

#include <stdarg.h>
#include <stddef.h>

#define lengthof(array) (sizeof(array) / sizeof((array)[0]))

/* Starts as {0}.  After any append, data is allocated and ends with a zero byte. */
typedef struct Text
{
	char	   *data;
	size_t		length;
	size_t		capacity;
} Text;

/* Returns the result of an allocation.  Ends the program if that is NULL: all sizes have limits. */
extern void *text_allocated(void *memory);

/* Like strdup() and sprintf(), into a new string that the caller frees */
extern char *text_copy(const char *string);
extern char *text_format(const char *format,...) __attribute__((format(printf, 1, 2)));

extern void text_reserve(Text *text, size_t more);
extern void text_append_bytes(Text *text, const char *bytes, size_t length);
extern void text_append(Text *text, const char *string);
extern void text_appendf(Text *text, const char *format,...) __attribute__((format(printf, 2, 3)));
extern void text_vappendf(Text *text, const char *format, va_list arguments) __attribute__((format(printf, 2, 0)));

/* Append a JSON string, or null for NULL */
extern void text_append_json(Text *text, const char *string);

/* Append a quoted SQL identifier */
extern void text_append_identifier(Text *text, const char *name);

/* Append the contents of a file.  Returns 0 or an errno. */
extern int	text_append_file(Text *text, const char *path);

extern void text_free(Text *text);

#endif							/* RA_CONSOLE_TEXT_H */
