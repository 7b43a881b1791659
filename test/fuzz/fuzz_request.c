/*
 * fuzz_request.c
 *	  libFuzzer target for console/serve/request.c, which has all that the console parses of a request.
 *
 * The input is given to each parser.  It is also written as the password of a login, which must be
 * accepted exactly if the C library takes it for UTF-8, and must come back unchanged.
 */
#include <locale.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <wchar.h>

#include "serve/request.h"

#define CHECK(condition) \
	do { \
		if (!(condition)) \
		{ \
			fprintf(stderr, "%s:%d: not so: %s\n", __FILE__, __LINE__, #condition); \
			abort(); \
		} \
	} while (0)

#define MAX_PASSWORD (sizeof(((Credentials *) NULL)->password) - 1)
#define LOGIN_PREFIX "{\"user\":\"u\",\"password\":\""

int			LLVMFuzzerInitialize(int *argc, char ***argv);
int			LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Decode a string that could be a password.  The C library also accepts codes beyond Unicode. */
static bool
decode_utf8(const char *string, wchar_t codes[MAX_PASSWORD + 1])
{
	if (strlen(string) > MAX_PASSWORD || mbstowcs(codes, string, MAX_PASSWORD + 1) == (size_t) -1)
		return false;
	for (const wchar_t *code = codes; *code != 0; code++)
		if (*code > 0x10FFFF)
			return false;
	return true;
}

/* Whatever is accepted is valid text */
static void
check_any_body(const char *body, size_t size)
{
	Credentials credentials;
	wchar_t		codes[MAX_PASSWORD + 1];

	if (!request_parse_credentials(body, size, &credentials))
		return;
	CHECK(decode_utf8(credentials.user, codes) && decode_utf8(credentials.password, codes));
	CHECK(strpbrk(credentials.user, "\r\n\033") == NULL);
}

/* The input as the rest of a body, in a block of the exact size so that the sanitizer sees overruns */
static void
check_body_after_prefix(const uint8_t *data, size_t size)
{
	static const char prefix[] = LOGIN_PREFIX;
	size_t		length = sizeof(prefix) - 1;
	char	   *body = malloc(length + size);

	memcpy(body, prefix, length);
	memcpy(body + length, data, size);
	check_any_body(body, length + size);
	free(body);
}

/* Write the password with as few escapes as JSON allows, and then with nothing but escapes */
static void
check_password(const char *password)
{
	char	   *body = malloc(sizeof(LOGIN_PREFIX) + 6 * strlen(password) + 2);
	wchar_t		codes[MAX_PASSWORD + 1];
	bool		valid = decode_utf8(password, codes);
	Credentials credentials;
	int			length = sprintf(body, LOGIN_PREFIX);

	for (const unsigned char *c = (const unsigned char *) password; *c != '\0'; c++)
		length += sprintf(body + length, *c < ' ' ? "\\u%04x" : *c == '"' || *c == '\\' ? "\\%c" : "%c", *c);
	length += sprintf(body + length, "\"}");
	CHECK(request_parse_credentials(body, length, &credentials) == valid);

	if (valid)
	{
		CHECK(strcmp(credentials.password, password) == 0);
		length = sprintf(body, LOGIN_PREFIX);
		for (const wchar_t *code = codes; *code != 0; code++)
		{
			if (*code > 0xFFFF)
				length += sprintf(body + length, "\\u%04X", 0xD7C0 + (*code >> 10));
			length += sprintf(body + length, "\\u%04x", *code > 0xFFFF ? 0xDC00 + (*code & 0x3FF) : *code);
		}
		length += sprintf(body + length, "\"}");
		CHECK(request_parse_credentials(body, length, &credentials));
		CHECK(strcmp(credentials.password, password) == 0);
	}
	free(body);
}

static void
check_headers(const char *value)
{
	Authority	authority;
	Credentials credentials;
	char		address[64];
	char		cookie[8];

	if (request_parse_user(value, &credentials))
		CHECK(strcmp(credentials.user, value) == 0 && strpbrk(value, "\r\n\033") == NULL);
	if (request_find_cookie(value, "c", cookie, sizeof(cookie)))
		CHECK(strstr(value, "c=") != NULL && strstr(value, cookie) != NULL && strchr(cookie, ';') == NULL);
	if (request_parse_authority(value, &authority))
	{
		CHECK(strpbrk(value, "/@\\ \r\n") == NULL);
		CHECK(authority.port >= -1 && authority.port <= 65535);
		if (request_host_is_loopback(authority.host))
			CHECK(strncmp(authority.host, "127.", 4) == 0 || strchr(authority.host, ':') != NULL ||
				  strcmp(authority.host, "localhost") == 0);
	}
	if (request_forwarded_address(value, address, sizeof(address)))
		CHECK(address[strspn(address, "0123456789abcdef.:")] == '\0');
	if (request_path_is_plain(value))
		CHECK(value[0] == '/' && strstr(value, "/..") == NULL);
	if (request_is_json(value))
		CHECK(strlen(value) >= strlen("application/json"));
	if (request_accepts_gzip(value))
		CHECK(strpbrk(value, "zZ") != NULL);
}

int
LLVMFuzzerInitialize(int *argc, char ***argv)
{
	(void) argc;
	(void) argv;
	CHECK(setlocale(LC_CTYPE, "C.UTF-8") != NULL);
	return 0;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char	   *string = strndup((const char *) data, size);

	check_any_body((const char *) data, size);
	check_body_after_prefix(data, size);
	check_password(string);
	check_headers(string);
	free(string);
	return 0;
}
