/*
 * webhook_file.c
 *	  The webhooks that --webhooks defines, with their secrets.
 *
 * The secrets are not in the database, so that no role, dump or server log has them, and so that a
 * signature can be checked while the database is away.
 *
 * Locking: only the main thread loads, and it publishes a whole file by one atomic store.  Requests
 * may still use an earlier version, so none is ever freed.
 */
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/crypto.h>

#include "api/webhook_file.h"
#include "deliver/ini.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"
#define STRIPE_PREFIX "whsec_"
#define ADYEN_KEY_BYTES 32

/* One reading of the file */
typedef struct Version
{
	struct Version *previous;
	DlIni		ini;			/* has the strings */
	Webhook    *webhooks;
} Version;

static Version *latest;			/* also if it has mistakes */
static _Atomic(const Webhook *) current;

static void add_webhook(Version *version, const DlIniLine *line);
static void read_setting(DlIni *ini, Webhook *webhook, const DlIniLine *line);
static void add_secret(DlIni *ini, Webhook *webhook, const char *value);
static const Webhook *find_webhook(const Webhook *list, const char *name);

/* Replace the webhooks by those of a file.  If it has mistakes, logs them and returns false. */
bool
webhook_file_load(const char *path)
{
	Version    *version = text_allocated(calloc(1, sizeof(Version)));
	DlIni	   *ini = &version->ini;
	DlIniLine	line;

	version->previous = latest;
	latest = version;
	if (!dl_ini_open(ini, path))
		return false;
	while (dl_ini_next(ini, &line))
	{
		if (line.is_section)
			add_webhook(version, &line);
		else if (version->webhooks == NULL)
			dl_ini_mistake(ini, ini->line, "a setting must follow [stripe NAME] or [adyen NAME]");
		else
			read_setting(ini, version->webhooks, &line);
	}
	for (const Webhook *webhook = version->webhooks; webhook != NULL; webhook = webhook->next)
		if (webhook->stream == NULL || webhook->key == NULL || webhook->nsecrets == 0 ||
			(!webhook->is_stripe && webhook->nlogins == 0))
			dl_ini_mistake(ini, 0, "webhook \"%s\" needs the settings stream, api_key%s", webhook->name,
						   webhook->is_stripe ? " and secret" : ", secret and login");
	if (ini->mistakes == 0)
		current = version->webhooks;
	return ini->mistakes == 0;
}

/* Return the webhook of a name, or NULL */
const Webhook *
webhook_file_find(const char *name)
{
	return find_webhook(current, name);
}

/* Begin the webhook of a section's header */
static void
add_webhook(Version *version, const DlIniLine *line)
{
	Webhook    *webhook = text_allocated(calloc(1, sizeof(Webhook)));
	DlIni	   *ini = &version->ini;
	const char *name = line->value;

	*webhook = (Webhook) {version->webhooks, strcmp(line->key, "stripe") == 0, name};
	if (!webhook->is_stripe && strcmp(line->key, "adyen") != 0)
		dl_ini_mistake(ini, ini->line, "a section must be [stripe NAME] or [adyen NAME]");
	else if (*name == '\0' || name[strspn(name, NAME_CHARACTERS)] != '\0')
		dl_ini_mistake(ini, ini->line, "a webhook needs a name of letters, digits, \"_\" and \"-\"");
	else if (find_webhook(version->webhooks, name) != NULL)
		dl_ini_mistake(ini, ini->line, "there is already a webhook \"%s\"", name);
	version->webhooks = webhook;
}

/* Take a setting.  No message quotes the line, since even its name may be part of a secret. */
static void
read_setting(DlIni *ini, Webhook *webhook, const DlIniLine *line)
{
	const char *value = dl_ini_unquote(line->value);
	const char *colon = strchr(value, ':');

	if (*value == '\0')
		dl_ini_mistake(ini, ini->line, "the setting has no value");
	else if (strcmp(line->key, "stream") == 0 && webhook->stream == NULL)
		webhook->stream = value;
	else if (strcmp(line->key, "api_key") == 0 && webhook->key == NULL)
		webhook->key = value;
	else if (strcmp(line->key, "secret") == 0 && webhook->nsecrets < WEBHOOK_MAX_SECRETS)
		add_secret(ini, webhook, value);
	else if (strcmp(line->key, "login") != 0 || webhook->is_stripe || webhook->nlogins == WEBHOOK_MAX_SECRETS)
		dl_ini_mistake(ini, ini->line, "the setting is unknown or is given too often; a webhook has one stream, "
					   "one api_key, and up to %d times secret and, for Adyen, login", WEBHOOK_MAX_SECRETS);
	else if (colon == NULL || colon[1] == '\0')
		dl_ini_mistake(ini, ini->line, "a login must be written as USER:PASSWORD");
	else
		webhook->logins[webhook->nlogins++] = value;
}

/* Add a key for HMAC.  Stripe uses the text of its secret, and Adyen the bytes that the digits stand for. */
static void
add_secret(DlIni *ini, Webhook *webhook, const char *value)
{
	Text	   *secret = &webhook->secrets[webhook->nsecrets++];
	unsigned char bytes[ADYEN_KEY_BYTES];
	size_t		length;

	if (webhook->is_stripe && strncmp(value, STRIPE_PREFIX, strlen(STRIPE_PREFIX)) == 0 &&
		strlen(value) > strlen(STRIPE_PREFIX))
		text_append(secret, value);
	else if (webhook->is_stripe)
		dl_ini_mistake(ini, ini->line, "the secret must be the endpoint's signing secret, which begins with "
					   STRIPE_PREFIX);
	else if (OPENSSL_hexstr2buf_ex(bytes, sizeof(bytes), &length, value, '\0') && length == sizeof(bytes))
		text_append_bytes(secret, (const char *) bytes, length);
	else
		dl_ini_mistake(ini, ini->line, "the secret must be the webhook's HMAC key, of 64 hexadecimal digits");
}

/* Return the webhook of a name in a list, or NULL */
static const Webhook *
find_webhook(const Webhook *list, const char *name)
{
	while (list != NULL && strcmp(list->name, name) != 0)
		list = list->next;
	return list;
}
