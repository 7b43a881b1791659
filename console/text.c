/*
 * text.c
 *	  A string that grows, and allocation that does not fail.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "log.h"
#include "text.h"

void *
text_allocated(void *memory)
{
	if (memory == NULL)
		log_out_of_memory();
	return memory;
}

char *
text_copy(const char *string)
{
	return text_allocated(strdup(string));
}

char *
text_format(const char *format,...)
{
	Text		text = {0};
	va_list		arguments;

	va_start(arguments, format);
	text_vappendf(&text, format, arguments);
	va_end(arguments);
	return text.data;
}

/* Make room, so that appending this many bytes does not move the data */
void
text_reserve(Text *text, size_t more)
{
	size_t		needed = text->length + more + 1;

	if (text->data != NULL && needed <= text->capacity)
		return;
	text->capacity = needed > 2 * text->capacity ? needed + 64 : 2 * text->capacity;
	text->data = text_allocated(realloc(text->data, text->capacity));
	text->data[text->length] = '\0';
}

void
text_append_bytes(Text *text, const char *bytes, size_t length)
{
	text_reserve(text, length);
	memcpy(text->data + text->length, bytes, length);
	text->length += length;
	text->data[text->length] = '\0';
}

void
text_append(Text *text, const char *string)
{
	text_append_bytes(text, string, strlen(string));
}

void
text_appendf(Text *text, const char *format,...)
{
	va_list		arguments;

	va_start(arguments, format);
	text_vappendf(text, format, arguments);
	va_end(arguments);
}

void
text_vappendf(Text *text, const char *format, va_list arguments)
{
	char	   *string;

	if (vasprintf(&string, format, arguments) < 0)
		string = NULL;
	text_append(text, text_allocated(string));
	free(string);
}

void
text_append_json(Text *text, const char *string)
{
	if (string == NULL)
	{
		text_append(text, "null");
		return;
	}
	text_append(text, "\"");
	for (const char *c = string; *c != '\0'; c++)
	{
		if (*c == '"' || *c == '\\')
			text_append(text, "\\");
		if (*c == '\n')
			text_append(text, "\\n");
		else if ((unsigned char) *c < ' ')
			text_appendf(text, "\\u%04x", (unsigned char) *c);
		else
			text_append_bytes(text, c, 1);
	}
	text_append(text, "\"");
}

void
text_append_identifier(Text *text, const char *name)
{
	text_append(text, "\"");
	for (const char *c = name; *c != '\0'; c++)
	{
		if (*c == '"')
			text_append(text, "\"");
		text_append_bytes(text, c, 1);
	}
	text_append(text, "\"");
}

int
text_append_file(Text *text, const char *path)
{
	FILE	   *file = fopen(path, "rbe");
	char		block[8192];
	int			error;

	if (file == NULL)
		return errno;
	do
		text_append_bytes(text, block, fread(block, 1, sizeof(block), file));
	while (!feof(file) && !ferror(file));
	error = ferror(file) ? errno : 0;
	fclose(file);
	return error;
}

void
text_free(Text *text)
{
	free(text->data);
	*text = (Text) {0};
}
