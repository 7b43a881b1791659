/*
 * verdict.h
 *	  Writes the verdict of a review into the payment's row.
 */
#ifndef RA_SCREEN_VERDICT_H
#define RA_SCREEN_VERDICT_H

#include "postgres.h"

/* In a trigger: was it fired directly by the UPDATE that writes the verdict of a review? */
extern bool ra_is_writing_verdict(int32 stream_id);

#endif							/* RA_SCREEN_VERDICT_H */
