/*
 * list_type.h
 *	  Reads the entries of lists, which are stored as text, as values of a data type.
 */
#ifndef RA_LIST_TYPE_H
#define RA_LIST_TYPE_H

#include "postgres.h"

#include "fmgr.h"
#include "utils/builtins.h"

typedef struct RaListType
{
	Oid			oid;			/* the base type, never a domain */
	Oid			collation;
	char		category;		/* pg_type.typcategory */

	/* At least one of these is true */
	bool		by_text;		/* true if equal values have the same ra_list_type_text() */
	bool		by_value;		/* true if entries may have other spellings, so that they must be parsed */

	FmgrInfo	output;

	/* Valid only if by_value */
	FmgrInfo	input;
	Oid			ioparam;
	bool		needs_settings; /* true if the input function is not immutable */
	FmgrInfo	equal;
	FmgrInfo	hash;			/* the hash function; fn_oid is InvalidOid if the type has none */
} RaListType;

/* Number of entries that are parsed at a time */
#define RA_LIST_BATCH 512

/* Size of the buffer for ra_list_type_text() */
#define RA_LIST_TEXT_BUFFER (MAXINT8LEN + 1)

/* Fill in *type.  Its functions keep their caches in cxt. */
extern void ra_list_type_init(RaListType *type, Oid oid, Oid collation, MemoryContext cxt);

/* Return the usual spelling of a value.  The result is not terminated, and may point into buf. */
extern const char *ra_list_type_text(RaListType *type, Datum value, char *buf, int *len);

/*
 * Parse n entries.  valid[i] is set to false if an entry is not a value of the type.  This and the
 * following functions require by_value.
 */
extern void ra_list_type_parse_all(RaListType *type, int n, char *const *entries, Datum *values,
								   bool *valid);

/* Parse one entry, reading dates in the given DATEORDER_*.  Returns false if it is not valid. */
extern bool ra_list_type_parse_in_order(RaListType *type, const char *entry, int order,
										Datum *value);

/* Does the entry's value or validity depend on the order of day, month and year in DateStyle? */
extern bool ra_list_type_is_ambiguous(RaListType *type, const char *entry);

/* Parse an entry that is expected to be valid.  Raises the type's error if it is not. */
extern Datum ra_list_type_parse(RaListType *type, const char *entry);

extern bool ra_list_type_equal(RaListType *type, Datum a, Datum b);
extern uint32 ra_list_type_hash(RaListType *type, Datum value);

/* Is the type inet or cidr? */
extern bool ra_list_type_is_network(const RaListType *type);

/* Convert an IPv4-mapped address (::ffff:192.0.2.1) to IPv4.  Others are returned as they are. */
extern Datum ra_list_unmap_address(Datum address);

#endif							/* RA_LIST_TYPE_H */
