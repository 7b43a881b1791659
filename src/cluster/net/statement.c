/*
 * statement.c
 *	  What a statement for another node begins with.
 *
 * The node parses it; here it is enough to tell some kinds from the others.
 */
#include "postgres.h"

#include <ctype.h>

#include "cluster/net/statement.h"

/* Blanks, comments (which nest), and empty statements */
static const char *
skip_blanks(const char *p)
{
	for (;;)
	{
		if (isspace((unsigned char) *p) || *p == ';')
			p++;
		else if (p[0] == '-' && p[1] == '-')
			p += strcspn(p, "\r\n");
		else if (p[0] == '/' && p[1] == '*')
		{
			int			depth = 0;

			do
			{
				if (p[0] == '/' && p[1] == '*')
				{
					depth++;
					p += 2;
				}
				else if (p[0] == '*' && p[1] == '/')
				{
					depth--;
					p += 2;
				}
				else
					p++;
			} while (depth > 0 && *p);
		}
		else
			return p;
	}
}

/* The first word, in small letters, and what follows it; false: it is no keyword */
static bool
first_word(const char *sql, char *word, int size, const char **rest)
{
	const char *p = skip_blanks(sql);
	int			n = 0;

	while (isalpha((unsigned char) *p) && n < size - 1)
		word[n++] = pg_ascii_tolower(*p++);
	word[n] = '\0';
	*rest = p;
	return !isalnum((unsigned char) *p) && *p != '_' && *p != '$';
}

bool
ra_may_follow(const char *sql)
{
	static const char *const words[] = {
		"select", "with", "values", "table", "insert", "update", "delete", "merge"
	};
	char		word[16];
	const char *rest;

	if (!first_word(sql, word, sizeof(word), &rest))
		return false;
	for (int i = 0; i < lengthof(words); i++)
	{
		if (strcmp(word, words[i]) == 0)
			return true;
	}
	return false;
}

RaStatementKind
ra_statement_kind(const char *sql)
{
	static const struct
	{
		const char *word;
		RaStatementKind kind;
	}			known[] = {
		{"begin", RA_STATEMENT_CONTROLS},
		{"start", RA_STATEMENT_CONTROLS},
		{"commit", RA_STATEMENT_CONTROLS},
		{"end", RA_STATEMENT_CONTROLS},
		{"rollback", RA_STATEMENT_CONTROLS},
		{"abort", RA_STATEMENT_CONTROLS},
		{"savepoint", RA_STATEMENT_CONTROLS},
		{"release", RA_STATEMENT_CONTROLS},
		{"insert", RA_STATEMENT_WRITES},
		{"update", RA_STATEMENT_WRITES},
		{"delete", RA_STATEMENT_WRITES},
		{"merge", RA_STATEMENT_WRITES},
		{"notify", RA_STATEMENT_NOTIFIES},
		{"listen", RA_STATEMENT_NOTIFIES},
		{"unlisten", RA_STATEMENT_NOTIFIES},
		{"deallocate", RA_STATEMENT_DEALLOCATES}
	};
	char		word[16];
	const char *p;

	if (!first_word(sql, word, sizeof(word), &p))
		return RA_STATEMENT_OTHER;
	for (int i = 0; i < lengthof(known); i++)
	{
		if (strcmp(word, known[i].word) == 0)
			return known[i].kind;
	}
	if (strcmp(word, "prepare") == 0)
	{
		p = skip_blanks(p);
		if (pg_strncasecmp(p, "transaction", 11) == 0 && !isalnum((unsigned char) p[11]) &&
			p[11] != '_')
			return RA_STATEMENT_CONTROLS;
	}
	return RA_STATEMENT_OTHER;
}
