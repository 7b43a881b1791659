/*
 * sessionfile.c
 *	  Where the broker's session is described for its successor.
 *
 * Not flushed: what it is for, ending a session soon, is done by the service
 * anyhow after a crash of the whole machine.
 */
#include "postgres.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/state_file.h"
#include "cluster/broker/sessionfile.h"
#include "cluster/member/place.h"
#include "provider/provider.h"

/*
 * In this directory, since the file must not get into base backups: a copy of
 * this server would end our session.  A snapshot of the disk has it all the same; so it says where
 * it is, and counts only there.
 */
#define SESSION_FILE "pg_stat_tmp/risk_alert.session"

#define PLACE_MAX 512

/*
 * Where the file is, and which run of the machine this is: no copy has the same, not even one of the
 * machine's disk
 */
static void
place_of(const struct stat *st, char *text)
{
	char		place[PLACE_MAX - 64];
	char		boot[40] = "";
	int			boot_fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY);

	if (boot_fd >= 0)
	{
		if (read(boot_fd, boot, sizeof(boot) - 1) < 0)
			boot[0] = '\0';
		close(boot_fd);
	}
	boot[strcspn(boot, "\n")] = '\0';
	ra_place_of(st, place, sizeof(place));
	snprintf(text, PLACE_MAX, "%s:%s", place, boot);
}

/* Two lines: the session, and the file's place */
char *
ra_session_file_read(void)
{
	char		place[PLACE_MAX];
	StringInfoData text;
	struct stat st;

	if (ra_file_read(SESSION_FILE, &text, &st) == RA_FILE_OK)
	{
		char	   *end = strchr(text.data, '\n');

		place_of(&st, place);
		if (end != NULL && end - text.data < RA_SESSION_MAX && strcmp(end + 1, place) == 0)
		{
			*end = '\0';
			return text.data;
		}
	}
	pfree(text.data);
	return NULL;
}

bool
ra_session_file_write(const char *description)
{
	char		place[PLACE_MAX];
	RaFileWriter writer;

	unlink(SESSION_FILE);
	if (!ra_file_create(&writer, SESSION_FILE, S_IRUSR | S_IWUSR))
		return false;
	place_of(&writer.stat, place);
	ra_file_printf(&writer, "%s\n%s", description, place);
	return ra_file_finish(&writer, false);
}

void
ra_session_file_remove(void)
{
	unlink(SESSION_FILE);
}
