/*
 * inputs.c
 *	  Counts missing inputs of rules, such as NULLs and failed lookups, for view "protection".
 *
 * We count NULLs in a column, references that find no row, and events that arrive after a rule's
 * wait has ended.  None is an error, but a long run of them means that rules no longer see what
 * they should.  They are called misses, and inputs that are present are called hits.  The counts
 * need not be exact: a batch that is repeated counts twice.
 *
 * A reference also remembers the values for which it last found no row, as a hash and only in this
 * process.  When the same values find a row, the missing row has been supplied.  The same is
 * remembered for each column in use that was NULL in a row that was found.
 */
#include "postgres.h"

#include <math.h>

#include "access/xact.h"
#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "executor/spi.h"
#include "utils/datum.h"
#include "utils/hsearch.h"
#include "utils/timestamp.h"

#include "base/kept_plan.h"
#include "features/reference/query.h"
#include "rules/score/basis.h"
#include "worker/protection/has_rows.h"
#include "worker/protection/local_time.h"
#include "worker/protection/versions.h"
#include "worker/queue/lane.h"
#include "worker/stats/inputs.h"

/* Special values of InputKey.attnum, for counts that do not belong to a column */
#define WHOLE_ROW 0
#define REPLACED_VERSION (-1)
#define EMPTY_TABLE (-2)
#define LOCAL_TIME (-3)
#define AMOUNTS_OF_LIMIT(rule_id) (-100 - (rule_id))

/*
 * Special values of InputKey.reference_id, for counts about a limit.  InputKey.attnum is then the
 * limit's rule_id.  See _limit_problems().
 */
#define FILTER_OF_LIMIT (-1)	/* rows that pass the filter are hits; input_stat.missing_at is the
								 * time of the latest hit */
#define LATE_FOR_LIMIT (-2)

/*
 * A limit is reported if more than two thirds of its amounts are negative, once it has seen
 * MIN_AMOUNTS of them.  The counts decay over about REMEMBERED_AMOUNTS rows, which is long enough
 * that a nightly batch of refunds does not cause a false alarm.
 */
#define MIN_AMOUNTS 100
#define REMEMBERED_AMOUNTS 100000.0

typedef struct InputKey
{
	int32		stream_id;
	int32		reference_id;	/* 0 for the stream's own table */
	int32		attnum;			/* a column, one of the above, or an RaOutcome */
} InputKey;

typedef struct Input
{
	InputKey	key;
	bool		had_nulls;		/* for WHOLE_ROW: true if a column has an entry of its own */
	TimestampTz next_look;		/* for WHOLE_ROW: when note_if_empty() may check again */
	RaVersions	versions;		/* for WHOLE_ROW: the known versions in a table with valid_from */
	RaLocalTimes local_times;	/* for LOCAL_TIME: the evidence so far */
	uint64		total;			/* for a column of the stream: number of rows counted */

	/* for AMOUNTS_OF_LIMIT: decaying counts, which restart when the rules' version changes */
	int64		version;
	double		amounts;
	double		positive;

	/* counts since the last write to input_stat */
	int64		hits;
	int64		misses;
	int64		misses_in_row;	/* consecutive misses since the last hit */
	bool		changed;

	/* the latest row that was not found */
	bool		missing;		/* true if it has not been supplied since */
	bool		missed_again;	/* true if it was missed since the last write */
	bool		supplied;		/* true if it was found since the last write */
	uint32		missing_hash;
	int64		missing_until;	/* only an event up to this time shows that it was supplied */
} Input;

static HTAB *inputs = NULL;

static Input *find_input(int32 stream_id, int32 reference_id, int32 attnum);
static void count_lookup(const RaFeatureSet *fs, const RaReference *reference,
						 const RaBatchEvent *event,
						 const bool *nulls);
static void note_values(Input *row, const RaFeatureSet *fs, const RaReference *reference,
						const RaBatchEvent *event,
						const bool *nulls);
static void note_presence(Input *input, bool present, const RaFeatureSet *fs, const RaReference *reference,
						  const RaBatchEvent *event);
static void note_if_empty(Input *row, const RaReference *reference);
static void count_outcome(Input *input, bool hit);
static void note_outcome(Input *input, bool present);
static uint32 hash_inputs(const RaFeatureSet *fs, const RaReference *reference);

void
ra_inputs_count_lookups(const RaFeatureSet *fs, const RaBatchEvent *event, bool of_windows)
{
	if (event->refused)
		return;
	for (int i = 0; i < fs->nreferences && (event->score || event->again); i++)
	{
		const RaReference *reference = &fs->references[i];
		const RaReferenceRow *row = reference->row;

		if (reference->row_serial == fs->row_serial && reference->error == NULL &&
			(reference->in_windows != NULL) == of_windows)
			count_lookup(fs, reference, event,
						 row != NULL ? (const bool *) (row->values + row->n) : NULL);
	}
}

void
ra_inputs_count_basis(const RaFeatureSet *fs, const RaBatchEvent *event)
{
	const RaBasis *basis = event->ruling->basis;

	for (const RaReference *reference = fs->references;
		 reference < fs->references + fs->nreferences; reference++)
	{
		bool	   *nulls = NULL;
		bool		looked_up = false;

		if (reference->row_serial == fs->row_serial || reference->error != NULL ||
			reference->in_windows != NULL)
			continue;
		for (const RaBasisNote *note = basis->notes; note < basis->notes + basis->nnotes; note++)
		{
			if (note->kind == RA_BASIS_TIME || note->id != reference->id)
				continue;
			looked_up = true;
			if (note->kind == RA_BASIS_ROW)
				nulls = palloc0(reference->ncolumns);
			else if (nulls != NULL && bms_is_member(note->value, reference->columns))
				nulls[reference->place[note->value]] = true;
		}
		if (looked_up)
			count_lookup(fs, reference, event, nulls);
	}
}

/*
 * Count a reference's lookup for the current row (fs->row).  "nulls" has the null flags of the row
 * that was found, or is NULL if no row was.
 */
static void
count_lookup(const RaFeatureSet *fs, const RaReference *reference, const RaBatchEvent *event,
			 const bool *nulls)
{
	Input	   *input = find_input(fs->stream_id, reference->id, WHOLE_ROW);
	const RaReference *first = ra_reference_first(fs, reference);

	if (reference->time_attno != 0 && ra_versions_replaced(&input->versions, reference))
		ra_inputs_note_replaced(fs->stream_id, reference->id);

	/*
	 * Do not count a miss for an event without a key, such as a guest's payment, which rightly has
	 * no row.
	 */
	if (event->score && (nulls != NULL || first == NULL || !fs->row->tts_isnull[first->shape.event_attno - 1]))
		count_outcome(input, nulls != NULL);
	note_presence(input, nulls != NULL, fs, reference, event);
	if (nulls != NULL)
		note_values(input, fs, reference, event, nulls);
	else if (event->score)
		note_if_empty(input, reference);
}

void
ra_inputs_note_replaced(int32 stream_id, int32 reference_id)
{
	Input	   *input = find_input(stream_id, reference_id, REPLACED_VERSION);

	input->missed_again = input->changed = true;
}

void
ra_inputs_note_changed(const RaFeatureSet *fs, int32 reference_id)
{
	for (const RaReference *r = fs->references; r < fs->references + fs->nreferences; r++)
	{
		RaVersions *versions;

		if (r->id != reference_id || r->error != NULL || r->time_attno == 0)
			continue;
		versions = &find_input(fs->stream_id, r->id, WHOLE_ROW)->versions;
		versions->changed = true;
		if (ra_versions_replaced(versions, r))
			ra_inputs_note_replaced(fs->stream_id, r->id);
	}
}

void
ra_inputs_count_arrival(const RaRuleSet *rs, const RaBatchEvent *event)
{
	int64		shortest = PG_INT64_MAX;
	const RaLane *lane;

	if (rs->nwaits == 0 || event->op != RA_OP_INSERT)
		return;

	/* a very large transaction loads history, which says nothing about how late new events are */
	lane = ra_lane_active(rs->fs.stream_id);
	if (lane != NULL && lane->kind == RA_LANE_LARGE)
		return;
	for (int i = 0; i < rs->nrules; i++)
	{
		if (rs->rules[i].wait > 0 && rs->rules[i].status == RA_RULE_ACTIVE)
			shortest = Min(shortest, rs->rules[i].wait);
	}
	if (shortest != PG_INT64_MAX)
		count_outcome(find_input(rs->fs.stream_id, 0, WHOLE_ROW), event->row.time > event->came - shortest);
}

void
ra_inputs_note_time(const RaFeatureSet *fs, const RaBatchEvent *event)
{
	Input	   *input;
	int			evidence;

	if (fs->time_type != TIMESTAMPOID || !event->arrived)
		return;
	input = find_input(fs->stream_id, 0, LOCAL_TIME);
	evidence = ra_local_times_judge(&input->local_times, event);
	if (evidence > 0 || (evidence < 0 && input->missing))
	{
		input->missing = input->missed_again = evidence > 0;
		input->supplied = evidence < 0;
		input->changed = true;
	}
}

/*
 * Count the NULLs in the batch's new rows.  The counts of a column without NULLs are written only
 * when its number of rows has doubled, or after a NULL.
 */
void
ra_inputs_count_nulls(const RaRuleSet *rs, const RaFeed *feed)
{
	for (int i = 0; i < rs->fs.ncaptured; i++)
	{
		Input	   *input;

		if (!bms_is_member(rs->fs.captured[i], rs->active_columns))
			continue;
		input = find_input(rs->fs.stream_id, 0, rs->fs.captured[i]);
		for (const RaBatchEvent *event = feed->events; event < feed->events + feed->nevents; event++)
		{
			bool		changed = input->changed;

			/* count only new payments, since a draft may rightly lack any value */
			if ((event->op != RA_OP_INSERT && !event->released) || !event->usable || event->refused ||
				(rs->lifecycle.declared && !event->score))
				continue;
			count_outcome(input, !event->row.nulls[i]);
			input->total++;
			input->changed = changed || input->missing || event->row.nulls[i] ||
				(input->total & (input->total - 1)) == 0;
			input->missing = event->row.nulls[i];
			input->missed_again |= input->missing;
		}
	}
}

void
ra_inputs_count_for_limit(const RaFeatureSet *fs, int32 rule_id, RaLimitRow row)
{
	Input	   *filter = find_input(fs->stream_id, FILTER_OF_LIMIT, rule_id);
	Input	   *input = find_input(fs->stream_id, 0, AMOUNTS_OF_LIMIT(rule_id));
	const double decay = 1 - 1 / REMEMBERED_AMOUNTS;

	count_outcome(filter, row != RA_ROW_FILTERED);
	filter->missed_again |= row != RA_ROW_FILTERED;
	if (row == RA_ROW_LATE)
		note_outcome(find_input(fs->stream_id, LATE_FOR_LIMIT, rule_id), true);
	if (input->version != fs->version)
		input->amounts = input->positive = 0;
	input->version = fs->version;
	if (row == RA_ROW_COUNTED || row == RA_ROW_REFUND)
	{
		input->amounts = input->amounts * decay + 1;
		input->positive = input->positive * decay + (row == RA_ROW_COUNTED);
	}
	note_outcome(input,
				 rint(input->amounts) >= MIN_AMOUNTS && input->positive < input->amounts / 3);
}

void
ra_inputs_note_outcome(int32 stream_id, RaOutcome outcome, bool present)
{
	note_outcome(find_input(stream_id, 0, outcome), present);
}

/*
 * Have the next write set input_stat.missing_at to the current time if "present" is true, or else
 * clear it.
 */
static void
note_outcome(Input *input, bool present)
{
	if (!present && !input->missing)
		return;
	input->missing = input->missed_again = present;
	input->supplied = !present;
	input->changed = true;
}

void
ra_inputs_write(void)
{
	static SPIPlanPtr plan = NULL;
	Oid			types[] = {INT4OID, INT4OID, INT4OID, INT8OID, INT8OID, INT8OID, BOOLOID, BOOLOID};
	HASH_SEQ_STATUS seq;
	Input	   *input;

	if (inputs == NULL)
		return;
	SPI_connect();
	hash_seq_init(&seq, inputs);
	while ((input = hash_seq_search(&seq)) != NULL)
	{
		Datum		values[] = {
			Int32GetDatum(input->key.stream_id), Int32GetDatum(input->key.reference_id),
			Int32GetDatum(input->key.attnum),
			Int64GetDatum(input->hits), Int64GetDatum(input->misses), Int64GetDatum(input->misses_in_row),
			BoolGetDatum(input->missed_again), BoolGetDatum(input->supplied)
		};

		if (!input->changed)
			continue;
		if (SPI_execute_plan(ra_kept_plan(&plan, "SELECT risk_alert_internal._count_input($1, $2, $3, $4, $5, $6, $7, $8)",
										  lengthof(types), types), values, NULL, false, 0) != SPI_OK_SELECT)
			elog(ERROR, "could not write statistics of stream %d", input->key.stream_id);
		input->hits = input->misses = input->misses_in_row = 0;
		input->changed = input->missed_again = input->supplied = false;
	}
	SPI_finish();
}

/* Return the entry with this key, creating it if necessary */
static Input *
find_input(int32 stream_id, int32 reference_id, int32 attnum)
{
	InputKey	key = {stream_id, reference_id, attnum};
	Input	   *input;
	bool		found;

	if (inputs == NULL)
	{
		HASHCTL		ctl = {.keysize = sizeof(InputKey), .entrysize = sizeof(Input)};

		inputs = hash_create("risk_alert inputs", 16, &ctl, HASH_ELEM | HASH_BLOBS);
	}
	input = hash_search(inputs, &key, HASH_ENTER, &found);
	if (!found)
		*input = (Input) {.key = key};
	return input;
}

/* Note which columns are NULL in the row that a reference has found */
static void
note_values(Input *row, const RaFeatureSet *fs, const RaReference *reference,
			const RaBatchEvent *event,
			const bool *nulls)
{
	for (int attnum = 0; (attnum = bms_next_member(reference->columns, attnum)) >= 0;)
	{
		bool		isnull = nulls[reference->place[attnum]];

		row->had_nulls |= isnull;
		if (row->had_nulls)
			note_presence(find_input(fs->stream_id, reference->id, attnum), !isnull, fs, reference, event);
	}
}

/*
 * Record that a referenced row or value is missing for an event.  If it is present, and the same
 * lookup failed earlier, record that it has been supplied.
 */
static void
note_presence(Input *input, bool present, const RaFeatureSet *fs, const RaReference *reference,
			  const RaBatchEvent *event)
{
	if (!present)
	{
		input->missing = input->missed_again = input->changed = true;
		input->supplied = false;
		input->missing_hash = hash_inputs(fs, reference);

		/*
		 * If an earlier event has lost its referenced row, a row that is found for later events
		 * does not prove that the loss is repaired.
		 */
		input->missing_until = event->score ? PG_INT64_MAX : event->row.time;
	}
	else if (input->missing && event->row.time <= input->missing_until &&
			 input->missing_hash == hash_inputs(fs, reference))
	{
		input->missing = input->missed_again = false;
		input->supplied = input->changed = true;
	}
}

/*
 * After a miss, record whether the referenced table is empty, since a reload may fill it again
 * before anybody looks.  This is checked once per batch, or once per second if the table is empty,
 * because it can then have many dead rows.
 */
static void
note_if_empty(Input *row, const RaReference *reference)
{
	TimestampTz now = GetCurrentTransactionStartTimestamp();
	Input	   *empty;
	bool		known;

	if (now < row->next_look)
		return;
	row->next_look = now + 1;
	if (ra_table_has_rows(reference->relid, &known) || !known)
		return;
	row->next_look = now + USECS_PER_SEC;
	empty = find_input(row->key.stream_id, reference->id, EMPTY_TABLE);
	empty->missed_again = empty->changed = true;
}

/* Count a hit or a miss */
static void
count_outcome(Input *input, bool hit)
{
	input->hits += hit;
	input->misses += !hit;
	input->misses_in_row = hit ? 0 : input->misses_in_row + 1;
	input->changed = true;
}

/*
 * Hash the columns of the current row (fs->row) that a reference's match reads, except the event
 * time.
 */
static uint32
hash_inputs(const RaFeatureSet *fs, const RaReference *reference)
{
	uint32		hash = 0;
	ListCell   *lc;

	foreach(lc, reference->inputs)
	{
		const Var  *column = lfirst(lc);
		Form_pg_attribute att;

		if (!IsA(column, Var) || column->varattno == fs->time_attno || fs->row->tts_isnull[column->varattno - 1])
			continue;
		att = TupleDescAttr(fs->row->tts_tupleDescriptor, column->varattno - 1);
		hash = hash_combine(hash, datum_image_hash(fs->row->tts_values[column->varattno - 1], att->attbyval,
												   att->attlen));
	}
	return hash;
}
