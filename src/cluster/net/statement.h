/*
 * statement.h
 *	  What a statement for another node begins with.
 */
#ifndef RA_STATEMENT_H
#define RA_STATEMENT_H

typedef enum RaStatementKind
{
	RA_STATEMENT_OTHER,
	RA_STATEMENT_CONTROLS,		/* would end the branch's transaction, or disturb its savepoints */
	RA_STATEMENT_WRITES,		/* where it affects rows */
	RA_STATEMENT_NOTIFIES,		/* PREPARE TRANSACTION refuses it, but it takes no transaction ID */
	RA_STATEMENT_DEALLOCATES	/* may take our own prepared statements away */
} RaStatementKind;

/* What the statement begins with is all that matters */
extern RaStatementKind ra_statement_kind(const char *sql);

/*
 * May it come behind another statement of the same transaction?  For some kinds that may, too, the
 * answer is no.
 */
extern bool ra_may_follow(const char *sql);

#endif							/* RA_STATEMENT_H */
