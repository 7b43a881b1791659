/*
 * installation.c
 *	  Finds the extension's files relative to its library.
 *
 * From PostgreSQL 18 on, an extension can be installed outside the server's directories, as in an
 * image volume of CloudNativePG.  The library is then in DIRECTORY/lib, and the packs are below
 * DIRECTORY/share.
 */
#include "postgres.h"

#include <dlfcn.h>
#include <unistd.h>

#include "fmgr.h"
#include "miscadmin.h"
#include "utils/builtins.h"

#include "base/installation.h"

#define PACKS "risk_alert/packs/"

PG_FUNCTION_INFO_V1(ra_pack_directory);

char *
ra_library_directory(void)
{
	static const char in_library = 0;
	Dl_info		info;
	char	   *directory;

	if (dladdr(&in_library, &info) == 0)
		elog(ERROR, "could not find the file of the library");
	directory = pstrdup(info.dli_fname);
	canonicalize_path(directory);
	get_parent_directory(directory);
	return strcmp(directory, pkglib_path) == 0 ? pstrdup("$libdir") : directory;
}

/* risk_alert_internal._pack_directory() returns text */
Datum
ra_pack_directory(PG_FUNCTION_ARGS)
{
	char	   *library = ra_library_directory();
	char	   *beside = psprintf("%s/../share/" PACKS, library);
	char		share[MAXPGPATH];

	if (strcmp(library, "$libdir") != 0 && access(beside, F_OK) == 0)
		PG_RETURN_TEXT_P(cstring_to_text(beside));
	get_share_path(my_exec_path, share);
	PG_RETURN_TEXT_P(cstring_to_text(psprintf("%s/" PACKS, share)));
}
