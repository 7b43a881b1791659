/*
 * zookeeper_hosts.c
 *	  Parsing the ZooKeeper connection string: "host:port,[address]:port/path".
 *
 * The client library expects IPv6 addresses without brackets.  The path is not passed to the library as a chroot:
 * the library would prefix the path to every znode name, so the znodes of the path itself could not be created.
 */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "zookeeper.h"

#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS "0123456789"

/* Check a path of slash-separated components.  "zookeeper" is reserved by the service. */
static bool
valid_path(const char *path)
{
	size_t		len = strlen(path);

	if (len > ZK_FOLDER_MAX || strspn(path, LETTERS DIGITS "._-/") != len ||
		strcmp(path, "zookeeper") == 0 || strncmp(path, "zookeeper/", 10) == 0)
		return false;
	for (;;)
	{
		len = strcspn(path, "/");
		if (len == 0 || (len <= 2 && strspn(path, ".") >= len))
			return false;
		if (path[len] == '\0')
			return true;
		path += len + 1;
	}
}

/*
 * Parse a connection string.  Returns false if it is malformed.
 *
 * "servers" receives the host list for the library, and must be as large as "hosts".  "folder"
 * receives the path without its leading slash, or an empty string, and must have ZK_FOLDER_MAX + 1
 * bytes.
 */
bool
ra_zk_parse_hosts(const char *hosts, char *servers, char *folder)
{
	const char *at = hosts;

	folder[0] = '\0';
	for (;;)
	{
		size_t		len;
		char	   *end;
		long		port;

		if (*at == '[')
		{
			len = strspn(++at, DIGITS "abcdefABCDEF:.%");
			if (len == 0 || at[len] != ']')
				return false;
			memcpy(servers, at, len);
			at += len + 1;
		}
		else
		{
			len = strspn(at, LETTERS DIGITS ".-_");
			if (len == 0)
				return false;
			memcpy(servers, at, len);
			at += len;
		}
		servers += len;

		if (at[0] != ':' || !isdigit((unsigned char) at[1]))
			return false;
		port = strtol(at + 1, &end, 10);
		if (port < 1 || port > 65535)
			return false;
		memcpy(servers, at, (size_t) (end - at));
		servers += end - at;
		at = end;

		*servers++ = *at == ',' ? ',' : '\0';
		if (*at == '\0' || strcmp(at, "/") == 0)
			return true;
		if (*at == '/')
		{
			if (!valid_path(at + 1))
				return false;
			strcpy(folder, at + 1);
			return true;
		}
		if (*at++ != ',')
			return false;
	}
}
