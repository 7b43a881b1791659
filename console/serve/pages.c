/*
 * pages.c
 *	  Serves the files of the front end.
 *
 * They come from the program itself or, with --pages, from a directory that is read for each request.  They
 * contain no data, so they need no login.
 */
#include <string.h>

#include "serve/embedded.h"
#include "serve/pages.h"

#define INDEX "/index.html"
#define NONCE_MARK "__CSP_NONCE__"

/* The names of these files contain a hash of their contents */
#define ASSETS "/assets/"

static const struct
{
	const char *suffix;
	const char *type;
}			content_types[] =
{
	{".css", "text/css; charset=utf-8"},
	{".html", "text/html; charset=utf-8"},
	{".ico", "image/x-icon"},
	{".js", "text/javascript; charset=utf-8"},
	{".png", "image/png"},
	{".svg", "image/svg+xml"},
	{".txt", "text/plain; charset=utf-8"},
	{".woff2", "font/woff2"},
};

static const Refusal not_found = {404, "58P01", "file not found", NULL, "Reload the page."};
static const Refusal no_pages = {404, "58P01", "this program was built without the pages", NULL,
	"Build it with \"make console\", or give --pages."};

static void get_index(Reply *reply);
static bool read_page(const char *path, bool accepts_gzip, Reply *reply);
static const char *content_type_of(const char *path);

/* Tell the operator at start-up if there are no pages */
void
pages_check(void)
{
	Reply		reply = {0};

	if (!read_page(INDEX, false, &reply))
	{
		if (serve_options.pages != NULL)
			serve_refuse_start("Check --pages.", "could not read \"%s" INDEX "\"", serve_options.pages);
		log_line("warning: %s", no_pages.message);
		log_line("hint: %s", no_pages.hint);
	}
	reply_free(&reply);
}

/* Reply with a file.  Any other path outside /assets/ gets index.html, whose script shows the view for that path. */
void
pages_get(const char *path, bool accepts_gzip, Reply *reply)
{
	bool		is_asset = strncmp(path, ASSETS, strlen(ASSETS)) == 0;

	if (strcmp(path, INDEX) != 0 && read_page(path, accepts_gzip, reply))
		reply->immutable = is_asset && serve_options.pages == NULL;
	else if (is_asset)
		reply_refusal(reply, &not_found);
	else
		get_index(reply);
}

/* index.html, with a new nonce for the styles that the page creates */
static void
get_index(Reply *reply)
{
	Text		template;
	const char *rest;

	if (!read_page(INDEX, false, reply))
	{
		reply_refusal(reply, &no_pages);
		return;
	}
	template = reply->body;
	reply->body = (Text) {0};
	serve_random_token(reply->nonce);

	rest = template.data;
	for (const char *mark; (mark = strstr(rest, NONCE_MARK)) != NULL; rest = mark + strlen(NONCE_MARK))
	{
		text_append_bytes(&reply->body, rest, (size_t) (mark - rest));
		text_append(&reply->body, reply->nonce);
	}
	text_append(&reply->body, rest);
	text_free(&template);
}

/* Make a file the reply, if it exists */
static bool
read_page(const char *path, bool accepts_gzip, Reply *reply)
{
	if (serve_options.pages != NULL)
	{
		Text		file = {0};

		text_appendf(&file, "%s%s", serve_options.pages, path);
		if (!request_path_is_plain(path) || text_append_file(&reply->body, file.data) != 0)
			text_free(&reply->body);
		text_free(&file);
	}
	else
	{
		for (const EmbeddedFile *file = embedded_pages; file->path != NULL; file++)
		{
			if (strcmp(file->path, path) != 0)
				continue;
			reply->gzip = accepts_gzip && file->gzip != NULL;
			text_append_bytes(&reply->body, reply->gzip ? file->gzip : file->data,
							  reply->gzip ? file->gzip_size : file->size);
		}
	}
	if (reply->body.data == NULL)
		return false;
	reply->status = 200;
	reply->content_type = content_type_of(path);
	return true;
}

static const char *
content_type_of(const char *path)
{
	const char *suffix = strrchr(path, '.');

	for (size_t i = 0; suffix != NULL && i < sizeof(content_types) / sizeof(content_types[0]); i++)
		if (strcmp(suffix, content_types[i].suffix) == 0)
			return content_types[i].type;
	return "application/octet-stream";
}
