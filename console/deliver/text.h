/*
 * text.h
 *	  Memory, the log, and writing text that users control into other formats.
 */
#ifndef RA_DELIVER_TEXT_H
#define RA_DELIVER_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

#define DL_PRINTF(string, first) __attribute__((format(printf, string, first)))
#define dl_lengthof(array) (sizeof(array) / sizeof((array)[0]))

/* A string that grows: write to "out", then call dl_text_end().  It must not be moved in between. */
typedef struct DlText
{
	FILE	   *out;
	char	   *data;
	size_t		length;
} DlText;

extern void *dl_allocated(void *pointer);
extern char *dl_copy(const char *string);
extern char *dl_format(const char *format,...) DL_PRINTF(1, 2);
extern FILE *dl_text_begin(DlText *text);
extern char *dl_text_end(DlText *text);
extern void dl_log(const char *format,...) DL_PRINTF(1, 2);

extern bool dl_is_utf8(const char *string);
extern char *dl_valid_utf8(const char *string);
extern char *dl_one_line(const char *string);
extern void dl_put_json(FILE *out, const char *string);
extern void dl_put_base64(FILE *out, const void *data, size_t length);

#endif							/* RA_DELIVER_TEXT_H */
