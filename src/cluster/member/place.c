/*
 * place.c
 *	  Detects whether the data directory is the node's own or a copy of it.
 *
 * PostgreSQL cannot tell a copy from its original: both have the same settings and system
 * identifier.  So a file in the data directory records its own location, or "place": host, device
 * and inode.  Backups and snapshots contain the file too, but at a different location.  A mismatch
 * may also mean that the node has moved; only other servers know whether the original is alive
 * (identity.c).
 *
 * The file is not fsynced.  If it is lost, nothing is known, as before the first start.
 */
#include "postgres.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/hashfn.h"

#include "base/guc.h"
#include "cluster/member/place.h"

#define PLACE_FILE "risk_alert.place"
#define PLACE_SIZE 384

/* States that the file can hold instead of a location */
static const char *const words[] = {
	[RA_PLACE_STANDBY] = "standby",
	[RA_PLACE_RIVAL] = "rival",
	[RA_PLACE_COPY] = "copy",
};

static bool read_file(char *node, char *noted, char *actual);

bool
ra_place_of(int fd, char *text, Size size)
{
	char		host[256] = "";
	struct stat st;

	if (fstat(fd, &st) != 0 || gethostname(host, sizeof(host) - 1) != 0)
		return false;
	snprintf(text, size, "%s:%llx:%llx", host, (unsigned long long) st.st_dev,
			 (unsigned long long) st.st_ino);
	return true;
}

/*
 * Read the file's only line: the node name, and a location or state ("noted").  "actual" receives
 * the file's real location.  Returns false if there is no valid file.
 */
static bool
read_file(char *node, char *noted, char *actual)
{
	char		text[PLACE_SIZE];
	int			fd = open(PLACE_FILE, O_RDONLY | PG_BINARY);
	int			n;
	bool		known;

	if (fd < 0)
		return false;
	n = read(fd, text, sizeof(text) - 1);
	known = ra_place_of(fd, actual, PLACE_SIZE);
	close(fd);
	text[Max(n, 0)] = '\0';
	return known && sscanf(text, "%63s %383s", node, noted) == 2;
}

RaPlace
ra_place_look(void)
{
	char		node[NAMEDATALEN];
	char		noted[PLACE_SIZE];
	char		actual[PLACE_SIZE];

	if (!read_file(node, noted, actual) || strcmp(node, ra_node_name) != 0)
		return RA_PLACE_OURS;
	for (int i = 0; i < (int) lengthof(words); i++)
	{
		if (words[i] && strcmp(noted, words[i]) == 0)
			return (RaPlace) i;
	}
	return strcmp(noted, actual) == 0 ? RA_PLACE_OURS : RA_PLACE_MOVED;
}

uint32
ra_place_mark(void)
{
	char		node[NAMEDATALEN];
	char		noted[PLACE_SIZE];
	char		actual[PLACE_SIZE];

	if (!read_file(node, noted, actual))
		return 0;
	return hash_bytes((const unsigned char *) actual, (int) strlen(actual)) | 1;
}

void
ra_place_note(RaPlace place)
{
	char		node[NAMEDATALEN];
	char		text[PLACE_SIZE];
	char		line[PLACE_SIZE + NAMEDATALEN];
	char		actual[PLACE_SIZE];
	int			fd;

	if (ra_node_name[0] == '\0')
		return;
	if (place == RA_PLACE_OURS && read_file(node, text, actual) &&
		strcmp(node, ra_node_name) == 0 && strcmp(text, actual) == 0)
		return;
	unlink(PLACE_FILE);
	fd = open(PLACE_FILE, O_WRONLY | O_CREAT | O_EXCL | PG_BINARY, S_IRUSR | S_IWUSR);
	if (fd < 0)
		return;
	if (words[place])
		strlcpy(text, words[place], sizeof(text));
	else if (!ra_place_of(fd, text, sizeof(text)))
		text[0] = '\0';
	snprintf(line, sizeof(line), "%s %s\n", ra_node_name, text);
	if (text[0] == '\0' || write(fd, line, strlen(line)) != (ssize_t) strlen(line))
		unlink(PLACE_FILE);
	close(fd);
}
