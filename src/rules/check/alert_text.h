/*
 * alert_text.h
 *	  Checks the expressions in a rule's entity and reason before they are stored.
 */
#ifndef RA_PARSE_ALERT_TEXT_H
#define RA_PARSE_ALERT_TEXT_H

#include "postgres.h"

#include "nodes/pg_list.h"

/* Check the expressions among a reason's pieces, and replace their source with canonical text */
extern void ra_check_reason_expressions(int32 stream_id, List *pieces, const char *search_path,
										Oid author);

#endif							/* RA_PARSE_ALERT_TEXT_H */
