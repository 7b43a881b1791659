/*
 * throttle.c
 *	  Limits how fast passwords can be guessed.
 *
 * Each limit is a token bucket, stored as the time at which it will be full again.  An attempt is charged
 * before the password is tried, so that parallel attempts get no more guesses than consecutive ones.
 *
 * The buckets are a fixed array, indexed by a keyed hash.  Flooding it with names can therefore neither
 * use up memory nor evict an entry.  Two keys that collide share their allowance.
 */
#include <ctype.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include <openssl/hmac.h>

#include "serve/login/throttle.h"
#include "serve/serve.h"
#include "text.h"

#define NLIMITS 3
#define NBUCKETS 65536

/* The limit for a role is the most generous, so that one client cannot lock a colleague out */
static const struct
{
	bool		by_role;
	bool		by_address;
	int			burst;			/* wrong passwords in a row */
	int64_t		interval_ms;	/* then one in this time */
}			limits[NLIMITS] =
{
	{true, true, 5, 60000},
	{false, true, 30, 10000},
	{true, false, 50, 10000},
};

static char hash_key[SERVE_TOKEN_SIZE];

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static int64_t full_at[NLIMITS][NBUCKETS];	/* protected by the lock */

static int64_t *find_bucket(int limit, const char *role, const char *address);

void
throttle_init(void)
{
	serve_random_token(hash_key);
}

int
throttle_charge(const char *role, const char *address)
{
	int64_t		now = serve_now_ms();
	int64_t		wait_ms = 0;
	int64_t    *buckets[NLIMITS];

	for (int i = 0; i < NLIMITS; i++)
		buckets[i] = find_bucket(i, role, address);

	pthread_mutex_lock(&lock);
	for (int i = 0; i < NLIMITS; i++)
	{
		int64_t		until_token = *buckets[i] - now - (limits[i].burst - 1) * limits[i].interval_ms;

		if (until_token > wait_ms)
			wait_ms = until_token;
	}
	for (int i = 0; i < NLIMITS && wait_ms == 0; i++)
		*buckets[i] = (*buckets[i] > now ? *buckets[i] : now) + limits[i].interval_ms;
	pthread_mutex_unlock(&lock);

	return (int) ((wait_ms + 999) / 1000);
}

void
throttle_refund(const char *role, const char *address)
{
	for (int i = 0; i < NLIMITS; i++)
	{
		int64_t    *bucket = find_bucket(i, role, address);

		pthread_mutex_lock(&lock);
		*bucket -= limits[i].interval_ms;
		pthread_mutex_unlock(&lock);
	}
}

/* Find a limit's bucket.  The role's case is ignored, because an LDAP server may ignore it too. */
static int64_t *
find_bucket(int limit, const char *role, const char *address)
{
	char		key[160];
	unsigned char hash[EVP_MAX_MD_SIZE];

	snprintf(key, sizeof(key), "%s %s", limits[limit].by_address ? address : "", limits[limit].by_role ? role : "");
	for (char *c = key; *c != '\0'; c++)
		*c = (char) tolower((unsigned char) *c);
	text_allocated(HMAC(EVP_sha256(), hash_key, sizeof(hash_key), (unsigned char *) key, strlen(key), hash, NULL));
	return &full_at[limit][(hash[0] << 8 | hash[1]) % NBUCKETS];
}
