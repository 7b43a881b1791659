/*
 * feature_type.h
 *	  Limits the types of features that analysts propose.
 */
#ifndef RA_FEATURE_TYPE_H
#define RA_FEATURE_TYPE_H

#include "postgres.h"

/* Raise an ERROR unless "author" may give this result type to a feature over table "relid" */
extern void ra_check_feature_type(Oid author, Oid type, Oid relid);

#endif							/* RA_FEATURE_TYPE_H */
