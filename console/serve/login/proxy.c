/*
 * proxy.c
 *	  Single sign-on: whether a request comes from the trusted proxy, and whom the proxy names.
 *
 * The proxy is known by its address and by a secret.  The address alone is not enough, since all accounts and
 * programs of the proxy's machine share it.  The secret is the password of basic authentication, which
 * oauth2-proxy and other proxies can add to each request.
 */
#include <arpa/inet.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "serve/login/proxy.h"

#define MAX_NETWORKS 32

/* IPv4 is held as IPv4-mapped IPv6, the form in which a socket on [::] reports it too */
typedef struct Network
{
	struct in6_addr address;
	long		bits;
} Network;

/* The occurrences of --user-header in a request */
typedef struct UserHeader
{
	const char *value;
	int			count;
} UserHeader;

static const Refusal wrong_address = {403, "28000", "the request does not come from the trusted proxy",
	"Its connection comes from an address that --trusted-proxy does not name.", "Open the console through the proxy."};
static const Refusal wrong_secret = {403, "28000", "the request does not come from the trusted proxy",
	"The password in its Authorization header is missing, or differs from that in --proxy-secret-file.",
	"Open the console through the proxy."};
static const Refusal no_user = {403, "28000", "the proxy has not named a user",
	"The header of --user-header must occur once, with a name of 1 to 63 bytes in UTF-8.",
	"Check which headers the proxy sets."};
static const Refusal own_account = {403, "42501", "nobody can sign on under the name of the console's own account",
	NULL, "Run the console under an account of its own."};

static Network networks[MAX_NETWORKS];
static int	nnetworks;
static char secret[SERVE_TOKEN_SIZE];
static char account[sizeof(((Credentials *) NULL)->user)];

static void read_secret(const char *path);
static struct in6_addr map_ipv4(struct in_addr address);
static bool is_trusted_address(const struct sockaddr *peer);
static bool has_secret(struct MHD_Connection *connection);
static enum MHD_Result note_user(void *argument, enum MHD_ValueKind kind, const char *name, const char *value);

/* Add the value of a --trusted-proxy, or exit */
void
proxy_trust(const char *network)
{
	char	   *rest = text_copy(network);
	char	   *host = strsep(&rest, "/");
	struct in_addr v4;
	bool		is_v4 = inet_pton(AF_INET, host, &v4) == 1;
	long		width = is_v4 ? 32 : 128;
	long		bits = rest != NULL ? strtol(rest, &rest, 10) : width;
	struct in6_addr address;
	bool		valid = (is_v4 || inet_pton(AF_INET6, host, &address) == 1) && (rest == NULL || *rest == '\0');

	free(host);
	if (!valid || bits < 1 || bits > width)
		serve_refuse_start("Give the proxy's IP address or its network, such as 127.0.0.1 or 10.1.2.0/24.",
						   "invalid value \"%s\" for --trusted-proxy", network);
	if (nnetworks == MAX_NETWORKS)
		serve_refuse_start("Name networks, such as 10.1.2.0/24.", "--trusted-proxy is given more than %d times",
						   MAX_NETWORKS);
	networks[nnetworks++] = (Network) {is_v4 ? map_ipv4(v4) : address, bits + 128 - width};
}

/* Check the options of single sign-on and read the secret, or exit */
void
proxy_configure(void)
{
	const char *header = serve_options.user_header;
	const struct passwd *entry;

	if (header == NULL && nnetworks == 0 && serve_options.proxy_secret_file == NULL)
		return;
	if (header == NULL || nnetworks == 0 || serve_options.proxy_secret_file == NULL)
		serve_refuse_start("Give all three options for single sign-on, or none.",
						   "--user-header, --trusted-proxy and --proxy-secret-file belong together");
	if (header[0] == '\0' || strpbrk(header, ": \t") != NULL)
		serve_refuse_start("Give the name of a header, such as X-Forwarded-Email.",
						   "invalid value \"%s\" for --user-header", header);
	read_secret(serve_options.proxy_secret_file);

	/* In a container, the account may have no name */
	entry = getpwuid(geteuid());
	snprintf(account, sizeof(account), "%s", entry != NULL ? entry->pw_name : "");
}

/* Put the user whom the proxy names into the credentials.  Returns why the request is refused, or NULL. */
const Refusal *
proxy_identify(struct MHD_Connection *connection, Credentials *credentials)
{
	UserHeader	user = {0};

	if (!is_trusted_address(MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr))
		return &wrong_address;
	if (!has_secret(connection))
		return &wrong_secret;

	/* Of two headers, one may be the client's own */
	MHD_get_connection_values(connection, MHD_HEADER_KIND, note_user, &user);
	if (user.count != 1 || user.value == NULL || !request_parse_user(user.value, credentials))
		return &no_user;

	/* Plain peer authentication admits this role, although no map names it */
	return strcmp(credentials->user, account) == 0 ? &own_account : NULL;
}

/* Set the secret from its file, or exit */
static void
read_secret(const char *path)
{
	const size_t length = sizeof(secret) - 1;
	Text		contents = {0};
	int			error = text_append_file(&contents, path);

	if (error != 0)
		serve_refuse_start("The file must be readable by the user that the console runs as.",
						   "could not read \"%s\": %s", path, strerror(error));
	if (contents.length < length || strspn(contents.data, "0123456789abcdefABCDEF") != length ||
		length + strspn(contents.data + length, "\r\n") != contents.length)
		serve_refuse_start("Fill it with the output of: openssl rand -hex 32",
						   "\"%s\" must contain 64 hexadecimal digits", path);
	memcpy(secret, contents.data, length);
	text_free(&contents);
}

/* The address as ::ffff:a.b.c.d */
static struct in6_addr
map_ipv4(struct in_addr address)
{
	struct in6_addr mapped = {.s6_addr = {[10] = 0xFF, [11] = 0xFF}};

	memcpy(mapped.s6_addr + 12, &address, sizeof(address));
	return mapped;
}

/* Is the other end of the connection in one of the networks?  X-Forwarded-For plays no part in this. */
static bool
is_trusted_address(const struct sockaddr *peer)
{
	struct in6_addr address = peer->sa_family == AF_INET6 ? ((const struct sockaddr_in6 *) peer)->sin6_addr :
		map_ipv4(((const struct sockaddr_in *) peer)->sin_addr);

	for (int i = 0; i < nnetworks; i++)
	{
		const uint8_t *wanted = networks[i].address.s6_addr;
		long		bit = 0;

		while (bit < networks[i].bits && ((address.s6_addr[bit / 8] ^ wanted[bit / 8]) & (0x80 >> bit % 8)) == 0)
			bit++;
		if (bit == networks[i].bits)
			return true;
	}
	return false;
}

/* Is the secret the password of basic authentication?  The name before it is ignored, and may contain colons. */
static bool
has_secret(struct MHD_Connection *connection)
{
	char	   *password = NULL;
	char	   *name = MHD_basic_auth_get_username_password(connection, &password);
	const char *colon = password != NULL ? strrchr(password, ':') : NULL;
	bool		matches = serve_token_equals(secret, colon != NULL ? colon + 1 : password);

	MHD_free(name);
	MHD_free(password);
	return matches;
}

/* Count the headers that name the user, and keep the last */
static enum MHD_Result
note_user(void *argument, enum MHD_ValueKind kind, const char *name, const char *value)
{
	UserHeader *user = argument;

	if (strcasecmp(name, serve_options.user_header) == 0)
	{
		user->value = value;
		user->count++;
	}
	return MHD_YES;
}
