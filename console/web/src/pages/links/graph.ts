// The rows of linked_entities() as a graph: its rings, its dead ends, and where its nodes are drawn.

import { forceCollide, forceLink, forceManyBody, forceSimulation, forceX, forceY } from 'd3-force';
import type { LinkedEntity } from '../../api/reviewRows';

export interface Edge {
  from: LinkedEntity;
  to: LinkedEntity;
  /** Does money go from the one to the other?  Otherwise they only occur in the same events. */
  pays: boolean;
  onCycle: boolean;
  events: string;
  amount: string | null;
}

export interface Graph {
  nodes: LinkedEntity[];
  edges: Edge[];
}

const RECEIVER = /payee|receiver|recipient|creditor|target|dest|bene|(^|[^a-z])(to|dst)($|[^a-z])/i;

export const idOf = ({ entity, value }: { entity: string; value: string }) => JSON.stringify([entity, value]);

/** Bounds the search for a ring, since a dense group has too many paths to try */
const MAX_PATHS = 5_000;

type Payees = Map<LinkedEntity, LinkedEntity[]>;

/** Money that passes through a hub is no sign of a ring. */
function payeesOf(edges: Edge[]): Payees {
  const payees: Payees = new Map();

  for (const { from, to, pays } of edges) {
    if (pays && !from.is_hub && !to.is_hub) payees.set(from, [...(payees.get(from) ?? []), to]);
  }
  return payees;
}

/** Does the money of an edge get back to its payer, other than straight back? */
function isOnCycle({ from, to }: Edge, payees: Payees): boolean {
  const reached = new Set([to]);

  // The loop also visits the entries that it adds.
  for (const node of reached) {
    for (const next of payees.get(node) ?? []) if (node !== to || next !== from) reached.add(next);
  }
  return reached.has(from) && payees.get(from)?.includes(to) === true;
}

/**
 * Returns the cycle through `start` with the most payments among its members per member, and of equals the shortest.
 * The shortest of all would leave members out where mules also pay across their ring.
 */
function findRing(start: LinkedEntity, payees: Payees): LinkedEntity[] | undefined {
  const density = (ring: LinkedEntity[]) =>
    ring.flatMap((node) => payees.get(node) ?? []).filter((node) => ring.includes(node)).length / ring.length;
  const paths = [[start]];
  let best: LinkedEntity[] | undefined;

  for (const path of paths) {
    for (const next of payees.get(path.at(-1) ?? start) ?? []) {
      if (next === start && path.length > 2 && (!best || density(path) > density(best))) best = path;
      if (!path.includes(next) && paths.length < MAX_PATHS) paths.push([...path, next]);
    }
  }
  return best;
}

/** Returns the graph, and the ring of its first entity. */
export function graphOf(nodes: LinkedEntity[]): Graph & { ring?: LinkedEntity[] } {
  const byId = new Map(nodes.map((node) => [idOf(node), node]));
  const isDirected = nodes.some((node) => node.links.some((link) => RECEIVER.test(link.column_name)));
  const found = new Map<string, Edge>();

  // Both ends report a link, unless one is a hub.
  for (const node of nodes) {
    for (const { events, amount, ...link } of node.links) {
      const other = byId.get(idOf(link));

      if (!other) continue;

      const pays = isDirected && other.entity === node.entity;
      const isForward = pays ? RECEIVER.test(link.column_name) : idOf(node) < idOf(other);
      const [from, to] = isForward ? [node, other] : [other, node];

      found.set(idOf(from) + idOf(to), { from, to, pays, onCycle: false, events, amount });
    }
  }

  const payees = payeesOf([...found.values()]);
  const edges = [...found.values()].map((edge) => ({ ...edge, onCycle: isOnCycle(edge, payees) }));

  return { nodes, edges, ring: nodes[0] && findRing(nodes[0], payeesOf(edges.filter((edge) => edge.onCycle))) };
}

export function subgraph({ nodes, edges }: Graph, keep: (node: LinkedEntity) => boolean): Graph {
  const kept = new Set(nodes.filter(keep));

  return { nodes: [...kept], edges: edges.filter(({ from, to }) => kept.has(from) && kept.has(to)) };
}

/** Removes what leads nowhere, or only to hubs.  Direct neighbours stay, as do entities with alerts or frauds. */
export function withoutDeadEnds(graph: Graph): Graph {
  const neighbours = new Map(graph.nodes.map((node) => [node, new Set<LinkedEntity>()]));

  for (const { from, to } of graph.edges) {
    if (!to.is_hub) neighbours.get(from)?.add(to);
    if (!from.is_hub) neighbours.get(to)?.add(from);
  }

  const rest = subgraph(
    graph,
    (node) =>
      Number(node.step) <= 1 || Number(node.alerts) + Number(node.frauds) > 0 || (neighbours.get(node)?.size ?? 0) > 1,
  );

  return rest.nodes.length < graph.nodes.length ? withoutDeadEnds(rest) : rest;
}

/** Returns the place of each node.  The ring is fixed on a circle, and forces arrange the rest around it. */
export function layOut({ nodes, edges }: Graph, ring: LinkedEntity[] = []): { x: number; y: number }[] {
  const radius = 20 * ring.length + 2 * nodes.length;
  const points = nodes.map((node) => {
    const angle = (2 * Math.PI * ring.indexOf(node)) / ring.length;
    const place = ring.includes(node) && { fx: radius * Math.sin(angle), fy: -radius * Math.cos(angle) };

    return { x: NaN, y: NaN, ...place };
  });
  const links = edges.map(({ from, to }) => ({ source: nodes.indexOf(from), target: nodes.indexOf(to) }));

  // An invisible disc keeps other nodes out of the ring.
  const disc = ring.length > 0 ? [{ x: 0, y: 0, fx: 0, fy: 0 }] : [];

  forceSimulation([...points, ...disc])
    .force('links', forceLink(links).distance(70))
    .force('apart', forceManyBody().strength(-260))
    .force(
      'room',
      forceCollide((_, at) => (at < points.length ? 38 : radius)),
    )
    .force('x', forceX().strength(0.04))
    .force('y', forceY().strength(0.08))
    .stop()
    .tick(200);
  return points.map(({ x, y }) => ({ x, y }));
}
