/*
 * proposed_statements.c
 *	  Refuses a command in an administrator's proposal if the proposal cannot record the command's effect.
 *
 * Queries and procedural code pass, because _end_trial() notices the rows that they write.
 */
#include "postgres.h"

#include "catalog/pg_class.h"
#include "fmgr.h"
#include "nodes/parsenodes.h"
#include "parser/parser.h"
#include "tcop/utility.h"
#include "utils/builtins.h"

PG_FUNCTION_INFO_V1(ra_check_proposed_statements);

static bool
is_allowed(const Node *statement)
{
	switch (nodeTag(statement))
	{
		case T_SelectStmt:
		case T_InsertStmt:
		case T_UpdateStmt:
		case T_DeleteStmt:
		case T_MergeStmt:
		case T_DoStmt:
		case T_CallStmt:
		case T_VariableSetStmt:
		case T_ConstraintsSetStmt:
		case T_CreateTrigStmt:
			return true;
		case T_DropStmt:
			return ((const DropStmt *) statement)->removeType == OBJECT_TRIGGER;
		case T_CreateStmt:
			return ((const CreateStmt *) statement)->relation->relpersistence ==
				RELPERSISTENCE_TEMP;
		case T_CreateTableAsStmt:
			return ((const CreateTableAsStmt *) statement)->into->rel->relpersistence ==
				RELPERSISTENCE_TEMP;
		default:
			return false;
	}
}

/* risk_alert_internal._check_proposed_statements(change text) */
Datum
ra_check_proposed_statements(PG_FUNCTION_ARGS)
{
	List	   *statements = raw_parser(text_to_cstring(PG_GETARG_TEXT_PP(0)), RAW_PARSE_DEFAULT);
	ListCell   *lc;

	foreach(lc, statements)
	{
		Node	   *statement = lfirst_node(RawStmt, lc)->stmt;

		if (!is_allowed(statement))
			ereport(ERROR,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("a proposal can change only the rule set and the screen of its stream"),
					 errdetail("The statements include %s.", CreateCommandName(statement)),
					 errhint("Run that statement by itself first.")));
	}
	PG_RETURN_VOID();
}
