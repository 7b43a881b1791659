/*
 * hint.c
 *	  Adds the remedy to PostgreSQL's errors about objects that a stream uses.
 *
 * These objects are protected as dependencies of the capture trigger (depend.c).  PostgreSQL's own
 * hint suggests CASCADE, which bypassing.c refuses.  Its error has no field for
 * the dependent objects, so the trigger is recognized by its name in the detail.
 */
#include "postgres.h"

#include "nodes/parsenodes.h"
#include "utils/guc.h"

#include "rules/ddl/hint.h"

#define CAPTURE_TRIGGER "risk_alert_capture"

static void replace_hint(ErrorData *error);

void
ra_hint_command(RaCommand *command)
{
	const Node *stmt = command->pstmt->utilityStmt;
	MemoryContext caller = CurrentMemoryContext;

	/* for DROP EXTENSION, CASCADE is the right advice */
	if (!IsA(stmt, AlterTableStmt) &&
		(!IsA(stmt, DropStmt) || ((const DropStmt *) stmt)->removeType == OBJECT_EXTENSION))
	{
		ra_command_run(command);
		return;
	}

	PG_TRY();
	{
		ra_command_run(command);
	}
	PG_CATCH();
	{
		ErrorData  *error;

		if (geterrcode() != ERRCODE_DEPENDENT_OBJECTS_STILL_EXIST &&
			geterrcode() != ERRCODE_FEATURE_NOT_SUPPORTED)
			PG_RE_THROW();
		MemoryContextSwitchTo(caller);
		error = CopyErrorData();
		FlushErrorState();
		replace_hint(error);
		ReThrowError(error);
	}
	PG_END_TRY();
}

/* Set the hint for a refused drop or change of type, if a capture trigger is the cause */
static void
replace_hint(ErrorData *error)
{
	if (error->detail == NULL || strstr(error->detail, CAPTURE_TRIGGER) == NULL)
		return;
	if (error->sqlerrcode == ERRCODE_DEPENDENT_OBJECTS_STILL_EXIST)
		error->hint = pstrdup("First change the rules, features, models, references or rescore "
							  "list that use it, or unwatch the table.");
	else if (error->hint == NULL)
	{
		/* catalogs cannot be read after an error, so only ask whether Citus is loaded */
		bool		citus = GetConfigOption("citus.version", true, false) != NULL;

		error->hint = psprintf("In one transaction, %sdrop trigger " CAPTURE_TRIGGER ", change the "
							   "column, and call risk_alert.alter_stream().",
							   citus ? "SET LOCAL citus.enable_unsafe_triggers = on, " : "");
	}
}
