/*
 * graph.h
 *	  The recent rows of each account, in which a backtest searches for hops().
 */
#ifndef RA_GRAPH_H
#define RA_GRAPH_H

#include "postgres.h"

#include "features/define/feature.h"

typedef struct RaGraph RaGraph;

/*
 * A pointer to an edge.  Check "time" before following it, since edges that have left the window
 * may have been freed.
 */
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

/*
 * Add a row as an edge.  Rows must be added in event-time order.  A row becomes visible to
 * ra_graph_latest() only when a row with a later time is added.
 */
extern void ra_graph_add(RaGraph *graph, const RaRow *row, uint64 arrival);

/* Return the latest edge from an account */
extern RaEdgeLink ra_graph_latest(const RaGraph *graph, RaEntityHash account);

#endif							/* RA_GRAPH_H */
