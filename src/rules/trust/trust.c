/*
 * trust.c
 *	  Checks that a superuser's rule runs only code that superusers control.
 *
 * A rule runs with the privileges of its owner.  Ordinary roles decide for themselves whose
 * functions to trust, as usual.  But if a superuser's rule ran code that an ordinary role can
 * change, that role could gain superuser privileges.  So unless risk_alert.allow_superuser_rules is
 * on, superusers must own all of the following:
 *
 * - Functions that the expression calls by name, as an operator or as a cast.
 * - Support functions of types: input, output, comparison and hash functions, casts to json, and
 *   functions called by domain constraints.  The server finds these implicitly, also for array
 *   elements, row columns and range bounds.  So we recurse through types in the same way wherever
 *   an expression makes the server use them.
 *
 * What a superuser's function calls in turn is the responsibility of its author.
 *
 * An ordinary role can also change its types after the check: ALTER DOMAIN can add a constraint,
 * ALTER TYPE a column, and CREATE CAST a cast to json.  This is handled as follows:
 *
 * - Constants are converted when the rule is loaded, with the privileges of the type's owner.
 * - Casts to a domain are compiled when the rule is loaded, with the constraints that exist then.
 *   If the constraints change, the rule is reloaded and checked again.
 * - All other conversions look up the code to run at each execution, and are rejected.
 *
 * While an earlier version of a rule set is loaded, the same walk visits the expressions of
 * ordinary roles.  It then only passes their functions, operators and domains to reused.c.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/nbtree.h"
#include "access/stratnum.h"
#include "access/table.h"
#include "access/transam.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_language.h"
#include "catalog/pg_operator.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "parser/parse_coerce.h"
#include "parser/parse_type.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/regproc.h"
#include "utils/rel.h"
#include "utils/syscache.h"
#include "utils/typcache.h"

#include "base/guc.h"
#include "rules/trust/reused.h"
#include "rules/trust/trust.h"

/* What the server does with values of a type */
typedef enum RaTypeUse
{
	RA_TYPE_CAST,				/* casts a value to the type, which runs a domain's constraints */
	RA_TYPE_READ,				/* makes a value out of text or json */
	RA_TYPE_KEEP,				/* shows, compares or hashes values */
	RA_TYPE_JSON,				/* makes json out of a value */
	RA_TYPE_USES
} RaTypeUse;

typedef struct RaTrust
{
	ParseState *pstate;
	int			location;		/* position of the current node in the rule's text */
	Oid			type;			/* the type being checked; InvalidOid for the rule itself */
	Oid			author;			/* owner of the current constraint, if not a superuser */
	bool		constant;		/* true if a constant is being converted */
	Oid			reader;			/* ordinary role that owns a type of the constant, and so converts it */
	RaTypeUse	use;			/* how the anonymous record whose parts are being checked is used */
	List	   *seen[RA_TYPE_USES]; /* types already checked, for each use */
} RaTrust;

Oid			ra_trust_stand_in = InvalidOid;
bool		ra_trust_nobody = false;
bool		ra_trust_label = false;
bool		ra_trust_alert_text = false;

static bool is_restricted(Oid owner);
static bool checks_names_only(void);
static const char *subject(void);
static int	errhint_trust(void);
static HeapTuple copy_operator(Oid opno);
static void check_operator_name(Oid opno);
static bool expression_walker(Node *node, RaTrust *trust);
static void check_call(RaTrust *trust, Oid funcid, List *args, Oid result);
#if PG_VERSION_NUM >= 160000
static void check_named_type(RaTrust *trust, Node *name);
#endif
static void check_comparisons(RaTrust *trust, const RowCompareExpr *rows);
static bool check_function(Oid funcid, void *context);
static void check_values(RaTrust *trust, List *values, RaTypeUse use);
static bool part_walker(Node *node, RaTrust *trust);
static void check_type(RaTrust *trust, Oid type, RaTypeUse use);
static void check_operators(RaTrust *trust, Oid type);
static void check_own_functions(RaTrust *trust, Oid type, Form_pg_type form, RaTypeUse use);
static void check_constraints(RaTrust *trust, Oid domain, Oid owner);
static void check_type_owner(RaTrust *trust, Oid owner);


bool
ra_trust_needed(Oid owner)
{
	return is_restricted(owner) || ra_reused_active();
}

/* Are this owner's expressions restricted to code that superusers own? */
static bool
is_restricted(Oid owner)
{
	return ra_trust_nobody || owner == ra_trust_stand_in ||
		(!ra_allow_superuser_rules && superuser_arg(owner));
}

/*
 * Does the walk only pass objects to reused.c, without restricting them?  The current user is the expression's
 * owner here, since a rule set's expressions are parsed as their owners.
 */
static bool
checks_names_only(void)
{
	return ra_reused_active() && !is_restricted(GetUserId());
}

void
ra_trust_expression(ParseState *pstate, Node *expr, bool kept)
{
	RaTrust		trust = {.pstate = pstate, .location = -1};

	expression_walker(expr, &trust);
	if (kept)
		check_values(&trust, list_make1(expr), RA_TYPE_KEEP);
}

void
ra_trust_shown(ParseState *pstate, Oid type, int location)
{
	RaTrust		trust = {.pstate = pstate, .location = location};

	check_type(&trust, type, RA_TYPE_KEEP);
}

Oid
ra_trust_constant(ParseState *pstate, Oid type, int location)
{
	RaTrust		trust = {.pstate = pstate, .location = location, .constant = true};

	/* a domain's own constraints run in the cast that follows, not when the constant is read */
	check_type(&trust, getBaseType(type), RA_TYPE_READ);
	return trust.reader;
}

/* Return the words by which error messages refer to the restricted expression */
static const char *
subject(void)
{
	if (ra_trust_alert_text)
		return "a rule's entity or reason";
	return ra_trust_label ? "a stream's label or other option" : "a superuser's rule or feature";
}

/* Add the common hint to an ereport() */
static int
errhint_trust(void)
{
	if (ra_trust_alert_text)
		return errhint("Use only code that superusers own, because the expression runs with the "
					   "privileges of whoever owns the rule.");
	if (ra_trust_label)
		return errhint("Use only code that superusers own, because the label runs with the "
					   "privileges of whoever starts a backtest or report.");
	return errhint("Let a role without superuser rights create it, or set "
				   "risk_alert.allow_superuser_rules.");
}


/*
 * Expressions: those of rules, and constraints of domains
 */

static bool
expression_walker(Node *node, RaTrust *trust)
{
	if (node == NULL)
		return false;
	if (!OidIsValid(trust->type) && exprLocation(node) >= 0)
		trust->location = exprLocation(node);
	check_functions_in_node(node, check_function, trust);

	switch (nodeTag(node))
	{
		case T_FuncExpr:
			check_call(trust, ((FuncExpr *) node)->funcid, ((FuncExpr *) node)->args,
					   exprType(node));
			break;
		case T_OpExpr:
		case T_DistinctExpr:
		case T_NullIfExpr:
			check_operator_name(((OpExpr *) node)->opno);
			check_call(trust, get_opcode(((OpExpr *) node)->opno), ((OpExpr *) node)->args,
					   exprType(node));
			break;
		case T_ScalarArrayOpExpr:
			check_operator_name(((ScalarArrayOpExpr *) node)->opno);
			check_values(trust, ((ScalarArrayOpExpr *) node)->args, RA_TYPE_KEEP);
			break;
		case T_MinMaxExpr:
			check_values(trust, ((MinMaxExpr *) node)->args, RA_TYPE_KEEP);
			break;
		case T_XmlExpr:
			check_values(trust, ((XmlExpr *) node)->named_args, RA_TYPE_KEEP);
			check_values(trust, ((XmlExpr *) node)->args, RA_TYPE_KEEP);
			break;
		case T_RowCompareExpr:
			check_comparisons(trust, (RowCompareExpr *) node);
			break;
		case T_CoerceToDomain:
			check_type(trust, exprType(node), RA_TYPE_CAST);
			break;
		case T_CoerceViaIO:
			check_values(trust, list_make1(((CoerceViaIO *) node)->arg), RA_TYPE_KEEP);
			check_type(trust, exprType(node), RA_TYPE_READ);
			break;
#if PG_VERSION_NUM >= 160000
		case T_JsonConstructorExpr:
			check_values(trust, ((JsonConstructorExpr *) node)->args, RA_TYPE_KEEP);
			check_values(trust, ((JsonConstructorExpr *) node)->args, RA_TYPE_JSON);
			break;
#endif
#if PG_VERSION_NUM >= 170000
		case T_JsonExpr:
			check_type(trust, exprType(node), RA_TYPE_READ);
			break;
#endif
		default:
			break;
	}
	return expression_tree_walker(node, expression_walker, (void *) trust);
}

bool
ra_superuser_owns_operator(Oid opno)
{
	HeapTuple	tuple = copy_operator(opno);

	return superuser_arg(((Form_pg_operator) GETSTRUCT(tuple))->oprowner);
}

/* Return a copy of an operator's catalog row */
static HeapTuple
copy_operator(Oid opno)
{
	HeapTuple	tuple = SearchSysCacheCopy1(OPEROID, ObjectIdGetDatum(opno));

	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "cache lookup failed for operator %u", opno);
	return tuple;
}

/*
 * Refuse an ordinary role's operator that has a negator or commutator.  The planner may call those instead, and the
 * operator's owner chooses them.  While an earlier version is loaded, also pass the operator to reused.c, since its
 * owner chooses its function too.
 */
static void
check_operator_name(Oid opno)
{
	HeapTuple	tuple = copy_operator(opno);
	Form_pg_operator form = (Form_pg_operator) GETSTRUCT(tuple);

	if (ra_reused_active())
		ra_reused_check(OperatorRelationId, opno, form->oprowner, tuple);
	if (!checks_names_only() && !superuser_arg(form->oprowner) &&
		(OidIsValid(form->oprnegate) || OidIsValid(form->oprcom)))
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("%s cannot use operator %s, which is owned by role %s", subject(),
						format_operator(opno), GetUserNameFromId(form->oprowner, false)),
				 errhint_trust()));
}

/* Is this a polymorphic or record pseudo-type, whose handling a function looks up at run time? */
static bool
is_any(Oid type)
{
	return IsPolymorphicType(type) || type == ANYOID || type == RECORDOID || type == RECORDARRAYOID;
}

/* Does the function run code that its arguments name, such as a type's functions or a view's query? */
static bool
runs_arguments(Oid funcid)
{
	switch (funcid)
	{
		case F_ARRAY_IN:
		case F_DOMAIN_IN:
		case F_MULTIRANGE_IN:
		case F_RANGE_IN:
		case F_RECORD_IN:
		case F_CURSOR_TO_XML:
		case F_DATABASE_TO_XML:
		case F_DATABASE_TO_XML_AND_XMLSCHEMA:
		case F_QUERY_TO_XML:
		case F_QUERY_TO_XML_AND_XMLSCHEMA:
		case F_SCHEMA_TO_XML:
		case F_SCHEMA_TO_XML_AND_XMLSCHEMA:
		case F_TABLE_TO_XML:
		case F_TABLE_TO_XML_AND_XMLSCHEMA:
			return true;
		default:
			return false;
	}
}

/*
 * Check the type support functions that a C function may call for its polymorphic arguments and
 * result.  check_function() has already checked the function itself.
 */
static void
check_call(RaTrust *trust, Oid funcid, List *args, Oid result)
{
	HeapTuple	tuple = SearchSysCache1(PROCOID, ObjectIdGetDatum(funcid));
	Form_pg_proc proc;
	bool		in_c;
	bool		takes_any = false;
	bool		returns_any;

	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "cache lookup failed for function %u", funcid);
	proc = (Form_pg_proc) GETSTRUCT(tuple);
	in_c = proc->prolang == INTERNALlanguageId || proc->prolang == ClanguageId;
	for (int i = 0; i < proc->pronargs; i++)
		takes_any = takes_any || is_any(proc->proargtypes.values[i]);
	returns_any = is_any(proc->prorettype);
	ReleaseSysCache(tuple);
	if (!in_c)
		return;
	if (runs_arguments(funcid) && !checks_names_only())
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("%s cannot call function %s", subject(), format_procedure(funcid)),
				 errdetail("It may run what other roles have written."),
				 errhint_trust(),
				 parser_errposition(trust->pstate, trust->location)));

	if (takes_any)
	{
		check_values(trust, args, RA_TYPE_KEEP);
		if (result == JSONOID || result == JSONBOID)
			check_values(trust, args, RA_TYPE_JSON);
	}
	switch (funcid)
	{
		case F_JSON_POPULATE_RECORD:
		case F_JSONB_POPULATE_RECORD:
#if PG_VERSION_NUM >= 170000
		case F_JSONB_POPULATE_RECORD_VALID:
#endif
			check_values(trust, list_make1(linitial(args)), RA_TYPE_READ);
			break;
#if PG_VERSION_NUM >= 160000
		case F_PG_INPUT_IS_VALID:
		case F_PG_INPUT_ERROR_INFO:
			check_named_type(trust, lsecond(args));
			break;
#endif
		default:
			/* an extension's function may call input functions, as hstore's do */
			if (returns_any && funcid >= FirstNormalObjectId)
			{
				check_values(trust, args, RA_TYPE_READ);
				check_type(trust, result, RA_TYPE_READ);
			}
			break;
	}
}

#if PG_VERSION_NUM >= 160000
/* Check a type that is passed by name.  The name must be a constant. */
static void
check_named_type(RaTrust *trust, Node *name)
{
	Oid			type;
	int32		typmod;

	if (!IsA(name, Const) && checks_names_only())
		return;
	if (!IsA(name, Const))
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("%s must name types by constants", subject()),
				 errdetail("It may run what other roles have written."),
				 errhint_trust(),
				 parser_errposition(trust->pstate, trust->location)));
	if (((Const *) name)->constisnull)
		return;
	parseTypeString(TextDatumGetCString(((Const *) name)->constvalue), &type, &typmod, NULL);
	check_type(trust, type, RA_TYPE_READ);
}
#endif

/* Check the btree support functions that a row comparison calls implicitly */
static void
check_comparisons(RaTrust *trust, const RowCompareExpr *rows)
{
	ListCell   *op;
	ListCell   *family;

	forboth(op, rows->opnos, family, rows->opfamilies)
	{
		Oid			left;
		Oid			right;

		check_operator_name(lfirst_oid(op));
		op_input_types(lfirst_oid(op), &left, &right);
		check_function(get_opfamily_proc(lfirst_oid(family), left, right, BTORDER_PROC), trust);
	}
}

/*
 * Raise an error unless a superuser owns the function.  A constraint written by an ordinary role
 * may not call volatile functions either.
 */
static bool
check_function(Oid funcid, void *context)
{
	RaTrust    *trust = context;
	HeapTuple	tuple;
	Oid			owner;
	bool		is_volatile;

	if (!OidIsValid(funcid))
		return false;
	tuple = SearchSysCache1(PROCOID, ObjectIdGetDatum(funcid));
	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "cache lookup failed for function %u", funcid);
	owner = ((Form_pg_proc) GETSTRUCT(tuple))->proowner;
	is_volatile = ((Form_pg_proc) GETSTRUCT(tuple))->provolatile == PROVOLATILE_VOLATILE;
	if (checks_names_only())
		ra_reused_check(ProcedureRelationId, funcid, owner, tuple);
	ReleaseSysCache(tuple);

	if (checks_names_only())
		return false;
	if (!superuser_arg(owner))
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("%s cannot call function %s, which is owned by role %s", subject(),
						format_procedure(funcid), GetUserNameFromId(owner, true)),
				 OidIsValid(trust->type) ?
				 errdetail("It runs for values of type %s. That role could make it do anything with "
						   "superuser rights.",
						   format_type_be(trust->type)) :
				 errdetail("That role could make it do anything with superuser rights."),
				 errhint_trust(),
				 parser_errposition(trust->pstate, trust->location)));
	if (OidIsValid(trust->author) && is_volatile)
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("%s cannot cast to type %s, whose constraint calls function %s", subject(),
						format_type_be(trust->type), format_procedure(funcid)),
				 errdetail("Role %s has chosen what the volatile function does with superuser rights.",
						   GetUserNameFromId(trust->author, true)),
				 errhint_trust(),
				 parser_errposition(trust->pstate, trust->location)));
	return false;
}


/*
 * Types
 */

/* Check the types of a list of expressions for this use */
static void
check_values(RaTrust *trust, List *values, RaTypeUse use)
{
	RaTypeUse	outer = trust->use;
	ListCell   *lc;

	trust->use = use;
	foreach(lc, values)
	{
		Node	   *value = lfirst(lc);
		Oid			type = exprType(value);

		/* the column types of an anonymous record are known only from its parts */
		if (type == RECORDOID || type == RECORDARRAYOID)
			expression_tree_walker(value, part_walker, (void *) trust);
		else
			check_type(trust, type, use);
	}
	trust->use = outer;
}

/* Check the types of the parts of an anonymous record, for trust->use */
static bool
part_walker(Node *node, RaTrust *trust)
{
	if (node == NULL)
		return false;
	if (IsA(node, List) || IsA(node, CaseWhen))
		return expression_tree_walker(node, part_walker, (void *) trust);
	check_values(trust, list_make1(node), trust->use);
	return false;
}

/* Check the code that the server runs for this use of a type, and of the types that it contains */
static void
check_type(RaTrust *trust, Oid type, RaTypeUse use)
{
	Oid			outer = trust->type;
	Oid			element;
	HeapTuple	tuple;
	Form_pg_type form;

	/* ordinary roles cannot change built-in types; "seen" prevents endless recursion */
	if (type < FirstNormalObjectId || list_member_oid(trust->seen[use], type))
		return;
	check_stack_depth();
	trust->seen[use] = lappend_oid(trust->seen[use], type);

	tuple = SearchSysCacheCopy1(TYPEOID, ObjectIdGetDatum(type));
	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "cache lookup failed for type %u", type);
	form = (Form_pg_type) GETSTRUCT(tuple);
	element = get_element_type(type);
	trust->type = type;
	if (form->typtype == TYPTYPE_DOMAIN)
	{
		if ((use == RA_TYPE_CAST || use == RA_TYPE_READ) && checks_names_only())
			ra_reused_check(TypeRelationId, type, form->typowner, tuple);
		if (use == RA_TYPE_CAST || use == RA_TYPE_READ)
			check_constraints(trust, type, form->typowner);
		if (use == RA_TYPE_READ)
			check_type_owner(trust, form->typowner);
		check_type(trust, form->typbasetype, use);
	}
	else if (use != RA_TYPE_CAST)
	{
		if (use == RA_TYPE_KEEP)
			check_operators(trust, type);
		if (OidIsValid(element))
			check_type(trust, element, use);
		else
			check_own_functions(trust, type, form, use);
	}
	trust->type = outer;
}

/* Check the functions with which arrays, rows, IN, greatest() and hash tables compare the type */
static void
check_operators(RaTrust *trust, Oid type)
{
	TypeCacheEntry *entry = lookup_type_cache(type, TYPECACHE_EQ_OPR | TYPECACHE_CMP_PROC |
											  TYPECACHE_HASH_PROC | TYPECACHE_HASH_EXTENDED_PROC);

	check_function(get_opcode(entry->eq_opr), trust);
	check_function(entry->cmp_proc, trust);
	check_function(entry->hash_proc, trust);
	check_function(entry->hash_extended_proc, trust);
}

/* Check the I/O functions or the cast to json of a type that is neither a domain nor an array */
static void
check_own_functions(RaTrust *trust, Oid type, Form_pg_type form, RaTypeUse use)
{
	if (form->typtype == TYPTYPE_COMPOSITE)
	{
		TupleDesc	desc = lookup_rowtype_tupdesc_copy(type, -1);

		if (use == RA_TYPE_READ)
			check_type_owner(trust, form->typowner);
		for (int i = 0; i < desc->natts; i++)
		{
			if (!TupleDescAttr(desc, i)->attisdropped)
				check_type(trust, TupleDescAttr(desc, i)->atttypid, use);
		}
		return;
	}
	if (use == RA_TYPE_JSON)
	{
		Oid			cast;

		if (find_coercion_pathway(JSONOID, type, COERCION_EXPLICIT, &cast) == COERCION_PATH_FUNC)
			check_function(cast, trust);
		check_type_owner(trust, form->typowner);
		return;
	}

	check_function(use == RA_TYPE_READ ? form->typinput : form->typoutput, trust);
	if (form->typtype == TYPTYPE_MULTIRANGE)
		check_type(trust, get_multirange_range(type), use);
	else if (form->typtype == TYPTYPE_RANGE)
	{
		TypeCacheEntry *entry = lookup_type_cache(type, TYPECACHE_RANGE_INFO);

		/* subtype_diff needs no check, since only indexes call it */
		check_function(entry->rng_cmp_proc_finfo.fn_oid, trust);
		check_function(entry->rng_canonical_finfo.fn_oid, trust);
		check_type(trust, entry->rngelemtype->type_id, use);
	}
}

/*
 * Check a domain's own constraints, read from pg_constraint.  The type cache cannot be used: there,
 * calls with constant arguments have already been evaluated and folded away.
 */
static void
check_constraints(RaTrust *trust, Oid domain, Oid owner)
{
	Relation	rel = table_open(ConstraintRelationId, AccessShareLock);
	Oid			outer = trust->author;
	List	   *constraints = NIL;
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	tuple;

	ScanKeyInit(&key, Anum_pg_constraint_contypid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(domain));
	scan = systable_beginscan(rel, ConstraintTypidIndexId, true, NULL, 1, &key);
	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		bool		isnull;
		Datum		expr = heap_getattr(tuple, Anum_pg_constraint_conbin,
										RelationGetDescr(rel), &isnull);

		if (!isnull)
			constraints = lappend(constraints, stringToNode(TextDatumGetCString(expr)));
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);

	if (!superuser_arg(owner))
		trust->author = owner;
	expression_walker((Node *) constraints, trust);
	trust->author = outer;
}

/*
 * Handle a conversion that the type's owner could change later.  If the owner is an ordinary role,
 * a constant is read as that role, and any other conversion is rejected.
 */
static void
check_type_owner(RaTrust *trust, Oid owner)
{
	if (superuser_arg(owner) || checks_names_only())
		return;
	if (trust->constant)
	{
		if (!OidIsValid(trust->reader))
			trust->reader = owner;
		return;
	}
	ereport(ERROR,
			(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
			 errmsg("%s cannot convert from or to type %s, which is owned by role %s", subject(),
					format_type_be(trust->type), GetUserNameFromId(owner, true)),
			 errdetail("That role could make the conversion do anything with superuser rights."),
			 errhint_trust(),
			 parser_errposition(trust->pstate, trust->location)));
}
