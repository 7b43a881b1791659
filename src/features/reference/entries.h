/*
 * entries.h
 *	  All listed entries that a reference by name matches for an event.
 */
#ifndef RA_REFERENCE_ENTRIES_H
#define RA_REFERENCE_ENTRIES_H

#include "postgres.h"

#include "utils/jsonb.h"

#include "features/reference/reference.h"

/* A call in a match that scores the event's name against the candidate row's, or part_of_hit() */
typedef struct RaNameCall
{
	ExprState  *score;			/* the whole call; NULL for part_of_hit() */
	ExprState  *event;
	ExprState  *listed;
	ExprState  *version;		/* the call's version argument; NULL if it has none */
	bool		in_text;		/* true if the function is name_score_in_text() */
} RaNameCall;

/* The rows of one entry that match */
typedef struct RaEntry
{
	char	   *list;			/* name of the entry's list; this and "entry" may be NULL */
	char	   *entry;
	char	   *version;		/* digest of the whole entry, which identifies it as it is now */
	const RaReferenceRow *row;	/* the first matching row, in the reference's order */
	int64		nrows;
	uint64		hash;			/* the sum of the hashes of these rows' contents */
	bool		cleared;		/* true if the entry has been cleared; set by the caller */

	/* of the row with the best score */
	double		score;
	char	   *name;
	char	   *explanation;
	Jsonb	   *attributes;
	char	   *content;		/* the row's part of the text of which "version" is a digest */
} RaEntry;

typedef struct RaEntries
{
	List	   *entries;		/* the RaEntry structs, in the reference's order */
	int64		omitted;		/* number of matching rows whose entries are not in "entries" */
	uint64		omitted_hash;	/* sum of the hashes of the omitted rows */
} RaEntries;

/* Set reference->name_calls from the compiled match, in the feature set's memory context */
extern void ra_reference_find_names(RaFeatureSet *fs, RaReference *reference);

/* Return the columns that the "list" and "entry" of an RaEntry come from */
extern Bitmapset *ra_entry_columns(RaFeatureSet *fs, RaReference *reference);

/* Return the event's side of a hit: the values of all name_calls.  There must be a row. */
extern char *ra_reference_event_name(RaFeatureSet *fs, RaReference *reference);

/*
 * Return up to "limit" matching entries.  The reference must have a row.  Further calls return the
 * same result, which is valid until the reference is looked up again.
 */
extern RaEntries *ra_reference_entries(RaFeatureSet *fs, RaReference *reference, int limit);

/* Does the table have the entry in this version? */
extern bool ra_reference_has_entry(RaFeatureSet *fs, RaReference *reference, const RaEntry *entry);

/* Return 32 hexadecimal digits of the text's SHA-256 */
extern char *ra_digest(const char *text);

#endif							/* RA_REFERENCE_ENTRIES_H */
