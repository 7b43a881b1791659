/*
 * pruning.c
 *	  Finds the partitions that can have the rows of an index scan.
 *
 * The server's partition pruning needs the planner to prepare its steps.  Ours searches the same
 * bounds, but only for conditions on plain columns: the first one of a range or list key, and all
 * of a hash key.  Other keys leave all partitions.  A partition that is pruned is not locked, so a
 * payment does not wait for the maintenance of one that is older than its windows.
 */
#include "postgres.h"

#include "access/hash.h"
#include "access/nbtree.h"
#include "access/table.h"
#include "miscadmin.h"
#include "partitioning/partbounds.h"
#include "partitioning/partdesc.h"
#include "utils/lsyscache.h"
#include "utils/partcache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

#include "features/table/index_scan.h"
#include "features/table/pruning.h"

/* The conditions of a scan, and the partitioned table that they are applied to */
typedef struct Pruning
{
	Oid			root;
	const List *conditions;
	const Datum *values;
	Relation	table;
	PartitionKey key;
	PartitionBoundInfo bounds;
} Pruning;

static Bitmapset *prune_ranges(const Pruning *pruning);
static int	compare_bound(const Pruning *pruning, int bound, FmgrInfo *compare, Datum value);
static bool prune_by_values(const Pruning *pruning, int *partition);
static bool find_condition(const Pruning *pruning, int column, StrategyNumber least,
						   StrategyNumber most, Datum *value, FmgrInfo *support);


bool
ra_open_partitions(Oid root, Oid relid, const List *conditions, const Datum *values,
				   Snapshot snapshot, List **tables)
{
	Pruning		pruning = {root, conditions, values, try_table_open(relid, AccessShareLock)};
	PartitionDesc partitions;
	Bitmapset  *needed = NULL;
	bool		complete = true;
	int			only;

	if (pruning.table == NULL)
		return false;
	if (pruning.table->rd_rel->relkind != RELKIND_PARTITIONED_TABLE)
	{
		*tables = lappend(*tables, pruning.table);
		return true;
	}
	check_stack_depth();

	/* the active snapshot decides whether a partition that is being detached still counts */
	PushActiveSnapshot(snapshot);
	partitions = RelationGetPartitionDesc(pruning.table, true);
	PopActiveSnapshot();
	pruning.key = RelationGetPartitionKey(pruning.table);
	pruning.bounds = partitions->boundinfo;
	if (partitions->nparts == 0)
		needed = NULL;
	else if (pruning.key->strategy == PARTITION_STRATEGY_RANGE)
		needed = prune_ranges(&pruning);
	else if (!prune_by_values(&pruning, &only))
		needed = bms_add_range(NULL, 0, partitions->nparts - 1);
	else if (only >= 0)
		needed = bms_make_singleton(only);

	/* the descriptor stays valid while the table is open, even if a lock invalidates it */
	for (int i = -1; complete && (i = bms_next_member(needed, i)) >= 0;)
		complete = ra_open_partitions(root, partitions->oids[i], conditions, values, snapshot,
									  tables);
	table_close(pruning.table, NoLock);
	return complete;
}

/* Return the partitions whose ranges overlap the conditions on the key's first column */
static Bitmapset *
prune_ranges(const Pruning *pruning)
{
	PartitionBoundInfo bounds = pruning->bounds;
	Bitmapset  *needed = NULL;
	FmgrInfo	compare;
	Datum		value;
	bool		is_equal;
	bool		has_upper;
	int			i = -1;

	if (find_condition(pruning, 0, BTEqualStrategyNumber, BTGreaterStrategyNumber, &value,
					   &compare))
	{
		i = partition_range_datum_bsearch(&compare, pruning->key->partcollation, bounds, 1, &value,
										  &is_equal);

		/* if the key has further columns, rows with this value can lie on both sides of a bound */
		while (pruning->key->partnatts > 1 && i >= 0 &&
			   compare_bound(pruning, i, &compare, value) == 0)
			i--;
	}
	has_upper = find_condition(pruning, 0, BTLessStrategyNumber, BTEqualStrategyNumber, &value,
							   &compare);

	/* indexes[i + 1] is the partition that starts at bound i, or -1 for a gap */
	do
	{
		int			partition = bounds->indexes[++i];

		/* a row with a NULL in a further column is in the default partition too */
		if ((partition < 0 || pruning->key->partnatts > 1) && bounds->default_index >= 0)
			needed = bms_add_member(needed, bounds->default_index);
		if (partition >= 0)
			needed = bms_add_member(needed, partition);
	} while (i < bounds->ndatums &&
			 (!has_upper || compare_bound(pruning, i, &compare, value) <= 0));
	return needed;
}

/* Compare the first column of a range bound with a value */
static int
compare_bound(const Pruning *pruning, int bound, FmgrInfo *compare, Datum value)
{
	return partition_rbound_datum_cmp(compare, pruning->key->partcollation,
									  pruning->bounds->datums[bound], pruning->bounds->kind[bound],
									  &value, 1);
}

/*
 * Set *partition to the one of a list or hash key that has the conditions' values, or to -1 if
 * there is none.  Returns false unless each column of the key has a condition with one value.
 */
static bool
prune_by_values(const Pruning *pruning, int *partition)
{
	PartitionBoundInfo bounds = pruning->bounds;
	PartitionKey key = pruning->key;
	bool		by_hash = key->strategy == PARTITION_STRATEGY_HASH;
	StrategyNumber equality = by_hash ? HTEqualStrategyNumber : BTEqualStrategyNumber;
	FmgrInfo	support[PARTITION_MAX_KEYS];
	Datum		values[PARTITION_MAX_KEYS] = {0};
	bool		nulls[PARTITION_MAX_KEYS] = {false};
	bool		is_equal;
	int			i;

	for (i = 0; i < key->partnatts; i++)
	{
		if (!find_condition(pruning, i, equality, equality, &values[i], &support[i]))
			return false;
	}
	if (by_hash)
	{
		*partition = bounds->indexes[compute_partition_hash_value(key->partnatts, support,
																  key->partcollation, values,
																  nulls) % bounds->nindexes];
		return true;
	}
	i = partition_list_bsearch(support, key->partcollation, bounds, values[0], &is_equal);
	*partition = i >= 0 && is_equal ? bounds->indexes[i] : bounds->default_index;
	return true;
}

/*
 * Find a condition on a column of the partition key whose strategy is between "least" and "most".
 * Sets its value, and the function that hashes that value, or compares a bound with it.
 */
static bool
find_condition(const Pruning *pruning, int column, StrategyNumber least, StrategyNumber most,
			   Datum *value, FmgrInfo *support)
{
	PartitionKey key = pruning->key;
	Oid			family = key->partopfamily[column];
	AttrNumber	attno = key->partattrs[column];
	ListCell   *lc;

	if (attno != 0 && RelationGetRelid(pruning->table) != pruning->root)
		attno = get_attnum(pruning->root,
						   NameStr(TupleDescAttr(pruning->table->rd_att, attno - 1)->attname));
	foreach(lc, pruning->conditions)
	{
		const RaScanCondition *condition = lfirst(lc);
		int			strategy;
		Oid			left;
		Oid			right;
		Oid			function;

		if (!IsA(condition->operand, Var) ||
			((const Var *) condition->operand)->varattno != attno ||
			condition->any || !op_in_opfamily(condition->opno, family) ||
			(OidIsValid(key->partcollation[column]) &&
			 key->partcollation[column] != condition->collation))
			continue;
		get_op_opfamily_properties(condition->opno, family, false, &strategy, &left, &right);
		function = key->strategy == PARTITION_STRATEGY_HASH ?
			get_opfamily_proc(family, right, right, HASHEXTENDED_PROC) :
			get_opfamily_proc(family, key->partopcintype[column], right, BTORDER_PROC);
		if (strategy < least || strategy > most || !OidIsValid(function))
			continue;
		*value = pruning->values[foreach_current_index(lc)];
		fmgr_info(function, support);
		return true;
	}
	return false;
}
