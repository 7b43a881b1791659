/*
 * config.h
 *	  The sender's configuration.  It does not change after it has been read, so all threads share it.
 */
#ifndef RA_DELIVER_CONFIG_H
#define RA_DELIVER_CONFIG_H

#include <stdbool.h>
#include <stddef.h>

#define DL_MAX_CONCURRENCY	64

typedef enum DlKind
{
	DL_DATABASE,
	DL_WEBHOOK,
	DL_SLACK,
	DL_EMAIL
} DlKind;

/* "items" is NULL if the setting was not given. */
typedef struct DlList
{
	char	  **items;
	int			count;
} DlList;

/* A key for signatures, decoded.  "length" is 0 if the setting was not given. */
typedef struct DlSecret
{
	unsigned char bytes[66];
	int			length;
} DlSecret;

/* A section of the file: a database, or a destination.  Members are named after settings; times are in seconds. */
typedef struct DlSection
{
	struct DlSection *next;
	DlKind		kind;
	char	   *name;
	int			line;

	/* databases */
	char	   *connection;
	char	   *console_url;
	bool		all_nodes;
	bool		has_all_nodes;	/* whether that setting was given */

	/* how a destination is reached */
	char	   *url;
	bool		is_loopback;	/* whether the host of the url is this machine */
	bool		allow_unencrypted;
	char	   *ca_file;
	DlSecret	secret;
	DlSecret	old_secret;
	char	   *authorization;
	char	   *user;
	char	   *password;
	char	   *from;
	DlList		to;

	/* what it gets */
	char	   *former_name;
	DlList		databases;
	DlList		streams;
	DlList		rules;
	DlList		severities;
	DlList		events;
	bool		customer_values;

	/* when it gets it */
	DlList		urgent;
	int			group_wait;
	int			group_interval;
	int			timeout;
	int			retry_wait;
	int			retry_for;		/* 0: until the delivery succeeds */
	int			concurrency;
} DlSection;

typedef struct DlConfig
{
	DlSection  *databases;
	DlSection  *destinations;
} DlConfig;

extern bool dl_config_read(DlConfig *config, const char *path);
extern void dl_config_free(DlConfig *config);
extern const DlSection *dl_find_section(const DlSection *sections, const char *name);
extern bool dl_serves(const DlSection *destination, const DlSection *database);
extern const char *dl_kind_name(DlKind kind);

#endif							/* RA_DELIVER_CONFIG_H */
