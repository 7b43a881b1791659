/*
 * config.c
 *	  The sections and settings of the sender's file; deliver.conf.example describes them.
 *
 * Reading goes on after a mistake, so that one run reports all of them.
 */
#include <stdlib.h>
#include <string.h>

#include "config.h"
#include "ini.h"
#include "utf8.h"
#include "values.h"

/* Sets of kinds of sections */
#define DATABASE	(1U << DL_DATABASE)
#define WEBHOOK		(1U << DL_WEBHOOK)
#define SLACK		(1U << DL_SLACK)
#define EMAIL		(1U << DL_EMAIL)
#define GROUPED		(SLACK | EMAIL)
#define DESTINATION (WEBHOOK | SLACK | EMAIL)

typedef struct Setting
{
	const char *key;
	size_t		offset;			/* of its member in DlSection */
	DlParser   *parse;
	unsigned	allowed;		/* the sections that may have it */
	unsigned	required;		/* those that must */
} Setting;

#define SETTING(member, parse, allowed, required) {#member, offsetof(DlSection, member), parse, allowed, required}

static const Setting settings[] = {
	SETTING(all_nodes, dl_parse_bool, DATABASE, 0),
	SETTING(allow_unencrypted, dl_parse_bool, DESTINATION, 0),
	SETTING(authorization, dl_parse_text, WEBHOOK, 0),
	SETTING(ca_file, dl_parse_file, DESTINATION, 0),
	SETTING(concurrency, dl_parse_concurrency, WEBHOOK, 0),
	SETTING(connection, dl_parse_connection, DATABASE, DATABASE),
	SETTING(console_url, dl_parse_console_url, DATABASE, 0),
	SETTING(customer_values, dl_parse_bool, DESTINATION, 0),
	SETTING(databases, dl_parse_names, DESTINATION, 0),
	SETTING(events, dl_parse_events, DESTINATION, 0),
	SETTING(former_name, dl_parse_name, DESTINATION, 0),
	SETTING(from, dl_parse_address, EMAIL, EMAIL),
	SETTING(group_interval, dl_parse_delay, GROUPED, 0),
	SETTING(group_wait, dl_parse_delay, GROUPED, 0),
	SETTING(old_secret, dl_parse_secret, WEBHOOK, 0),
	SETTING(password, dl_parse_text, EMAIL, 0),
	SETTING(retry_for, dl_parse_period, DESTINATION, 0),
	SETTING(retry_wait, dl_parse_period, DESTINATION, 0),
	SETTING(rules, dl_parse_names, DESTINATION, 0),
	SETTING(secret, dl_parse_secret, WEBHOOK, WEBHOOK),
	SETTING(severities, dl_parse_severities, DESTINATION, 0),
	SETTING(streams, dl_parse_names, DESTINATION, 0),
	SETTING(timeout, dl_parse_timeout, DESTINATION, 0),
	SETTING(to, dl_parse_addresses, EMAIL, EMAIL),
	SETTING(urgent, dl_parse_urgent, DESTINATION, 0),
	SETTING(url, dl_parse_text, DESTINATION, DESTINATION),
	SETTING(user, dl_parse_text, EMAIL, 0),
};

static const char *const kind_names[] = {"database", "webhook", "slack", "email"};

typedef struct Reader
{
	DlIni		ini;
	DlConfig   *config;
	bool		saw_header;
	DlSection  *section;		/* NULL before the first header, and after one of an unknown kind */
	int			given[lengthof(settings)];	/* the line of each of its settings, or 0 */
} Reader;

static void begin_section(Reader *reader, const DlIniLine *header);
static void read_setting(Reader *reader, const DlIniLine *line);
static const char *check_value(const DlIniLine *line);
static void report_unknown(Reader *reader, const char *key);
static void end_section(Reader *reader);
static void check_references(Reader *reader);
static int	find_setting(const char *key);
static void free_sections(DlSection *section);

/* Reads the file.  Returns false after logging its mistakes.  Either way the caller calls dl_config_free(). */
bool
dl_config_read(DlConfig *config, const char *path)
{
	Reader		reader = {.config = config};
	DlIniLine	line;

	*config = (DlConfig) {0};
	if (!dl_ini_open(&reader.ini, path))
		return false;
	while (dl_ini_next(&reader.ini, &line))
	{
		if (line.is_section)
		{
			end_section(&reader);
			begin_section(&reader, &line);
		}
		else if (reader.section != NULL)
			read_setting(&reader, &line);
		else if (!reader.saw_header)
			dl_ini_mistake(&reader.ini, reader.ini.line, "a setting must follow a header, such as [database]");
	}
	end_section(&reader);
	check_references(&reader);

	/* Several sections may be the nodes of one cluster, each of which would then be served several times. */
	if (config->databases != NULL && config->databases->next == NULL && !config->databases->has_all_nodes)
		config->databases->all_nodes = true;
	dl_ini_close(&reader.ini);
	return reader.ini.mistakes == 0;
}

void
dl_config_free(DlConfig *config)
{
	free_sections(config->databases);
	free_sections(config->destinations);
}

const DlSection *
dl_find_section(const DlSection *sections, const char *name)
{
	while (sections != NULL && strcmp(sections->name, name) != 0)
		sections = sections->next;
	return sections;
}

/* Whether a destination gets the alerts of a database. */
bool
dl_serves(const DlSection *destination, const DlSection *database)
{
	for (int i = 0; i < destination->databases.count; i++)
		if (strcmp(destination->databases.items[i], database->name) == 0)
			return true;
	return destination->databases.items == NULL;
}

const char *
dl_kind_name(DlKind kind)
{
	return kind_names[kind];
}

/* Appends a section with the default settings to the configuration. */
static void
begin_section(Reader *reader, const DlIniLine *header)
{
	DlIni	   *ini = &reader->ini;
	const char *kind_name = strcmp(header->key, "e_mail") == 0 ? "email" : header->key;
	size_t		kind = 0;
	DlSection **list;
	DlSection  *section;
	const DlSection *earlier;
	const char *problem = NULL;

	reader->saw_header = true;
	reader->section = NULL;
	while (kind < lengthof(kind_names) && strcmp(kind_name, kind_names[kind]) != 0)
		kind++;
	if (kind == lengthof(kind_names))
	{
		dl_ini_mistake(ini, ini->line, "a section must be [database], [webhook NAME], [slack NAME] or [email NAME]");
		return;
	}

	section = text_allocated(malloc(sizeof(DlSection)));
	*section = (DlSection) {
		.kind = (DlKind) kind, .line = ini->line, .timeout = 15, .retry_wait = 5,
		.concurrency = kind == DL_EMAIL ? 1 : 8,	/* libcurl blocks while it waits for a confirmation */
		.group_wait = kind == DL_WEBHOOK ? 0 : 30, .group_interval = kind == DL_WEBHOOK ? 0 : 300
	};
	if (kind == DL_DATABASE && *header->value == '\0')
		section->name = text_copy("main");
	else
		problem = dl_parse_name(header->value, &section->name);

	list = kind == DL_DATABASE ? &reader->config->databases : &reader->config->destinations;
	if (problem != NULL)
	{
		dl_ini_mistake(ini, ini->line, "NAME in [%s NAME] %s", kind_name, problem);
		section->name = text_copy("NAME");
	}
	else if ((earlier = dl_find_section(*list, section->name)) != NULL)
		dl_ini_mistake(ini, ini->line, "the name \"%s\" is already used in line %d", section->name, earlier->line);

	while (*list != NULL)
		list = &(*list)->next;
	*list = reader->section = section;
	memset(reader->given, 0, sizeof(reader->given));
}

static void
read_setting(Reader *reader, const DlIniLine *line)
{
	DlIni	   *ini = &reader->ini;
	int			i = find_setting(line->key);
	const char *problem;

	if (i < 0)
		report_unknown(reader, line->key);
	else if ((settings[i].allowed & (1U << reader->section->kind)) == 0)
		dl_ini_mistake(ini, ini->line, "%s does not belong in a section [%s]",
					   line->key, dl_kind_name(reader->section->kind));
	else if (reader->given[i] != 0)
		dl_ini_mistake(ini, ini->line, "%s is already set in line %d", line->key, reader->given[i]);
	else
	{
		reader->given[i] = ini->line;
		problem = check_value(line);
		if (problem == NULL)
			problem = settings[i].parse(line->value, (char *) reader->section + settings[i].offset);
		if (problem != NULL)
			dl_ini_mistake(ini, ini->line, "%s %s", line->key, problem);
	}
}

/* Checks what holds for the values of all settings.  Returns what is wrong, or NULL. */
static const char *
check_value(const DlIniLine *line)
{
	const char *value = line->value;
	bool		is_quoted = *value == '"' || *value == '\'';
	bool		may_have_hash = strcmp(line->key, "password") == 0 || strcmp(line->key, "authorization") == 0;

	if (may_have_hash && line->has_comment && !is_quoted)
		return "is followed by \"#\", which may be a comment or part of it; put the value in quotes";
	if (*value == '\0' || strcmp(value, "\"\"") == 0 || strcmp(value, "''") == 0)
		return "has no value; give it one, or remove the line";
	if (!utf8_is_valid(value))
		return "is not in UTF-8; save the file as UTF-8";
	if (is_quoted && strchr(value + 1, *value) == NULL)
		return "has a quote that is not closed";

	/* U+2018 to U+201F */
	if (strncmp(value, "\xE2\x80", 2) == 0 && ((unsigned char) value[2] & 0xF8) == 0x98)
		return "has typographic quotes; use straight ones, or none";
	return NULL;
}

/* Names the setting only if it looks like one.  A secret on a line of its own ends with "=" too. */
static void
report_unknown(Reader *reader, const char *key)
{
	Text		known = {0};
	const char *separator = "";
	bool		is_word = strlen(key) <= 20 && key[strspn(key, "abcdefghijklmnopqrstuvwxyz_")] == '\0';

	for (size_t i = 0; i < lengthof(settings); i++)
	{
		if ((settings[i].allowed & (1U << reader->section->kind)) == 0)
			continue;
		text_appendf(&known, "%s%s", separator, settings[i].key);
		separator = ", ";
	}
	dl_ini_mistake(&reader->ini, reader->ini.line, "unknown setting%s%s; a section [%s] can have %s",
				   is_word ? " " : "", is_word ? key : "", dl_kind_name(reader->section->kind), known.data);
	text_free(&known);
}

/* Checks what depends on several settings of the section, and adds the defaults of lists. */
static void
end_section(Reader *reader)
{
	DlSection  *section = reader->section;
	int			user_line = reader->given[find_setting("user")];
	int			password_line = reader->given[find_setting("password")];
	const char *problem;

	if (section == NULL)
		return;
	section->has_all_nodes = reader->given[find_setting("all_nodes")] != 0;
	for (size_t i = 0; i < lengthof(settings); i++)
		if ((settings[i].required & (1U << section->kind)) != 0 && reader->given[i] == 0)
			dl_ini_mistake(&reader->ini, section->line, "[%s %s] lacks the setting %s",
						   dl_kind_name(section->kind), section->name, settings[i].key);

	if (section->url != NULL && (problem = dl_check_url(section)) != NULL)
		dl_ini_mistake(&reader->ini, reader->given[find_setting("url")], "url %s", problem);
	if ((user_line == 0) != (password_line == 0))
		dl_ini_mistake(&reader->ini, user_line + password_line, "user and password must be set together");

	if (section->events.items == NULL && ((1U << section->kind) & GROUPED) != 0)
	{
		dl_list_add(&section->events, "raised");
		dl_list_add(&section->events, "escalated");
		dl_list_add(&section->events, "reopened");
	}
}

/* Checks what sections say about each other. */
static void
check_references(Reader *reader)
{
	const DlConfig *config = reader->config;

	if (config->databases == NULL)
		dl_ini_mistake(&reader->ini, 0, "there is no section [database]");
	if (config->destinations == NULL)
		dl_ini_mistake(&reader->ini, 0, "there is no section [webhook NAME], [slack NAME] or [email NAME]");

	for (const DlSection *d = config->destinations; d != NULL; d = d->next)
	{
		for (int i = 0; i < d->databases.count; i++)
			if (dl_find_section(config->databases, d->databases.items[i]) == NULL)
				dl_ini_mistake(&reader->ini, d->line,
							   "item %d of databases in [%s %s] names no section [database NAME]",
							   i + 1, dl_kind_name(d->kind), d->name);
		if (d->former_name != NULL && dl_find_section(config->destinations, d->former_name) != NULL)
			dl_ini_mistake(&reader->ini, d->line, "former_name of [%s %s] is still the name of a destination",
						   dl_kind_name(d->kind), d->name);
	}
}

/* Returns the setting's index in the table, or -1. */
static int
find_setting(const char *key)
{
	for (size_t i = 0; i < lengthof(settings); i++)
		if (strcmp(settings[i].key, key) == 0)
			return (int) i;
	return -1;
}

static void
free_sections(DlSection *section)
{
	while (section != NULL)
	{
		DlSection  *s = section;
		char	   *strings[] = {s->name, s->connection, s->console_url, s->url, s->ca_file, s->authorization,
		s->user, s->password, s->from, s->former_name};
		DlList	   *lists[] = {&s->to, &s->databases, &s->streams, &s->rules, &s->severities, &s->events, &s->urgent};

		for (size_t i = 0; i < lengthof(strings); i++)
			free(strings[i]);
		for (size_t i = 0; i < lengthof(lists); i++)
			dl_list_free(lists[i]);
		section = s->next;
		free(s);
	}
}
