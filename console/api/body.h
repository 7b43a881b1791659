/*
 * body.h
 *	  The parts of an API request that are checked before they reach the database.
 */
#ifndef RA_CONSOLE_API_BODY_H
#define RA_CONSOLE_API_BODY_H

#include <stdbool.h>
#include <stddef.h>

#define BODY_MAX_BYTES (1 << 20)
#define BODY_MAX_DEPTH 32
#define BODY_MAX_EVENTS 1000
#define BODY_MAX_NUMBER 1000	/* characters */

/* A member of the outermost object */
typedef struct BodyMember
{
	const char *name;
	const char *value;			/* of a string or a boolean, else NULL */
	char		type;			/* first character of the value in JSON */
} BodyMember;

typedef struct Body
{
	char		type;			/* first character of the outermost value */
	BodyMember *members;		/* sorted by name */
	size_t		nmembers;
	char	   *strings;		/* memory of the names and values */

	/* If the body is refused */
	const char *problem;
	bool		exceeds_limit;
	const char *field;			/* the innermost member around the problem, or NULL */
	size_t		offset;			/* where reading has stopped */
} Body;

extern bool body_parse(const char *data, size_t length, Body *body);
extern void body_free(Body *body);
extern bool body_unescape(char *string);

#endif							/* RA_CONSOLE_API_BODY_H */
