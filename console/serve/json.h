/*
 * json.h
 *	  Reads the tokens of JSON.
 */
#ifndef RA_CONSOLE_JSON_H
#define RA_CONSOLE_JSON_H

#include <stdbool.h>
#include <stddef.h>

/* The unread part of a body */
typedef struct JsonInput
{
	const unsigned char *next;
	const unsigned char *end;
} JsonInput;

extern bool json_take_token(JsonInput *input, char token);
extern void json_skip_space(JsonInput *input);
extern bool json_take_string(JsonInput *input, char *string, size_t size);

#endif							/* RA_CONSOLE_JSON_H */
