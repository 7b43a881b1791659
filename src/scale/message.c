/*
 * message.c
 *	  Rows and features as they travel between nodes.
 *
 * A message is a literal of type text[], so that it does not depend on OIDs or server versions.  A
 * request is a tag (the kind's letter and the lookup's position in RaRouting.lookups), followed by
 * the row's columns.  An answer is an empty text followed by the features, or NULL if there is
 * none.
 *
 * Reading a composite or an array can run the constraints of a domain inside it.  So values are
 * read as the table's owner, like the table itself.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"

#include "arguments.h"
#include "features/load/owner.h"
#include "scale/message.h"

typedef struct Reader
{
	char	  **texts;
	int			n;
	int			next;
	RaIdentity	caller;
} Reader;

static Reader begin_reading(const RaFeatureSet *fs, const char *message);
static char *next_text(Reader *reader);
static void require(bool valid);
static RaCodec *column_codecs(const RaFeatureSet *fs, const RaRouting *routing);
static RaCodec *feature_codec(const RaFeatureSet *fs, RaCodec *codecs, int feature);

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
ra_write_requests(const RaFeatureSet *fs, const RaRouting *routing, List *requests)
{
	RaCodec    *codecs = column_codecs(fs, routing);
	StringInfo	message = makeStringInfo();
	ListCell   *lc;
	ListCell   *column;

	foreach(lc, requests)
	{
		const RaRequest *request = lfirst(lc);
		char		tag[16] = {(char) request->kind};
		int			position = 0;

		while (list_nth_int(routing->lookups, position) != request->lookup)
			position++;
		pg_ltoa(position, tag + 1);
		ra_message_add(message, tag);
		foreach(column, routing->columns)
		{
			int			c = lfirst_int(column);

			ra_message_add(message, ra_codec_write(&codecs[c], request->row->values[c],
												   request->row->nulls[c]));
		}
	}
	return ra_message_finish(message);
}

List *
ra_read_requests(const RaFeatureSet *fs, const RaRouting *routing, const char *origin,
				 const char *message, bool questions)
{
	RaCodec    *codecs = column_codecs(fs, routing);
	Oid			salt = ra_node_salt(fs, origin);
	Reader		reader = begin_reading(fs, message);
	List	   *requests = NIL;
	ListCell   *lc;

	while (reader.next < reader.n)
	{
		const char *tag = next_text(&reader);
		RaRow	   *row = palloc(sizeof(RaRow));
		int			position;

		require(tag != NULL && tag[0] != '\0');
		position = pg_strtoint32(tag + 1);
		require(position >= 0 && position < list_length(routing->lookups));
		require(questions == (tag[0] == RA_SCORE_NEW || tag[0] == RA_SCORE_OTHER));
		row->values = palloc0(fs->ncaptured * sizeof(Datum));
		row->nulls = memset(palloc(fs->ncaptured), true, fs->ncaptured);
		foreach(lc, routing->columns)
			row->values[lfirst_int(lc)] = ra_codec_read(&codecs[lfirst_int(lc)], next_text(&reader),
														&row->nulls[lfirst_int(lc)]);
		ra_row_identify(fs, row);
		row->key = ra_salted_key(row->key, InvalidTransactionId, salt);
		requests = lappend(requests, ra_make_request((RaRequestKind) tag[0], row,
													 list_nth_int(routing->lookups, position),
													 questions ? ra_known_features(fs) : NULL));
	}
	ra_unbecome(&reader.caller);
	return requests;
}

char *
ra_write_answers(const RaFeatureSet *fs, const RaRouting *routing, List *requests)
{
	RaCodec    *codecs = palloc0(fs->nfeatures * sizeof(RaCodec));
	StringInfo	message = makeStringInfo();
	ListCell   *lc;
	ListCell   *f;

	foreach(lc, requests)
	{
		const RaRequest *request = lfirst(lc);
		bool		answered = request->known->lookups[request->lookup];

		ra_message_add(message, answered ? "" : NULL);
		foreach(f, answered ? routing->features[request->lookup] : NIL)
		{
			NullableDatum value = request->known->values[lfirst_int(f)];

			ra_message_add(message, ra_codec_write(feature_codec(fs, codecs, lfirst_int(f)),
												   value.value, value.isnull));
		}
	}
	return ra_message_finish(message);
}

void
ra_read_answers(const RaFeatureSet *fs, const RaRouting *routing, List *requests,
				const char *message)
{
	RaCodec    *codecs = palloc0(fs->nfeatures * sizeof(RaCodec));
	Reader		reader = begin_reading(fs, message);
	ListCell   *lc;
	ListCell   *f;

	foreach(lc, requests)
	{
		const RaRequest *request = lfirst(lc);

		if (next_text(&reader) == NULL)
			continue;
		foreach(f, routing->features[request->lookup])
		{
			NullableDatum *value = &request->known->values[lfirst_int(f)];

			value->value = ra_codec_read(feature_codec(fs, codecs, lfirst_int(f)),
										 next_text(&reader), &value->isnull);
		}
		request->known->lookups[request->lookup] = true;
	}
	ra_unbecome(&reader.caller);
}

/* Split a message into its texts, and become the table's owner */
static Reader
begin_reading(const RaFeatureSet *fs, const char *message)
{
	Datum		array = OidInputFunctionCall(F_ARRAY_IN, unconstify(char *, message), TEXTOID, -1);
	Reader		reader = {0};

	reader.texts = ra_texts(DatumGetArrayTypeP(array), NULL, &reader.n);
	ra_become(ra_owner_of(fs->relid), &reader.caller);
	return reader;
}

static char *
next_text(Reader *reader)
{
	require(reader->next < reader->n);
	return reader->texts[reader->next++];
}

static void
require(bool valid)
{
	if (!valid)
		ereport(ERROR,
				(errcode(ERRCODE_PROTOCOL_VIOLATION), errmsg("malformed message between nodes")));
}

/* Return codecs for the columns that owners get, indexed like the captured columns */
static RaCodec *
column_codecs(const RaFeatureSet *fs, const RaRouting *routing)
{
	RaCodec    *codecs = palloc(fs->ncaptured * sizeof(RaCodec));
	ListCell   *lc;

	foreach(lc, routing->columns)
		ra_codec_init(&codecs[lfirst_int(lc)],
					  TupleDescAttr(fs->row->tts_tupleDescriptor,
									fs->captured[lfirst_int(lc)] - 1)->atttypid);
	return codecs;
}

/* Return a feature's element of an array of codecs, which is zeroed at first */
static RaCodec *
feature_codec(const RaFeatureSet *fs, RaCodec *codecs, int feature)
{
	if (!OidIsValid(codecs[feature].input.fn_oid))
		ra_codec_init(&codecs[feature], fs->features[feature].result_type);
	return &codecs[feature];
}
