/*
 * stream.c
 *	  The endless response of GET /api/events.
 *
 * libmicrohttpd calls produce() in the connection's own thread whenever it can send more.  The stream ends
 * with its session, or when the browser leaves.
 */
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "serve/session/stream.h"

#define MAX_STREAMS_PER_SESSION 8

/* A comment is sent this often, so that proxies keep the connection open */
#define HEARTBEAT_MS 15000

/* Pauses after sending.  They limit how often a storm of alerts makes the page work. */
#define PAUSE_MS 50
#define PAUSE_AFTER_OVERFLOW_MS 1000

typedef struct Stream
{
	Session    *session;
	int			client_socket;
	uint64_t	position;		/* in the session's events */
	int			pause_ms;		/* before the next are read */
	Text		output;
	size_t		sent;			/* bytes of the output */
} Stream;

static ssize_t produce(void *argument, uint64_t offset, char *buffer, size_t size);
static bool await_output(Stream *stream);
static void close_stream(void *argument);

/* The stream begins with "resync", since the page may have missed events before it was open */
struct MHD_Response *
events_open_stream(Session *session, int client_socket)
{
	Stream	   *stream;

	if (++session->streams > MAX_STREAMS_PER_SESSION)
	{
		session->streams--;
		return NULL;
	}
	stream = text_allocated(calloc(1, sizeof(Stream)));
	stream->session = session_retain(session);
	stream->client_socket = client_socket;
	stream->position = events_position(&session->events);
	text_append(&stream->output, EVENTS_RESYNC);
	return text_allocated(MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, 16384, produce, stream, close_stream));
}

static ssize_t
produce(void *argument, uint64_t offset, char *buffer, size_t size)
{
	Stream	   *stream = argument;

	if (stream->sent == stream->output.length && !await_output(stream))
		return MHD_CONTENT_READER_END_OF_STREAM;
	if (size > stream->output.length - stream->sent)
		size = stream->output.length - stream->sent;
	memcpy(buffer, stream->output.data + stream->sent, size);
	stream->sent += size;
	return (ssize_t) size;
}

/* Replace the output with the next events or a heartbeat.  Returns false if the stream is over. */
static bool
await_output(Stream *stream)
{
	int64_t		heartbeat_at = serve_now_ms() + HEARTBEAT_MS;

	stream->output.length = stream->sent = 0;
	poll(NULL, 0, stream->pause_ms);
	while (stream->output.length == 0)
	{
		if (stream->session->ended || serve_client_has_left(stream->client_socket))
			return false;
		if (serve_now_ms() >= heartbeat_at)
			text_append(&stream->output, ":\n\n");
		else if (events_read(&stream->session->events, &stream->position, &stream->output))
			stream->pause_ms = PAUSE_MS;
		else
			stream->pause_ms = PAUSE_AFTER_OVERFLOW_MS;
	}
	return true;
}

static void
close_stream(void *argument)
{
	Stream	   *stream = argument;

	stream->session->streams--;
	session_release(stream->session, false);
	text_free(&stream->output);
	free(stream);
}
