/*
 * ini.h
 *	  The syntax of the sender's file: sections, settings, comments and quotes.
 */
#ifndef RA_DELIVER_INI_H
#define RA_DELIVER_INI_H

#include <stdbool.h>

#include "text.h"

typedef struct DlIni
{
	const char *path;
	char	   *text;			/* the whole file, which is cut up in place */
	char	   *rest;			/* the lines that have not been read */
	int			line;			/* number of the last line that was read */
	int			mistakes;		/* how many have been reported */
} DlIni;

/* "[key value]" or "key = value".  The strings live until dl_ini_close(). */
typedef struct DlIniLine
{
	bool		is_section;
	char	   *key;			/* in lower case, with underscores for hyphens and blanks */
	char	   *value;			/* still with its quotes; may be empty */
	bool		has_comment;	/* whether a comment followed the value */
} DlIniLine;

extern bool dl_ini_open(DlIni *ini, const char *path);
extern bool dl_ini_next(DlIni *ini, DlIniLine *line);
extern void dl_ini_close(DlIni *ini);
extern void dl_ini_mistake(DlIni *ini, int line, const char *format,...) __attribute__((format(printf, 3, 4)));
extern char *dl_ini_unquote(char *value);
extern char *dl_ini_next_item(char **list);

#endif							/* RA_DELIVER_INI_H */
