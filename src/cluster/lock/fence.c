/*
 * fence.c
 *	  Fencing tokens, and the generations that keep them growing.
 *
 * Tokens come from counters that somebody may lose: the service's data is
 * wiped or restored from a backup, this server's memory is gone with a
 * restart.  A generation number in front keeps them growing all the same.  Each
 * server remembers the highest one it has seen in a file of its data directory,
 * and a new one is also never below the seconds since 1970, so that one is
 * higher even if all who knew the last one are gone.
 *
 * A damaged file may have held a generation that is ahead of the clock.  So the server
 * grants no locks until an administrator has dealt with it, but it does start.
 */
#include "postgres.h"

#include <time.h>

#include "common/file_perm.h"
#include "fmgr.h"
#include "utils/builtins.h"

#include "base/state_file.h"
#include "cluster/lock/fence.h"

#define GENERATION_FILE "risk_alert.generation"

static bool generation_read(uint64 *generation);
static void generation_write(uint64 generation);

Numeric
ra_token_numeric(uint64 generation, uint64 token, int sequence)
{
	char		digits[64];

	snprintf(digits, sizeof(digits), UINT64_FORMAT "%019llu%05d", generation,
			 (unsigned long long) token, sequence);
	return DatumGetNumeric(DirectFunctionCall3(numeric_in, CStringGetDatum(digits),
											   ObjectIdGetDatum(InvalidOid), Int32GetDatum(-1)));
}

void
ra_generation_unknown(void)
{
	ereport(ERROR,
			(errcode(ERRCODE_DATA_CORRUPTED),
			 errmsg("file \"%s\" is damaged or could not be read", GENERATION_FILE),
			 errdetail("Without it, fencing tokens could repeat, so this server grants no locks."),
			 errhint("Make sure that the clock was not set back, remove \"%s\" from the data directory, and restart the server.",
					 GENERATION_FILE RA_DAMAGED_SUFFIX)));
}

uint64
ra_generation_seen(void)
{
	uint64		generation;

	if (!generation_read(&generation))
		ra_generation_unknown();
	return generation;
}

void
ra_generation_note(uint64 generation)
{
	if (generation > ra_generation_seen())
		generation_write(generation);
}

uint64
ra_generation_raise(void)
{
	uint64		generation;

	if (!generation_read(&generation))
		return 0;
	generation = Max(generation + 1, (uint64) time(NULL));
	generation_write(generation);
	return generation;
}

/* Read the highest generation, which is 0 before the first.  Returns false if it is unknown. */
static bool
generation_read(uint64 *generation)
{
	StringInfoData text;
	RaFileResult result = ra_file_read(GENERATION_FILE, &text, NULL);

	*generation = strtoull(text.data, NULL, 10);
	pfree(text.data);
	return result == RA_FILE_OK || result == RA_FILE_MISSING;
}

static void
generation_write(uint64 generation)
{
	RaFileWriter writer;

	(void) ra_file_create(&writer, GENERATION_FILE, pg_file_create_mode);
	ra_file_printf(&writer, UINT64_FORMAT "\n", generation);
	if (!ra_file_finish(&writer, true))
		ereport(ERROR,
				(errcode_for_file_access(),
				 errmsg("could not write file \"%s\": %m", GENERATION_FILE)));
}
