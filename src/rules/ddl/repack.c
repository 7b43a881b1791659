/*
 * repack.c
 *	  Refuses REPACK (CONCURRENTLY) for the tables that scoring depends on.
 *
 * Unlike plain REPACK, it reinserts all rows with its own transaction ID, so the table looks empty
 * to an earlier snapshot.  The worker would then skip queued events, and a screen that has waited
 * for a partition would count none of its payments.  Also, xmin would no longer show when a row
 * arrived, which a worker with a backlog, backtests and two-phase commit rely on.
 */
#include "postgres.h"

#include "catalog/dependency.h"
#include "catalog/namespace.h"
#include "catalog/pg_inherits.h"
#include "commands/defrem.h"
#include "commands/extension.h"
#include "commands/tablecmds.h"
#include "utils/syscache.h"

#include "capture/stream.h"
#include "compat.h"
#include "extension.h"
#include "features/reference/uses.h"
#include "rules/ddl/repack.h"

static bool is_in_use(const RangeVar *table);


void
ra_repack_command(RaCommand *command)
{
	RangeVar   *table = NULL;
	bool		concurrently = false;
	ListCell   *lc;

	foreach(lc, ra_repack_options(command->pstmt->utilityStmt, &table))
	{
		if (strcmp(lfirst_node(DefElem, lc)->defname, "concurrently") == 0)
			concurrently |= defGetBoolean(lfirst(lc));
	}
	if (concurrently && ra_extension_concerned() && is_in_use(table))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot repack table \"%s\" concurrently because risk_alert uses it",
						table->relname),
				 errdetail("Events could be scored as if the table were empty."),
				 errhint("Use VACUUM, or REPACK without CONCURRENTLY.")));
	ra_command_run(command);
}

/* Is the table watched, referenced, or our own?  Takes REPACK's lock, which keeps watch() out. */
static bool
is_in_use(const RangeVar *table)
{
	Oid			relid = RangeVarGetRelidExtended(table, ShareUpdateExclusiveLock, 0,
												 RangeVarCallbackMaintainsTable, NULL);
	ListCell   *lc;

	foreach(lc, ra_reference_uses(InvalidOid))
	{
		const RaReferenceUse *use = lfirst(lc);

		if (SearchSysCacheExists1(RELOID, ObjectIdGetDatum(use->relid)) &&
			list_member_oid(find_all_inheritors(use->relid, NoLock, NULL), relid))
			return true;
	}
	return ra_stream_by_relid(relid) != 0 ||
		getExtensionOfObject(RelationRelationId, relid) == get_extension_oid(RA_EXTENSION, false);
}
