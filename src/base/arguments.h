/*
 * arguments.h
 *	  Helpers for SQL function arguments that may be NULL or contain NULLs.
 */
#ifndef RA_ARGUMENTS_H
#define RA_ARGUMENTS_H

#include "postgres.h"

#include "fmgr.h"
#include "utils/array.h"

/* Raise an error if the argument is NULL.  Non-STRICT functions call this before using it. */
extern void ra_refuse_null(FunctionCallInfo fcinfo, int arg, const char *name);

/*
 * Return the elements of a text[] of any dimensions, and their number in *n.  A NULL element raises
 * an error about the argument "name"; if name is NULL, it becomes a NULL pointer instead.
 */
extern char **ra_texts(ArrayType *array, const char *name, int *n);

#endif							/* RA_ARGUMENTS_H */
