/*
 * place.h
 *	  Detects whether the data directory is the node's own or a copy of it.
 */
#ifndef RA_PLACE_H
#define RA_PLACE_H

#include "postgres.h"

#include <sys/stat.h>

typedef enum RaPlace
{
	RA_PLACE_OURS,				/* the node's own directory, as far as is known */
	RA_PLACE_MOVED,				/* the directory was at another location when it last ran as the node */
	RA_PLACE_STANDBY,			/* the server was a standby, and has not run as the node since */
	RA_PLACE_RIVAL,				/* the server is writable, but a copy of it is the cluster's member */
	RA_PLACE_COPY				/* another server is the node, permanently */
} RaPlace;

/* Return the state of the data directory according to its place file */
extern RaPlace ra_place_look(void);

/* Record the state; for RA_PLACE_OURS, record that this node is at the present location */
extern void ra_place_note(RaPlace place);

/* Return a number that distinguishes the node's data directory from its copies, or 0 if unknown */
extern uint32 ra_place_mark(void);

/* Format a file's location, which differs for every copy of the file */
extern void ra_place_of(const struct stat *st, char *text, Size size);

#endif							/* RA_PLACE_H */
