/*
 * reused.c
 *	  Keeps an earlier version of a rule set from running code that has taken over a name since.
 *
 * Dependencies protect what the present rules use.  An earlier version has only names, and another
 * role may have given one of them to its own function, operator or domain.  That code would run
 * with the privileges of an author who never chose it.  So an object is accepted only if
 *	- its owner has the author's privileges anyway,
 *	- its catalog row is older than the version, and its schema has not been renamed since, or
 *	- a present rule, feature or model of the same author uses it.
 *
 * trust.c finds the objects of an expression, which is always parsed as its author.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/objectaddress.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_namespace.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/syscache.h"

#include "capture/xidset.h"
#include "rules/trust/reused.h"

typedef struct Use
{
	Oid			author;
	Oid			catalog;
	Oid			object;
} Use;

typedef struct Phases
{
	MemoryContext cxt;			/* holds "uses"; NULL outside the two phases */
	List	   *uses;			/* the Uses of objects by the present rule set */
	bool		enforcing;
	uint64		xid;
	bool		refused;
} Phases;

static Phases state;

static bool is_in_use(const Use *use);
static bool is_older(HeapTuple tuple);
static bool has_same_schema(const ObjectAddress *address);


void
ra_reused_begin(void)
{
	state = (Phases) {.cxt = CurrentMemoryContext};
}

void
ra_reused_enforce(uint64 xid)
{
	state.enforcing = true;
	state.xid = xid;
}

bool
ra_reused_end(void)
{
	state.cxt = NULL;
	return state.refused;
}

bool
ra_reused_active(void)
{
	return state.cxt != NULL;
}

void
ra_reused_check(Oid catalog, Oid object, Oid owner, HeapTuple tuple)
{
	Use			use = {GetUserId(), catalog, object};
	ObjectAddress address = {catalog, object, 0};

	if (superuser_arg(owner) || has_privs_of_role(owner, use.author) || is_in_use(&use))
		return;
	if (!state.enforcing)
	{
		MemoryContext caller = MemoryContextSwitchTo(state.cxt);

		state.uses = lappend(state.uses, memcpy(palloc(sizeof(Use)), &use, sizeof(Use)));
		MemoryContextSwitchTo(caller);
		return;
	}
	if (is_older(tuple) && has_same_schema(&address))
		return;
	state.refused = true;
	ereport(ERROR,
			(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
			 errmsg("%s of role %s may be newer than this version, and would run with the "
					"privileges of role %s", getObjectDescription(&address, false),
					GetUserNameFromId(owner, false), GetUserNameFromId(use.author, false))));
}

static bool
is_older(HeapTuple tuple)
{
	return state.xid != 0 && ra_widen_xid(HeapTupleHeaderGetRawXmin(tuple->t_data)) <= state.xid;
}

/*
 * Can we rule out that an untrusted role has renamed the object's schema since the version was made?  Only a schema's
 * owner can rename it.  So if that owner is trusted, a newer pg_namespace row, as after GRANT, is accepted.
 */
static bool
has_same_schema(const ObjectAddress *address)
{
	HeapTuple	tuple = SearchSysCache1(NAMESPACEOID,
										ObjectIdGetDatum(get_object_namespace(address)));
	Oid			owner;
	bool		same;

	if (!HeapTupleIsValid(tuple))
		return false;
	owner = ((Form_pg_namespace) GETSTRUCT(tuple))->nspowner;
	same = is_older(tuple) || owner == ROLE_PG_DATABASE_OWNER || superuser_arg(owner) ||
		has_privs_of_role(owner, GetUserId());
	ReleaseSysCache(tuple);
	return same;
}

static bool
is_in_use(const Use *use)
{
	ListCell   *lc;

	foreach(lc, state.uses)
	{
		if (memcmp(lfirst(lc), use, sizeof(Use)) == 0)
			return true;
	}
	return false;
}
