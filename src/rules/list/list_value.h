/*
 * list_value.h
 *	  Validates and normalizes list values that are imported from files.
 */
#ifndef RA_LIST_VALUE_H
#define RA_LIST_VALUE_H

#include "postgres.h"

#include "base/compat.h"

/* The format expected of a list's values, and what the current statement has seen of them */
typedef struct RaListForm RaListForm;

/* Determine the format for a list.  The result is allocated in the current memory context. */
extern RaListForm *ra_list_form(const char *list);

/*
 * Return the value in the form that in_list() looks up, or NULL if it is entirely blank.  Raises an
 * error if the value is ambiguous or too long.  May return the argument itself.
 */
extern text *ra_list_value(RaListForm *form, text *value, uint64 row);

/* Strip leading and trailing blanks, byte-order marks and the like.  May return the argument. */
extern text *ra_trim(text *value);

/* Call after the last value.  Raises an error if the first value looks like a header line. */
extern void ra_list_value_end(RaListForm *form);

/* Is the list compared with a string type, or with no single type? */
extern bool ra_list_is_textual(const RaListForm *form);

/* Are quotes around a value part of its syntax, as in JSON? */
extern bool ra_list_takes_quotes(const RaListForm *form);

/* Raise the error for a value that cannot be loaded.  "remedy" may be NULL. */
pg_noreturn extern void ra_list_refuse(RaListForm *form, const char *value, uint64 row,
									   const char *why, const char *remedy);

/*
 * Read a stored entry as a value of an integer type.  Returns false if it is not one.  Accepts the
 * spellings that a file may have left on a list before its first rule, such as 4'711.
 */
extern bool ra_list_integer(const char *entry, Oid type, int64 *n);

#endif							/* RA_LIST_VALUE_H */
