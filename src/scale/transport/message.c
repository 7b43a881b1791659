/*
 * message.c
 *	  Rows and features as they travel between nodes.
 *
 * A message is a literal of type text[], so that it does not depend on OIDs or server versions.  A
 * request is a tag (the kind's letter, whether it is for a substitute, and the lookup's position in
 * RaRouting.lookups), its note, the row's columns, the number of its parts, and these parts.
 *
 * Reading a composite or an array can run the constraints of a domain inside it.  So values are read as the role
 * that owns the table, just as the table itself is.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"

#include "base/arguments.h"
#include "features/define/owner.h"
#include "scale/transport/message.h"

static char *next_text(RaMessage *message);
static RaRequest *read_request(RaMessage *message, const RaFeatureSet *fs, const RaRouting *routing,
							   Oid salt);

void
ra_codec_init(RaCodec *codec, Oid type)
{
	Oid			function;
	bool		varlena;

	type = getBaseType(type);
	getTypeInputInfo(type, &function, &codec->ioparam);
	fmgr_info(function, &codec->input);
	getTypeOutputInfo(type, &function, &varlena);
	fmgr_info(function, &codec->output);
}

void
ra_message_add(StringInfo message, const char *text)
{
	appendStringInfoChar(message, message->len == 0 ? '{' : ',');
	if (text == NULL)
	{
		appendStringInfoString(message, "NULL");
		return;
	}
	appendStringInfoChar(message, '"');
	for (; *text != '\0'; text++)
	{
		if (*text == '"' || *text == '\\')
			appendStringInfoChar(message, '\\');
		appendStringInfoCharMacro(message, *text);
	}
	appendStringInfoChar(message, '"');
}

char *
ra_message_finish(StringInfo message)
{
	appendStringInfoString(message, message->len == 0 ? "{}" : "}");
	return message->data;
}

char *
ra_number_text(int64 number)
{
	char	   *text = palloc(MAXINT8LEN + 1);

	(void) pg_lltoa(number, text);
	return text;
}

void
ra_message_add_number(StringInfo message, int64 number)
{
	char		text[MAXINT8LEN + 1];

	(void) pg_lltoa(number, text);
	ra_message_add(message, text);
}

void
ra_message_add_names(StringInfo message, const List *names)
{
	ListCell   *lc;

	ra_message_add_number(message, list_length(names));
	foreach(lc, names)
		ra_message_add(message, lfirst(lc));
}

StringInfo
ra_reply_begin(RaReplyKind kind)
{
	StringInfo	message = makeStringInfo();

	ra_message_add(message, (char[]) {(char) kind, '\0'});
	return message;
}

StringInfo
ra_message_begin(RaMessageKind kind, const RaFeatureSet *fs, const RaRouting *routing,
				 uint64 ticket)
{
	StringInfo	message = makeStringInfo();

	ra_message_add(message, (char[]) {(char) kind, '\0'});
	ra_message_add(message, fs->name);
	ra_message_add_number(message, routing->apart);
	ra_message_add_number(message, (int64) routing->signature);
	ra_message_add(message, ra_node_name);
	ra_message_add_number(message, (int64) ticket);
	return message;
}

RaCall *
ra_message_call(StringInfo message, const char *node, RaChannel channel)
{
	return ra_call(node, channel, NULL, list_make1(ra_message_finish(message)));
}

RaMessage
ra_message_open(const char *text)
{
	Datum		array = OidInputFunctionCall(F_ARRAY_IN, unconstify(char *, text), TEXTOID, -1);
	RaMessage	message = {0};

	message.texts = ra_texts(DatumGetArrayTypeP(array), NULL, &message.n);
	message.kind = ra_message_text(&message)[0];
	return message;
}

RaMessage
ra_reply_open(const RaCall *call)
{
	StringInfo	failed;

	if (ra_call_value(call) != NULL)
		return ra_message_open(ra_call_value(call));
	failed = ra_reply_begin(RA_REPLY_DECLINED);
	ra_message_add(failed, call->error != NULL ? call->error : "it gave no answer");
	return ra_message_open(ra_message_finish(failed));
}

/* Return the next text, which may be NULL */
static char *
next_text(RaMessage *message)
{
	ra_message_require(message->next < message->n);
	return message->texts[message->next++];
}

char *
ra_message_text(RaMessage *message)
{
	char	   *text = next_text(message);

	ra_message_require(text != NULL);
	return text;
}

int64
ra_message_number(RaMessage *message)
{
	return pg_strtoint64(ra_message_text(message));
}

List *
ra_message_names(RaMessage *message)
{
	List	   *names = NIL;

	for (int64 n = ra_message_number(message); n > 0; n--)
		names = lappend(names, ra_message_text(message));
	return names;
}

void
ra_message_require(bool valid)
{
	if (!valid)
		ereport(ERROR,
				(errcode(ERRCODE_PROTOCOL_VIOLATION), errmsg("malformed message between nodes")));
}

void
ra_write_requests(StringInfo message, const RaRouting *routing, List *requests)
{
	ListCell   *lc;
	ListCell   *column;

	foreach(lc, requests)
	{
		const RaRequest *request = lfirst(lc);
		char		tag[16] = {(char) request->kind, request->substitute ? '*' : '.'};
		int			position = 0;

		while (list_nth_int(routing->lookups, position) != request->lookup)
			position++;
		pg_ltoa(position, tag + 2);
		ra_message_add(message, tag);
		ra_message_add(message, request->note != NULL ? request->note : "");
		foreach(column, routing->columns)
		{
			int			c = lfirst_int(column);

			ra_message_add(message, ra_codec_write(&routing->column_codecs[c],
												   request->row->values[c],
												   request->row->nulls[c]));
		}
		ra_message_add_number(message, list_length(request->parts));
		ra_write_requests(message, routing, request->parts);
	}
}

List *
ra_read_requests(RaMessage *message, const RaFeatureSet *fs, const RaRouting *routing,
				 const char *origin)
{
	Oid			salt = ra_node_salt(fs, origin);
	List	   *requests = NIL;
	RaIdentity	caller;

	ra_become(ra_owner_of(fs->relid), &caller);
	while (message->next < message->n)
	{
		RaRequest  *request = read_request(message, fs, routing, salt);

		for (int64 n = ra_message_number(message); n > 0; n--)
		{
			request->parts = lappend(request->parts, read_request(message, fs, routing, salt));
			ra_message_require(ra_message_number(message) == 0);
		}
		if (ra_is_question(request))
			request->known = ra_known_features(fs);
		requests = lappend(requests, request);
	}
	ra_unbecome(&caller);
	return requests;
}

/* Read a request up to the number of its parts */
static RaRequest *
read_request(RaMessage *message, const RaFeatureSet *fs, const RaRouting *routing, Oid salt)
{
	const char *tag = ra_message_text(message);
	RaRow	   *row = palloc(sizeof(RaRow));
	int			position = strlen(tag) > 2 ? pg_strtoint32(tag + 2) : -1;
	RaRequest  *request;
	ListCell   *lc;

	ra_message_require(position >= 0 && position < list_length(routing->lookups));
	request = ra_make_request((RaRequestKind) tag[0], row, list_nth_int(routing->lookups, position),
							  NULL);
	request->substitute = tag[1] == '*';
	request->note = ra_message_text(message);
	row->values = palloc0(fs->ncaptured * sizeof(Datum));
	row->nulls = memset(palloc(fs->ncaptured), true, fs->ncaptured);
	foreach(lc, routing->columns)
		row->values[lfirst_int(lc)] = ra_codec_read(&routing->column_codecs[lfirst_int(lc)],
													next_text(message),
													&row->nulls[lfirst_int(lc)]);
	ra_row_identify(fs, row);
	row->key = ra_salted_key(row->key, InvalidTransactionId, salt);
	return request;
}

void
ra_write_results(StringInfo reply, List *requests)
{
	ListCell   *lc;

	foreach(lc, requests)
	{
		const RaRequest *request = lfirst(lc);

		ra_message_add(reply,
					   (char[]) {(char) request->status, request->partial ? '*' : '.', '\0'});
		ra_message_add_names(reply, request->reply);
	}
}

void
ra_read_results(RaMessage *reply, List *requests)
{
	ListCell   *lc;

	foreach(lc, requests)
	{
		RaRequest  *request = lfirst(lc);
		const char *tag = ra_message_text(reply);

		ra_message_require(strlen(tag) == 2);
		request->status = (RaRequestStatus) tag[0];
		request->partial = tag[1] == '*';
		request->reply = NIL;
		for (int64 n = ra_message_number(reply); n > 0; n--)
			request->reply = lappend(request->reply, next_text(reply));
	}
}
