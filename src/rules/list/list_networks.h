/*
 * list_networks.h
 *	  Finds the networks of a list that contain an address, without reading the list.
 */
#ifndef RA_LIST_NETWORKS_H
#define RA_LIST_NETWORKS_H

#include "postgres.h"

#include "nodes/bitmapset.h"
#include "nodes/pg_list.h"

/* Return the sizes that the plain networks of a list have */
extern Bitmapset *ra_network_sizes(int32 list_id);

/* Append the texts of the networks of these sizes that contain an inet value */
extern List *ra_networks_around(Datum value, const Bitmapset *sizes, List *found);

#endif							/* RA_LIST_NETWORKS_H */
