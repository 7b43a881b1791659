/*
 * body.h
 *	  The parts of an API request that are checked before they reach the database.
 */
#ifndef RA_CONSOLE_API_BODY_H
#define RA_CONSOLE_API_BODY_H

#include <stdbool.h>
#include <stddef.h>

#include <jansson.h>

#define BODY_MAX_BYTES (1 << 20)
#define BODY_MAX_DEPTH 32
#define BODY_MAX_EVENTS 1000
#define BODY_MAX_NUMBER 1000	/* characters */

typedef struct Body
{
	json_t	   *json;			/* its numbers are rounded, so pass on the text instead */

	/* If the body is refused */
	char	   *problem;
	bool		exceeds_limit;
	json_t	   *field;			/* the name of the innermost member around the problem, or NULL */
	size_t		offset;			/* where Jansson has stopped reading */
} Body;

extern bool body_parse(const char *data, size_t length, Body *body);
extern void body_free(Body *body);
extern bool body_unescape(char *string);

#endif							/* RA_CONSOLE_API_BODY_H */
