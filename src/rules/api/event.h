/*
 * event.h
 *	  Converts an event passed as jsonb to a row of its stream's table.
 */
#ifndef RA_EVENT_H
#define RA_EVENT_H

#include "postgres.h"

#include "features/define/feature.h"
#include "utils/jsonb.h"

/*
 * Fill in the row's values from a JSON object.  The caller must have locked the table.  A missing
 * event time defaults to the start of the current transaction.
 */
extern void ra_event_row(const RaFeatureSet *fs, Jsonb *event, RaRow *row);

/* Warn of the fields that ra_event_row() ignores; returns false if there are none */
extern bool ra_event_warn_of_unknown(const RaFeatureSet *fs, Jsonb *event);

/* A field of an event, as a value of its column */
typedef struct RaEventField
{
	AttrNumber	attno;
	Datum		value;
	bool		isnull;
} RaEventField;

/*
 * Convert an event that is going to be stored to a list of RaEventFields, in column order.  An error about a field
 * reports the field's name as its column name.  Call under ra_settings_enter().
 */
extern List *ra_event_fields(const char *stream, Relation rel, Jsonb *event);

/* Can the table hold this event, or array of events?  False if a column is missing or an integer does not fit. */
extern bool ra_event_fits(Relation rel, Jsonb *event);

/* Wrap an event as {"column": event}, where "column" is the stream's payload column */
extern Jsonb *ra_event_as_payload(const char *column, Oid relid, Jsonb *event);

#endif							/* RA_EVENT_H */
