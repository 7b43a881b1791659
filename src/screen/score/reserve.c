/*
 * reserve.c
 *	  Reserves room under a limit for a row that concurrency=pending has accepted.
 *
 * The capture trigger records a row for other sessions only when its statement ends.  Before that,
 * the statement may wait for other transactions: in a foreign key check, a unique index or a user's
 * trigger.  If it held the entity's lock meanwhile, it could deadlock with them.  So the screen
 * reserves the row in shared memory and releases the lock at once.
 *
 * A reserved row may never be stored, for example because of ON CONFLICT.  The reservation
 * therefore expires with the statement, by when the capture trigger has recorded what was stored.
 */
#include "postgres.h"

#include "features/overlay/unapplied.h"
#include "screen/score/reserve.h"

void
ra_reserve(const RaFeatureSet *fs, const RaRow *row, const RaAnswer *answer, bool replaces,
		   bool recorded)
{

	/*
	 * An UPDATE keeps its reservation until the transaction ends.  The rows of a cascade are
	 * recorded only after the outer statement, and those of a large UPDATE are not recorded at all.
	 */
	RaStatementId statement = recorded && !replaces ? ra_running_begin() : 0;

	for (int i = 0; i < fs->nentities; i++)
	{
		if (answer->ids[i].present && answer->effects[i].changed != 0)
			ra_recent_reserve(fs, &fs->entities[i], answer->ids[i].hash, row, answer->measures[i],
							  replaces, statement);
	}
}

void
ra_reserve_xact(XactEvent event)
{
	if (event == XACT_EVENT_ABORT || event == XACT_EVENT_COMMIT || event == XACT_EVENT_PREPARE)
		ra_running_end();
}
