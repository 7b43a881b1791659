/*
 * updates.c
 *	  Decisions about updated rows, until the rows are captured.
 *
 * The worker does not score updates, so it needs to be told when a screened one calls for an alert.
 * A session does not write that alert itself: the worker may be writing one for the same row at
 * this moment, and would then have to wait for the session's transaction.
 *
 * The alert of a new row that could be scored only in part is passed to the worker in the same way.
 *
 * The capture trigger of a cascaded update fires after its statement has ended, so the decisions
 * are kept in the transaction's memory.
 */
#include "postgres.h"

#include "access/xact.h"
#include "utils/hsearch.h"
#include "utils/memutils.h"

#include "screen/stored/updates.h"

typedef struct UpdateKey
{
	int64		stream_id;
	uint64		key;			/* hash of the row's key */
} UpdateKey;

typedef struct Update
{
	UpdateKey	key;
	TransactionId xid;			/* of the subtransaction, which may have been rolled back */
	bool		scored;
	uint64		fingerprint;	/* of the row that was scored */
	bool		denied;
	RaRulingAlert alert;
	char	   *draft;			/* packed, or NULL */
	Size		draft_len;
} Update;

/* In the transaction's memory; NULL until an update is screened */
static HTAB *updates = NULL;

static void forget_updates(void *arg);


void
ra_updates_remember(const RaFeatureSet *fs, const RaRow *row, const RaDecided *decided)
{
	static MemoryContextCallback ended = {.func = forget_updates};
	Update		update = {.key = {fs->stream_id, row->key}, .xid = GetCurrentTransactionId()};

	if (decided != NULL)
	{
		update.scored = true;
		update.denied = decided->denied;
		update.fingerprint = decided->fingerprint;
		update.alert = decided->excuse;
	}
	if (decided != NULL && decided->draft != NULL && ra_alert_snoozed(decided->draft))
		update.alert = RA_RULING_SNOOZED;
	else if (decided != NULL && decided->draft != NULL)
	{
		char	   *packed = ra_alert_pack(decided->draft, &update.draft_len);

		update.alert = RA_RULING_DEFERRED;
		update.draft = memcpy(MemoryContextAlloc(TopTransactionContext, update.draft_len), packed,
							  update.draft_len);
	}

	if (updates == NULL)
	{
		HASHCTL		ctl = {.keysize = sizeof(UpdateKey), .entrysize = sizeof(Update),
						   .hcxt = TopTransactionContext};

		updates = hash_create("risk_alert screened updates", 16, &ctl,
							  HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
		MemoryContextRegisterResetCallback(TopTransactionContext, &ended);
	}
	*(Update *) hash_search(updates, &update.key, HASH_ENTER, NULL) = update;
}

bool
ra_updates_waiting(void)
{
	return updates != NULL && hash_get_num_entries(updates) > 0;
}

bool
ra_updates_take(const RaFeatureSet *fs, const RaRow *row, RaRuling *ruling)
{
	UpdateKey	key = {fs->stream_id, row->key};
	Update	   *entry = hash_search(updates, &key, HASH_FIND, NULL);
	Update		update;

	if (entry == NULL)
		return false;
	update = *entry;
	(void) hash_search(updates, &key, HASH_REMOVE, NULL);

	*ruling = (RaRuling) {
		.alert = update.alert,
		.denied = update.denied,
		.rescore = !update.scored || update.fingerprint != ra_screen_fingerprint(fs, row),
		.draft_len = update.draft_len
	};
	if (update.draft != NULL)
	{
		ruling->draft = memcpy(palloc(update.draft_len), update.draft, update.draft_len);
		pfree(update.draft);
	}
	return TransactionIdIsCurrentTransactionId(update.xid);
}

static void
forget_updates(void *arg)
{
	updates = NULL;
}
