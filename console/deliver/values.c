/*
 * values.c
 *	  Parsers for the values of settings.  No message quotes a value.
 */
#include <arpa/inet.h>
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include <curl/curl.h>
#include <libpq-fe.h>
#include <openssl/evp.h>

#include "ini.h"
#include "tls.h"
#include "values.h"

#define ALPHANUMERIC	"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
#define DAY				86400

static const char *const severity_words[] = {"low", "medium", "high", "critical", NULL};

static bool consists_of(const char *text, const char *characters);
static const char *find_word(const char *word, const char *const *words);
static bool parse_words(char *value, const char *const *words, DlList *list);
static bool is_address(const char *text);
static bool is_loopback(const char *host);
static const char *parse_time(char *value, int *seconds);

const char *
dl_parse_text(char *value, void *field)
{
	*(char **) field = text_copy(dl_ini_unquote(value));
	return NULL;
}

const char *
dl_parse_name(char *value, void *field)
{
	value = dl_ini_unquote(value);
	if (strlen(value) > 63 || !consists_of(value, ALPHANUMERIC "_.-"))
		return "must consist of 1 to 63 letters, digits, \"_\", \".\" and \"-\"";
	return dl_parse_text(value, field);
}

const char *
dl_parse_file(char *value, void *field)
{
	dl_parse_text(value, field);
	return access(*(char **) field, R_OK) == 0 ? NULL : "names a file that cannot be read";
}

/* The message of libpq is not passed on, since it quotes parts of the string. */
const char *
dl_parse_connection(char *value, void *field)
{
	PQconninfoOption *options;

	dl_parse_text(value, field);
	options = PQconninfoParse(*(char **) field, NULL);
	if (options == NULL)
		return "must be a connection string, such as: host=db.example.com dbname=app user=sender";
	PQconninfoFree(options);
	return tls_need_of(*(char **) field) == TLS_TOO_WEAK ? "must have sslmode=verify-full for a database on another host" : NULL;
}

/* The characters that are allowed need no escaping in Slack's links. */
const char *
dl_parse_console_url(char *value, void *field)
{
	const char *host;
	size_t		length;

	value = dl_ini_unquote(value);
	length = strlen(value);
	while (length > 0 && value[length - 1] == '/')
		value[--length] = '\0';
	host = strstr(value, "://");
	if (host == NULL || (strncasecmp(value, "http://", 7) != 0 && strncasecmp(value, "https://", 8) != 0) ||
		length > 500 || !consists_of(host + 3, ALPHANUMERIC "-._~:/[]%"))
		return "must be the console's address without a query, such as https://risk.example.com";
	return dl_parse_text(value, field);
}

const char *
dl_parse_address(char *value, void *field)
{
	dl_parse_text(value, field);
	return is_address(*(char **) field) ? NULL : "must be an address without a name, such as alerts@example.com";
}

const char *
dl_parse_names(char *value, void *field)
{
	DlList	   *list = field;
	const char *item;

	while ((item = dl_ini_next_item(&value)) != NULL)
		dl_list_add(list, item);
	return list->count > 0 ? NULL : "must be a list of names with commas between them";
}

const char *
dl_parse_addresses(char *value, void *field)
{
	DlList	   *list = field;
	char	   *state;
	const char *problem = "must be a list of addresses without names, such as ann@example.com, bob@example.com";

	for (char *item = strtok_r(value, ",; \t\"", &state); item != NULL; item = strtok_r(NULL, ",; \t\"", &state))
	{
		/* A single quote can be part of an address, but not its first or last character. */
		item += *item == '\'';
		if (*item != '\0' && item[strlen(item) - 1] == '\'')
			item[strlen(item) - 1] = '\0';
		if (!is_address(item))
			return problem;
		dl_list_add(list, item);
	}
	return list->count > 0 ? NULL : problem;
}

const char *
dl_parse_severities(char *value, void *field)
{
	return parse_words(value, severity_words, field) ? NULL : "must be a list of low, medium, high and critical";
}

const char *
dl_parse_urgent(char *value, void *field)
{
	DlList	   *list = field;

	value = dl_ini_unquote(value);
	if (strcasecmp(value, "none") == 0)
	{
		list->items = text_allocated(calloc(1, sizeof(char *)));
		return NULL;
	}
	return parse_words(value, severity_words, list) ? NULL :
		"must be none, or a list of low, medium, high and critical";
}

const char *
dl_parse_events(char *value, void *field)
{
	static const char *const words[] = {
		"raised", "escalated", "reopened", "resolved", "approved", "denied", "withdrawn", NULL
	};

	return parse_words(value, words, field) ? NULL :
		"must be a list of raised, escalated, reopened, resolved, approved, denied and withdrawn";
}

const char *
dl_parse_delay(char *value, void *field)
{
	return parse_time(value, field);
}

const char *
dl_parse_period(char *value, void *field)
{
	const char *problem = parse_time(value, field);

	return problem == NULL && *(int *) field == 0 ? "must be at least 1 second" : problem;
}

const char *
dl_parse_timeout(char *value, void *field)
{
	const char *problem = dl_parse_period(value, field);

	return problem == NULL && *(int *) field > 3600 ? "must be at most 1 hour" : problem;
}

const char *
dl_parse_concurrency(char *value, void *field)
{
	char	   *end;
	long		number = strtol(dl_ini_unquote(value), &end, 10);

	if (*end != '\0' || number < 1 || number > DL_MAX_CONCURRENCY)
		return "must be a number from 1 to 64";
	*(int *) field = (int) number;
	return NULL;
}

const char *
dl_parse_bool(char *value, void *field)
{
	static const char *const yes[] = {"yes", "on", "true", "1", NULL};
	static const char *const no[] = {"no", "off", "false", "0", NULL};

	value = dl_ini_unquote(value);
	*(bool *) field = find_word(value, yes) != NULL;
	return *(bool *) field || find_word(value, no) != NULL ? NULL : "must be yes or no";
}

/* Standard Webhooks: "whsec_" and the base64 of 24 to 64 bytes.  Its libraries also take the base64 alone. */
const char *
dl_parse_secret(char *value, void *field)
{
	const char *problem = "must be \"whsec_\" and 24 to 64 bytes in base64; "
		"make one with: echo whsec_$(openssl rand -base64 32)";
	DlSecret   *secret = field;
	size_t		length;
	size_t		padding;

	value = dl_ini_unquote(value);
	if (strncmp(value, "whsec_", 6) == 0)
		value += 6;
	length = strlen(value);
	padding = length - strspn(value, ALPHANUMERIC "+/");
	if (length % 4 != 0 || length / 4 * 3 > sizeof(secret->bytes) || padding > 2 ||
		strspn(value + length - padding, "=") != padding)
		return problem;

	/* The result of EVP_DecodeBlock() counts the padding. */
	secret->length = EVP_DecodeBlock(secret->bytes, (const unsigned char *) value, (int) length) - (int) padding;
	return secret->length >= 24 && secret->length <= 64 ? NULL : problem;
}

/* Checks a destination's url against its other settings, and sets is_loopback.  Returns what is wrong, or NULL. */
const char *
dl_check_url(DlSection *destination)
{
	static const char *const web[] = {"https", "http", NULL};
	static const char *const mail[] = {"smtps", "smtp", NULL};
	bool		is_mail = destination->kind == DL_EMAIL;
	CURLU	   *url = text_allocated(curl_url());
	char	   *scheme = NULL;
	char	   *host = NULL;
	const char *problem = NULL;

	if (curl_url_set(url, CURLUPART_URL, destination->url, 0) != CURLUE_OK ||
		curl_url_get(url, CURLUPART_SCHEME, &scheme, 0) != CURLUE_OK ||
		curl_url_get(url, CURLUPART_HOST, &host, 0) != CURLUE_OK ||
		find_word(scheme, is_mail ? mail : web) == NULL)
		problem = is_mail ? "must be an address such as smtp://mail.example.com:587 or smtps://mail.example.com" :
			"must be an address that begins with https:// or http://, without blanks";
	else
	{
		destination->is_loopback = is_loopback(host);
		if (strcmp(scheme, "http") == 0 && !destination->is_loopback && !destination->allow_unencrypted)
			problem = "is not encrypted; use https://, or set allow_unencrypted = yes";
	}
	curl_free(host);
	curl_free(scheme);
	curl_url_cleanup(url);
	return problem;
}

void
dl_list_add(DlList *list, const char *item)
{
	list->items = text_allocated(realloc(list->items, (list->count + 1) * sizeof(char *)));
	list->items[list->count++] = text_copy(item);
}

void
dl_list_free(DlList *list)
{
	for (int i = 0; i < list->count; i++)
		free(list->items[i]);
	free(list->items);
}

/* Whether the text is not empty and has no other characters. */
static bool
consists_of(const char *text, const char *characters)
{
	return *text != '\0' && text[strspn(text, characters)] == '\0';
}

/* Returns the word of the list that equals the given one except for case, or NULL. */
static const char *
find_word(const char *word, const char *const *words)
{
	while (*words != NULL && strcasecmp(word, *words) != 0)
		words++;
	return *words;
}

/* Reads a list of fixed words, whatever separates or quotes them. */
static bool
parse_words(char *value, const char *const *words, DlList *list)
{
	const char *separators = ",; \t\"'[]";
	char	   *state;

	for (char *item = strtok_r(value, separators, &state); item != NULL; item = strtok_r(NULL, separators, &state))
	{
		const char *word = find_word(item, words);

		if (word == NULL)
			return false;
		dl_list_add(list, word);
	}
	return list->count > 0;
}

/* Accepts only mail addresses that need no quoting, in a header or in SMTP. */
static bool
is_address(const char *text)
{
	size_t		local = strspn(text, ALPHANUMERIC ".!#$%&'*+-/=?^_`{|}~");

	return local > 0 && text[local] == '@' && consists_of(text + local + 1, ALPHANUMERIC ".-") && strlen(text) <= 254;
}

static bool
is_loopback(const char *host)
{
	struct in_addr address;

	if (inet_pton(AF_INET, host, &address) == 1)
		return ntohl(address.s_addr) >> 24 == 127;
	return strcasecmp(host, "localhost") == 0 || strcmp(host, "[::1]") == 0;
}

/* Reads a whole number and a unit.  Only 0 needs no unit. */
static const char *
parse_time(char *value, int *seconds)
{
	static const struct
	{
		int			seconds;
		const char *const words[6];
	}			units[] = {
		{1, {"s", "sec", "secs", "second", "seconds", NULL}},
		{60, {"m", "min", "mins", "minute", "minutes", NULL}},
		{3600, {"h", "hr", "hrs", "hour", "hours", NULL}},
		{DAY, {"d", "day", "days", NULL}},
	};
	char	   *unit;
	long		number;

	value = dl_ini_unquote(value);
	number = strtol(value, &unit, 10);
	unit += strspn(unit, " \t");
	for (size_t i = 0; isdigit((unsigned char) *value) && i < lengthof(units); i++)
	{
		if (find_word(unit, units[i].words) == NULL && (number != 0 || *unit != '\0'))
			continue;
		if (number > 30 * DAY / units[i].seconds)
			return "must be at most 30 days";
		*seconds = (int) number * units[i].seconds;
		return NULL;
	}
	return "must be a whole number and a unit, such as 30 s, 5 min, 2 h or 3 days";
}
