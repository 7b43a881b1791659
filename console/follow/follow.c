/*
 * follow.c
 *	  The command "risk-alert-console follow", which subscribes to tables of a database that lacks
 *	  the extension, and watches them.
 *
 * doc/managed.md is its manual.  It sets things up and ends; PostgreSQL's replication does the rest.
 *
 * 1. Check both servers (source.c, target.c).  Nothing is changed if there is an obstacle.
 *	  Then wait for the renames that the feed has yet to reach (migrations.c).
 * 2. Note the source's time.  Copied rows from then on are events (src/capture/bypass/replicated.c).
 * 3. Create the tables and streams, in one transaction.
 * 4. Publish and copy the referenced tables, and then the streams, whose events look them up.
 * 5. Wait until the feed has caught up, which shows that it works, and copy rows that differ.
 */
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../commands.h"
#include "follow.h"
#include "text.h"

#define EXIT_MISTAKE	2

static const char usage[] =
"Replicates tables of a database without risk_alert to a risk server, and watches them there.\n"
"\n"
"Usage: risk-alert-console follow --source CONNINFO --database CONNINFO\n"
"           --table TABLE [--event-time COLUMN] ... [OPTION]...\n"
"       risk-alert-console follow --source CONNINFO [--database CONNINFO] --drop\n"
"\n"
"  --source CONNINFO    the database with the tables; the risk server connects with it too\n"
"  --database CONNINFO  the risk server's database, as a superuser\n"
"  --table TABLE        a table to follow; may be repeated\n"
"  --name NAME          of the publication, slot and subscription (default risk_alert)\n"
"  --prepare            only create the tables and streams, so that rules can be added first\n"
"  --dry-run            print the statements, and change nothing\n"
"  --drop               drop the subscription, the slot and the publication; keep the tables\n"
"  --help               show this text\n"
"\n"
"After a --table, for that table:\n"
"  --event-time COLUMN  make it a stream; without this, it is only there to be referenced\n"
"  --key COLUMNS        the part of its primary key that identifies a row (default all of it)\n"
"  --reserve TIME       add a screen for decide(), whose rows wait this long for their payment\n"
"  --write-back COLUMN  write verdicts to this column at the source; holds until you pass another or ''\n"
"  --without COLUMNS    do not replicate these; holds for later runs, until you pass others or ''\n";

Follow		follow = {.name = "risk_alert"};

static const char *source_conninfo;
static const char *target_conninfo;
static bool drop;
static bool prepare;

static int	read_options(int argc, char **argv);
static void create_tables(void);
static void start_feed(bool new_streams);

int
follow_main(int argc, char **argv)
{
	int			status = read_options(argc, argv);

	if (status >= 0)
	{
		fputs(usage, status == EXIT_SUCCESS ? stdout : stderr);
		return status;
	}
	setvbuf(stdout, NULL, _IOLBF, 0);
	follow.source = fo_connect(source_conninfo, "the source");
	if (target_conninfo != NULL)
	{
		follow.target = fo_connect(target_conninfo, "the risk server");
		fo_check_target();
	}
	if (!fo_check_publication(drop))
		return EXIT_FAILURE;
	if (drop)
	{
		if (follow.target != NULL)
			fo_unsubscribe();
		fo_drop_at_source();
		return EXIT_SUCCESS;
	}

	fo_check_source(source_conninfo);
	for (int i = 0; i < follow.ntables; i++)
		fo_check_table(&follow.tables[i]);
	if (follow.obstacles > 0)
		return EXIT_FAILURE;

	fo_await_renames(source_conninfo);
	create_tables();
	if (follow.obstacles > 0)
		return EXIT_FAILURE;
	if (!prepare)
	{
		fo_mend_publication();
		start_feed(false);
		start_feed(true);
		fo_await_changes();
		fo_check_feed();
		for (int i = 0; i < follow.ntables; i++)
			fo_repair_rows(&follow.tables[i]);
	}
	for (int i = 0; i < follow.ntables && !follow.dry_run; i++)
		printf("%s %s\n", prepare ? "prepared" : "following", follow.tables[i].given);
	return EXIT_SUCCESS;
}

/* Read the command line.  Returns the exit status if the program is to end with its usage, or -1. */
static int
read_options(int argc, char **argv)
{
	static const struct option options[] = {
		{"database", required_argument, NULL, 'd'},
		{"drop", no_argument, NULL, 'D'},
		{"dry-run", no_argument, NULL, 'N'},
		{"event-time", required_argument, NULL, 'e'},
		{"help", no_argument, NULL, 'h'},
		{"key", required_argument, NULL, 'k'},
		{"name", required_argument, NULL, 'n'},
		{"prepare", no_argument, NULL, 'P'},
		{"reserve", required_argument, NULL, 'r'},
		{"source", required_argument, NULL, 's'},
		{"table", required_argument, NULL, 't'},
		{"without", required_argument, NULL, 'w'},
		{"write-back", required_argument, NULL, 'b'},
		{NULL, 0, NULL, 0}
	};
	FoTable    *table = NULL;
	size_t		length;
	int			option;

	follow.tables = text_allocated(calloc(argc, sizeof(FoTable)));
	while ((option = getopt_long(argc, argv, "h", options, NULL)) != -1)
	{
		if (option == 'h' || option == '?' || (strchr("bekrw", option) && table == NULL))
			return option == 'h' ? EXIT_SUCCESS : EXIT_MISTAKE;
		if (option == 't')
			(table = &follow.tables[follow.ntables++])->given = optarg;
		else if (table != NULL && strchr("bw", option))
			*(option == 'b' ? &table->write_back : &table->without) = optarg;
		else if (table != NULL && strchr("ekr", option))
			*(option == 'e' ? &table->event_time : option == 'k' ? &table->key : &table->reserve) = optarg;
		else if (strchr("sdn", option))
			*(option == 's' ? &source_conninfo : option == 'd' ? &target_conninfo : &follow.name) = optarg;
		else
			*(option == 'D' ? &drop : option == 'P' ? &prepare : &follow.dry_run) = true;
	}
	for (int i = 0; i < follow.ntables; i++)
	{
		if ((follow.tables[i].reserve != NULL || follow.tables[i].write_back != NULL) &&
			follow.tables[i].event_time == NULL)
			return EXIT_MISTAKE;
	}

	/* what a slot's name may be; so the name needs no escaping */
	length = strspn(follow.name, "abcdefghijklmnopqrstuvwxyz0123456789_");
	if (optind < argc || source_conninfo == NULL || length == 0 || length > 63 || follow.name[length] != '\0' ||
		(!drop && (target_conninfo == NULL || table == NULL)))
		return EXIT_MISTAKE;
	return -1;
}

/* Create or extend the tables on the risk server, unless there is an obstacle */
static void
create_tables(void)
{
	for (int i = 0; i < follow.ntables; i++)
	{
		fo_find_table(&follow.tables[i]);

		/* the source's writes must not wait until an obstacle here is removed */
		if (follow.tables[i].blocked)
			fo_publish(&follow.tables[i]);
	}
	if (follow.obstacles > 0)
		return;
	fo_find_boundaries();
	fo_change(follow.target, "BEGIN");
	fo_change(follow.target, "CREATE EXTENSION IF NOT EXISTS risk_alert");
	for (int i = 0; i < follow.ntables; i++)
		fo_create_table(&follow.tables[i]);
	if (follow.obstacles > 0)
		return;
	fo_change(follow.target, "COMMIT");

	/* only now, since the remedy needs the new key's columns */
	for (int i = 0; i < follow.ntables; i++)
		fo_check_key(&follow.tables[i]);
}

/*
 * Publish either the new streams or all other tables, and wait until they are copied.  Subscribed
 * streams come first, since a refresh would drop one that has left the publication.
 */
static void
start_feed(bool new_streams)
{
	bool		any = false;

	for (int i = 0; i < follow.ntables; i++)
	{
		if ((follow.tables[i].event_time != NULL && !follow.tables[i].subscribed) != new_streams)
			continue;
		fo_publish(&follow.tables[i]);
		any = true;
	}
	if (!any)
		return;
	fo_subscribe(source_conninfo);
	fo_await_copy();
}
