/*
 * known_names.h
 *	  Server-wide cache of the addresses of other nodes' host names.
 */
#ifndef RA_KNOWN_NAMES_H
#define RA_KNOWN_NAMES_H

#include "postgres.h"

#include "base/shmem_area.h"
#include "provider/addresses.h"

extern const RaShmemArea ra_known_names_shmem;

/*
 * Copy a host's cached addresses into a buffer of RA_ADDRESSES_MAX bytes, or return false if there
 * are none.  *fresh is set if they are so recent that no new lookup is needed.
 */
extern bool ra_known_name(const char *host, char *addresses, bool *fresh);

/* Cache the name server's answer.  "" means that the name does not exist, and removes the entry. */
extern void ra_known_name_set(const char *host, const char *addresses);

#endif							/* RA_KNOWN_NAMES_H */
