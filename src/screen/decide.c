/*
 * decide.c
 *	  Scores the row that the trigger screen() has fired for.
 *
 * An error in scoring must not fail the payment by itself.  So everything that can fail, except
 * locking, runs in a subtransaction.  After an error or a timeout, the rules that it does not
 * concern are still evaluated (rules/newrow/salvage.c).  The option on_failure applies if the
 * others could have changed the decision (rules/score/unknown.c).
 *
 * A feature's filter may read the columns that the screen fills in.  How the row counts for later
 * and concurrent rows then depends on its own result.  So it is first assumed to be approved with a
 * score of 0, and is scored again if it passes with another result.
 */
#include "postgres.h"

#include "common/pg_prng.h"
#include "miscadmin.h"
#include "utils/inval.h"
#include "utils/rel.h"

#include "citus.h"
#include "extension.h"
#include "features/eval/identity.h"
#include "features/load/large_reads.h"
#include "features/overlay/running.h"
#include "features/overlay/statement_rows.h"
#include "features/reference/changes.h"
#include "features/spread/placement.h"
#include "no_wait.h"
#include "rules/api/assess.h"
#include "rules/ddl/depend.h"
#include "rules/newrow/owners.h"
#include "rules/newrow/salvage.h"
#include "rules/score/unknown.h"
#include "screen/after_row.h"
#include "screen/counters.h"
#include "screen/deadline.h"
#include "screen/decide.h"
#include "screen/mark.h"
#include "screen/result.h"
#include "screen/row.h"
#include "screen/stalls.h"
#include "screen/stored/statements.h"
#include "shmem.h"

/* How often a row is scored again because shards have moved */
#define MAX_RETRIES 3

/* For this long after a change of rules, a row with shared entities gets several timeouts */
#define LOADING_MS 1000
#define LOADING_PERIODS 3

/* A row that waits for reserved ones pauses for up to 1 ms at first, and this often twice as long */
#define MOST_DOUBLINGS 6

static void decide(void *arg);
static bool awaits_other_nodes(const RaScreen *screen, bool first);
static void let_nodes_catch_up(RaScreen *screen, int waits);
static void lock_in_time(void *arg);
static void score_once(RaScreen *screen);
static bool run_in_time(const RaScreen *screen, void (*step) (void *arg), void *arg);
static bool salvage(RaScreen *screen, bool timed_out);
static void read_without_waiting(void *arg);
static void try_reading(void *arg);
static void assess_current(void *arg);
static void assess(void *arg);
static bool has_unreported_rows(const RaScreen *screen);
static void assess_as(RaScreen *screen, RaDecision decision, int score);
static void read_marked(void *arg);
static void read_and_lock(void *arg);
static char *attempt(RaScreen *screen, void (*step) (void *arg));
static void read_row(void *arg);
static MemoryContext decided_context(const RaScreen *screen);
static void draft_alert(void *arg);
static void make_draft(void *arg);
#ifdef USE_ASSERT_CHECKING
static bool is_valid_score(const RaRuleSet *rs, const RaScore *score);
static bool is_valid_decision(const RaScreen *screen);
#endif

bool
ra_screen_read(RaScreen *screen)
{
	return attempt(screen, read_row) == NULL;
}

void
ra_screen_decide(RaScreen *screen)
{
	ra_large_read[0] = '\0';
	ra_run_watched(screen->stream_id, decide, screen);

	/* a row without a complete score has a failure to report, and no other row has one yet */
	Assert(ra_screen_is_complete(screen) == (screen->failure == NULL));
	Assert(!screen->scored || (screen->readable && is_valid_score(screen->rs, &screen->score)));
	Assert(is_valid_decision(screen));

	if (ra_large_read[0] != '\0' && screen->rs != NULL)
		ra_screen_large_read(screen->stream_id, screen->rs->fs.version, ra_large_read);
}

/* Score the row.  If running statements may have caused a refusal, wait for them and try again. */
static void
decide(void *arg)
{
	RaScreen   *screen = arg;
	int			locks = ra_screen_locks();

	score_once(screen);
	for (int waits = 0; awaits_other_nodes(screen, waits == 0); waits++)
	{
		ra_screen_unlock(locks);
		let_nodes_catch_up(screen, waits);
		score_once(screen);
	}
	if (!ra_screen_refuses(screen) || screen->new.statements == NIL || *screen->patience <= 0)
		return;
	ra_screen_unlock(locks);
	ra_running_wait(screen->new.statements, screen->patience);
	screen->new.statements = NIL;
	score_once(screen);
}

/*
 * Should the row be scored again because of rows that the owners of shared entities have reserved?
 * These may have been committed or rolled back a moment ago, or be about to be refused themselves.
 */
static bool
awaits_other_nodes(const RaScreen *screen, bool first)
{
	const RaSharedRow *shared = &screen->new.shared;

	return ra_screen_is_complete(screen) && *screen->patience > 0 && shared->reserving != NIL &&
		(shared->blocked || (shared->decisive && (first || shared->undecided)));
}

/* Have the owners told what has become of those rows, and use up that much of our patience */
static void
let_nodes_catch_up(RaScreen *screen, int waits)
{
	const RaSharedRow *shared = &screen->new.shared;
	TimestampTz start = GetCurrentTimestamp();
	int			most = 1 << Min(waits, MOST_DOUBLINGS);
	int			pause = most / 4;

	/* those rows may be waiting for this one at another owner, so withdraw its reservation */
	if (shared->undecided && (!shared->blocked || shared->combined))
	{
		ra_owner_hooks->settle(false);
		pause = (int) pg_prng_uint64_range(&pg_global_prng_state, 0, most);
	}
	ra_nodes_limit(*screen->patience);
	PG_TRY();
	{
		ra_owner_hooks->catch_up(&screen->rs->fs, shared->reserving, pause);
	}
	PG_FINALLY();
	{
		ra_nodes_limit(0);
	}
	PG_END_TRY();
	*screen->patience -=
		(int) Max(TimestampDifferenceMilliseconds(start, GetCurrentTimestamp()), 1);
}

/* Score the row within the time limit */
static void
score_once(RaScreen *screen)
{
	static const RaDecision decisions[] = {RA_APPROVE, RA_REVIEW, RA_DENY};
	RaDecision	on_failure = decisions[screen->options.on_failure];
	bool		timed_out = !run_in_time(screen, assess_current, screen);

	if (timed_out)
	{
		screen->failure = psprintf("it took longer than %d ms", screen->options.timeout);
		screen->errcode = ERRCODE_QUERY_CANCELED;
		ra_screen_count(screen->stream_id, RA_SCREEN_TIMED_OUT);
		ra_after_row_limit(screen->stream_id, screen->options.timeout);
	}
	screen->scored = screen->failure == NULL || salvage(screen, timed_out);
	if (!screen->scored)
	{
		screen->decision = on_failure;
		return;
	}
	if (screen->new.missing_nodes != NULL)
		ra_note_missing_nodes(screen->rs, &screen->score);
	if (screen->unguarded)
		ra_note_missing_payments(screen->rs, &screen->score);
	screen->decision = ra_decision_or(screen->rs, &screen->score, on_failure);
}

/* Run a step within the screen's timeout, if it has one.  Returns false if that was exceeded. */
static bool
run_in_time(const RaScreen *screen, void (*step) (void *arg), void *arg)
{
	if (screen->options.timeout > 0)
		return ra_within_time(screen->options.timeout, step, arg);
	step(arg);
	return true;
}

/*
 * After scoring has failed, evaluate the rules that still can be.  Returns false if there are none.
 * The locks of the row's entities were released, or never taken, so concurrent rows may be missed.
 */
static bool
salvage(RaScreen *screen, bool timed_out)
{
	RaSalvage  *state;

	/* a session that has not loaded the rules yet may have waited for a table that one of them reads */
	if (!screen->readable && (timed_out || screen->errcode == ERRCODE_LOCK_NOT_AVAILABLE))
	{
		(void) run_in_time(screen, read_without_waiting, screen);
		timed_out = false;
	}
	if (!screen->readable)
		return false;
	state = ra_salvage_begin(screen->rs, &screen->row, &screen->new, &screen->score, timed_out,
							 timed_out ? ra_interrupted_expression() : NULL);
	(void) run_in_time(screen, ra_salvage_run, state);
	if (!ra_salvage_end(state, screen->errcode, screen->failure))
		return false;
	screen->unguarded |= screen->options.concurrency != RA_CONCURRENCY_COMMITTED;
	return true;
}

/* Read the row with a rule set that leaves out the locked tables */
static void
read_without_waiting(void *arg)
{
	ra_without_waiting(try_reading, arg);
}

/* The step of read_without_waiting(); screen->readable tells whether it has succeeded */
static void
try_reading(void *arg)
{
	RaScreen   *screen = arg;
	int			errcode = screen->errcode;

	(void) attempt(screen, read_row);
	screen->errcode = errcode;
}

void
ra_screen_describe(const RaScreen *screen, void (*step) (void *arg), void *arg)
{
	if (screen->options.timeout > 0 || screen->score.partial)
		ra_without_waiting(step, arg);
	else
		step(arg);
}

void
ra_screen_lock_stored(const RaScreen *screen, TupleTableSlot *stored)
{
	RaScreen	other = *screen;

	if (screen->options.concurrency != RA_CONCURRENCY_SERIAL)
		return;
	other.slot = stored;
	ra_run_watched(screen->stream_id, lock_in_time, &other);
}

/* The step of ra_screen_lock_stored() */
static void
lock_in_time(void *arg)
{
	(void) run_in_time(arg, read_and_lock, arg);
}

bool
ra_screen_refuses(const RaScreen *screen)
{
	return screen->decision == RA_DENY && screen->options.on_deny != RA_DENY_MARK;
}

/*
 * Call assess().  Citus may meanwhile have moved and dropped a shard that the rule set names, or
 * the owners may have new features.  So if rows could not be read and the rule set has changed, try
 * again with the new one.
 */
static void
assess_current(void *arg)
{
	RaScreen   *screen = arg;

	assess(screen);
	for (int retries = 0; retries < MAX_RETRIES; retries++)
	{
		if ((screen->failure == NULL && screen->new.missing_nodes == NULL) || screen->rs == NULL ||
			(!ra_citus_installed() && screen->new.missing_nodes == NULL))
			return;
		AcceptInvalidationMessages();
		if (!screen->rs->stale)
			return;
		assess(screen);
	}
}

/* Read the row, lock its entities and score it; an error is left in screen->failure */
static void
assess(void *arg)
{
	RaScreen   *screen = arg;
	RaNewRow   *new = &screen->new;
	int			rank;

	read_and_lock(screen);
	if (screen->failure != NULL)
		return;
	new->noted = screen->noted && !has_unreported_rows(screen) && !ra_stream_invalidated() &&
		!ra_references_unreported(&screen->rs->fs);
	new->stored = screen->partial && screen->replaced == NULL ?
		ra_statement_stored(screen->rows) : 0;
	new->found = &screen->rows->found;
	new->all_features = screen->unguarded || ra_result_is_wanted(screen);
	new->open_missing = false;
	new->open_too = screen->options.concurrency == RA_CONCURRENCY_PENDING && !screen->baseline;
	new->as_new = screen->baseline;
	new->shared = (RaSharedRow) {new->open_too && screen->entities.reserved, screen->subxact,
	screen->entities.combined};

	/* a deleted row that comes back must also fit beside the rows that have taken its place */
	new->later_too = screen->options.concurrency != RA_CONCURRENCY_COMMITTED ||
		screen->takes_deleted || screen->baseline;
	new->marked = new->later_too && !screen->baseline &&
		ra_screen_reads(screen->rel, &screen->rs->fs, ra_marked_columns(screen)) ?
		&screen->marked_row : NULL;

	assess_as(screen, RA_APPROVE, 0);
	rank = ra_score_rank(&screen->score);
	if (screen->failure != NULL || new->marked == NULL || rank == 0 ||
		screen->score.decision == RA_DENY)
		return;
	assess_as(screen, screen->score.decision, screen->score.score);

	/* the higher result counts, and the rule set must be left with its values */
	if (screen->failure == NULL && ra_score_rank(&screen->score) < rank)
		assess_as(screen, RA_APPROVE, 0);
}

/*
 * May running statements have changed rows that capture has yet to report?  For a new row, the
 * earlier rows of its own INSERT are no obstacle, since statement_rows.c records them.
 */
static bool
has_unreported_rows(const RaScreen *screen)
{
	if (screen->replaced != NULL)
		return ra_statements_copying(screen->stream_id) ||
			ra_statements_change(screen->stream_id, true, NULL, 0);
	return ra_statements_change(screen->stream_id, screen->partial, screen->cxt,
								screen->rows->unchanged);
}

/* Score the row, assuming that it is going to be stored with this decision and score */
static void
assess_as(RaScreen *screen, RaDecision decision, int score)
{
	if (screen->new.marked != NULL)
	{
		RaScreen	assumed = {.options = screen->options, .rel = screen->rel, .rs = screen->rs,
							   .tuple = screen->tuple, .scored = true, .score.score = score,
							   .decision = decision};

		screen->failure = ra_attempt(GetUserId(), read_marked, &assumed);
		if (screen->failure != NULL)
		{
			screen->errcode = ra_attempt_errcode();
			return;
		}
		screen->marked_row = assumed.row;
	}
	Assert(ra_screen_locks_suffice(screen));
	screen->failure = ra_assess_new(screen->rs, &screen->row, &screen->new, &screen->score,
									&screen->errcode);
	screen->unguarded |= screen->new.open_missing;

	/* a simultaneous row may have come first at one owner and second at another */
	if (screen->failure == NULL && screen->new.shared.reserved && !screen->new.shared.combined &&
		screen->score.decision != RA_DENY && ra_screen_sums_owners(screen->rs, &screen->score))
	{
		screen->new.shared.combined = true;
		assess_as(screen, decision, score);
	}
}

/* Fill in the row's columns and extract it; a domain or a generated column can fail */
static void
read_marked(void *arg)
{
	RaScreen   *screen = arg;

	ra_screen_row(screen->rel, screen->rs, ra_screen_slot(screen->rel, ra_mark(screen)), false,
				  &screen->row);
}

static void
read_and_lock(void *arg)
{
	RaScreen   *screen = arg;

	screen->failure = attempt(screen, read_row);
	if (screen->failure != NULL || screen->options.concurrency == RA_CONCURRENCY_COMMITTED)
		return;
	screen->unguarded = !ra_screen_lock(&screen->entities,
										screen->options.concurrency == RA_CONCURRENCY_SERIAL);

#ifdef USE_ASSERT_CHECKING
	screen->reloaded = screen->rs->stale;
#endif

	/* while we waited, somebody may have changed the rules */
	if (screen->rs->stale)
		screen->failure = attempt(screen, read_row);
}

/*
 * Run a step and return its error message, or NULL.  A subtransaction costs a microsecond, so it is
 * used only if the step can fail.
 */
static char *
attempt(RaScreen *screen, void (*step) (void *arg))
{
	char	   *failure;

	screen->row.values = NULL;	/* they may belong to another rule set */
	screen->identified = screen->readable = false;
	screen->score = (RaScore) {0};
	screen->rs = ra_assess_ruleset_ready(screen->stream_id);
	if (screen->rs != NULL && !screen->rs->fs.nature.may_fail && !ra_screen_computes(screen->rel))
	{
		step(screen);
		return NULL;
	}
	failure = ra_attempt(GetUserId(), step, screen);
	if (failure != NULL)
		screen->errcode = ra_attempt_errcode();
	return failure;
}

/* Have the rules just changed?  Then the owners of shared entities have to load them too. */
static bool
owners_may_be_loading(void)
{
	RaDatabase *db = ra_my_database();

	return db != NULL &&
		!TimestampDifferenceExceeds((TimestampTz) pg_atomic_read_u64(&db->reloaded_at),
									GetCurrentTimestamp(), LOADING_MS);
}

/* Load the rules, extract the columns that they need, and compute the row's lock keys */
static void
read_row(void *arg)
{
	RaScreen   *screen = arg;
	RaRuleSet  *rs = screen->rs;

	if (rs == NULL)
	{
		const RaRuleSet *known = ra_ruleset_known(screen->stream_id, RA_FOR_SCREENS);

		rs = screen->rs = ra_assess_ruleset(screen->stream_id, RA_FOR_SCREENS,
											RelationGetRelationName(screen->rel));
		if (rs != known)
			ra_deadline_restart(1);
	}
	if (ra_has_shared(&rs->fs) && owners_may_be_loading())
		ra_deadline_restart(LOADING_PERIODS);
	ra_screen_row(screen->rel, rs, ra_mark_reset(screen), false, &screen->row);
	if (screen->replaced != NULL)
	{
		ra_screen_row(screen->rel, rs, screen->replaced, true, &screen->old_row);
		screen->new.replaced = &screen->old_row;
		ra_row_identify(&rs->fs, &screen->row);
		screen->identified = true;
	}
	if (screen->new.check_move)
		ra_screen_row(screen->rel, rs, screen->slot, false, &screen->new.given);
	screen->readable = true;
	rs->fs.busy_lookup = -1;
	if (screen->options.concurrency != RA_CONCURRENCY_COMMITTED)
		ra_screen_entities(rs, &screen->row, screen->options.entities,
						   screen->options.concurrency == RA_CONCURRENCY_PENDING,
						   &screen->entities);
}

RaDecided *
ra_screen_decided(RaScreen *screen)
{
	const RaScore *score = &screen->score;
	int			n = score->nfired + score->nshadow;
	RaDecided  *decided;

	Assert(ra_screen_is_complete(screen) && !ra_screen_refuses(screen));
	if (score->nfailed > 0 ||
		(ra_is_alert(score->decision) && score->lead >= 0 &&
		 ra_attempt(GetUserId(), draft_alert, screen) != NULL))
		return NULL;

	decided = MemoryContextAlloc(decided_context(screen),
								 offsetof(RaDecided, fired) + n * sizeof(int32));
	decided->draft = screen->draft;
	decided->fingerprint = ra_screen_fingerprint(&screen->rs->fs, &screen->row);
	decided->reserved = screen->new.shared.reserved;
	decided->nfired = n;
	for (int i = 0; i < n; i++)
		decided->fired[i] = ra_score_fired(screen->rs, score, i)->expr.id;
	return decided;
}

/* A new row's decision lasts as long as the statement; updates.c copies that of an update */
static MemoryContext
decided_context(const RaScreen *screen)
{
	return screen->replaced == NULL ? screen->cxt : CurrentMemoryContext;
}

/* Draft the alert.  If an output function fails here, the worker raises the alert instead. */
static void
draft_alert(void *arg)
{
	ra_screen_describe(arg, make_draft, arg);
}

/* The step of draft_alert() */
static void
make_draft(void *arg)
{
	static RaStreamCounters counters;	/* the worker counts */
	RaScreen   *screen = arg;
	int			level = ra_settings_enter_scoring();

	screen->draft = ra_alert_draft(decided_context(screen), screen->rs, &counters, &screen->row,
								   &screen->score, false);
	ra_settings_leave(level);
}

#ifdef USE_ASSERT_CHECKING
/*
 * Have only active rules counted, and is the score the sum of their points?  The worth of a rule
 * that a model grades changes if a user's function scores another row.
 */
static bool
is_valid_score(const RaRuleSet *rs, const RaScore *score)
{
	int			total = 0;
	bool		graded = false;

	if (score->nfired + score->nshadow > rs->nrules)
		return false;
	for (int i = 0; i < score->nfired; i++)
	{
		if (score->fired[i] < 0 || score->fired[i] >= rs->nrules ||
			rs->rules[score->fired[i]].status != RA_RULE_ACTIVE)
			return false;
		total += rs->rules[score->fired[i]].worth;
		graded |= rs->rules[score->fired[i]].graded != NULL;
	}
	return score->score == Max(0, Min(100, graded ? score->total : total));
}

/*
 * Is the decision that of the score, or that of on_failure?  The latter applies to a row without a
 * score, and can make the decision stricter if a rule is unknown.
 */
static bool
is_valid_decision(const RaScreen *screen)
{
	int			option = screen->options.on_failure;
	RaDecision	on_failure = option == 0 ? RA_APPROVE : option == 1 ? RA_REVIEW : RA_DENY;

	if (!screen->scored)
		return screen->decision == on_failure;
	return screen->decision == screen->score.decision ||
		(screen->decision == on_failure && on_failure > screen->score.decision &&
		 !bms_is_empty(screen->score.unknown));
}
#endif
