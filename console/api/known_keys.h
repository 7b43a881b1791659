/*
 * known_keys.h
 *	  The API keys that the database has accepted lately.
 */
#ifndef RA_CONSOLE_API_KNOWN_KEYS_H
#define RA_CONSOLE_API_KNOWN_KEYS_H

#include <stdbool.h>

extern bool known_keys_has(const char *key);

/* Record whether the database has accepted a key */
extern void known_keys_note(const char *key, bool accepted);

#endif							/* RA_CONSOLE_API_KNOWN_KEYS_H */
