/*
 * asan_first.c
 *	  Initializes a preloaded AddressSanitizer before any other library's constructor runs.
 *
 * Otherwise the first malloc() does that, in Debian's server while libgpg-error holds a lock of
 * gettext that the initialization needs too.
 */
#include <stdlib.h>

static void __attribute__((constructor))
initialize_asan(void)
{
	void	   *volatile memory = malloc(1);

	free(memory);
}
