/*
 * ini.c
 *	  The syntax of the sender's file: sections, settings, comments and quotes.
 *
 * The file is read as editors save it: with a byte order mark or without, with any kind of line end, and with the
 * no-break spaces that come along when text is copied from a web page.  A message about a mistake names the line but
 * never quotes a value, since any value may be a secret.
 */
#include <ctype.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "ini.h"
#include "log.h"

#define MAX_FILE_SIZE	((size_t) 1024 * 1024)
#define BYTE_ORDER_MARK "\xEF\xBB\xBF"
#define NO_BREAK_SPACE	"\xC2\xA0"

static char *take_line(DlIni *ini);
static bool cut_comment(char *text);
static bool split_section(DlIni *ini, char *text, DlIniLine *line);
static bool split_setting(DlIni *ini, char *text, DlIniLine *line);
static char *normalize_key(char *key);
static char *skip_quoted(char *text);
static char *trim(char *text);

/* Reads the file into memory.  Returns false, after logging why, if that fails. */
bool
dl_ini_open(DlIni *ini, const char *path)
{
	FILE	   *file = fopen(path, "rb");
	struct stat status;
	const char *problem = NULL;
	size_t		size;

	*ini = (DlIni) {.path = path};
	if (file == NULL)
	{
		log_line("%s: could not open the file: %s", path, strerror(errno));
		return false;
	}
	ini->text = ini->rest = text_allocated(calloc(MAX_FILE_SIZE + 2, 1));
	size = fread(ini->text, 1, MAX_FILE_SIZE + 1, file);

	if (ferror(file))
		problem = strerror(errno);
	else if (size > MAX_FILE_SIZE)
		problem = "it is larger than 1 MB";
	else if (strlen(ini->text) < size)
		problem = "it is in UTF-16, or is not text; save it as UTF-8";
	else if (fstat(fileno(file), &status) == 0 && (status.st_mode & S_IROTH) != 0)
		log_line("%s: warning: all users can read the secrets in this file; change that with chmod o-r", path);
	fclose(file);

	if (problem != NULL)
	{
		log_line("%s: could not read the file: %s", path, problem);
		dl_ini_close(ini);
	}
	return problem == NULL;
}

/* Reads the next section header or setting, and reports the lines before it that are neither. */
bool
dl_ini_next(DlIni *ini, DlIniLine *line)
{
	while (*ini->rest != '\0')
	{
		char	   *text = take_line(ini);

		if (*text == '\0' || *text == '#' || *text == ';')
			continue;
		line->has_comment = cut_comment(text);
		line->is_section = *text == '[';
		if (line->is_section ? split_section(ini, trim(text), line) : split_setting(ini, text, line))
			return true;
	}
	return false;
}

void
dl_ini_close(DlIni *ini)
{
	free(ini->text);
	ini->text = ini->rest = NULL;
}

/* Reports a mistake in a line, or with line 0 in the file as a whole. */
void
dl_ini_mistake(DlIni *ini, int line, const char *format,...)
{
	Text		text = {0};
	va_list		arguments;

	va_start(arguments, format);
	text_vappendf(&text, format, arguments);
	va_end(arguments);
	if (line > 0)
		log_line("%s:%d: %s", ini->path, line, text.data);
	else
		log_line("%s: %s", ini->path, text.data);
	text_free(&text);
	ini->mistakes++;
}

/* Removes a pair of single or double quotes around a value, in place.  There are no escapes. */
char *
dl_ini_unquote(char *value)
{
	size_t		length = strlen(value);

	if (length < 2 || (value[0] != '"' && value[0] != '\'') || value[length - 1] != value[0])
		return value;
	value[length - 1] = '\0';
	return value + 1;
}

/* Cuts the next item off a list of names with commas, and returns it without quotes; NULL at the end. */
char *
dl_ini_next_item(char **list)
{
	char	   *item = *list + strspn(*list, " \t,");
	char	   *end = skip_quoted(item);

	if (*item == '\0')
		return NULL;
	end += strcspn(end, ",");
	*list = *end == '\0' ? end : end + 1;
	*end = '\0';
	return dl_ini_unquote(trim(item));
}

/* Cuts the next line off the file, and returns it without blanks at its ends. */
static char *
take_line(DlIni *ini)
{
	char	   *text = ini->rest;
	char	   *end = text + strcspn(text, "\r\n");

	ini->line++;
	ini->rest = end;
	if (*ini->rest == '\r')
		ini->rest++;
	if (*ini->rest == '\n')
		ini->rest++;
	*end = '\0';

	if (strncmp(text, BYTE_ORDER_MARK, 3) == 0)
		text += 3;
	for (char *p = strstr(text, NO_BREAK_SPACE); p != NULL; p = strstr(p, NO_BREAK_SPACE))
		p[0] = p[1] = ' ';
	return trim(text);
}

/* Removes a comment, which begins with a "#" that follows a blank and is not in quotes. */
static bool
cut_comment(char *text)
{
	for (char *p = text + 1; *p != '\0'; p++)
	{
		if (*p == '#' && isblank((unsigned char) p[-1]))
		{
			*p = '\0';
			return true;
		}
		if (strchr(" \t=:,", p[-1]) != NULL)
			p = skip_quoted(p);
	}
	return false;
}

/* A header that is not closed still starts its section, so that the settings after it are not reported too. */
static bool
split_section(DlIni *ini, char *text, DlIniLine *line)
{
	char	   *end = text + strcspn(text, "]");
	char	   *name;

	if (strcmp(end, "]") != 0)
		dl_ini_mistake(ini, ini->line, "a section's header must end with \"]\"");
	*end = '\0';

	text = trim(text + 1);
	name = text + strcspn(text, " \t");
	if (*name != '\0')
		*name++ = '\0';
	line->key = normalize_key(text);
	line->value = trim(name);
	return true;
}

static bool
split_setting(DlIni *ini, char *text, DlIniLine *line)
{
	char	   *separator = text + strcspn(text, "=:");

	if (*separator == '\0' || separator == text || strncmp(separator, "://", 3) == 0)
	{
		dl_ini_mistake(ini, ini->line, "expected \"setting = value\" on one line, or a header such as [webhook NAME]");
		return false;
	}
	*separator = '\0';
	line->key = normalize_key(trim(text));
	line->value = trim(separator + 1);
	return true;
}

static char *
normalize_key(char *key)
{
	for (char *p = key; *p != '\0'; p++)
		*p = (char) (*p == '-' || *p == ' ' ? '_' : tolower((unsigned char) *p));
	return key;
}

/* If the text starts with a quote that is closed later, returns the closing quote; else the text. */
static char *
skip_quoted(char *text)
{
	char	   *end = *text == '"' || *text == '\'' ? strchr(text + 1, *text) : NULL;

	return end != NULL ? end : text;
}

static char *
trim(char *text)
{
	size_t		length;

	while (isspace((unsigned char) *text))
		text++;
	length = strlen(text);
	while (length > 0 && isspace((unsigned char) text[length - 1]))
		text[--length] = '\0';
	return text;
}
