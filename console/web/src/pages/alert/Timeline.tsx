// An entity's events over time, and tables of its alerts and snoozes.

import { type OutcomeNames, resolvedIds, useOutcomeNames } from '../../api/outcomes';
import { ALERT_ROUTES } from '../../api/queries';
import type { AlertSummary, EntityEvent, Snooze, Stream } from '../../api/rows';
import { cannotWork, useViewer } from '../../api/viewer';
import { compact, dateText, timeText } from '../../lib/format';
import { moneyText } from '../../lib/money';
import { alertUrl, Link, navigate } from '../../lib/router';
import { axis, Chart, type Colour } from '../../ui/Chart';
import { Button } from '../../ui/controls';
import { Callout } from '../../ui/messages';
import { Money, useRowAmount } from '../../ui/Money';
import { Table } from '../../ui/Table';
import { perform, toastError } from '../../ui/toast';
import { Ago, AlertState, Time } from '../../ui/values';

const KINDS: [string, Colour][] = [
  ['No alert', 'chart-plain'],
  ['Alert', 'chart-warn'],
  ['Genuine', 'chart-good'],
  ['Not a hit', 'chart-good'],
  ['Fraud', 'chart-bad'],
  ['True hit', 'chart-bad'],
  ['This alert', 'accent'],
];

function kindOfEvent(event: EntityEvent, names: OutcomeNames, current?: string): string {
  if (event.alert_id === null) return 'No alert';
  if (event.alert_id === current) return 'This alert';
  return event.outcome && event.outcome !== 'inconclusive' ? names[event.outcome] : 'Alert';
}

const DAY_MS = 86_400_000;

function tick(time: number): string {
  const date = new Date(time);
  const year = date.getMonth() === 0 && date.getDate() === 1 ? 'numeric' : undefined;

  if (date.getHours() + date.getMinutes() > 0) return date.toTimeString().slice(0, 5);
  return date.toLocaleDateString('en-GB', { day: 'numeric', month: 'short', year });
}

/** Returns the axis for these times.  The library would surround a single one with years. */
function rangeOf(times: number[], dated: boolean) {
  const [first, last] = [Math.min(...times), Math.max(...times)];
  const minInterval = dated ? DAY_MS : 60_000;
  const margin = first === last ? DAY_MS : Math.max(0.03 * (last - first), minInterval);

  return { min: first - margin, max: last + margin, minInterval };
}

/** Plots the events' amounts, or their scores if the stream has no amount or the viewer may not read it. */
export function Timeline({
  stream,
  events,
  current,
  height,
}: {
  stream: Stream;
  events: EntityEvent[];
  current?: string;
  height: number;
}) {
  const amountOf = useRowAmount(stream);
  const hasAmounts = events.some(({ event }) => amountOf(event));
  const namesOf = useOutcomeNames(resolvedIds(events));
  const kindOf = (event: EntityEvent) => kindOfEvent(event, namesOf(event.alert_id), current);
  const kinds = KINDS.filter(([name]) => events.some((event) => kindOf(event) === name));
  // The axis is in the browser's zone, so a date goes to its midnight there.
  const placeOf = (time: string) => {
    const date = new Date(time);

    return date.getTime() + (stream.dated ? date.getTimezoneOffset() * 60_000 : 0);
  };
  const point = (event: EntityEvent) => ({
    value: [placeOf(event.event_time), Number(hasAmounts ? amountOf(event.event)?.[0] : event.score)],
    text: hasAmounts ? moneyText(amountOf(event.event)?.[0], amountOf(event.event)?.[1]) : `Score ${event.score ?? 0}`,
    time: event.event_time,
    alert: event.alert_id,
  });

  return (
    <Chart
      label={`${hasAmounts ? stream.amount : 'Score'} of ${events.length} events over time`}
      height={height}
      legend={kinds}
      onPick={(data) => {
        const { alert } = data as ReturnType<typeof point>;

        if (alert && alert !== current) navigate(alertUrl(alert));
      }}
      option={(palette) => ({
        tooltip: {
          formatter: (item) => {
            const { text, time } = (item as unknown as { data: ReturnType<typeof point> }).data;

            return `${text}\n${stream.dated ? dateText(time) : timeText(time, true)}`;
          },
        },
        xAxis: {
          type: 'time',
          ...rangeOf(events.map((event) => placeOf(event.event_time)).filter(Number.isFinite), stream.dated),
          ...axis(palette, tick, false),
        },
        yAxis: { type: 'value', ...axis(palette, compact, true) },
        series: kinds.map(([name, colour]) => ({
          type: 'scatter',
          name,
          color: palette(colour),
          itemStyle: { opacity: 1 },
          symbol: name === 'This alert' ? 'diamond' : colour === 'chart-bad' ? 'triangle' : 'circle',
          symbolSize: name === 'No alert' ? 5 : name === 'This alert' ? 13 : 8,
          cursor: name === 'No alert' || name === 'This alert' ? 'default' : 'pointer',
          data: events.filter((event) => kindOf(event) === name).map(point),
        })),
      })}
    />
  );
}

export function AlertTable({ alerts }: { alerts: AlertSummary[] }) {
  const namesOf = useOutcomeNames(resolvedIds(alerts));

  return (
    <Table
      label="Alerts"
      rows={alerts}
      columns={[
        { title: 'Alert', cell: (alert) => <Link to={alertUrl(alert.alert_id)}>{alert.alert_id}</Link> },
        {
          title: 'Reason',
          kind: 'wide',
          cell: (alert) => (
            <span className="one-line" title={alert.reason ?? ''}>
              {alert.reason}
            </span>
          ),
        },
        { title: 'Raised', minor: true, cell: (alert) => <Ago at={alert.raised_at} /> },
        { title: 'Amount', kind: 'number', cell: (alert) => <Money of={alert} /> },
        { title: 'State', cell: (alert) => <AlertState alert={alert} names={namesOf(alert.alert_id)} /> },
      ]}
    />
  );
}

export function EndSnooze({ snooze: { snooze_id, alert_id } }: { snooze: Snooze }) {
  const denied = cannotWork(useViewer());
  const end = () =>
    perform('unsnooze', { snooze_id, alert_id }, ALERT_ROUTES, (ended) =>
      ended ? 'The snooze is ended.' : 'This node has no such snooze. End it on the node of its alert.',
    ).catch(toastError);

  return (
    <Button denied={denied} onPress={end}>
      End snooze
    </Button>
  );
}

/** A snooze names its entity if that differs from the one that is `shown`. */
export function Snoozes({ snoozes, shown }: { snoozes: Snooze[]; shown: string | null }) {
  return snoozes.map((snooze) => (
    <Callout key={snooze.snooze_id} tone="info">
      <div className="row">
        <p className="grow">
          <strong>{snooze.snoozed_by}</strong> snoozed {snooze.rules.join(', ')}
          {snooze.entity !== shown && ` for ${snooze.entity}`} until <Time at={snooze.until} />
          {snooze.reason && `: ${snooze.reason}`}
        </p>
        <EndSnooze snooze={snooze} />
      </div>
    </Callout>
  ));
}
