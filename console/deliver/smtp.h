/*
 * smtp.h
 *	  What a mail server has answered to each command, and what follows from it.
 */
#ifndef RA_DELIVER_SMTP_H
#define RA_DELIVER_SMTP_H

#include "transfer.h"

extern DlSmtp *dl_smtp_begin(const DlSection *destination, const char *reached);
extern bool dl_smtp_is_reached(const DlSmtp *smtp, int recipient);
extern char *dl_smtp_url(const DlSection *destination);
extern void dl_smtp_trace(DlSmtp *smtp, CURL *curl, curl_infotype type, const char *line);
extern bool dl_smtp_result(const DlSmtp *smtp, CURLcode code, DlResult *result);

#endif							/* RA_DELIVER_SMTP_H */
