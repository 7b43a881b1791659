// Draws linked entities.

import type { EChartsOption } from 'echarts';
import { useCallback, useMemo } from 'react';
import type { LinkedEntity } from '../../api/reviewRows';
import type { Stream } from '../../api/rows';
import { plural } from '../../lib/format';
import { totalText } from '../../lib/money';
import { Chart, type Colour, type Palette } from '../../ui/Chart';
import { type Edge, type Graph, idOf, layOut } from './graph';

const MARKS = {
  fraud: { name: 'Confirmed fraud', colour: 'chart-bad', symbol: 'triangle', size: 22 },
  alert: { name: 'Alert', colour: 'chart-warn', symbol: 'diamond', size: 22 },
  plain: { name: 'Nothing known', colour: 'chart-plain', symbol: 'circle', size: 12 },
  hub: { name: 'Hub, not followed', colour: 'edge', symbol: 'rect', size: 16 },
} as const;

/** With more entities, only the remarkable ones have labels. */
const MAX_LABELLED = 30;

/** A longer label has only the value, which would be cut off otherwise. */
const MAX_NAME = 20;

const markOf = ({ is_hub, frauds, alerts }: LinkedEntity) =>
  MARKS[is_hub ? 'hub' : Number(frauds) > 0 ? 'fraud' : Number(alerts) > 0 ? 'alert' : 'plain'];

const isInRing = ({ from, to }: Edge, ring: LinkedEntity[] = []) =>
  ring.includes(from) && ring[(ring.indexOf(from) + 1) % ring.length] === to;

function describeNode(node: LinkedEntity): string {
  if (node.is_hub) return 'A hub: it has too many links to follow';
  return [plural(node.events, 'event'), plural(node.alerts, 'alert'), plural(node.frauds, 'confirmed fraud')].join(
    ', ',
  );
}

function describeEdge({ from, to, pays, events, amount }: Edge, stream: Stream): string {
  const total = amount && !stream.has_currencies ? `, ${totalText(amount, stream.currency_code)} in all` : '';

  return `${from.value} ${pays ? 'paid' : 'with'} ${to.value}\n${plural(events, 'event')}${total}`;
}

interface Props {
  stream: Stream;
  graph: Graph;
  ring?: LinkedEntity[];
  nameOf: (node: LinkedEntity) => string;
  onPick: (node: LinkedEntity) => void;
}

export function Picture({ stream, graph, ring, nameOf, onPick }: Props) {
  const { nodes, edges } = graph;
  const isNarrow = matchMedia('(max-width: 900px)').matches;

  // The layout is wider than high, so a narrow screen gets it turned by a quarter.  A wide one is stretched for labels.
  const places = useMemo(
    () => layOut(graph, ring).map(({ x, y }) => (isNarrow ? { x: -y, y: 1.5 * x } : { x: 1.7 * x, y })),
    [graph, ring, isNarrow],
  );
  const legend = Object.values(MARKS)
    .filter((mark) => nodes.some((node) => markOf(node) === mark))
    .map(({ name, colour }): [string, Colour] => [name, colour]);

  // Drawing again would undo the viewer's zooming.
  const option = useCallback(
    (palette: Palette): EChartsOption => ({
      tooltip: { formatter: (item) => (item as unknown as { data: { text: string } }).data.text },
      series: {
        type: 'graph',
        layout: 'none',
        roam: true,
        preserveAspect: true,
        left: isNarrow ? 36 : 60,
        right: isNarrow ? 36 : 60,
        top: 24,
        bottom: 36,
        emphasis: { focus: 'adjacency', label: { show: true } },
        labelLayout: { hideOverlap: true },
        data: nodes.map((node, at) => {
          const mark = markOf(node);
          const isStart = Number(node.step) === 0;
          const isKey = isStart || ring?.includes(node) === true;
          const name = nameOf(node);

          // Of two labels that would overlap, that of the larger symbol stays.
          return {
            ...places[at],
            id: idOf(node),
            text: `${name}\n${describeNode(node)}`,
            symbol: mark.symbol,
            symbolSize: (isStart ? 30 : mark.size + (isKey ? 6 : 0)) * (isNarrow ? 0.7 : 1),
            itemStyle: { color: palette(mark.colour), borderColor: palette('text'), borderWidth: isStart ? 2.5 : 0 },
            label: {
              show: isKey || mark !== MARKS.plain || nodes.length <= MAX_LABELLED,
              formatter: () => (isNarrow || name.length > MAX_NAME ? node.value : name),
              position: 'bottom',
              width: isNarrow ? 70 : 116,
              minMargin: 4,
              overflow: 'truncate',
              color: palette(isKey ? 'text' : 'muted'),
              fontWeight: isKey ? 600 : 400,
              textBorderColor: palette('surface'),
              textBorderWidth: 3,
            },
          };
        }),
        links: edges.map((edge) => ({
          source: idOf(edge.from),
          target: idOf(edge.to),
          text: describeEdge(edge, stream),
          symbol: ['none', edge.pays ? 'arrow' : 'none'],
          symbolSize: isInRing(edge, ring) ? 13 : 7,
          lineStyle: {
            color: palette(edge.onCycle ? 'accent' : 'chart-plain'),
            width: isInRing(edge, ring) ? 3.5 : 1,
            opacity: edge.onCycle ? 1 : 0.7,
            type: edge.from.is_hub || edge.to.is_hub ? 'dashed' : 'solid',
          },
        })),
      },
    }),
    [stream, nodes, edges, places, ring, nameOf, isNarrow],
  );

  return (
    <Chart
      label={`${nodes.length} linked entities, which the table lists too`}
      height={520}
      legend={edges.some((edge) => edge.onCycle) ? [...legend, ['Money that goes round', 'accent']] : legend}
      option={option}
      onPick={(data) => {
        const picked = nodes.find((node) => idOf(node) === (data as { id?: string }).id);

        if (picked) onPick(picked);
      }}
    />
  );
}
