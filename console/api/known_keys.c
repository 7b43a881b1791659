/*
 * known_keys.c
 *	  The API keys that the database has accepted lately.
 *
 * A request's body is stored only once its key is known to be good.  This table saves the round
 * trip of asking first.  It grants nothing: the database checks the key of every request.
 */
#include <openssl/sha.h>
#include <stdatomic.h>
#include <stdint.h>
#include <string.h>

#include "api/known_keys.h"

/* Keys that share a slot displace each other */
#define SLOTS 4096

/* The first bytes of the keys' digests, or 0 */
static _Atomic uint64_t slots[SLOTS];

/* Return what stands for a key in the table */
static uint64_t
fingerprint(const char *key)
{
	unsigned char digest[SHA256_DIGEST_LENGTH];
	uint64_t	result;

	SHA256((const unsigned char *) key, strlen(key), digest);
	memcpy(&result, digest, sizeof(result));
	return result;
}

bool
known_keys_has(const char *key)
{
	uint64_t	wanted = fingerprint(key);

	return slots[wanted % SLOTS] == wanted;
}

void
known_keys_note(const char *key, bool accepted)
{
	uint64_t	noted = fingerprint(key);

	if (accepted)
		slots[noted % SLOTS] = noted;
	else
		(void) atomic_compare_exchange_strong(&slots[noted % SLOTS], &noted, 0);
}
