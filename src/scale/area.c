/*
 * area.c
 *	  Dynamic shared memory and background processes of this module.
 *
 * Most servers have no spread stream, and those that have one need memory in proportion to their nodes and open
 * transactions.  So the memory is a DSA area, and the processes start on demand.
 */
#include "postgres.h"

#include "access/xlog.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "storage/ipc.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/hsearch.h"
#include "utils/memutils.h"

#include "base/compat.h"
#include "runtime/process.h"
#include "scale/area.h"

/* The part of the area that is in the main shared memory */
#define FIRST_SEGMENT ((Size) 256 * 1024)

/* An empty vector keeps the room for this many items */
#define KEPT_ROOM 1024

/* A process that has not appeared after this long is started again */
#define START_MS 1000

typedef struct AreaShared
{
	LWLock		lock;
	int			tranche;
	dsa_pointer records;		/* a list of Records, of all databases */
} AreaShared;

typedef struct RecordKey
{
	Oid			dboid;
	RaRecordKind kind;
	int32		stream_id;
	char		name[NAMEDATALEN];
} RecordKey;

/* The header of a record */
typedef struct Record
{
	RecordKey	key;
	dsa_pointer next;
} Record;

/* An entry of a process's index of records */
typedef struct KnownRecord
{
	RecordKey	key;
	void	   *data;
} KnownRecord;

static AreaShared *shared = NULL;
static dsa_area *area = NULL;

/* In a background process: its database, and its place there */
static RaDatabase *my_slot = NULL;
static RaShare *my_share = NULL;

static Record *find_record(const RecordKey *key, Size size);
static void leave_slot(int code, Datum arg);

/* The address of the area's first segment */
static inline void *
first_segment(void)
{
	return (char *) shared + MAXALIGN(sizeof(AreaShared));
}

/* Return the header of a record, given the address of its data */
static inline const Record *
header_of(const void *data)
{
	return (const Record *) ((const char *) data - MAXALIGN(sizeof(Record)));
}

static void
init_area(void *memory, LWLockPadded *locks)
{
	dsa_area   *created;

	shared = memory;
	shared->tranche = ra_new_tranche("risk_alert_spread");
	shared->records = InvalidDsaPointer;
	LWLockInitialize(&shared->lock, shared->tranche);
	created = dsa_create_in_place(first_segment(), FIRST_SEGMENT, shared->tranche, NULL);
	dsa_pin(created);
	dsa_detach(created);
}

const RaShmemArea ra_area_shmem = {
	.name = "risk_alert spread streams", .size = MAXALIGN(sizeof(AreaShared)) + FIRST_SEGMENT,
	.init = init_area
};

dsa_area *
ra_area(void)
{
	if (area == NULL)
	{
		MemoryContext caller = MemoryContextSwitchTo(TopMemoryContext);

		area = dsa_attach_in_place(first_segment(), NULL);
		dsa_pin_mapping(area);
		on_shmem_exit(dsa_on_shmem_exit_release_in_place, PointerGetDatum(first_segment()));
		MemoryContextSwitchTo(caller);
	}
	return area;
}

LWLock *
ra_area_lock(void)
{
	return &shared->lock;
}

void *
ra_area_record(RaRecordKind kind, int32 stream_id, const char *name, Size size)
{
	static HTAB *index = NULL;
	HASHCTL		ctl = {.keysize = sizeof(RecordKey), .entrysize = sizeof(KnownRecord)};
	RecordKey	key = {MyDatabaseId, kind, stream_id};
	KnownRecord *known;
	void	   *data;

	if (index == NULL)
		index = hash_create("risk_alert records", 16, &ctl, HASH_ELEM | HASH_BLOBS);
	strlcpy(key.name, name, NAMEDATALEN);
	known = hash_search(index, &key, HASH_FIND, NULL);
	if (known != NULL)
		return known->data;
	data = (char *) find_record(&key, size) + MAXALIGN(sizeof(Record));
	known = hash_search(index, &key, HASH_ENTER, NULL);
	return known->data = data;
}

/* Search the shared list for a record, and add it if it is missing */
static Record *
find_record(const RecordKey *key, Size size)
{
	Record	   *record;

	(void) ra_area();
	LWLockAcquire(&shared->lock, LW_EXCLUSIVE);
	record = dsa_get_address(area, shared->records);
	while (record != NULL && memcmp(&record->key, key, sizeof(RecordKey)) != 0)
		record = dsa_get_address(area, record->next);
	if (record == NULL)
	{
		dsa_pointer created = dsa_allocate0(area, MAXALIGN(sizeof(Record)) + size);

		record = dsa_get_address(area, created);
		*record = (Record) {*key, shared->records};
		shared->records = created;
	}
	LWLockRelease(&shared->lock);
	return record;
}

List *
ra_area_records(RaRecordKind kind)
{
	List	   *found = NIL;
	dsa_pointer first;

	LWLockAcquire(&shared->lock, LW_SHARED);
	first = shared->records;
	LWLockRelease(&shared->lock);
	for (Record *record = dsa_get_address(ra_area(), first); record != NULL;
		 record = dsa_get_address(area, record->next))
	{
		if (record->key.dboid == MyDatabaseId && record->key.kind == kind)
			found = lappend(found, (char *) record + MAXALIGN(sizeof(Record)));
	}
	return found;
}

int32
ra_record_stream(const void *record)
{
	return header_of(record)->key.stream_id;
}

const char *
ra_record_name(const void *record)
{
	return header_of(record)->key.name;
}

void *
ra_vector_append(RaVector *vector, Size size)
{
	if (vector->n == vector->room)
	{
		int			room = Max(2 * vector->room, 8);
		dsa_pointer items = dsa_allocate(ra_area(), room * size);

		if (vector->room > 0)
		{
			memcpy(dsa_get_address(area, items), ra_vector_items(vector), vector->n * size);
			dsa_free(area, vector->items);
		}
		vector->items = items;
		vector->room = room;
	}
	return memset((char *) ra_vector_items(vector) + vector->n++ * size, 0, size);
}

void
ra_vector_truncate(RaVector *vector, int n)
{
	vector->n = n;
	if (n == 0 && vector->room > KEPT_ROOM)
	{
		dsa_free(ra_area(), vector->items);
		*vector = (RaVector) {0};
	}
}

dsa_pointer
ra_area_copy(const void *data, Size size)
{
	dsa_pointer copy = dsa_allocate(ra_area(), Max(size, 1));

	memcpy(dsa_get_address(area, copy), data, size);
	return copy;
}

/* While the process does not run, RaShare.wakes_at is the time of the latest attempt to start it */
bool
ra_process_wake(RaShare *share, const char *name, const char *function)
{
	Latch	   *latch = share->latch;
	uint64		started;
	TimestampTz now;
	BackgroundWorker worker;

	if (latch != NULL)
	{
		SetLatch(latch);
		return true;
	}
	if (RecoveryInProgress() || *(volatile int *) &ra_my_database()->holds > 0)
		return false;

	/* try only once in START_MS: if every waiting session started a process, background workers would run out */
	started = pg_atomic_read_u64(&share->wakes_at);
	now = GetCurrentTimestamp();
	if ((now >= (TimestampTz) started &&
		 !TimestampDifferenceExceeds((TimestampTz) started, now, START_MS)) ||
		!pg_atomic_compare_exchange_u64(&share->wakes_at, &started, now))
		return true;
	worker = ra_describe_process(name, function, MyDatabaseId);
	if (RegisterDynamicBackgroundWorker(&worker, NULL))
		return true;
	pg_atomic_write_u64(&share->wakes_at, 0);
	return false;
}

RaDatabase *
ra_process_attach(Oid dboid, Size offset, const char *name)
{
	RaDatabase *db;
	RaShare    *share;

	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	pqsignal(SIGTERM, die);
	BackgroundWorkerUnblockSignals();

	LWLockAcquire(ra_shared->lock, LW_EXCLUSIVE);
	db = ra_slot_find(dboid);
	share = db != NULL ? (RaShare *) ((char *) db + offset) : NULL;
	if (db != NULL && db->holds == 0 && share->pid == 0)
	{
		my_slot = db;
		my_share = share;
		share->pid = MyProcPid;
		share->latch = MyLatch;
		on_shmem_exit(leave_slot, (Datum) 0);
	}
	LWLockRelease(ra_shared->lock);
	if (my_slot == NULL)
		proc_exit(0);

	ra_process_connect(dboid, name);
	ra_process_skip_audit();
	return my_slot;
}

/* Exit callback: clear this process's RaShare in the database's slot, so that a new process can start */
static void
leave_slot(int code, Datum arg)
{
	LWLockAcquire(ra_shared->lock, LW_EXCLUSIVE);
	pg_atomic_write_u64(&my_share->wakes_at, 0);
	my_share->latch = NULL;
	my_share->pid = 0;
	LWLockRelease(ra_shared->lock);
	ConditionVariableBroadcast(&my_slot->worker_cv);
}

bool
ra_process_may_stay(RaDatabase *db)
{
	CHECK_FOR_INTERRUPTS();
	if (ConfigReloadPending)
	{
		ConfigReloadPending = false;
		ProcessConfigFile(PGC_SIGHUP);
	}
	return *(volatile int *) &db->holds == 0;
}
