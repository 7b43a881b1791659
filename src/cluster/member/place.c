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
 * Without the file, nothing is known, as before the first start.  A damaged file may have marked this server as a
 * copy, so the server counts as a copy until an administrator removes the file.
 */
#include "postgres.h"

#include <unistd.h>

#include "common/file_perm.h"
#include "common/hashfn.h"

#include "base/guc.h"
#include "base/state_file.h"
#include "cluster/member/place.h"

#define PLACE_FILE "risk_alert.place"
#define PLACE_SIZE 384

/* States that the file can hold instead of a location */
static const char *const words[] = {
	[RA_PLACE_STANDBY] = "standby",
	[RA_PLACE_RIVAL] = "rival",
	[RA_PLACE_COPY] = "copy",
};

static RaFileResult read_file(char *node, char *noted, char *actual);

void
ra_place_of(const struct stat *st, char *text, Size size)
{
	char		host[256] = "";

	(void) gethostname(host, sizeof(host) - 1);
	snprintf(text, size, "%s:%llx:%llx", host, (unsigned long long) st->st_dev,
			 (unsigned long long) st->st_ino);
}

/*
 * Read the file's only line: the node name, and a location or state ("noted").  "actual" receives
 * the file's real location.
 */
static RaFileResult
read_file(char *node, char *noted, char *actual)
{
	StringInfoData text;
	struct stat st;
	RaFileResult result = ra_file_read(PLACE_FILE, &text, &st);

	if (result == RA_FILE_OK && sscanf(text.data, "%63s %383s", node, noted) != 2)
		result = RA_FILE_DAMAGED;
	if (result == RA_FILE_OK)
		ra_place_of(&st, actual, PLACE_SIZE);
	pfree(text.data);
	return result;
}

RaPlace
ra_place_look(void)
{
	char		node[NAMEDATALEN];
	char		noted[PLACE_SIZE];
	char		actual[PLACE_SIZE];
	RaFileResult result = ra_node_name[0] ? read_file(node, noted, actual) : RA_FILE_MISSING;

	if (result == RA_FILE_DAMAGED)
		return RA_PLACE_COPY;
	if (result == RA_FILE_UNREADABLE)
		return RA_PLACE_MOVED;
	if (result == RA_FILE_MISSING || strcmp(node, ra_node_name) != 0)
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

	if (read_file(node, noted, actual) != RA_FILE_OK)
		return 0;
	return hash_bytes((const unsigned char *) actual, (int) strlen(actual)) | 1;
}

void
ra_place_note(RaPlace place)
{
	char		node[NAMEDATALEN];
	char		text[PLACE_SIZE];
	char		actual[PLACE_SIZE];
	RaFileWriter writer;

	if (ra_node_name[0] == '\0')
		return;
	if (place == RA_PLACE_OURS && read_file(node, text, actual) == RA_FILE_OK &&
		strcmp(node, ra_node_name) == 0 && strcmp(text, actual) == 0)
		return;
	(void) ra_file_create(&writer, PLACE_FILE, pg_file_create_mode);
	ra_place_of(&writer.stat, text, sizeof(text));
	ra_file_printf(&writer, "%s %s\n", ra_node_name, words[place] ? words[place] : text);
	(void) ra_file_finish(&writer, true);
}
