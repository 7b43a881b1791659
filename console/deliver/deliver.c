/*
 * deliver.c
 *	  The command "risk-alert-console deliver", which sends alerts to webhooks, Slack and e-mail.
 *
 * doc/delivery.md is its manual.  The files of this folder:
 *
 *	 ini.c, values.c, config.c	the operator's file
 *	 sender.c					a thread for each database, node and destination
 *	 outbox.c					its SQL calls, which sql/install/delivery/delivery.sql defines
 *	 message.c, transfer.c		formats and signatures; HTTP and SMTP
 *	 smtp.c						the replies of a mail server
 */
#include <getopt.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "../commands.h"
#include "log.h"
#include "outbox.h"
#include "sender.h"
#include "text.h"

/* The command line or the file is wrong, so starting again does not help. */
#define EXIT_MISTAKE	2

static const char usage[] =
"Sends the alerts of risk_alert to webhooks, Slack and e-mail.\n"
"\n"
"Usage: risk-alert-console deliver --config FILE [--check | --test DESTINATION]\n"
"\n"
"  --config FILE       the databases and destinations; see deliver.conf.example\n"
"  --check             check the file and the databases, change nothing, and exit\n"
"  --test DESTINATION  send a test message to one destination, and exit\n"
"  --help              show this text\n";

static int	check_databases(const DlConfig *config);
static bool check_outbox(const DlSection *database, const DlSection *destination, const DlNode *node);
static int	send_test(const DlConfig *config, const char *name);

int
deliver_main(int argc, char **argv)
{
	static const struct option options[] = {
		{"check", no_argument, NULL, 'k'},
		{"config", required_argument, NULL, 'c'},
		{"help", no_argument, NULL, 'h'},
		{"test", required_argument, NULL, 't'},
		{NULL, 0, NULL, 0}
	};
	const char *path = NULL;
	const char *tested = NULL;
	bool		check = false;
	DlConfig	config;
	int			option;
	int			status = EXIT_SUCCESS;

	while ((option = getopt_long(argc, argv, "h", options, NULL)) != -1 && option != '?' && option != 'h')
	{
		if (option == 'c')
			path = optarg;
		else if (option == 't')
			tested = optarg;
		else
			check = true;
	}
	if (option != -1 || optind < argc || path == NULL || (check && tested != NULL))
	{
		fputs(usage, option == 'h' ? stdout : stderr);
		return option == 'h' ? EXIT_SUCCESS : EXIT_MISTAKE;
	}

	signal(SIGPIPE, SIG_IGN);
	if (curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
	{
		log_line("could not initialize libcurl");
		return EXIT_FAILURE;
	}

	if (!dl_config_read(&config, path))
		status = EXIT_MISTAKE;
	else if (check)
		status = check_databases(&config);
	else if (tested != NULL)
		status = send_test(&config, tested);
	else
		dl_run_senders(&config);

	dl_config_free(&config);
	curl_global_cleanup();
	return status;
}

/* Declares each destination in each of its databases, and rolls that back. */
static int
check_databases(const DlConfig *config)
{
	int			status = EXIT_SUCCESS;

	for (const DlSection *database = config->databases; database != NULL; database = database->next)
		for (const DlSection *destination = config->destinations; destination != NULL; destination = destination->next)
			if (dl_serves(destination, database) && !check_outbox(database, destination, NULL))
				status = EXIT_FAILURE;
	return status;
}

/* Checks one node.  Without a node, checks the section's own database, and then the other nodes of its cluster. */
static bool
check_outbox(const DlSection *database, const DlSection *destination, const DlNode *node)
{
	const char *unserved = node != NULL ? dl_why_unserved(database, node) : NULL;
	DlOutbox	outbox;
	DlNode	   *nodes = NULL;
	int			count = 0;
	bool		ok;

	dl_outbox_init(&outbox, database, destination, node);
	ok = unserved != NULL || dl_outbox_open(&outbox, true);
	if (ok && node == NULL)
		ok = (count = dl_outbox_nodes(&outbox, &nodes)) >= 0;
	if (ok)
		printf("%s: %s\n", outbox.label, unserved != NULL ? unserved : "ok");
	for (int i = 0; i < count; i++)
		ok &= check_outbox(database, destination, &nodes[i]);
	free(nodes);
	dl_outbox_free(&outbox);
	return ok;
}

/* Sends one message that is about no alert.  It needs no database. */
static int
send_test(const DlConfig *config, const char *name)
{
	const DlSection *destination = dl_find_section(config->destinations, name);
	const DlSection *database = config->databases;
	time_t		now = time(NULL);
	struct tm	tm;
	char		id[64];
	char		payload[128];
	DlMessage	message = {
		.id = id, .payload = payload, .title = "Test message",
		.footer = "This destination works. No alert was raised."
	};
	DlTransfer	transfer;
	CURLcode	code;
	DlResult	result;

	if (destination == NULL)
	{
		log_line("the file has no destination \"%s\"", name);
		return EXIT_MISTAKE;
	}
	while (!dl_serves(destination, database))
		database = database->next;
	message.console_url = database->console_url;
	snprintf(id, sizeof(id), "test_%lld_%ld", (long long) now, (long) getpid());
	strftime(payload, sizeof(payload), "{\"type\": \"test\", \"timestamp\": \"%Y-%m-%dT%H:%M:%SZ\", \"data\": {}}",
			 gmtime_r(&now, &tm));

	dl_transfer_begin(&transfer, destination, &message);
	code = transfer.setup == CURLE_OK ? curl_easy_perform(transfer.curl) : transfer.setup;
	result = dl_transfer_result(&transfer, code);
	dl_transfer_end(&transfer);
	free(result.reached);

	if (result.outcome != DL_DELIVERED || result.error[0] != '\0')
	{
		log_line("%s %s: could not deliver: %s", dl_kind_name(destination->kind), name, result.error);
		return EXIT_FAILURE;
	}
	printf("%s %s: the receiver accepted the test message\n", dl_kind_name(destination->kind), name);
	return EXIT_SUCCESS;
}
