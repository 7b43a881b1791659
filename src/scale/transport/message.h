/*
 * message.h
 *	  Rows and features as they travel between nodes.
 *
 * Callers must have applied the fixed settings (ra_settings_enter()).
 */
#ifndef RA_MESSAGE_H
#define RA_MESSAGE_H

#include "postgres.h"

#include "scale/transport/calls.h"
#include "scale/transport/routing.h"

/* Converts values of a type to text and back.  A domain's constraints are not checked. */
typedef struct RaCodec
{
	FmgrInfo	input;
	FmgrInfo	output;
	Oid			ioparam;
} RaCodec;

extern void ra_codec_init(RaCodec *codec, Oid type);

/* Convert a value to text, and back.  A NULL pointer stands for an SQL null. */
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

/* A message has one of these letters, then the stream, group, signature, sender and ticket */
typedef enum RaMessageKind
{
	RA_MESSAGE_BARRIER = 'b',	/* followed by RA_BARRIER flags; the reply names the owners that are out of sync */
	RA_MESSAGE_CHANGES = 'c',	/* followed by the origin's RaNews, and requests */
	RA_MESSAGE_SYNC = 's',		/* followed by ra_activity_bound(), and all open reservations */
	/* followed by the channel, RaInquiry.careful, whether a barrier has just found the owner in sync, and requests */
	RA_MESSAGE_QUESTIONS = 'q'
} RaMessageKind;

#define RA_BARRIER_PREPARED 1	/* wait for transactions that are committing on several nodes */
#define RA_BARRIER_VERIFY 2		/* call every owner, to find out if it has restarted */

/* A reply begins with one of these letters.  RA_REPLY_OK to questions goes on with two lists of node names. */
typedef enum RaReplyKind
{
	RA_REPLY_OK = 'k',			/* success; the lists name the nodes that are down, and those with reservations */
	RA_REPLY_DECLINED = 'x',	/* the message is declined; the reason follows */
	RA_REPLY_OFFER = 't',		/* the sender is out of sync; a new ticket follows */
	RA_REPLY_NOT_READY = 'n',	/* the owner is not ready; the names of the nodes that are out of sync follow */
	RA_REPLY_BEHIND = 'b'		/* the names of the nodes whose reserved rows may have been committed follow */
} RaReplyKind;

/* Build a literal of type text[]: add texts or NULLs to an empty StringInfo, then finish it */
extern void ra_message_add(StringInfo message, const char *text);
extern void ra_message_add_number(StringInfo message, int64 number);
extern void ra_message_add_names(StringInfo message, const List *names);
extern char *ra_message_finish(StringInfo message);
extern char *ra_number_text(int64 number);

extern StringInfo ra_message_begin(RaMessageKind kind, const RaFeatureSet *fs,
								   const RaRouting *routing, uint64 ticket);
extern StringInfo ra_reply_begin(RaReplyKind kind);

/* Finish a message, and make the call that sends it */
extern RaCall *ra_message_call(StringInfo message, const char *node, RaChannel channel);

/* A message or reply that is being read.  Reading past its end is an error. */
typedef struct RaMessage
{
	char		kind;
	char	  **texts;
	int			n;
	int			next;
} RaMessage;

extern RaMessage ra_message_open(const char *text);
extern char *ra_message_text(RaMessage *message);	/* never NULL */
extern int64 ra_message_number(RaMessage *message);
extern List *ra_message_names(RaMessage *message);
extern void ra_message_require(bool valid);

/* Open the reply to a call.  For a failed call, return RA_REPLY_DECLINED with the call's error as the reason. */
extern RaMessage ra_reply_open(const RaCall *call);

/* Write or read the requests, which are the last part of a message.  "origin" is the node that has the rows. */
extern void ra_write_requests(StringInfo message, const RaRouting *routing, List *requests);
extern List *ra_read_requests(RaMessage *message, const RaFeatureSet *fs, const RaRouting *routing,
							  const char *origin);

/* Write or read the last part of a reply: the fields "status", "partial" and "reply" of each RaRequest */
extern void ra_write_results(StringInfo reply, List *requests);
extern void ra_read_results(RaMessage *reply, List *requests);

#endif							/* RA_MESSAGE_H */
