/*
 * replication.h
 *	  Keeps the extension's tables out of publications FOR ALL TABLES.
 */
#ifndef RA_REPLICATION_H
#define RA_REPLICATION_H

#include "postgres.h"

#include "access/xact.h"
#include "catalog/dependency.h"
#include "catalog/pg_class.h"
#include "catalog/pg_publication.h"
#include "commands/extension.h"
#include "utils/lsyscache.h"

#include "base/compat.h"
#include "base/extension.h"

/* Install the hook that notices CREATE EXTENSION */
extern void ra_replication_init(void);

/*
 * Is a table kept from a subscriber that has asked for publications of these names?  It is if it
 * belongs to the extension and none of them names it or its schema.  This function is here because
 * the output plugin, a library of its own, needs it, too.
 */
static inline bool
ra_kept_from_subscriber(Oid relid, Oid schema, List *names)
{
	Oid			extension = getExtensionOfObject(RelationRelationId, relid);
	List	   *publications;
	ListCell   *lc;

	if (!OidIsValid(extension) || extension != get_extension_oid(RA_EXTENSION, true))
		return false;

	/* these do not include the ones FOR ALL TABLES */
	publications = list_concat(GetRelationIncludedPublications(relid),
							   GetSchemaPublications(schema));
	foreach(lc, publications)
	{
		char	   *publication = get_publication_name(lfirst_oid(lc), false);
		ListCell   *name;

		foreach(name, names)
		{
			if (strcmp(lfirst(name), publication) == 0)
				return false;
		}
	}
	return true;
}

/* Prepare a logical walsender when its first transaction commits */
extern void ra_replication_xact(XactEvent event);

#endif							/* RA_REPLICATION_H */
