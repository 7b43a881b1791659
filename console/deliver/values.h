/*
 * values.h
 *	  Parsers for the values of settings.
 */
#ifndef RA_DELIVER_VALUES_H
#define RA_DELIVER_VALUES_H

#include "config.h"

/*
 * A parser stores the value in "field" and returns NULL, or returns what is wrong, as the rest of a sentence that
 * begins with the setting's name.  It may change "value".
 */
typedef const char *DlParser(char *value, void *field);

/* into a char * */
extern DlParser dl_parse_text;
extern DlParser dl_parse_name;
extern DlParser dl_parse_file;
extern DlParser dl_parse_connection;
extern DlParser dl_parse_console_url;
extern DlParser dl_parse_address;

/* into a DlList */
extern DlParser dl_parse_names;
extern DlParser dl_parse_addresses;
extern DlParser dl_parse_severities;
extern DlParser dl_parse_urgent;
extern DlParser dl_parse_events;

/* into an int */
extern DlParser dl_parse_delay;
extern DlParser dl_parse_period;
extern DlParser dl_parse_timeout;
extern DlParser dl_parse_concurrency;

extern DlParser dl_parse_bool;
extern DlParser dl_parse_secret;

extern const char *dl_check_url(DlSection *destination);
extern void dl_list_add(DlList *list, const char *item);
extern void dl_list_free(DlList *list);

#endif							/* RA_DELIVER_VALUES_H */
