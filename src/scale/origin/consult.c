/*
 * consult.c
 *	  The screen's side of shared entities: reserves a new row, and gets its features step by step.
 *
 * The code that scores a new row (rules/newrow) computes a lookup's features for several times and outcomes.  For a
 * shared entity, each such computation is a step that the owner takes (steps.c).  The first reply has the steps
 * that are likely to be needed, and each other step costs a round trip.
 *
 * If the owner cannot answer, the tables are read as usual.  They have all committed rows, so the result is exact
 * if the owner has reserved the row and had no earlier reservation for the row's window.
 */
#include "postgres.h"

#include "access/xact.h"
#include "utils/builtins.h"

#include "features/compute/last.h"
#include "features/overlay/open_rows.h"
#include "features/overlay/own_rows.h"
#include "scale/origin/ask_owners.h"
#include "scale/origin/reservations.h"
#include "scale/owner/steps.h"
#include "scale/scale.h"
#include "scale/transport/message.h"

/* With concurrency=committed, a transaction with more own rows than this in a window reads the tables instead */
#define MOST_OWN_UNRESERVED 64

/* The result of a step; arrays are in the order of RaRouting.features */
typedef struct Taken
{
	const char *step;			/* the step, as ra_step_text() writes it */
	int64		next;
	NullableDatum *values;
	int64	   *extras;			/* extra result for each feature; see RA_STEP_EXTRA() */
} Taken;

/* What is known of one lookup */
typedef struct Consulted
{
	RaRequest  *request;		/* the question to the owner; NULL if the row has no such entity, or it is not shared */
	const RaRouting *routing;
	int64		nopen;			/* number of open rows in the first reply */
	int64		version;		/* the window's ra_ledger_version() in the first reply; -1 before it */
	List	   *taken;
	int			cursor;			/* the index in "taken" from which the next search starts */
} Consulted;

typedef struct Consultation
{
	RaKnownFeatures known;		/* must come first */
	MemoryContext cxt;
	const RaRow *row;
	RaNewRow   *new;
	RaInquiry	inquiry;
	RaScreened	screened;		/* what all requests say about the screened row; its "step" is not set */
	Consulted  *lookups;
	RaRecent   *open;			/* for each lookup, its open rows; see RaKnownFeatures */
} Consultation;

static const RaKnownFeatures *consult(RaFeatureSet *fs, const RaWindowAccess *look, RaNewRow *new,
									  const RaCacheTrust *trust);
static List *reserve(Consultation *consultation, const RaWindowAccess *look);
static void note_separation(RaFeatureSet *fs);
static List *reserving_requests(RaFeatureSet *fs, const RaRow *row, const RaEntityId *ids,
								const RaReservation *reservation);
static RaRequest *make_question(Consultation *consultation, const RaWindowAccess *look,
								const RaCacheTrust *trust, int lookup);
static void set_step(const Consultation *consultation, RaRequest *request, const RaStep *step);
static void take_answer(Consultation *consultation, int lookup);
static void take_open_rows(Consultation *consultation, int lookup);
static void read_steps(void *arg);
static bool fetch(RaFeatureSet *fs, const RaWindowAccess *look, int lookup);
static RaStep step_for(const Consultation *consultation, const RaWindowAccess *look, int feature);
static const Taken *find_step(Consultation *consultation, int lookup, const RaStep *step);
static void announce(RaFeatureSet *fs, const RaRow *row, const RaEntityId *ids, bool replaces,
					 SubTransactionId subxact);
static void catch_up(RaFeatureSet *fs, List *nodes, int pause);

const RaOwnerHooks ra_consult_hooks = {consult, ra_reservations_settle, announce, catch_up};

/* Return the field at "index" of a request's reply as a number; 0 if it is null */
static inline int64
reply_number(const RaRequest *request, int index)
{
	const char *text;

	ra_message_require(index < list_length(request->reply));
	text = list_nth(request->reply, index);
	return text != NULL ? pg_strtoint64(text) : 0;
}

/* Reserve a new row at its owners, and ask them for its shared features; see RaOwnerHooks.consult */
static const RaKnownFeatures *
consult(RaFeatureSet *fs, const RaWindowAccess *look, RaNewRow *new, const RaCacheTrust *trust)
{
	Consultation *consultation = palloc(sizeof(Consultation));
	RaRecent   *open = palloc0(fs->nlookups * sizeof(RaRecent));
	List	   *reservations;
	List	   *questions = NIL;
	bool		reserve_first = new->question->combined;

	*consultation = (Consultation) {
		{palloc0(fs->nlookups * sizeof(bool)), NULL, fetch, open}, CurrentMemoryContext, look->row,
		new, {fs, .barrier = true, .load = true},
		{.until = look->later != NULL ? look->later->until : look->row->time,
		.later_too = new->question->later_too},
		palloc0(fs->nlookups * sizeof(Consulted)), open
	};
	reservations = new->question->reserves ? reserve(consultation, look) : NIL;
	for (int l = 0; l < fs->nlookups; l++)
	{
		RaRequest  *request = make_question(consultation, look, trust, l);

		consultation->lookups[l] = (Consulted) {request, ra_routing(fs, false), 0, -1};
		questions = request != NULL ? lappend(questions, request) : questions;
		reserve_first |= request != NULL && !ra_look_is_own(fs, look, l);
	}

	/* reserve at all owners before asking any, or two rows that read each other's windows could miss each other */
	if (reserve_first && reservations != NIL)
		ra_inquire(&consultation->inquiry, reservations);
	if (questions != NIL || reservations != NIL)
		ra_inquire(&consultation->inquiry, list_concat(reservations, questions));
	for (int l = 0; l < fs->nlookups; l++)
	{
		if (consultation->lookups[l].request != NULL)
			take_answer(consultation, l);
	}
	if (questions != NIL && ra_shard_count(fs) == 0)
		note_separation(fs);
	new->answer->shared.reserved = consultation->inquiry.reservation != 0 &&
		ra_missing_nodes(fs) == NULL;
	return &consultation->known;
}

/*
 * Note the other nodes as missing if they have removed this node, or may have done so because it is cut off from at
 * least half of all nodes.  They then own this node's entities, so the windows here may lack their payments.  If
 * there are only two nodes and they are merely cut off, each goes on with the entities that it owns.
 */
static void
note_separation(RaFeatureSet *fs)
{
	List	   *peers = ra_routing(fs, false)->peers;
	List	   *missing = fs->placement->removed ? list_copy(fs->placement->members) : NIL;
	bool		removed = fs->placement->removed;
	ListCell   *lc;

	foreach(lc, peers)
	{
		const RaPeer *peer = lfirst(lc);
		bool		disowns = !peer->self && ra_node_disowns(peer->name);

		removed |= disowns;
		if (disowns || ra_node_is_down(peer->name))
			missing = lappend(missing, peer->name);
	}
	if (!removed && (list_length(peers) <= 2 || 2 * list_length(missing) < list_length(peers)))
		return;
	foreach(lc, missing)
	{
		if (strcmp(lfirst(lc), ra_node_name) != 0)
			ra_note_missing_node(fs, lfirst(lc));
	}
}

/* Register the row's reservation, and return the requests that make it at the owners */
static List *
reserve(Consultation *consultation, const RaWindowAccess *look)
{
	RaFeatureSet *fs = consultation->inquiry.fs;
	RaNewRow   *new = consultation->new;
	RaRow	   *row = memcpy(palloc(sizeof(RaRow)), look->row, sizeof(RaRow));
	const RaReservation *reservation;

	if (new->question->marked != NULL)
		*row = (RaRow) {new->question->marked->values, new->question->marked->nulls,
		row->timed, row->time, row->key};
	reservation = ra_reserve_screened(fs, row, new->question->replaced != NULL,
									  new->question->subxact);
	if (reservation == NULL)
	{
		new->answer->open_missing = true;
		return NIL;
	}

	/*
	 * Each owner has its own order of reservations.  So for a limit on several entities, the row also counts
	 * reservations that came after its own.  Of two rows, at least one then counts the other at every owner.
	 */
	consultation->screened.reservation = new->question->combined ?
		(RaReservation) {.xid = reservation->xid} : *reservation;
	consultation->inquiry.reservation = reservation->id;
	consultation->inquiry.barrier = false;
	return reserving_requests(fs, row, look->ids, reservation);
}

/* Return a request for each shared entity of a reserved row.  "ids" is indexed by entity. */
static List *
reserving_requests(RaFeatureSet *fs, const RaRow *row, const RaEntityId *ids,
				   const RaReservation *reservation)
{
	List	   *requests = NIL;
	ListCell   *lc;

	foreach(lc, ra_routing(fs, false)->entity_lookups)
	{
		if (!ids[fs->lookups[lfirst_int(lc)].entity].present)
			continue;
		requests = lappend(requests, ra_make_request(RA_RESERVE_ROW, row, lfirst_int(lc), NULL));
		((RaRequest *) llast(requests))->note = ra_reservation_note(reservation);
	}
	return requests;
}

/* Return the first request for a lookup, or NULL if its owner is not to be asked */
static RaRequest *
make_question(Consultation *consultation, const RaWindowAccess *look, const RaCacheTrust *trust,
			  int lookup)
{
	RaFeatureSet *fs = consultation->inquiry.fs;
	RaNewRow   *new = consultation->new;
	bool		reserved = consultation->inquiry.reservation != 0;
	RaStep		first = {reserved ? RA_OUTCOME_MOST : RA_OUTCOME_NONE, RA_SCORE_SCREENED,
	look->row->time, RA_AFTER_ALL_PEERS, .counts = true};
	RaRequest  *request;
	RaOwnRows	own;

	if (!fs->entities[fs->lookups[lookup].entity].shared || !look->lookups[lookup].present ||
		fs->lookups[lookup].nfeatures == 0)
		return NULL;
	request = ra_make_request(RA_SCORE_SCREENED, look->row, lookup, NULL);
	own = ra_own_rows(fs, lookup, look->lookups[lookup].hash, &request->parts);
	if (!reserved && list_length(request->parts) > MOST_OWN_UNRESERVED)
		own = RA_OWN_TOO_MANY;
	if (own == RA_OWN_TOO_MANY || ra_routing(fs, false)->features[lookup] == NIL)
	{
		new->answer->shared.unguarded |= reserved;
		new->answer->open_missing |= reserved;
		return NULL;
	}
	if (own == RA_OWN_UNKNOWN || !trust->recorded)
	{
		request->parts = NIL;
		set_step(consultation, request, NULL);
		return reserved ? request : NULL;
	}
	if (new->question->marked != NULL)
		request->parts = lappend(request->parts,
								 ra_make_request(RA_MARKED_ROW, new->question->marked, lookup,
												 NULL));
	if (new->question->replaced != NULL)
		request->parts = lappend(request->parts,
								 ra_make_request(RA_REPLACED_ROW, new->question->replaced, lookup,
												 NULL));
	set_step(consultation, request, &first);
	return request;
}

/* Make a request ask for a step */
static void
set_step(const Consultation *consultation, RaRequest *request, const RaStep *step)
{
	RaScreened	screened = consultation->screened;

	screened.step = step;
	request->note = ra_screened_note(&screened);
	request->status = RA_REQUEST_OPEN;
	request->reply = NIL;
}

/* Take the result of a lookup's latest request.  If the owner could not answer, the lookup reads the tables. */
static void
take_answer(Consultation *consultation, int lookup)
{
	Consulted  *consulted = &consultation->lookups[lookup];
	RaRequest  *request = consulted->request;
	RaNewRow   *new = consultation->new;

	if (request->status == RA_REQUEST_DONE &&
		!ra_decode(consultation->inquiry.fs, read_steps, consulted))
		request->status = RA_REQUEST_UNABLE;
	if (request->status == RA_REQUEST_DONE || request->status == RA_REQUEST_UNABLE)
		take_open_rows(consultation, lookup);
	if (request->status == RA_REQUEST_UNABLE && reply_number(request, RA_REPLY_OPEN) > 0)
		new->answer->open_missing = new->answer->shared.blocked = true;
	consultation->known.lookups[lookup] =
		request->status == RA_REQUEST_DONE || request->status == RA_REQUEST_LATE;
	new->answer->shared.reserving = consultation->inquiry.reserving;
}

/* Take what a reply says of other transactions' open rows */
static void
take_open_rows(Consultation *consultation, int lookup)
{
	const RaFeatureSet *fs = consultation->inquiry.fs;
	Consulted  *consulted = &consultation->lookups[lookup];
	const RaRequest *request = consulted->request;
	RaRecent   *open = &consultation->open[lookup];
	RaSharedRow *shared = &consultation->new->answer->shared;

	shared->undecided |= reply_number(request, RA_REPLY_UNDECIDED) != 0;
	if (consulted->version >= 0)
	{
		/* compare with the first reply; new reservations change the number of open rows, but not the version */
		shared->drifted |= consulted->version != reply_number(request, RA_REPLY_VERSION) ||
			consulted->nopen != reply_number(request, RA_REPLY_OPEN);
		return;
	}
	consulted->version = reply_number(request, RA_REPLY_VERSION);
	consulted->nopen = reply_number(request, RA_REPLY_OPEN);
	if (consulted->nopen == 0)
		return;
	open->open = palloc(sizeof(RaEvent));
	ra_open_rows_prepare(fs, &fs->entities[fs->lookups[lookup].entity], (RaOpenPolicy) {0}, open);
	open->may_restart = reply_number(request, RA_REPLY_MAY_RESTART) != 0;
	open->nwriters = (int) reply_number(request, RA_REPLY_WRITERS);
	open->writers = palloc(open->nwriters * sizeof(TransactionId));
	for (int i = 0; i < open->nwriters; i++)
		open->writers[i] = (TransactionId) reply_number(request, RA_REPLY_FIELDS + i);
}

/* A step for ra_decode(): add the steps of a lookup's latest reply to those that are known */
static void
read_steps(void *arg)
{
	Consulted  *consulted = arg;
	const RaRequest *request = consulted->request;
	List	   *features = consulted->routing->features[request->lookup];
	int			n = list_length(features);
	int			at = RA_REPLY_FIELDS + (int) reply_number(request, RA_REPLY_WRITERS);
	int			first = list_length(consulted->taken);

	for (; at + 2 + 2 * n <= list_length(request->reply); at += 2 + 2 * n)
	{
		Taken	   *taken = palloc(sizeof(Taken));

		*taken = (Taken) {list_nth(request->reply, at), reply_number(request, at + 1),
		palloc(n * sizeof(NullableDatum)), palloc(n * sizeof(int64))};
		ra_message_require(taken->step != NULL);
		for (int i = 0; i < n; i++)
		{
			taken->values[i].value =
				ra_codec_read(&consulted->routing->feature_codecs[list_nth_int(features, i)],
							  list_nth(request->reply, at + 2 + 2 * i), &taken->values[i].isnull);
			taken->extras[i] = reply_number(request, at + 3 + 2 * i);
		}
		consulted->taken = lappend(consulted->taken, taken);
		consulted->cursor = first;
	}
}

/* Store a lookup's features from the owner's replies (RaKnownFeatures.fetch).  Features that timed out are NULL. */
static bool
fetch(RaFeatureSet *fs, const RaWindowAccess *look, int lookup)
{
	Consultation *consultation = (Consultation *) unconstify(RaKnownFeatures *, look->known);
	const Taken *taken = NULL;
	RaOutcome	outcome = 0;
	ListCell   *lc;

	foreach(lc, consultation->lookups[lookup].routing->features[lookup])
	{
		int			f = lfirst_int(lc);
		int			i = foreach_current_index(lc);
		const RaFeature *feature = &fs->features[f];
		RaStep		step = step_for(consultation, look, f);

		if (!ra_look_wants(look, f))
			continue;
		if (step.outcome != outcome)
			taken = find_step(consultation, lookup, &step);
		outcome = step.outcome;
		if (!consultation->known.lookups[lookup])
			return false;
		fs->values->tts_values[f] = taken != NULL ? taken->values[i].value : (Datum) 0;
		fs->values->tts_isnull[f] = taken == NULL || taken->values[i].isnull;
		if (feature->last != NULL)
			feature->last->taken = taken != NULL ? (int) (taken->extras[i] / 2) : 0;
		if (look->later == NULL)
			continue;
		look->later->next[lookup] = taken != NULL ? taken->next : PG_INT64_MAX;
		if (taken != NULL && feature->since >= 0 && taken->extras[i] % 2 == 1)
			look->later->resets[lookup] |= RA_MEASURE_BIT(feature->since);
	}
	return true;
}

/* Return the step that computes a feature for this access, in the outcome that is being scored */
static RaStep
step_for(const Consultation *consultation, const RaWindowAccess *look, int feature)
{
	const RaFeatureSet *fs = consultation->inquiry.fs;
	const RaFeature *it = &fs->features[feature];
	const RaNewRow *new = consultation->new;
	RaStep		step = {RA_OUTCOME_MOST, RA_SCORE_SCREENED, look->row->time, look->order,
	look->row != consultation->row, look->restart != NULL, look->ids != NULL};

	if (new->question->marked != NULL && look->row->values == new->question->marked->values)
		step.version = RA_MARKED_ROW;
	else if (new->question->replaced != NULL &&
			 look->row->values == new->question->replaced->values)
		step.version = RA_REPLACED_ROW;

	/* without open rows, all outcomes are equal, so use RA_OUTCOME_MOST, which was asked for first */
	if (consultation->inquiry.reservation != 0 && consultation->lookups[it->lookup].nopen == 0)
		return step;
	if (consultation->inquiry.reservation == 0 || !new->outcome.open_too)
		step.outcome = RA_OUTCOME_NONE;
	else if (new->outcome.as_committed)
	{
		step.outcome = RA_OUTCOME_COMMITTED;
		step.rolled_back = new->outcome.rolled_back;
	}
	else if (new->outcome.least != NULL &&
			 (new->outcome.least[fs->lookups[it->lookup].entity] &
			  RA_MEASURE_BIT(it->measure)) != 0)
		step.outcome = RA_OUTCOME_LEAST;
	return step;
}

/* Return the result of a step, asking the owner if necessary, or NULL if it is not available */
static const Taken *
find_step(Consultation *consultation, int lookup, const RaStep *step)
{
	Consulted  *consulted = &consultation->lookups[lookup];
	const char *text = ra_step_text(step);

	for (bool asked = false;; asked = true)
	{
		MemoryContext caller;

		/* steps are mostly needed in the order of the replies */
		for (int n = list_length(consulted->taken), i = 0; i < n; i++)
		{
			const Taken *taken = list_nth(consulted->taken, consulted->cursor);

			if (strcmp(taken->step, text) == 0)
				return taken;
			consulted->cursor = (consulted->cursor + 1) % n;
		}
		if (consulted->request->status != RA_REQUEST_DONE)
			return NULL;
		ra_message_require(!asked);
		caller = MemoryContextSwitchTo(consultation->cxt);
		set_step(consultation, consulted->request, step);
		ra_inquire(&consultation->inquiry, list_make1(consulted->request));
		take_answer(consultation, lookup);
		ra_row_store(consultation->inquiry.fs, consultation->row);
		MemoryContextSwitchTo(caller);
	}
}

/* Reserve a stored row at its owners (RaOwnerHooks.announce).  After a failure, the transaction does not try again. */
static void
announce(RaFeatureSet *fs, const RaRow *row, const RaEntityId *ids, bool replaces,
		 SubTransactionId subxact)
{
	static TransactionId failed_in = InvalidTransactionId;
	const RaReservation *reservation;
	List	   *requests;
	ListCell   *lc;

	if (failed_in == GetTopTransactionId() ||
		(reservation = ra_reserve_stored(fs, row, replaces, subxact)) == NULL)
		return;
	requests = reserving_requests(fs, row, ids, reservation);
	ra_inquire(&(RaInquiry) {fs, .reservation = reservation->id}, requests);
	foreach(lc, requests)
	{
		if (((RaRequest *) lfirst(lc))->status != RA_REQUEST_DONE)
			failed_in = GetTopTransactionId();
	}
}

/* Pause, and then have these nodes send their changes to the owners; see RaOwnerHooks.catch_up */
static void
catch_up(RaFeatureSet *fs, List *nodes, int pause)
{
	ra_back_off(&pause);
	(void) ra_call_barrier(fs, ra_routing(fs, false), nodes, 0);
}
