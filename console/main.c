/*
 * main.c
 *	  risk-alert-console: chooses the sub-command.
 */
#include <stdio.h>
#include <string.h>

#include "commands.h"

static const char usage[] =
	"risk-alert-console is the web console of risk_alert, and delivers its alerts.\n"
	"\n"
	"Usage:\n"
	"  risk-alert-console serve [OPTION]...    serve the console to browsers\n"
	"  risk-alert-console api [OPTION]...      serve the HTTP API to applications\n"
	"  risk-alert-console deliver [OPTION]...  send alerts to webhooks, Slack and e-mail\n"
	"  risk-alert-console follow [OPTION]...   watch tables of a database without risk_alert\n"
	"  risk-alert-console sanctions ARGUMENTS  load a sanctions list\n"
	"  risk-alert-console --version\n"
	"\n"
	"Each command lists its options with --help.\n";

int
main(int argc, char **argv)
{
	const char *command = argc > 1 ? argv[1] : "";

	if (strcmp(command, "serve") == 0)
		return serve_main(argc - 1, argv + 1);
	if (strcmp(command, "api") == 0)
		return api_main(argc - 1, argv + 1);
	if (strcmp(command, "deliver") == 0)
		return deliver_main(argc - 1, argv + 1);
	if (strcmp(command, "follow") == 0)
		return follow_main(argc - 1, argv + 1);
	if (strcmp(command, "sanctions") == 0)
		return sanctions_main(argc - 1, argv + 1);
	if (strcmp(command, "--version") == 0 || strcmp(command, "-V") == 0)
	{
		puts("risk-alert-console " RA_CONSOLE_VERSION);
		return 0;
	}
	if (strcmp(command, "--help") == 0 || strcmp(command, "-?") == 0)
	{
		fputs(usage, stdout);
		return 0;
	}
	if (argc > 1)
		fprintf(stderr, "risk-alert-console: unknown command \"%s\"\n\n", command);
	fputs(usage, stderr);
	return 2;
}
