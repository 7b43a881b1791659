/*
 * graph.h
 *	  The recent rows of each account, in which a backtest searches for hops().
 */
#ifndef RA_GRAPH_H
#define RA_GRAPH_H

#include "postgres.h"

#include "features/define/feature.h"

typedef struct RaGraph RaGraph;

/* Refers to an edge, which may have been freed if it has left the window */
typedef struct RaEdgeLink
{
	int64		time;			/* the edge's event time; PG_INT64_MIN if there is no edge */
	struct RaEdge *edge;
} RaEdgeLink;

typedef struct RaEdge
{
	RaEdgeLink	earlier;		/* the account's previous edge */
	uint64		arrival;		/* arrival number, if certain; else 0 */
	RaRow		row;
} RaEdge;

/* Create an empty graph for an entity with "hops", in the current memory context */
extern RaGraph *ra_graph(const RaFeatureSet *fs, int entity);

/* Add a row.  Rows come in order of time, and can be found once a later one has been added. */
extern void ra_graph_add(RaGraph *graph, const RaRow *row, uint64 arrival);

/* Return the latest edge from an account */
extern RaEdgeLink ra_graph_latest(const RaGraph *graph, RaEntityHash account);

#endif							/* RA_GRAPH_H */
