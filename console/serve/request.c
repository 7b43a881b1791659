/*
 * request.c
 *	  The parts of a request that the console parses itself.
 *
 * libmicrohttpd parses HTTP, and PostgreSQL the JSON bodies of routes.  That leaves the values of a few
 * headers, and the body of a login, which arrives before there is a database connection.  All of this
 * runs before authentication, so it allocates nothing, keeps no state, and has a fuzz target
 * (test/fuzz/fuzz_request.c).
 */
#include <arpa/inet.h>
#include <ctype.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "serve/request.h"

#define DIGITS "0123456789"
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ" DIGITS "._-"

/* The unread part of a body */
typedef struct Input
{
	const unsigned char *next;
	const unsigned char *end;
} Input;

static bool take_token(Input *input, char token);
static void skip_space(Input *input);
static bool take_string(Input *input, char *string, size_t size);
static int32_t take_escape(Input *input);
static int32_t take_hex(Input *input);
static int32_t take_utf8(Input *input);
static size_t encode_utf8(int32_t code, char *bytes);

/* Parse a JSON object that has no other members than the strings "user" and "password" */
bool
request_parse_credentials(const char *body, size_t length, Credentials *credentials)
{
	Input		input = {(const unsigned char *) body, (const unsigned char *) body + length};

	memset(credentials, 0, sizeof(*credentials));
	if (!take_token(&input, '{'))
		return false;
	do
	{
		char		key[sizeof("password")];
		bool		taken = false;

		if (!take_string(&input, key, sizeof(key)) || !take_token(&input, ':'))
			return false;
		if (strcmp(key, "user") == 0)
			taken = take_string(&input, credentials->user, sizeof(credentials->user));
		else if (strcmp(key, "password") == 0)
			taken = take_string(&input, credentials->password, sizeof(credentials->password));
		if (!taken)
			return false;
	} while (take_token(&input, ','));
	if (!take_token(&input, '}'))
		return false;

	/* The name is written to the log */
	for (const char *c = credentials->user; *c != '\0'; c++)
		if (iscntrl((unsigned char) *c))
			return false;
	skip_space(&input);
	return input.next == input.end;
}

/* Parse "host", "host:port", "[IPv6 address]" or "[IPv6 address]:port" */
bool
request_parse_authority(const char *string, Authority *authority)
{
	bool		bracketed = string[0] == '[';
	const char *host = string + bracketed;
	size_t		length = strspn(host, bracketed ? DIGITS "abcdefABCDEF:." : NAME_CHARACTERS);
	const char *rest = host + length;

	if (length == 0 || length >= sizeof(authority->host))
		return false;
	if (bracketed && *rest++ != ']')
		return false;
	for (size_t i = 0; i < length; i++)
		authority->host[i] = (char) tolower((unsigned char) host[i]);
	authority->host[length] = '\0';

	authority->port = -1;
	if (*rest == '\0')
		return true;
	if (*rest++ != ':')
		return false;
	length = strspn(rest, DIGITS);
	if (length == 0 || length > 5 || rest[length] != '\0')
		return false;
	authority->port = (int) strtol(rest, NULL, 10);
	return authority->port <= 65535;
}

/* Does this host name or address mean the machine itself, whatever the DNS says? */
bool
request_host_is_loopback(const char *host)
{
	struct in_addr v4;
	struct in6_addr v6;

	if (inet_pton(AF_INET, host, &v4) == 1)
		return ntohl(v4.s_addr) >> 24 == 127;
	if (inet_pton(AF_INET6, host, &v6) == 1)
		return IN6_IS_ADDR_LOOPBACK(&v6);
	return strcasecmp(host, "localhost") == 0;
}

bool
request_is_json(const char *content_type)
{
	static const char json[] = "application/json";

	return content_type != NULL && strcspn(content_type, "; ") == strlen(json) &&
		strncasecmp(content_type, json, strlen(json)) == 0;
}

/* Does the list name gzip?  An entry with a weight does not count: plain text is always acceptable. */
bool
request_accepts_gzip(const char *accept_encoding)
{
	for (const char *item = accept_encoding; item != NULL && *item != '\0';)
	{
		size_t		length = strcspn(item, ",");

		if (length == strlen("gzip") && strncasecmp(item, "gzip", length) == 0)
			return true;
		item += length;
		item += strspn(item, ", ");
	}
	return false;
}

/* Can this path be appended to a directory's name without leaving it or reaching a hidden file? */
bool
request_path_is_plain(const char *path)
{
	return path[0] == '/' && path[strspn(path, NAME_CHARACTERS "/")] == '\0' && strstr(path, "/.") == NULL;
}

/*
 * Copy the last address of an X-Forwarded-For header.  The proxy has added that one; the client may
 * have made up the others.
 */
bool
request_forwarded_address(const char *forwarded_for, char *address, size_t size)
{
	const char *comma = strrchr(forwarded_for, ',');
	const char *last = comma != NULL ? comma + 1 : forwarded_for;
	struct in6_addr binary;

	last += strspn(last, " \t");
	if (inet_pton(AF_INET, last, &binary) == 1)
		return inet_ntop(AF_INET, &binary, address, (socklen_t) size) != NULL;
	if (inet_pton(AF_INET6, last, &binary) == 1)
		return inet_ntop(AF_INET6, &binary, address, (socklen_t) size) != NULL;
	return false;
}

/* Consume white space, and then this character if it is next */
static bool
take_token(Input *input, char token)
{
	skip_space(input);
	if (input->next == input->end || *input->next != (unsigned char) token)
		return false;
	input->next++;
	return true;
}

static void
skip_space(Input *input)
{
	while (input->next < input->end && *input->next != '\0' && strchr(" \t\r\n", *input->next) != NULL)
		input->next++;
}

/* Decode a JSON string.  Fails if it does not fit, or contains a zero or anything but Unicode. */
static bool
take_string(Input *input, char *string, size_t size)
{
	size_t		length = 0;

	if (!take_token(input, '"'))
		return false;
	while (input->next < input->end && *input->next >= ' ' && *input->next != '"')
	{
		int32_t		code = *input->next == '\\' ? take_escape(input) : take_utf8(input);
		char		bytes[4];
		size_t		count;

		if (code <= 0 || code > 0x10FFFF || (code >= 0xD800 && code <= 0xDFFF))
			return false;
		count = encode_utf8(code, bytes);
		if (length + count >= size)
			return false;
		memcpy(string + length, bytes, count);
		length += count;
	}
	string[length] = '\0';
	return input->next < input->end && *input->next++ == '"';
}

/* The code point of the escape sequence or surrogate pair that is next, or -1 */
static int32_t
take_escape(Input *input)
{
	static const char letters[] = "\"\\/bfnrt";
	static const char meanings[] = "\"\\/\b\f\n\r\t";
	const char *letter;
	int32_t		high;
	int32_t		low;

	if (input->end - input->next < 2)
		return -1;
	letter = strchr(letters, input->next[1]);
	if (letter != NULL && *letter != '\0')
	{
		input->next += 2;
		return (unsigned char) meanings[letter - letters];
	}
	high = take_hex(input);
	if (high < 0xD800 || high > 0xDBFF)
		return high;
	low = take_hex(input);
	if (low < 0xDC00 || low > 0xDFFF)
		return -1;
	return 0x10000 + ((high - 0xD800) << 10) + (low - 0xDC00);
}

/* The value of the \uXXXX that is next, or -1 */
static int32_t
take_hex(Input *input)
{
	char		digits[5] = "";

	if (input->end - input->next < 6 || input->next[0] != '\\' || input->next[1] != 'u')
		return -1;
	memcpy(digits, input->next + 2, 4);
	input->next += 6;
	return strspn(digits, DIGITS "abcdefABCDEF") == 4 ? (int32_t) strtol(digits, NULL, 16) : -1;
}

/* The code point of the UTF-8 sequence that is next, or -1 if it is malformed or longer than necessary */
static int32_t
take_utf8(Input *input)
{
	static const int32_t smallest[] = {0, 0x80, 0x800, 0x10000};
	int32_t		code = *input->next++;
	int			following = (code >= 0xC0) + (code >= 0xE0) + (code >= 0xF0);

	if (code < 0x80)
		return code;
	if (following == 0 || code >= 0xF8)
		return -1;
	code &= 0x3F >> following;
	for (int i = 0; i < following; i++)
	{
		if (input->next == input->end || (*input->next & 0xC0) != 0x80)
			return -1;
		code = code << 6 | (*input->next++ & 0x3F);
	}
	return code >= smallest[following] ? code : -1;
}

/* Write up to four bytes, and return their number */
static size_t
encode_utf8(int32_t code, char *bytes)
{
	static const int32_t lead[] = {0, 0xC0, 0xE0, 0xF0};
	int			following = (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);

	bytes[0] = (char) (lead[following] | code >> 6 * following);
	for (int i = 1; i <= following; i++)
		bytes[i] = (char) (0x80 | (code >> 6 * (following - i) & 0x3F));
	return (size_t) following + 1;
}
