/*
 * log.c
 *	  The program's log, on standard error.
 *
 * Each entry is one line, although messages of libraries can have several, and names can contain anything.
 */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "log.h"
#include "text.h"
#include "utf8.h"

/* The server cuts its messages to this many bytes, since anybody who can connect can cause one */
#define MAX_SERVER_MESSAGE 2047

bool		log_as_server = false;

static char *server_line(Text *message);

void
log_line(const char *format,...)
{
	va_list		arguments;

	va_start(arguments, format);
	log_vline(format, arguments);
	va_end(arguments);
}

void
log_vline(const char *format, va_list arguments)
{
	Text		message = {0};
	char	   *line;

	text_vappendf(&message, format, arguments);
	line = log_as_server ? server_line(&message) : utf8_one_line(message.data);
	fprintf(stderr, "%s\n", line);
	free(line);
	text_free(&message);
}

/* The sender loses nothing by ending, since all its state is in the outbox */
void
log_out_of_memory(void)
{
	fprintf(stderr, "risk-alert-console%s: out of memory\n", log_as_server ? "" : " deliver");
	if (log_as_server)
		abort();
	_exit(1);
}

/* Return the server's line for a message, which is changed in place */
static char *
server_line(Text *message)
{
	size_t		length = message->length < MAX_SERVER_MESSAGE ? message->length : MAX_SERVER_MESSAGE;

	while (length > 0 && message->data[length - 1] == '\n')
		length--;
	for (size_t i = 0; i < length; i++)
		if ((unsigned char) message->data[i] < ' ')
			message->data[i] = ' ';
	return text_format("risk-alert-console: %.*s", (int) length, message->data);
}
