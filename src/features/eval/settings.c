/*
 * settings.c
 *	  Undoes a session's changes to the settings of extensions and applications.
 *
 * A rule can depend on any setting: pg_trgm's operator % reads pg_trgm.similarity_threshold.  We
 * cannot know the right value of such a setting, so rules see the one that all sessions of the
 * database share: that of ALTER DATABASE, else that of the configuration files, else the default.
 *
 * After SET, the server still has that value, for RESET.  A value from ALTER ROLE or from the
 * connection's options replaces it, so then it is looked up in the catalog and in the files, once
 * per session and reload.
 *
 * The triggers that an analyst's verdict fires get all settings of a role's new session in the same way.
 *
 * The server has no stable interface for listing changed settings, so this file has its own
 * conditions on the version.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/pg_db_role_setting.h"
#include "catalog/pg_type.h"
#include "commands/extension.h"
#include "miscadmin.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/guc_tables.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/timestamp.h"

#include "base/compat.h"
#include "base/extension.h"
#include "features/eval/identity.h"
#include "features/eval/settings.h"

/* What the catalog or the configuration files say about a setting */
typedef struct Configured
{
	char	   *name;
	char	   *value;			/* the configured value; NULL if there is none */
} Configured;

/* Settings of the server that affect expressions, and have no fixed value in identity.c */
static const char *const server_settings[] = {
	"array_nulls", "default_text_search_config", "timezone_abbreviations", "xmlbinary", "xmloption"
};

/* Settings that ra_settings_of_login() keeps: how the client is addressed, and how long it waits */
static const char *const connection_settings[] = {
	"application_name", "client_encoding", "client_min_messages", "exit_on_error", "lock_timeout",
	"statement_timeout", "transaction_timeout"
};

/* The server's command line, as a list of Configured */
static List *command_line = NIL;

static void set_for_login(const char *name, const char *value);
static struct config_generic **all_settings(int *n);
static List *find_changed(void);
static inline List *add_if_changed(List *changed, struct config_generic *setting);
static bool load_library_of(const List *changed);
static void load_library(void *name);
static const char *shared_value(const struct config_generic *setting);
static List *catalog_values(Oid database, Oid role);
static List *server_values(void);
static List *add_value(List *values, const char *name, const char *value);
static char *last_value(const List *values, const char *name);
static const char *default_value(const struct config_generic *setting);


void
ra_settings_restore(int *nestlevel, bool placeholders)
{
	List	   *changed = find_changed();
	ListCell   *lc;

	/* loading a library turns its placeholders into real settings, so list them again */
	while (load_library_of(changed))
		changed = find_changed();

	foreach(lc, changed)
	{
		const struct config_generic *setting = lfirst(lc);
		const char *value;

		if (!placeholders && (setting->flags & GUC_CUSTOM_PLACEHOLDER))
			continue;
		value = setting->reset_source >= PGC_S_USER ? shared_value(setting) : NULL;

		/* skip a setting that already has the wanted value, as is usual for those that the worker itself has set */
		if (value != NULL && (setting->vartype == PGC_BOOL || setting->vartype == PGC_ENUM) &&
			strcmp(value, GetConfigOption(setting->name, false, false)) == 0)
			continue;
		if (*nestlevel < 0)
			*nestlevel = NewGUCNestLevel();
		(void) set_config_option(setting->name, value, PGC_USERSET, PGC_S_SESSION, GUC_ACTION_SAVE,
								 true, DEBUG1, false);
	}
	list_free(changed);
}

void
ra_settings_of_login(Oid role)
{
	int			n;
	struct config_generic **all = all_settings(&n);
	List	   *server = server_values();
	List	   *values = NIL;
	ListCell   *lc;

	for (int i = 0; i < n; i++)
	{
		const char *value;

		if (all[i]->source < PGC_S_GLOBAL || all[i]->context < PGC_SUSET)
			continue;
		if (all[i]->reset_source < PGC_S_GLOBAL)
			set_for_login(all[i]->name, NULL);
		else
		{
			/* the default comes first, since the file's value may be invalid or partial */
			set_for_login(all[i]->name, default_value(all[i]));
			if ((value = last_value(server, all[i]->name)) != NULL)
				set_for_login(all[i]->name, value);
		}
	}
	values = list_concat(values, catalog_values(InvalidOid, InvalidOid));
	values = list_concat(values, catalog_values(MyDatabaseId, InvalidOid));
	values = list_concat(values, catalog_values(InvalidOid, role));
	values = list_concat(values, catalog_values(MyDatabaseId, role));
	foreach(lc, values)
		set_for_login(((Configured *) lfirst(lc))->name, ((Configured *) lfirst(lc))->value);
}

/* Change a setting, or reset it if the value is NULL.  As at a login, a bad value is no error. */
static void
set_for_login(const char *name, const char *value)
{
	for (int i = 0; i < lengthof(connection_settings); i++)
	{
		if (pg_strcasecmp(name, connection_settings[i]) == 0)
			return;
	}
	if (!(GetConfigOptionFlags(name, true) & GUC_NO_RESET_ALL))
		(void) set_config_option(name, value, PGC_SUSET, PGC_S_SESSION, GUC_ACTION_SAVE, true,
								 DEBUG1, false);
}

const char *
ra_outer_search_path(void)
{
	int			n;
	struct config_generic **setting = all_settings(&n);
	const char *path = namespace_search_path;

	while (strcmp((*setting)->name, "search_path") != 0)
		setting++;
	for (const GucStack *saved = (*setting)->stack; saved != NULL; saved = saved->prev)
		path = saved->state == GUC_SAVE ? saved->prior.val.stringval : path;
	return path;
}

void
ra_settings_init(void)
{
	int			n;
	struct config_generic **all = all_settings(&n);
	MemoryContext caller = MemoryContextSwitchTo(TopMemoryContext);

	for (int i = 0; i < n; i++)
	{
		if (all[i]->source == PGC_S_ARGV && all[i]->context >= PGC_SUSET)
			command_line = add_value(command_line, all[i]->name,
									 GetConfigOption(all[i]->name, false, false));
	}
	MemoryContextSwitchTo(caller);
}

/* Return all settings, including placeholders */
static struct config_generic **
all_settings(int *n)
{
#if PG_VERSION_NUM >= 160000
	return get_guc_variables(n);
#else
	*n = GetNumConfigOptions();
	return get_guc_variables();
#endif
}

#if PG_VERSION_NUM >= 160000

/*
 * Find the head of the server's list of settings that differ from their defaults.  It is the only
 * node of that circular list that belongs to no setting.
 */
static dlist_node *
find_list_head(void)
{
	int			n;
	struct config_generic **all = get_guc_variables(&n);
	dlist_node *node = &find_option("data_directory", false, false, ERROR)->nondef_link;

	for (int i = 0; i < n;)
	{
		if (node != &all[i++]->nondef_link)
			continue;
		node = node->prev;
		i = 0;
	}
	pfree(all);
	return node;
}

/* List the settings to restore.  get_guc_variables() sorts them, which is too slow for each row. */
static List *
find_changed(void)
{
	static dlist_node *head = NULL;
	List	   *changed = NIL;

	if (head == NULL)
		head = find_list_head();
	for (dlist_node *node = head->next; node != head; node = node->next)
		changed = add_if_changed(changed,
								 dlist_container(struct config_generic, nondef_link, node));
	return changed;
}

#else

/* List the settings to restore */
static List *
find_changed(void)
{
	struct config_generic **all = get_guc_variables();
	int			n = GetNumConfigOptions();
	List	   *changed = NIL;

	for (int i = 0; i < n; i++)
		changed = add_if_changed(changed, all[i]);
	return changed;
}

#endif

/* Add a setting to the list if this file handles its kind, and the role, client or session has set it */
static inline List *
add_if_changed(List *changed, struct config_generic *setting)
{
	if (setting->source < PGC_S_USER || setting->context != PGC_USERSET)
		return changed;
	if (setting->group == CUSTOM_OPTIONS)
		return pg_strncasecmp(setting->name, RA_EXTENSION ".", strlen(RA_EXTENSION ".")) == 0 ?
			changed : lappend(changed, setting);
	for (int i = 0; i < lengthof(server_settings); i++)
	{
		if (strcmp(setting->name, server_settings[i]) == 0)
			return lappend(changed, setting);
	}
	return changed;
}

/*
 * If one of the settings is a placeholder for an installed extension, load its library and return
 * true.  Otherwise a rule would load it later, and the library would adopt the session's value.
 * Each prefix is tried once per session.
 */
static bool
load_library_of(const List *changed)
{
	static List *tried = NIL;
	ListCell   *lc;

	foreach(lc, changed)
	{
		const struct config_generic *setting = lfirst(lc);
		size_t		len = strcspn(setting->name, ".");
		bool		known = false;
		MemoryContext caller;
		char	   *prefix;

		if (!(setting->flags & GUC_CUSTOM_PLACEHOLDER) || IsInParallelMode())
			continue;
		for (int i = 0; i < list_length(tried) && !known; i++)
			known = strlen(list_nth(tried, i)) == len &&
				pg_strncasecmp(list_nth(tried, i), setting->name, len) == 0;
		if (known)
			continue;

		caller = MemoryContextSwitchTo(TopMemoryContext);
		prefix = pnstrdup(setting->name, len);
		tried = lappend(tried, prefix);
		MemoryContextSwitchTo(caller);
		for (char *c = prefix; *c != '\0'; c++)
			*c = pg_ascii_tolower(*c);
		if (OidIsValid(get_extension_oid(prefix, true)))
		{
			/* not every extension has a library of its name */
			(void) ra_attempt(GetUserId(), load_library, prefix);
			return true;
		}
	}
	return false;
}

static void
load_library(void *name)
{
	load_file(psprintf("$libdir/%s", (char *) name), false);
}

/* Return the value that the setting has in a session whose role and client leave it alone */
static const char *
shared_value(const struct config_generic *setting)
{
	static MemoryContext cxt = NULL;
	static List *cache = NIL;
	static TimestampTz cached_at = 0;
	MemoryContext caller;
	Configured *entry;
	char	   *value;
	ListCell   *lc;

	if (cxt == NULL)
		cxt = AllocSetContextCreate(TopMemoryContext, "risk_alert settings", ALLOCSET_SMALL_SIZES);
	if (cached_at != PgReloadTime)
	{
		MemoryContextReset(cxt);
		cache = NIL;
		cached_at = PgReloadTime;
	}
	foreach(lc, cache)
	{
		entry = lfirst(lc);
		if (strcmp(entry->name, setting->name) == 0)
			return entry->value != NULL ? entry->value : default_value(setting);
	}

	value = last_value(catalog_values(MyDatabaseId, InvalidOid), setting->name);
	if (value == NULL)
		value = last_value(catalog_values(InvalidOid, InvalidOid), setting->name);
	if (value == NULL)
		value = last_value(server_values(), setting->name);

	caller = MemoryContextSwitchTo(cxt);
	entry = palloc(sizeof(Configured));
	entry->name = pstrdup(setting->name);
	entry->value = value != NULL ? pstrdup(value) : NULL;
	cache = lappend(cache, entry);
	MemoryContextSwitchTo(caller);
	return value != NULL ? value : default_value(setting);
}

/* List what ALTER DATABASE or ALTER ROLE has set for just this pair; InvalidOid stands for all */
static List *
catalog_values(Oid database, Oid role)
{
	Relation	rel = table_open(DbRoleSettingRelationId, AccessShareLock);
	SysScanDesc scan = systable_beginscan(rel, InvalidOid, false, NULL, 0, NULL);
	List	   *values = NIL;
	HeapTuple	tuple;

	while ((tuple = systable_getnext(scan)) != NULL)
	{
		Form_pg_db_role_setting row = (Form_pg_db_role_setting) GETSTRUCT(tuple);
		bool		isnull;
		Datum		array = heap_getattr(tuple, Anum_pg_db_role_setting_setconfig,
										 RelationGetDescr(rel), &isnull);
		Datum	   *items;
		int			n;

		if (row->setdatabase != database || row->setrole != role || isnull)
			continue;
		deconstruct_array(DatumGetArrayTypeP(array), TEXTOID, -1, false, TYPALIGN_INT, &items, NULL,
						  &n);
		for (int i = 0; i < n; i++)
		{
			char	   *item = TextDatumGetCString(items[i]);
			char	   *equals = strchr(item, '=');

			if (equals != NULL)
				values = add_value(values, pnstrdup(item, equals - item), equals + 1);
		}
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return values;
}

/* List the values of the configuration files and the command line, in ascending precedence */
static List *
server_values(void)
{
	ConfigVariable *first = NULL;
	ConfigVariable *last = NULL;
	List	   *values = NIL;

	(void) ParseConfigFile(ConfigFileName, false, NULL, 0, 0, DEBUG1, &first, &last);
	(void) ParseConfigFile(PG_AUTOCONF_FILENAME, false, NULL, 0, 0, DEBUG1, &first, &last);
	for (const ConfigVariable *item = first; item != NULL; item = item->next)
	{
		if (item->name != NULL)
			values = add_value(values, item->name, item->value);
	}
	return list_concat(values, command_line);
}

static List *
add_value(List *values, const char *name, const char *value)
{
	Configured *entry = palloc(sizeof(Configured));

	*entry = (Configured) {pstrdup(name), pstrdup(value)};
	return lappend(values, entry);
}

/* Return a setting's last value in a list of Configured, or NULL */
static char *
last_value(const List *values, const char *name)
{
	for (int i = list_length(values) - 1; i >= 0; i--)
	{
		const Configured *entry = list_nth(values, i);

		if (pg_strcasecmp(entry->name, name) == 0)
			return entry->value;
	}
	return NULL;
}

/* Return a setting's built-in default as text.  A string cannot be set to NULL, so NULL becomes empty. */
static const char *
default_value(const struct config_generic *setting)
{
	switch (setting->vartype)
	{
		case PGC_BOOL:
			return ra_boot_value(setting, bool) ? "on" : "off";
		case PGC_INT:
			return psprintf("%d", ra_boot_value(setting, int));
		case PGC_REAL:
			return psprintf("%.17g", ra_boot_value(setting, real));
		case PGC_ENUM:
			return config_enum_lookup_by_value((void *) setting, ra_boot_value(setting, enum));
		case PGC_STRING:
			if (ra_boot_value(setting, string) != NULL)
				return ra_boot_value(setting, string);
			break;
	}
	return strcmp(setting->name, "timezone_abbreviations") == 0 ? "Default" : "";
}
