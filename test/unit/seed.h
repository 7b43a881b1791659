/*
 * seed.h
 *	  The seed of the random choices in the tests that are written in C.
 */
#ifndef TEST_SEED_H
#define TEST_SEED_H

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

/*
 * Returns the seed for a test's n-th random sequence: n itself, unless
 * RISK_ALERT_SEED (default 1) selects other sequences.  The first call prints
 * that setting.
 */
static inline uint64_t
test_seed(uint64_t n)
{
	static unsigned long long seed = 0;

	if (seed == 0)
	{
		const char *text = getenv("RISK_ALERT_SEED");

		seed = text && *text ? strtoull(text, NULL, 10) : 1;
		if (seed == 0)
		{
			fprintf(stderr, "RISK_ALERT_SEED must be a positive number\n");
			exit(2);
		}
		fprintf(stderr, "# RISK_ALERT_SEED=%llu\n", seed);
	}
	return n + (seed - 1) * UINT64_C(1000003);
}

/* Return how many of n random cases to try: a third, or all if RISK_ALERT_ALL_CASES is set */
static inline uint32_t
test_cases(uint32_t n)
{
	return getenv("RISK_ALERT_ALL_CASES") ? n : (n + 2) / 3;
}

#endif							/* TEST_SEED_H */
