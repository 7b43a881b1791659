/*
 * extension.c
 *	  Looks up the extension in the current database, and is the gate for other versions of it.
 *
 * The library works only with the catalog of its own version.  From a restart with a new library
 * until ALTER EXTENSION UPDATE, the two differ, and then:
 *
 *	- capture queues rows as usual.  It reads only columns that every version has, and skips
 *	  the records for backtests if their tables are missing;
 *	- screens cannot score, so on_failure decides and limits refuse (screen/row/gate.c);
 *	- the worker waits, or runs the update (worker/update.c);
 *	- everything else calls ra_check_version() before it uses our tables, or arguments that a
 *	  function has not always had.  Loading a rule set and checking an expression do that, which
 *	  covers most functions.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/namespace.h"
#include "catalog/pg_extension.h"
#include "commands/extension.h"
#include "fmgr.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "base/extension.h"
#include "base/invalidate.h"

/* Set once ra_version_differs() has found that library and extension have the same version */
static bool version_checked = false;
static Oid	version_marker = InvalidOid;

static void version_invalidate(Oid relid);


Oid
ra_extension_relid(const char *name)
{
	Oid			schema = get_namespace_oid("risk_alert", true);

	return OidIsValid(schema) ? get_relname_relid(name, schema) : InvalidOid;
}

/*
 * Is the extension installed in this database?  Returns false while its own install or update
 * script runs.  The schema is checked first, because that lookup is cached.
 */
bool
ra_extension_concerned(void)
{
	Oid			extension;

	if (!OidIsValid(get_namespace_oid(RA_EXTENSION, true)))
		return false;
	extension = ra_extension_oid(NULL);
	return OidIsValid(extension) &&
		!(creating_extension && CurrentExtensionObject == extension);
}

Oid
ra_extension_oid(char **version)
{
	Relation	rel;
	SysScanDesc scan;
	ScanKeyData key;
	HeapTuple	tuple;
	Oid			oid = InvalidOid;

	rel = table_open(ExtensionRelationId, AccessShareLock);
	ScanKeyInit(&key, Anum_pg_extension_extname, BTEqualStrategyNumber, F_NAMEEQ,
				CStringGetDatum(RA_EXTENSION));
	scan = systable_beginscan(rel, ExtensionNameIndexId, true, NULL, 1, &key);
	tuple = systable_getnext(scan);
	if (HeapTupleIsValid(tuple))
	{
		oid = ((Form_pg_extension) GETSTRUCT(tuple))->oid;
		if (version)
		{
			bool		isnull;
			Datum		d = heap_getattr(tuple, Anum_pg_extension_extversion,
										 RelationGetDescr(rel), &isnull);

			*version = isnull ? pstrdup("") : TextDatumGetCString(d);
		}
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return oid;
}

Oid
ra_extension_marker(void)
{
	return ra_extension_relid("stream");
}

/* Return a version such as "0.5" as a number that sorts by age */
static long
version_number(const char *version)
{
	char	   *end;
	long		major = strtol(version, &end, 10);

	return 1000 * major + (*end == '.' ? strtol(end + 1, NULL, 10) : 0);
}

bool
ra_extension_is_older(void)
{
	char	   *version = NULL;
	bool		older = OidIsValid(ra_extension_oid(&version)) &&
		version_number(version) < version_number(RA_VERSION);

	if (version != NULL)
		pfree(version);
	return older;
}

/* Is the version known to match?  Extension scripts are exempt from the check. */
bool
ra_version_fits(void)
{
	return version_checked || creating_extension;
}

bool
ra_version_differs(void)
{
	static bool registered = false;
	char	   *version;
	bool		differs;

	if (ra_version_fits())
		return false;

	if (!registered)
	{
		ra_on_relcache(version_invalidate);
		registered = true;
	}

	/* Set the flag before the lookup, so that an invalidation during the lookup clears it. */
	version_marker = ra_extension_marker();
	version_checked = OidIsValid(version_marker);
	if (!OidIsValid(ra_extension_oid(&version)))
		return version_checked = false;
	differs = strcmp(version, RA_VERSION) != 0;
	version_checked &= !differs;
	pfree(version);
	return differs;
}

void
ra_check_version(void)
{
	char	   *version;

	if (!ra_version_differs() && ra_version_fits())
		return;
	if (!OidIsValid(ra_extension_oid(&version)))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("extension \"%s\" does not exist in this database", RA_EXTENSION),
				 errhint("Run CREATE EXTENSION risk_alert.")));
	if (strcmp(version, RA_VERSION) != 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("extension \"%s\" has version %s here, but the server has loaded its "
						"library of version %s", RA_EXTENSION, version, RA_VERSION),
				 ra_extension_is_older() ? errhint(RA_UPDATE_HINT) :
				 errhint("Install the newer library, and restart the server.")));
}

bool
ra_extension_usable(void)
{
	return ra_extension_concerned() && !ra_version_differs();
}

static void
version_invalidate(Oid relid)
{
	if (relid == InvalidOid || relid == version_marker)
		version_checked = false;
}

/* _library_version(): the version that ALTER EXTENSION ... UPDATE should reach */
PG_FUNCTION_INFO_V1(ra_library_version);
Datum
ra_library_version(PG_FUNCTION_ARGS)
{
	PG_RETURN_TEXT_P(cstring_to_text(RA_VERSION));
}
