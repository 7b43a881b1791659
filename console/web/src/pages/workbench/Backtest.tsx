// The present rules against changed ones, for the workbench and for approvals.

import { useState } from 'react';
import type { SlowQuery } from '../../api/queries';
import type { Comparison, Num, Proposal, Stream } from '../../api/rows';
import { addDays, count, daysBetween, decimal, intervalText, isDay, percent, plural, ratio } from '../../lib/format';
import { totalText } from '../../lib/money';
import { setParams, useParams } from '../../lib/router';
import { Callout, Empty } from '../../ui/messages';
import { Money } from '../../ui/Money';
import { Panel } from '../../ui/Panel';
import { Table } from '../../ui/Table';
import { Badge, Delta, EventTime } from '../../ui/values';

export interface Period {
  /** Empty if the period has no start; then `days` is 0 */
  first: string;
  last: string;
  days: number;
  params: { from_time: string | null; to_time: string | null };
}

/** Returns the period of the URL.  By default it is the latest 30 days whose frauds are known. */
export const usePeriod = (stream: Stream) => usePeriodUntil(stream.labelled_until, 30);

export function usePeriodUntil(end: string, days: number): Period {
  const { from = '', to = '' } = useParams();
  const last = isDay(to) ? to : end;
  const first = isDay(from) && from <= last ? from : addDays(last, 1 - days);

  return { first, last, days: daysBetween(first, last), params: { from_time: first, to_time: addDays(last, 1) } };
}

/** Returns the period that the proposer chose, if any. */
export function proposedPeriod(proposal: Proposal, stream: Stream): Period | undefined {
  const { from_time, to_time } = proposal;
  const first = proposal.first_day ?? '';
  const last = proposal.last_day ?? stream.today;

  if (from_time === null && to_time === null) return undefined;
  return { first, last, days: first ? Math.max(daysBetween(first, last), 0) : 0, params: { from_time, to_time } };
}

/** The fields show the period of the figures, except while a day is incomplete.  A day beyond the other takes it along. */
export function PeriodFields({ period, of = 'backtest' }: { period: Period; of?: string }) {
  // `before` is the period before the typing began, since the days on the way to the wanted one can be far from it.
  const [typed, setTyped] = useState<{ name: string; text: string; before: Period }>();

  function change(name: 'from' | 'to', text: string) {
    const before = typed?.name === name ? typed.before : period;
    const days = { from: before.first, to: before.last, [name]: text };

    setTyped({ name, text, before });
    if (isDay(text)) setParams(days.from > days.to ? { from: text, to: text } : days, true);
  }

  const field = (name: 'from' | 'to', label: string, day: string) => (
    <input
      type="date"
      aria-label={label}
      value={typed?.name === name && !isDay(typed.text) ? typed.text : day}
      onChange={({ target }) => change(name, target.value)}
      onBlur={() => setTyped(undefined)}
    />
  );

  return (
    <span className="row period">
      {field('from', `First day of the ${of}`, period.first)}
      <span className="muted">to</span>
      {field('to', `Last day of the ${of}`, period.last)}
    </span>
  );
}

interface Measure {
  name: string;
  of: (row: Comparison) => Num | number | null;
  format: (value: Num | number | null) => string;
  change?: (difference: number) => string;
  better?: 'more' | 'less';
}

const points = (difference: number) => `${decimal(100 * difference)} pt`;
const unlabelled = ({ events, frauds, legitimate }: Comparison) =>
  frauds === null ? 0 : Number(events) - Number(frauds) - Number(legitimate);

export function Figures({ rows, stream, period }: { rows: Comparison[]; stream: Stream; period: Period }) {
  const [all, present, changed] = ['all', 'present', 'changed'].map((item) => rows.find((row) => row.item === item));

  if (!all || !present || !changed || all.events === '0') {
    return <Empty>The period has no events. Choose another one.</Empty>;
  }

  const measures: Measure[] = [
    { name: 'Approved', of: (row) => row.approved, format: count },
    { name: 'Challenged', of: (row) => row.challenged, format: count },
    { name: 'Sent to review', of: (row) => row.review, format: count },
    { name: 'Denied', of: (row) => row.denied, format: count },
    { name: 'Alerting events', of: (row) => row.events, format: count },
    { name: 'Alerting events a day', of: (row) => ratio(row.events, period.days), format: decimal },
    { name: 'False alerts', of: (row) => row.legitimate, format: count, better: 'less' },
    {
      name: 'Alerts without a label',
      of: (row) => (unlabelled(present) || unlabelled(changed) ? unlabelled(row) : null),
      format: count,
    },
    { name: 'Frauds flagged', of: (row) => row.frauds, format: count, better: 'more' },
    {
      name: 'Amount of these frauds',
      of: (row) => (stream.has_currencies ? null : row.fraud_amount),
      format: (value) => totalText(value, stream.currency_code),
      better: 'more',
    },
    {
      name: 'Precision',
      of: (row) => ratio(row.frauds, Number(row.frauds) + Number(row.legitimate)),
      format: percent,
      change: points,
      better: 'more',
    },
    { name: 'Recall', of: (row) => ratio(row.frauds, all.frauds), format: percent, change: points, better: 'more' },
  ];

  return (
    <>
      <div className="figures">
        <Table
          label="Figures"
          rows={measures.filter(({ of }) => (of(present) ?? of(changed)) !== null)}
          columns={[
            { title: 'All rules together', kind: 'wide', cell: (measure) => measure.name },
            { title: 'Present', kind: 'number', cell: ({ of, format }) => format(of(present)) },
            { title: 'Changed', kind: 'number', cell: ({ of, format }) => <strong>{format(of(changed))}</strong> },
            {
              title: 'Difference',
              kind: 'number',
              cell: ({ of, format, change, better }) => (
                <Delta from={of(present)} to={of(changed)} format={change ?? format} better={better} />
              ),
            },
          ]}
        />
      </div>
      <p className="muted small inset">
        {plural(all.events, 'event')}
        {period.days > 0 && ` in ${plural(period.days, 'day')}`}
        {all.frauds !== null && `, with ${plural(all.frauds, 'fraud')}`}
        {all.fraud_amount !== null &&
          !stream.has_currencies &&
          ` worth ${totalText(all.fraud_amount, stream.currency_code)}`}
        . Events are counted before they are folded into alerts.
        {unlabelled(all) > 0 && ` Precision and recall leave out ${plural(unlabelled(all), 'event')} without a label.`}
        {stream.label_delay && ` Frauds are known after ${intervalText(stream.label_delay)}.`}
      </p>
      {stream.label === null && (
        <Callout tone="info">
          To see frauds flagged and missed, give the stream a fraud label under Rules, Settings.
        </Callout>
      )}
    </>
  );
}

/** The events that the change wins or loses */
export function Examples({
  stream,
  backtest,
  outdated,
}: {
  stream: Stream;
  backtest: SlowQuery<Comparison>;
  outdated?: boolean;
}) {
  const { data, isPlaceholderData } = backtest.query;
  const titles = new Map([
    ['lost', 'No longer alert'],
    ['gained', 'Newly alert'],
  ]);
  const rows = data?.rows.filter((row) => titles.has(row.item) && row.events !== '0') ?? [];

  return (
    !backtest.cancelled &&
    rows.map(({ item, events, frauds, examples }) => (
      <Panel
        key={item}
        title={titles.get(item) ?? item}
        sql={[backtest.query]}
        note={
          `${plural(events, 'event')}${frauds === null ? '' : `, ${plural(frauds, 'fraud')}`}` +
          (Number(events) > (examples?.length ?? 0) ? `; ${examples?.length} examples` : '')
        }
      >
        <div className={outdated || isPlaceholderData ? 'short stale' : 'short'} inert={outdated || isPlaceholderData}>
          <Table
            label="Examples"
            rows={examples ?? []}
            columns={[
              { title: 'Event', kind: 'wide', cell: (event) => event.event_key },
              { title: 'Time', cell: (event) => <EventTime at={event.event_time} stream={stream} /> },
              !stream.has_currencies && {
                title: 'Amount',
                kind: 'number',
                cell: (event) => <Money of={{ ...event, stream: stream.stream }} />,
              },
              frauds !== null && {
                title: 'Label',
                cell: ({ fraud }) =>
                  fraud !== null && <Badge tone={fraud ? 'bad' : 'good'}>{fraud ? 'Fraud' : 'Genuine'}</Badge>,
              },
            ]}
          />
        </div>
      </Panel>
    ))
  );
}
