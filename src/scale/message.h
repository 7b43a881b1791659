/*
 * message.h
 *	  Rows and features as they travel between nodes.
 *
 * Callers must have applied the fixed settings (ra_settings_enter()).
 */
#ifndef RA_MESSAGE_H
#define RA_MESSAGE_H

#include "postgres.h"

#include "scale/routing.h"

/* Converts values of a type to text and back.  A domain's constraints are not checked. */
typedef struct RaCodec
{
	FmgrInfo	input;
	FmgrInfo	output;
	Oid			ioparam;
} RaCodec;

extern void ra_codec_init(RaCodec *codec, Oid type);

/* NULL stands for the null value */
static inline char *
ra_codec_write(RaCodec *codec, Datum value, bool isnull)
{
	return isnull ? NULL : OutputFunctionCall(&codec->output, value);
}

static inline Datum
ra_codec_read(RaCodec *codec, char *text, bool *isnull)
{
	*isnull = text == NULL;
	return *isnull ? (Datum) 0 : InputFunctionCall(&codec->input, text, codec->ioparam, -1);
}

/* Build a literal of type text[]: add texts or NULLs to an empty StringInfo, then finish it */
extern void ra_message_add(StringInfo message, const char *text);
extern char *ra_message_finish(StringInfo message);

/* Requests for an owner: all questions, or all changes.  "origin" is the node that has the rows. */
extern char *ra_write_requests(const RaFeatureSet *fs, const RaRouting *routing, List *requests);
extern List *ra_read_requests(const RaFeatureSet *fs, const RaRouting *routing, const char *origin,
							  const char *message, bool questions);

/* The features that the owner has computed for some of these requests */
extern char *ra_write_answers(const RaFeatureSet *fs, const RaRouting *routing, List *requests);
extern void ra_read_answers(const RaFeatureSet *fs, const RaRouting *routing, List *requests,
							const char *message);

#endif							/* RA_MESSAGE_H */
