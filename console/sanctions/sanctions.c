/*
 * sanctions.c
 *	  The command "risk-alert-console sanctions", which loads a sanctions list.
 *
 * It only reads or downloads the files, decompresses them, and passes them to the server in parts.
 * The extension parses and checks them (sql/install/sanctions).  All that is one transaction, so
 * ending the program at any point changes nothing.  Customers are compared after its commit.
 */
#include <errno.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <curl/curl.h>
#include <libpq-fe.h>
#include <zlib.h>

#include "../commands.h"
#include "log.h"
#include "text.h"
#include "tls.h"

#define EXIT_MISTAKE	2

/* Bytes that are sent at a time */
#define PART_SIZE		((size_t) 1024 * 1024)

/* Seconds to wait for a connection, and for data: some servers generate the file on request */
#define CONNECT_PATIENCE 60L
#define PATIENCE		600L

/* A download is tried this often.  The pause between tries begins at 2 seconds, and grows. */
#define TRIES			4

#define DEFAULT_USER_AGENT "risk-alert-console/" RA_CONSOLE_VERSION

/* A file on its way to the server */
typedef struct Upload
{
	const char *name;			/* for messages; has no password or token of a URL */
	Text		part;			/* decompressed, and not yet sent */
	bool		begun;			/* some bytes have arrived */
	bool		sent;			/* some were sent */
	bool		gzipped;
	bool		in_member;		/* gzip's trailer is still to come */
	z_stream	zlib;
} Upload;

static const char usage[] =
"Loads a sanctions list into the table risk_alert.sanctioned_names.\n"
"\n"
"Usage: risk-alert-console sanctions --database CONNINFO [OPTION...] LIST FILE_OR_URL...\n"
"\n"
"  --database CONNINFO  the database, as a member of risk_alert_admin\n"
"  --encoding NAME      the encoding of the files (default: UTF-8, or what XML declares)\n"
"  --force              load a list that seems cut short or old, or delists more than a tenth\n"
"  --user-agent TEXT    the User-Agent of downloads (default: " DEFAULT_USER_AGENT ")\n"
"  --help               show this text\n"
"\n"
"LIST and its files, which may be compressed with gzip:\n"
"  ofac                 SDN.CSV and ALT.CSV, and if possible ADD.CSV and SDN_COMMENTS.CSV\n"
"  un                   the Security Council's consolidated list, as XML\n"
"  eu                   the consolidated list of financial sanctions, as XML\n"
"  uk                   the UK Sanctions List, as XML\n"
"  us_csl               the US Consolidated Screening List, as consolidated.csv\n"
"  opensanctions        targets.simple.csv\n"
"  opensanctions_NAME   that of a further dataset, such as opensanctions_peps\n";

/* The list is loaded, but not all customers were compared with it */
#define EXIT_NOT_COMPARED 3

static PGconn *conn;
static const char *encoding;
static const char *user_agent = DEFAULT_USER_AGENT;

static bool is_list(const char *name);
static bool is_header_value(const char *value);
static char *name_of(const char *source);
static void upload_file(const char *source, const char *name);
static void read_file(const char *path, Upload *upload);
static bool download(const char *url, Upload *upload, int tries);
static size_t take_bytes(char *bytes, size_t size, size_t count, void *arg);
static void send_part(Upload *upload);
static bool compare_customers(void);
static PGresult *check(PGresult *result);
static void report(void *unused, const PGresult *result);
static _Noreturn void fail(const char *name, const char *reason);

/* Is this argument an address, and not a path? */
static inline bool
is_url(const char *source)
{
	return strncasecmp(source, "http://", 7) == 0 || strncasecmp(source, "https://", 8) == 0;
}

int
sanctions_main(int argc, char **argv)
{
	static const struct option options[] = {
		{"database", required_argument, NULL, 'd'},
		{"encoding", required_argument, NULL, 'e'},
		{"force", no_argument, NULL, 'f'},
		{"user-agent", required_argument, NULL, 'u'},
		{"help", no_argument, NULL, 'h'},
		{NULL, 0, NULL, 0}
	};
	const char *conninfo = NULL;
	const char *force = "false";
	const char *list;
	PGresult   *result;
	bool		compared;
	int			option;

	while ((option = getopt_long(argc, argv, "h", options, NULL)) == 'd' || option == 'f' ||
		   option == 'u' || option == 'e')
	{
		if (option == 'd')
			conninfo = optarg;
		else if (option == 'e')
			encoding = optarg;
		else if (option == 'u')
			user_agent = optarg;
		else
			force = "true";
	}
	list = optind + 1 < argc ? argv[optind] : "";
	if (option != -1 || conninfo == NULL || !is_list(list))
	{
		fputs(usage, option == 'h' ? stdout : stderr);
		return option == 'h' ? EXIT_SUCCESS : EXIT_MISTAKE;
	}
	if (!is_header_value(user_agent))
	{
		log_line("--user-agent must be one line of printable ASCII characters, and not empty");
		return EXIT_MISTAKE;
	}

	tls_check(conninfo);
	conn = tls_connect(
		(const char *[]) {"connect_timeout", "target_session_attrs", "dbname", "client_encoding",
		"fallback_application_name", NULL},
		(const char *[]) {"30", "primary", conninfo, "UTF8", "risk-alert-console sanctions", NULL});
	if (PQstatus(conn) != CONNECTION_OK)
	{
		log_line("could not connect to the database: %s", PQerrorMessage(conn));
		return EXIT_FAILURE;
	}
	PQsetNoticeReceiver(conn, report, NULL);
	PQclear(check(PQexec(conn, "BEGIN ISOLATION LEVEL READ COMMITTED;"
						 " SET LOCAL statement_timeout = 0; SET LOCAL lock_timeout = 0;"
						 " SET LOCAL idle_in_transaction_session_timeout = 0")));
	for (int i = optind + 1; i < argc; i++)
	{
		char	   *name = name_of(argv[i]);

		upload_file(argv[i], name);
		free(name);
	}
	result = check(PQexecParams(conn, "SELECT format('%s: %s entries with %s names; %s names"
								" added, %s changed, %s delisted', $1::text, entries, names, added,"
								" changed, delisted) FROM risk_alert.load_sanctions($1, $2)",
								2, NULL, (const char *[]) {list, force}, NULL, NULL, 0));
	PQclear(check(PQexec(conn, "COMMIT")));
	puts(PQgetvalue(result, 0, 0));
	PQclear(result);
	(void) fflush(stdout);
	compared = compare_customers();
	PQfinish(conn);
	return compared ? EXIT_SUCCESS : EXIT_NOT_COMPARED;
}

/* Can a list have this name?  The server checks that too, but only after the download. */
static bool
is_list(const char *name)
{
	static const char prefix[] = "opensanctions_";

	if (strncmp(name, prefix, strlen(prefix)) == 0)
		return name[strlen(prefix)] != '\0' &&
			name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_")] == '\0';
	return strcmp(name, "ofac") == 0 || strcmp(name, "un") == 0 || strcmp(name, "eu") == 0 ||
		strcmp(name, "uk") == 0 || strcmp(name, "us_csl") == 0 ||
		strcmp(name, "opensanctions") == 0;
}

/* Can this text be sent as the value of a header?  libcurl would pass a line end on. */
static bool
is_header_value(const char *value)
{
	const char *end = value;

	while (*end >= ' ' && *end <= '~')
		end++;
	return *end == '\0' && end > value;
}

/*
 * Return a new string that names a file or URL.  The server joins the parts that have one name, so
 * a name that was used before gets a number.
 */
static char *
name_of(const char *source)
{
	static Text used;
	size_t		length = is_url(source) ? strcspn(source, "?#") : strlen(source);
	const char *start = source;
	int			number = 1;
	char	   *name;

	for (size_t i = 0; is_url(source) && i + 1 < length; i++)
		start = source[i] == '/' || source[i] == '@' ? source + i + 1 : start;
	name = text_format("%.*s", (int) (source + length - start), start);
	for (size_t at = 0; at < used.length; at += strlen(used.data + at) + 1)
	{
		if (strcmp(used.data + at, name) != 0)
			continue;
		free(name);
		name = text_format("%.*s (%d)", (int) (source + length - start), start, ++number);
	}
	text_append_bytes(&used, name, strlen(name) + 1);
	return name;
}

/* Pass one file to the server */
static void
upload_file(const char *source, const char *name)
{
	bool		done = false;

	PQclear(check(PQexec(conn, "SAVEPOINT file")));
	for (int tries = 1; !done; tries++)
	{
		Upload		upload = {.name = name};

		text_reserve(&upload.part, PART_SIZE);
		if (inflateInit2(&upload.zlib, 16 + MAX_WBITS) != Z_OK)
			log_out_of_memory();
		if (!is_url(source))
			read_file(source, &upload);
		done = !is_url(source) || download(source, &upload, tries);
		if (!done)
			PQclear(check(PQexec(conn, "ROLLBACK TO file")));
		else if (upload.in_member)
			fail(name, "it is cut short");
		else if (upload.part.length > 0 || !upload.sent)
			send_part(&upload);
		(void) inflateEnd(&upload.zlib);
		text_free(&upload.part);
	}
}

/* Take the bytes of a local file */
static void
read_file(const char *path, Upload *upload)
{
	FILE	   *file = fopen(path, "rb");
	char		bytes[65536];

	while (file != NULL && !feof(file) && !ferror(file))
		(void) take_bytes(bytes, 1, fread(bytes, 1, sizeof(bytes), file), upload);
	if (file == NULL || ferror(file))
		fail(upload->name, strerror(errno));
	(void) fclose(file);
}

/*
 * Take the bytes at a URL.  After a failure that may pass, pause and return false, unless this was
 * the last try.  OFAC redirects to another host, and refuses clients without a name.
 */
static bool
download(const char *url, Upload *upload, int tries)
{
	CURL	   *curl = text_allocated(curl_easy_init());
	char		error[CURL_ERROR_SIZE] = "";
	long		status = 0;
	curl_off_t	pause = 0;
	CURLcode	code;

	(void) curl_easy_setopt(curl, CURLOPT_URL, url);
	(void) curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, error);
	(void) curl_easy_setopt(curl, CURLOPT_USERAGENT, user_agent);
	(void) curl_easy_setopt(curl, CURLOPT_FAILONERROR, 1L);
	(void) curl_easy_setopt(curl, CURLOPT_FOLLOWLOCATION, 1L);
	(void) curl_easy_setopt(curl, CURLOPT_MAXREDIRS, 10L);
#if LIBCURL_VERSION_NUM >= 0x075500
	(void) curl_easy_setopt(curl, CURLOPT_REDIR_PROTOCOLS_STR,
							url[4] == ':' ? "http,https" : "https");
#else
	(void) curl_easy_setopt(curl, CURLOPT_REDIR_PROTOCOLS,
							(long) (CURLPROTO_HTTPS | (url[4] == ':' ? CURLPROTO_HTTP : 0)));
#endif
	(void) curl_easy_setopt(curl, CURLOPT_ACCEPT_ENCODING, "");
	(void) curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, CONNECT_PATIENCE);
	(void) curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, PATIENCE);
	(void) curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 100L);
	(void) curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, take_bytes);
	(void) curl_easy_setopt(curl, CURLOPT_WRITEDATA, upload);
	code = curl_easy_perform(curl);
	(void) curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
	(void) curl_easy_getinfo(curl, CURLINFO_RETRY_AFTER, &pause);
	curl_easy_cleanup(curl);
	if (code == CURLE_OK && status == 200)
		return true;
	if (code == CURLE_OK)
		(void) snprintf(error, sizeof(error), "the server has answered with status %ld", status);
	else if (error[0] == '\0')
		(void) snprintf(error, sizeof(error), "%s", curl_easy_strerror(code));
	if (tries == TRIES || code == CURLE_OK || code == CURLE_URL_MALFORMAT ||
		code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_UNSUPPORTED_PROTOCOL ||
		(status >= 400 && status < 500 && status != 408 && status != 429))
		fail(upload->name, error);

	pause = pause <= 0 ? 2L * tries * tries * tries : pause < PATIENCE ? pause : PATIENCE;
	log_line("could not read \"%s\": %s; trying again in %d s", upload->name, error, (int) pause);
	(void) sleep((unsigned) pause);
	return false;
}

/* Decompress some bytes if need be, and send each full part; a write callback of libcurl */
static size_t
take_bytes(char *bytes, size_t size, size_t count, void *arg)
{
	Upload	   *upload = arg;
	z_stream   *zlib = &upload->zlib;

	if (!upload->begun && count > 0)
		upload->gzipped = bytes[0] == '\x1f';
	upload->begun |= count > 0;
	if (!upload->gzipped)
		text_append_bytes(&upload->part, bytes, count);
	zlib->next_in = (Bytef *) bytes;
	zlib->avail_in = upload->gzipped ? (uInt) count : 0;
	do
	{
		char		plain[65536];
		int			code;

		if (upload->part.length >= PART_SIZE)
			send_part(upload);
		if (zlib->avail_in == 0 && !upload->in_member)
			break;
		zlib->next_out = (Bytef *) plain;
		zlib->avail_out = sizeof(plain);
		code = inflate(zlib, Z_NO_FLUSH);
		if (code != Z_OK && code != Z_STREAM_END && code != Z_BUF_ERROR)
			fail(upload->name, "its compressed data is damaged");
		text_append_bytes(&upload->part, plain, sizeof(plain) - zlib->avail_out);
		upload->in_member = code != Z_STREAM_END;
		if (code == Z_STREAM_END)
			(void) inflateReset(zlib);
	} while (zlib->avail_in > 0 || zlib->avail_out == 0);
	return count;
}

/* Send what has been collected */
static void
send_part(Upload *upload)
{
	PQclear(check(PQexecParams(conn, "SELECT risk_alert.add_sanctions_file($1, $2, $3)", 3, NULL,
							   (const char *[]) {upload->name, upload->part.data, encoding},
							   (int[]) {0, (int) upload->part.length, 0}, (int[]) {0, 1, 0}, 0)));
	upload->part.length = 0;
	upload->sent = true;
}

/* Print what the comparisons have found.  Returns false if one has failed. */
static bool
compare_customers(void)
{
	PGresult   *result;
	bool		complete;

	PQclear(check(PQexec(conn, "BEGIN ISOLATION LEVEL READ COMMITTED;"
						 " SET LOCAL statement_timeout = 0")));
	result = PQexec(conn, "SELECT format('%s: %s alerts raised for %s stored rows', stream,"
					" COALESCE(sum(raised), 0), COALESCE(sum(scored), 0)), count(failure) = 0"
					" FROM risk_alert.compare_customers() GROUP BY stream ORDER BY stream");
	complete = PQresultStatus(result) == PGRES_TUPLES_OK;
	if (!complete)
		log_line("the list is loaded, and customers are compared in the background: %s",
				 PQerrorMessage(conn));
	else
		PQclear(check(PQexec(conn, "COMMIT")));
	for (int i = 0; i < PQntuples(result); i++)
	{
		puts(PQgetvalue(result, i, 0));
		complete &= *PQgetvalue(result, i, 1) == 't';
	}
	PQclear(result);
	return complete;
}

/* Return the result of a statement that has succeeded, or end the program */
static PGresult *
check(PGresult *result)
{
	if (PQresultStatus(result) == PGRES_TUPLES_OK || PQresultStatus(result) == PGRES_COMMAND_OK)
		return result;
	report(NULL, result);
	PQclear(result);
	exit(EXIT_FAILURE);
}

/* Print an error or a notice of the server, without its context */
static void
report(void *unused, const PGresult *result)
{
	const char *message = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
	const char *detail = PQresultErrorField(result, PG_DIAG_MESSAGE_DETAIL);
	const char *hint = PQresultErrorField(result, PG_DIAG_MESSAGE_HINT);

	if (message == NULL)
		log_line("%s", PQerrorMessage(conn));
	else
		log_line("%s: %s", PQresultErrorField(result, PG_DIAG_SEVERITY), message);
	if (detail != NULL)
		log_line("DETAIL: %s", detail);
	if (hint != NULL)
		log_line("HINT: %s", hint);
}

/* End the program because a file cannot be had.  The server rolls back. */
static void
fail(const char *name, const char *reason)
{
	log_line("could not read \"%s\": %s; nothing was loaded", name, reason);
	exit(EXIT_FAILURE);
}
