/*
 * scanner.h
 *	  Tells what a stored expression or reason uses, without looking anything up.
 */
#ifndef RA_SCANNER_H
#define RA_SCANNER_H

#include "postgres.h"

#include "nodes/pg_list.h"

/* A token's code is a character, a number that PostgreSQL's parser/scanner.h fixes, or negative */
enum
{
	RA_TOKEN_INVALID = -2,		/* the rest of a text after a lexical error */
	RA_TOKEN_KEYWORD = -1,		/* any keyword */
	RA_TOKEN_END = 0,
	RA_TOKEN_NAME = 258,
	RA_TOKEN_STRING = 261,
	RA_TOKEN_PARAM = 267,
	RA_TOKEN_CAST = 268,
	RA_TOKEN_ARROW = 271		/* the token =>; keywords have higher numbers */
};

typedef struct RaToken
{
	int			code;
	int			start;			/* byte offset of the token in the text, as is "end" */
	int			end;
	const char *value;			/* the token's text without quotes; a keyword is in lower case */
	struct RaToken *next;		/* the next token; RA_TOKEN_END is its own successor */
} RaToken;

typedef enum RaTermKind
{
	RA_TERM_OTHER,				/* a keyword, number, punctuation mark, field or label */
	RA_TERM_COLUMN,				/* the name of a column, a feature or a model */
	RA_TERM_CALL,				/* a function call; the terms of its arguments follow, and then ")" */
	RA_TERM_CAST,				/* the type after :: */
	RA_TERM_COLLATION,			/* the name after COLLATE */
	RA_TERM_OPERATOR,
	RA_TERM_STRING
} RaTermKind;

/* The tokens that belong together, such as those of a qualified name */
typedef struct RaTerm
{
	RaTermKind	kind;
	const RaToken *first;
	const RaToken *last;		/* the last token; for a call, the opening parenthesis */
	const char *qualifier;		/* the last part of the name but one, or NULL */
	const char *name;			/* the last part of the name, or the value of the only token */
} RaTerm;

/* Return the first token of a text */
extern const RaToken *ra_scan_tokens(const char *text);

/* Return the RaTerms of a text, in their order.  A calendar period has none. */
extern List *ra_scan_terms(const char *text);

/*
 * Return as C strings all identifiers of an expression and of a reason's placeholders, whatever
 * they stand for.  Either text may be NULL.
 */
extern List *ra_scan_identifiers(const char *expression, const char *reason);

/* Does the text call this function of the extension? */
extern bool ra_scan_calls(const char *text, const char *function);

#endif							/* RA_SCANNER_H */
