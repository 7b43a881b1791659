/*
 * options.c
 *	  The command lines of "serve" and "api", and which combinations of options are safe.
 */
#include <arpa/inet.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "serve/login/proxy.h"
#include "serve/serve.h"

#define TRY_HELP \
	(serve_options.api ? "Try \"risk-alert-console api --help\"." : "Try \"risk-alert-console serve --help\".")
#define MAX_SECONDS (7 * 24 * 3600)

ServeOptions serve_options = {
	.listen = {"127.0.0.1", 8720},
	.database = "",
	.max_sessions = 20,
	.idle_timeout = 30 * 60,
	.session_timeout = 12 * 3600,
	.statement_timeout = 30,
	.backtest_timeout = 10 * 60,
};

static const char usage[] =
	"Serves the console of risk_alert.  People log in as their database roles.\n"
	"\n"
	"Usage:\n"
	"  risk-alert-console serve --database CONNINFO [OPTION]...\n"
	"\n"
	"  --database CONNINFO       connection string or name of the database, without user and password\n"
	"  --listen ADDRESS:PORT     where to listen (default 127.0.0.1:8720)\n"
	"  --url URL                 the address that browsers use, such as https://fraud.example.com\n"
	"  --tls-cert FILE           certificate chain, in PEM format\n"
	"  --tls-key FILE            its private key\n"
	"  --behind-proxy            a reverse proxy provides TLS\n"
	"  --check                   check the options and exit, without listening or connecting\n"
	"\n"
	"Single sign-on, which replaces passwords and needs all three:\n"
	"  --user-header NAME        the header in which the proxy names the user's role\n"
	"  --trusted-proxy ADDRESS   the proxy's IP address or network; may be repeated\n"
	"  --proxy-secret-file FILE  holds the password that the proxy sends by basic authentication\n"
	"\n"
	"Limits:\n"
	"  --max-sessions N          sessions, of two database connections each (default 20)\n"
	"  --idle-timeout SECS       end a session that is not used (default 1800)\n"
	"  --session-timeout SECS    end any session (default 43200)\n"
	"  --statement-timeout SECS  cancel a statement (default 30)\n"
	"  --backtest-timeout SECS   cancel a backtest or report (default 600)\n"
	"\n"
	"Development:\n"
	"  --pages DIR               serve the pages from a directory\n"
	"  --routes DIR              read the routes from a directory\n";

static const char api_usage[] =
	"Serves the HTTP API of risk_alert.  Each request runs as the role of its API key.\n"
	"\n"
	"Usage:\n"
	"  risk-alert-console api --database CONNINFO [OPTION]...\n"
	"\n"
	"  --database CONNINFO       connection string, whose user is a member of risk_alert_api; a password\n"
	"                            comes from PGPASSWORD or a password file\n"
	"  --listen ADDRESS:PORT     where to listen (default 127.0.0.1:8721)\n"
	"  --tls-cert FILE           certificate chain, in PEM format\n"
	"  --tls-key FILE            its private key\n"
	"  --behind-proxy            a reverse proxy provides TLS\n"
	"  --webhooks FILE           the webhooks of Stripe and Adyen, with their secrets; SIGHUP reloads it\n"
	"  --pool N                  database connections (default 8)\n"
	"  --statement-timeout SECS  cancel a request (default 10)\n"
	"  --check                   check the options and exit, without listening or connecting\n";

static const struct option api_options[] = {
	{"behind-proxy", no_argument, NULL, 'x'},
	{"check", no_argument, NULL, 'C'},
	{"database", required_argument, NULL, 'd'},
	{"help", no_argument, NULL, 'h'},
	{"listen", required_argument, NULL, 'l'},
	{"pool", required_argument, NULL, 'P'},
	{"statement-timeout", required_argument, NULL, 'T'},
	{"tls-cert", required_argument, NULL, 'c'},
	{"tls-key", required_argument, NULL, 'k'},
	{"webhooks", required_argument, NULL, 'w'},
	{0}
};

static const struct option console_options[] = {
	{"backtest-timeout", required_argument, NULL, 'B'},
	{"behind-proxy", no_argument, NULL, 'x'},
	{"check", no_argument, NULL, 'C'},
	{"database", required_argument, NULL, 'd'},
	{"help", no_argument, NULL, 'h'},
	{"idle-timeout", required_argument, NULL, 'I'},
	{"listen", required_argument, NULL, 'l'},
	{"max-sessions", required_argument, NULL, 'm'},
	{"pages", required_argument, NULL, 'p'},
	{"proxy-secret-file", required_argument, NULL, 's'},
	{"routes", required_argument, NULL, 'r'},
	{"session-timeout", required_argument, NULL, 'S'},
	{"statement-timeout", required_argument, NULL, 'T'},
	{"tls-cert", required_argument, NULL, 'c'},
	{"tls-key", required_argument, NULL, 'k'},
	{"trusted-proxy", required_argument, NULL, 't'},
	{"url", required_argument, NULL, 'u'},
	{"user-header", required_argument, NULL, 'U'},
	{0}
};

static void set_option(int code, const char *name, const char *value);
static int	parse_number(const char *name, const char *value, int largest);
static void parse_listen(const char *value);
static void parse_url(const char *url);
static void check_transport(void);

/* Fill serve_options, or exit */
void
serve_parse_options(int argc, char **argv)
{
	const struct option *long_options = serve_options.api ? api_options : console_options;
	int			code;
	int			index = 0;

	opterr = 0;
	while ((code = getopt_long(argc, argv, "+:", long_options, &index)) != -1)
	{
		if (code == ':')
			serve_refuse_start(TRY_HELP, "option \"%s\" needs a value", argv[optind - 1]);
		if (code == '?' && optopt != 0 && strncmp(argv[optind - 1], "--", 2) != 0)
			serve_refuse_start(TRY_HELP, "unknown option \"-%c\"", optopt);
		if (code == '?')
			serve_refuse_start(TRY_HELP, "unknown option \"%s\"", argv[optind - 1]);
		set_option(code, long_options[index].name, optarg);
	}
	if (optind < argc)
		serve_refuse_start(TRY_HELP, "unexpected argument \"%s\"", argv[optind]);
	check_transport();
}

static void
set_option(int code, const char *name, const char *value)
{
	ServeOptions *options = &serve_options;

	switch (code)
	{
		case 'B':
			options->backtest_timeout = parse_number(name, value, MAX_SECONDS);
			break;
		case 'C':
			options->check = true;
			break;
		case 'I':
			options->idle_timeout = parse_number(name, value, MAX_SECONDS);
			break;
		case 'P':
			options->pool = parse_number(name, value, 1000);
			break;
		case 'S':
			options->session_timeout = parse_number(name, value, MAX_SECONDS);
			break;
		case 'T':
			options->statement_timeout = parse_number(name, value, MAX_SECONDS);
			break;
		case 'U':
			options->user_header = value;
			break;
		case 'c':
			options->tls_cert = value;
			break;
		case 'd':
			options->database = value;
			break;
		case 'k':
			options->tls_key = value;
			break;
		case 'l':
			parse_listen(value);
			break;
		case 'm':
			options->max_sessions = parse_number(name, value, 1000);
			break;
		case 'p':
			options->pages = value;
			break;
		case 'r':
			options->routes = value;
			break;
		case 's':
			options->proxy_secret_file = value;
			break;
		case 't':
			proxy_trust(value);
			break;
		case 'u':
			parse_url(value);
			break;
		case 'w':
			options->webhooks = value;
			break;
		case 'x':
			options->behind_proxy = true;
			break;
		default:
			fputs(options->api ? api_usage : usage, stdout);
			exit(0);
	}
}

static int
parse_number(const char *name, const char *value, int largest)
{
	char	   *end;
	long		number = strtol(value, &end, 10);

	if (*end != '\0' || number < 1 || number > largest)
		serve_refuse_start(TRY_HELP, "--%s must be a number from 1 to %d, not \"%s\"", name, largest, value);
	return (int) number;
}

static void
parse_listen(const char *value)
{
	Authority  *listen = &serve_options.listen;
	struct in6_addr address;

	if (!request_parse_authority(value, listen) || listen->port < 0)
		serve_refuse_start("Give an address and a port, such as 127.0.0.1:8720 or [::1]:8720.",
						   "invalid value \"%s\" for --listen", value);
	if (strcmp(listen->host, "localhost") == 0)
		strcpy(listen->host, "127.0.0.1");
	if (inet_pton(AF_INET, listen->host, &address) != 1 && inet_pton(AF_INET6, listen->host, &address) != 1)
		serve_refuse_start("Give an IP address in --listen, and the host name in --url.",
						   "\"%s\" is not an IP address", listen->host);
}

/* The console is always at the root of its host, so the URL may have no path */
static void
parse_url(const char *url)
{
	static const char scheme[] = "https://";
	char		authority[300] = "";

	if (strncmp(url, scheme, strlen(scheme)) == 0)
	{
		const char *rest = url + strlen(scheme);
		int			length = (int) strcspn(rest, "/");

		if (rest[length] == '\0' || rest[length + 1] == '\0')
			snprintf(authority, sizeof(authority), "%.*s", length, rest);
	}
	if (!request_parse_authority(authority, &serve_options.url))
		serve_refuse_start("Give an https address without a path, such as https://fraud.example.com.",
						   "invalid value \"%s\" for --url", url);
	if (serve_options.url.port < 0)
		serve_options.url.port = 443;
}

/* Passwords and keys must not cross a network in clear text */
static void
check_transport(void)
{
	ServeOptions *options = &serve_options;
	bool		loopback = request_host_is_loopback(options->listen.host);
	bool		has_url = options->url.host[0] != '\0';

	if ((options->tls_cert == NULL) != (options->tls_key == NULL))
		serve_refuse_start("Give both options, or neither.", "--tls-cert and --tls-key belong together");

	options->https = options->tls_cert != NULL || options->behind_proxy;
	if (!options->https && (!loopback || has_url))
		serve_refuse_start("Give --tls-cert and --tls-key, or --behind-proxy if a reverse proxy provides TLS.",
						   "serving \"%s\" needs TLS", has_url ? options->url.host : options->listen.host);
	if (!options->api && !has_url && (!loopback || options->behind_proxy))
		serve_refuse_start("Give the address that browsers use, such as --url https://fraud.example.com.",
						   "--url is needed to check the Host header of requests");
}
