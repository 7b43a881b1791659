/*
 * process.c
 *	  Code shared by the background processes that connect to a database.
 */
#include "postgres.h"

#ifdef __GLIBC__
#include <malloc.h>
#endif

#include "access/xact.h"
#include "catalog/pg_extension.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/lmgr.h"
#include "storage/proc.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "base/compat.h"
#include "base/extension.h"
#include "runtime/process.h"

const RaWorkerDuties *ra_worker_duties = NULL;

/*
 * Fixed settings.  They are applied after connecting, so they override ALTER DATABASE and ALTER
 * ROLE, and with PGC_S_OVERRIDE, so a configuration reload does not change them.
 * synchronous_commit is left to the administrator.
 */
static const struct
{
	const char *name;
	const char *value;
}			settings[] =
{
	/* identity */
	{"role", "none"},
	{"session_replication_role", "origin"},
	{"row_security", "on"},

	/* how names and values are read and written */
	{"search_path", "pg_catalog, pg_temp"},
	{"TimeZone", "UTC"},
	{"DateStyle", "ISO, MDY"},
	{"IntervalStyle", "postgres"},
	{"extra_float_digits", "1"},
	{"bytea_output", "hex"},
	{"lc_monetary", "C"},
	{"lc_numeric", "C"},
	{"lc_time", "C"},
	{"array_nulls", "on"},
	{"standard_conforming_strings", "on"},
	{"quote_all_identifiers", "off"},
	{"transform_null_equals", "off"},
	{"xmlbinary", "base64"},
	{"xmloption", "content"},

	/* what may end or refuse a transaction */
	{"default_transaction_isolation", "read committed"},
	{"default_transaction_read_only", "off"},
	{"default_transaction_deferrable", "off"},
	{"statement_timeout", "0"},
	{"lock_timeout", "0"},
	{"idle_in_transaction_session_timeout", "0"},
	{"idle_session_timeout", "0"},
	{RA_GUC_TRANSACTION_TIMEOUT, "0"},
	{"exit_on_error", "off"},

	/* planning: our queries are small */
	{"jit", "off"},
	{"max_parallel_workers_per_gather", "0"},
	{RA_GUC_DEBUG_PARALLEL, "off"},
	{"plan_cache_mode", "auto"},
};


void
ra_process_connect(Oid dboid, const char *application_name)
{
	int			i;

	BackgroundWorkerInitializeConnectionByOid(dboid, InvalidOid, 0);
	for (i = 0; i < (int) lengthof(settings); i++)
	{
		if (settings[i].name)
			SetConfigOption(settings[i].name, settings[i].value, PGC_SUSET, PGC_S_OVERRIDE);
	}
	SetConfigOption("application_name", application_name, PGC_SUSET, PGC_S_OVERRIDE);

	/* there is no client, so disable encoding conversion */
	SetConfigOption("client_encoding", GetDatabaseEncodingName(), PGC_SUSET, PGC_S_OVERRIDE);
}

void
ra_job_start(Datum database)
{
	pqsignal(SIGTERM, die);
	BackgroundWorkerUnblockSignals();
	ra_process_connect(DatumGetObjectId(database), MyBgworkerEntry->bgw_type);
}

void
ra_job_begin(void)
{
	char	   *version = NULL;
	Oid			extension;

	SetCurrentStatementStartTimestamp();
	StartTransactionCommand();
	extension = ra_extension_oid(&version);
	if (!OidIsValid(extension) || strcmp(version, RA_VERSION) != 0)
		proc_exit(0);
	LockDatabaseObject(ExtensionRelationId, extension, 0, AccessShareLock);
	PushActiveSnapshot(GetTransactionSnapshot());
}

void
ra_job_commit(void)
{
	PopActiveSnapshot();
	CommitTransactionCommand();
}

void
ra_process_skip_audit(void)
{
	const char *classes = GetConfigOption("pgaudit.log", true, false);

	if (classes != NULL && classes[0] != '\0')
		SetConfigOption("pgaudit.log", psprintf("%s, -read, -write, -function, -misc", classes),
						PGC_SUSET, PGC_S_OVERRIDE);
}

/* The PGPROC entries are read without a lock, so the result is an estimate */
int
ra_spare_processes(void)
{
	int			spare = max_worker_processes;

	for (uint32 i = 0; i < ProcGlobal->allProcCount; i++)
	{
		const PGPROC *proc = &ProcGlobal->allProcs[i];

		spare -= proc->procgloballist == &ProcGlobal->bgworkerFreeProcs &&
			proc->procLatch.owner_pid != 0 &&
			(proc->lockGroupLeader == NULL || proc->lockGroupLeader == proc);
	}
	return spare;
}

void
ra_keep_freed_memory(int bytes)
{
#ifdef __GLIBC__
	/* chunks above the mmap threshold are mapped separately and released as soon as freed */
	(void) mallopt(M_MMAP_THRESHOLD, bytes);
	(void) mallopt(M_TRIM_THRESHOLD, bytes);
#endif
}

BackgroundWorker
ra_describe_process(const char *name, const char *function, Oid dboid)
{
	BackgroundWorker worker = {
		.bgw_flags = BGWORKER_SHMEM_ACCESS | BGWORKER_BACKEND_DATABASE_CONNECTION,
		.bgw_start_time = BgWorkerStart_RecoveryFinished,
		.bgw_restart_time = BGW_NEVER_RESTART,
		.bgw_library_name = "risk_alert",
		.bgw_main_arg = ObjectIdGetDatum(dboid)
	};

	strlcpy(worker.bgw_name, name, BGW_MAXLEN);
	strlcpy(worker.bgw_type, name, BGW_MAXLEN);
	strlcpy(worker.bgw_function_name, function, BGW_MAXLEN);
	return worker;
}

bool
ra_start_once(const char *name, const char *function, BackgroundWorkerHandle **handle)
{
	BackgroundWorker worker = ra_describe_process(name, function, MyDatabaseId);
	MemoryContext caller;
	pid_t		pid;
	bool		started;

	if (*handle != NULL && GetBackgroundWorkerPid(*handle, &pid) != BGWH_STOPPED)
		return true;
	if (*handle != NULL)
		pfree(*handle);
	*handle = NULL;
	caller = MemoryContextSwitchTo(TopMemoryContext);
	started = RegisterDynamicBackgroundWorker(&worker, handle);
	MemoryContextSwitchTo(caller);
	return started;
}
