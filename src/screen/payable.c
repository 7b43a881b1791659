/*
 * payable.c
 *	  risk_alert.payable(): tells a payment run which of its rows would pass.
 *
 * For each key, the screen tries the UPDATE that would pay the row, in a subtransaction that is
 * rolled back.  The table is not written, so none of the application's triggers fires.  A row that
 * passes is assumed to be paid for the keys that follow (rules/newrow/assumed.c).
 *
 * The life cycle gives a condition for paid rows, but not the values that the application would
 * write to pay one.  We find such values by trying the condition's constants in the columns that it
 * reads.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"

#include "base/arguments.h"
#include "base/citus.h"
#include "base/compat.h"
#include "features/define/computed.h"
#include "features/define/placement.h"
#include "features/eval/identity.h"
#include "rules/api/assess.h"
#include "rules/newrow/assumed.h"
#include "screen/json/followed.h"
#include "screen/json/store.h"
#include "screen/row/errcodes.h"
#include "screen/row/options.h"
#include "screen/row/row.h"
#include "screen/row/setup.h"
#include "screen/screen.h"

/* The most combinations of values that are tried to make a row paid */
#define MOST_TRIES 10000

/* The columns of payable() */
enum
{
	OUT_KEY, OUT_PAYABLE, OUT_DECISION, OUT_LIMIT, OUT_REASON, OUT_COLUMNS
};

/* The state of one call */
typedef struct Run
{
	FunctionCallInfo fcinfo;
	RaRuleSet  *rs;
	Relation	rel;
	const Trigger *trigger;
	HTAB	   *assumed;
	Bitmapset  *columns;		/* the columns that the condition "paid" reads */
	List	   *candidates;		/* values to try in these columns, as texts or NULL */
	int			combination;	/* the choice of values that made the previous row paid; see
								 * try_combination() */

	/* The row that is being tried */
	TupleTableSlot *stored;
	TupleTableSlot *paid;		/* NULL if the combination does not make it paid */
} Run;

PG_FUNCTION_INFO_V1(ra_payable);

static void begin_run(Run *run);
static bool add_constants(Node *node, void *texts);
static void try_key(Run *run, char **answer);
static void try_payment(Run *run, char **answer);
static RaPaymentState state_of(const Run *run, TupleTableSlot *slot, bool *forced);
static void make_paid(Run *run);
static void try_combination(void *arg);
static void describe_refusal(const ErrorData *error, char **answer);

/* payable(stream, event_keys): return for each key whether its row could be paid now */
Datum
ra_payable(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;
	Run			run = {fcinfo};
	MemoryContext cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert payable", ALLOCSET_DEFAULT_SIZES);
	AttInMetadata *columns;
	char	  **keys;
	int			n;

	ra_refuse_null(fcinfo, 0, "stream");
	ra_refuse_null(fcinfo, 1, "event_keys");
	keys = ra_texts(PG_GETARG_ARRAYTYPE_P(1), "a key", &n);
	InitMaterializedSRF(fcinfo, 0);
	columns = TupleDescGetAttInMetadata(result->setDesc);
	ra_followed_catch_up(fcinfo);
	begin_run(&run);
	for (int i = 0; i < n; i++)
	{
		MemoryContext caller = MemoryContextSwitchTo(cxt);
		char	   *answer[OUT_COLUMNS] = {[OUT_KEY] = keys[i], [OUT_PAYABLE] = "false"};

		CHECK_FOR_INTERRUPTS();
		try_key(&run, answer);
		tuplestore_puttuple(result->setResult, BuildTupleFromCStrings(columns, answer));
		MemoryContextSwitchTo(caller);
		MemoryContextReset(cxt);
	}
	table_close(run.rel, NoLock);
	return (Datum) 0;
}

/* Find the stream and its screen, and the values that may make a row paid */
static void
begin_run(Run *run)
{
	FunctionCallInfo fcinfo = run->fcinfo;
	char	   *name = text_to_cstring(PG_GETARG_TEXT_PP(0));
	AttrNumber	paid;
	const RaComputed *condition;

	run->rs = ra_assess_ruleset_locked(ra_assess_stream(name, NULL), RA_FOR_SCREENS, name);
	run->rel = table_open(run->rs->fs.relid, AccessShareLock);
	run->trigger = run->rel->trigdesc != NULL ? ra_screen_trigger(run->rel) : NULL;
	paid = run->rs->lifecycle.conditions[RA_IF_PAID];
	if (paid <= 0 || run->trigger == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("the payouts of stream \"%s\" are not checked", name),
				 errdetail("That takes a screen, and a life cycle that says which rows are paid."),
				 paid <= 0 ? errhint("Pass that condition as paid to risk_alert.set_lifecycle().") :
				 errhint("SELECT * FROM risk_alert.protection")));
	if (ra_citus_table(run->rs->fs.relid) != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("payable() cannot try the rows of a distributed table"),
				 errdetail("Their reviews are on the nodes that have their shards."),
				 errhint("Pay each row in a statement of its own.")));
	condition = ra_computed(&run->rs->fs, paid);
	run->columns = bms_copy(condition != NULL ? condition->columns : bms_make_singleton(paid));
	if (condition != NULL)
		(void) add_constants(condition->parsed, &run->candidates);
	run->candidates = list_concat(run->candidates, list_make5("true", "false", "now", "1", NULL));
	run->assumed = ra_assumed_create();
}

/* Add the text of each constant in an expression, or of its elements, to a list */
static bool
add_constants(Node *node, void *texts)
{
	const Const *constant = (Const *) node;
	Oid			type;
	Datum	   *values;
	bool	   *nulls = &(bool) {false};
	int			n = 1;
	Oid			output;
	bool		is_varlena;

	if (node == NULL || !IsA(node, Const))
		return expression_tree_walker(node, add_constants, texts);
	if (constant->constisnull)
		return false;
	values = &(Datum) {constant->constvalue};
	type = get_element_type(constant->consttype);
	if (OidIsValid(type))
	{
		int16		len;
		bool		byval;
		char		align;

		get_typlenbyvalalign(type, &len, &byval, &align);
		deconstruct_array(DatumGetArrayTypeP(constant->constvalue), type, len, byval, align, &values, &nulls, &n);
	}
	getTypeOutputInfo(OidIsValid(type) ? type : constant->consttype, &output, &is_varlena);
	for (int i = 0; i < n; i++)
		*(List **) texts = lappend(*(List **) texts, nulls[i] ? NULL : OidOutputFunctionCall(output, values[i]));
	return false;
}

/* Fill in the answer for a key.  A refusal is an answer, and any other error ends the call. */
static void
try_key(Run *run, char **answer)
{
	MemoryContext cxt = CurrentMemoryContext;
	ResourceOwner owner = CurrentResourceOwner;
	ErrorData  *volatile error = NULL;

	BeginInternalSubTransaction(NULL);
	MemoryContextSwitchTo(cxt);
	PG_TRY();
	{
		try_payment(run, answer);
	}
	PG_CATCH();
	{
		MemoryContextSwitchTo(cxt);
		error = CopyErrorData();
		FlushErrorState();
	}
	PG_END_TRY();
	RollbackAndReleaseCurrentSubTransaction();
	MemoryContextSwitchTo(cxt);
	CurrentResourceOwner = owner;
	if (error == NULL)
		return;
	if (error->sqlerrcode != RA_ERRCODE_REFUSED && error->sqlerrcode != RA_ERRCODE_HELD)
		ReThrowError(error);
	describe_refusal(error, answer);
}

/* Try to pay the row whose key is in the answer.  Raises the error that the UPDATE would get. */
static void
try_payment(Run *run, char **answer)
{
	RaPaymentState state;
	bool		forced;

	run->stored = ra_select_event(run->fcinfo, run->rel, answer[OUT_KEY]);
	state = run->stored != NULL ? state_of(run, run->stored, &forced) : RA_ABSENT;
	if (state == RA_ABSENT || state == RA_PAID)
	{
		answer[OUT_REASON] = state == RA_PAID ? "It is paid already." : "There is no such row.";
		return;
	}
	if (state < RA_OPEN && ra_has_shared(&run->rs->fs))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("payable() cannot try a draft or void row in a stream over several nodes"),
				 errdetail("Event \"%s\" takes no room yet, and only the owner of its entity can grant that.", answer[OUT_KEY]),
				 errhint("Make the rows open first, or pay each in a statement of its own.")));
	make_paid(run);
	ra_screen_try_update(run->rs->fs.stream_id, run->rel, run->trigger, run->stored, run->paid, run->assumed);
	answer[OUT_PAYABLE] = "true";
	answer[OUT_DECISION] = "approve";
}

static RaPaymentState
state_of(const Run *run, TupleTableSlot *slot, bool *forced)
{
	int			level = ra_ruleset_settings(run->rs);
	RaPaymentState state;
	RaRow		row;

	ra_screen_row(run->rel, run->rs, slot, false, &row);
	state = ra_payment_state(run->rs, &row, forced);
	ra_settings_leave(level);
	return state;
}

/*
 * Set run->paid to a paid version of the stored row.  The values that worked for the previous row
 * are tried first.
 */
static void
make_paid(Run *run)
{
	for (int tries = 0; tries < MOST_TRIES; tries++, run->combination = (run->combination + 1) % MOST_TRIES)
	{
		run->paid = NULL;
		if (ra_attempt(GetUserId(), try_combination, run) == NULL && run->paid != NULL)
			return;
	}
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("payable() could not find values with which a row of stream \"%s\" is paid", run->rs->fs.name),
			 errdetail("It tries the constants of the condition \"paid\" in the columns that this reads."),
			 errhint("Write the condition with the values that your application sets, as in status IN ('paid', 'settled').")));
}

/*
 * Set run->paid if run->combination makes the stored row paid without making it forced.  The
 * combination is a number with one digit for each column.  Digit 0 keeps the stored value, and the
 * others choose a candidate.  This runs in ra_attempt().
 */
static void
try_combination(void *arg)
{
	Run		   *run = arg;
	HeapTuple	tuple = ExecCopySlotHeapTuple(run->stored);
	int			base = list_length(run->candidates) + 1;
	int			rest = run->combination;
	TupleTableSlot *slot;
	bool		was_forced;
	bool		forced;

	for (int attno = -1; (attno = bms_next_member(run->columns, attno)) >= 0; rest /= base)
	{
		char	   *text;
		Datum		value;

		if (rest % base == 0)
			continue;
		text = list_nth(run->candidates, rest % base - 1);
		value = ra_screen_value(run->rel, (AttrNumber) attno, text);
		tuple = heap_modify_tuple_by_cols(tuple, RelationGetDescr(run->rel), 1, &attno, &value, &(bool) {text == NULL});
	}
	slot = ra_screen_slot(run->rel, tuple);
	(void) state_of(run, run->stored, &was_forced);
	if (state_of(run, slot, &forced) == RA_PAID && forced <= was_forced)
		run->paid = slot;
}

/*
 * Fill in the answer from the error that the payment would get, without the line that names the row
 */
static void
describe_refusal(const ErrorData *error, char **answer)
{
	char	   *detail = error->detail != NULL ? error->detail : error->message;
	char	   *last_line = strstr(detail, "\nEvent: ");

	answer[OUT_DECISION] = error->sqlerrcode == RA_ERRCODE_HELD ? "review" : "deny";
	answer[OUT_LIMIT] = error->constraint_name;
	answer[OUT_REASON] = last_line != NULL ? pnstrdup(detail, last_line - detail) :
		strncmp(detail, "Event: ", strlen("Event: ")) == 0 ? "It waits for a verdict." : detail;
}
