// Frauds, money and the team's work in a period, against the period before.

import type { Params } from '../api/client';
import { useRoute, useSlowRoute } from '../api/queries';
import type { Stopped } from '../api/reviewRows';
import type { AlertDay, Day, FraudDay, Num, Stream } from '../api/rows';
import { cannotRead } from '../api/viewer';
import {
  addDays,
  count,
  daysUntil,
  dayText,
  decimal,
  intervalSpan,
  intervalText,
  money,
  NONE,
  percent,
  plural,
  ratio,
  smallPercent,
} from '../lib/format';
import { Link, url } from '../lib/router';
import { DayChart } from '../ui/Chart';
import { Button } from '../ui/controls';
import { Denied, Empty } from '../ui/messages';
import { DaysSelect, Page, StreamSelect, useDays, WithStream } from '../ui/Page';
import { Panel, Rows, Running, SlowRows } from '../ui/Panel';
import { Table } from '../ui/Table';
import { Delta } from '../ui/values';
import { NoScreen } from './setup/refusals';

interface Measure<Row> {
  name: string;
  of: (total: Row) => Num | number | null;
  format: (value: Num | number | null) => string;
  better?: 'more' | 'less';
}

const share = (part: Num | null, rest: Num | null) => ratio(part, Number(part) + Number(rest));
const points = (difference: number) => `${decimal(100 * difference)} pt`;

const FRAUD_MEASURES: Measure<FraudDay>[] = [
  { name: 'Money caught', of: (total) => total.amount_caught, format: money },
  { name: 'Money missed', of: (total) => total.amount_missed, format: money, better: 'less' },
  { name: 'Frauds caught', of: (total) => total.caught, format: count },
  { name: 'Frauds missed', of: (total) => Number(total.frauds) - Number(total.caught), format: count, better: 'less' },
  { name: 'Recall', of: (total) => ratio(total.caught, total.frauds), format: percent, better: 'more' },
];

const ALERT_MEASURES: Measure<AlertDay>[] = [
  { name: 'Alerts', of: (total) => total.alerts, format: count },
  { name: 'Unresolved', of: (total) => total.unresolved, format: count },
  { name: 'Money confirmed', of: (total) => total.amount_confirmed, format: money },
  {
    name: 'Precision',
    of: (total) => share(total.true_positives, total.false_positives),
    format: percent,
    better: 'more',
  },
  { name: 'Deadlines kept', of: (total) => share(total.on_time, total.late), format: percent, better: 'more' },
];

const STOPPED_MONEY: Measure<Stopped>[] = [
  { name: 'Money refused', of: (total) => total.amount_refused, format: money },
  { name: 'Money denied in review', of: (total) => total.amount_denied, format: money },
];

const STOPPED_COUNTS: Measure<Stopped>[] = [
  { name: 'Attempts refused', of: (total) => total.refused, format: count },
  { name: 'Denied in review', of: (total) => total.denied, format: count },
];

function Totals<Row extends Day>({ rows, measures }: { rows: Row[]; measures: Measure<Row>[] }) {
  const [now, before] = [true, false].map((current) => rows.find((row) => row.day === null && row.current === current));

  return (
    <dl className="totals">
      {measures.map(({ name, of, format, better }) => {
        const [value, earlier] = [now ? of(now) : null, before ? of(before) : null];

        return (
          <div key={name}>
            <dt>{name}</dt>
            <dd>
              <strong>{format(value)}</strong>
            </dd>
            <dd className="small">
              {earlier === null ? (
                <span className="muted">nothing to compare</span>
              ) : (
                <>
                  <Delta from={earlier} to={value} format={format === percent ? points : format} better={better} />
                  <span className="muted"> from {format(earlier)}</span>
                </>
              )}
            </dd>
          </div>
        );
      })}
    </dl>
  );
}

function StoppedPanel({ stream, periods }: { stream: Stream; periods: Params }) {
  const stopped = useRoute('stopped', periods, { poll: 60_000 });
  const unpriced = Number(stopped.data?.rows.find((row) => row.current)?.unpriced);

  return (
    <Panel title="Stopped" note="each attempt counts, also a repeated one" sql={[stopped]}>
      <NoScreen stream={stream} />
      <Rows of={stopped}>
        {(rows) =>
          (stream.screen !== null || rows.some((row) => Number(row.refused) + Number(row.denied) > 0)) && (
            <Totals rows={rows} measures={[...(stream.amount ? STOPPED_MONEY : []), ...STOPPED_COUNTS]} />
          )
        }
      </Rows>
      {stream.amount && unpriced > 0 && (
        <p className="muted small inset">
          The money leaves out {plural(unpriced, 'attempt')} without a recorded amount.
        </p>
      )}
      {stream.screen === 'marks' && (
        <p className="muted small inset">
          This screen stores a denied payment, and leaves it to the application to stop it. Such payments are not
          counted here.
        </p>
      )}
    </Panel>
  );
}

function Backlog({ stream }: { stream: Stream }) {
  const backlog = useRoute('backlog', { stream: stream.stream }, { poll: 60_000 });

  return (
    <Panel title="Backlog" note="now" sql={[backlog]}>
      <Rows of={backlog}>
        {([row]) =>
          row && (
            <dl className="totals">
              {[
                ['Open alerts', count(row.open), `${count(row.over_hour)} older than an hour`],
                [
                  'Oldest alert',
                  Number(row.open) ? intervalSpan(row.oldest) : NONE,
                  `${count(row.over_day)} older than a day`,
                ],
                ['Waiting payments', count(row.waiting), row.amount_waiting && `${money(row.amount_waiting)} in all`],
              ].map(([name, value, more]) => (
                <div key={name}>
                  <dt>{name}</dt>
                  <dd>
                    <strong>{value}</strong>
                  </dd>
                  <dd className="small muted">{more}</dd>
                </div>
              ))}
            </dl>
          )
        }
      </Rows>
    </Panel>
  );
}

function Overview({ stream }: { stream: Stream }) {
  const days = daysUntil(stream.today, useDays());
  const first = addDays(stream.today, 1 - days.length);
  const period = { stream: stream.stream, from_time: first, to_time: addDays(stream.today, 1) };
  const both = {
    stream: stream.stream,
    before: addDays(first, -days.length),
    first_day: first,
    to_time: period.to_time,
  };
  const denied = cannotRead(stream);
  const alerts = useRoute('daily_alerts', both, { poll: 60_000 });
  const frauds = useSlowRoute('daily_frauds', denied || !stream.label ? null : both, stream.version);
  const analysts = useRoute('analyst_activity', period, { poll: 60_000 });
  const audit = useRoute('missed_estimate', period);
  const versions = useRoute('versions', { stream: stream.stream });

  // The latest version of each day
  const marks = days
    .flatMap((day) => versions.data?.rows.filter((row) => row.day === day).slice(0, 1) ?? [])
    .map(({ day, version }) => ({ day, text: `v${version}` }));

  function byDay<Row extends Day>(rows: Row[], of: (row: Row) => Num | number | null): number[] {
    return days.map((day) => rows.filter((row) => row.day === day).map((row) => Number(of(row)))[0] ?? 0);
  }

  return (
    <Page
      title="Overview"
      about={`${stream.stream} · ${dayText(first)} to ${dayText(stream.today)}, against the ${days.length} days before`}
      tools={
        <>
          <StreamSelect value={stream.stream} />
          <DaysSelect />
          <Button onPress={() => print()}>Print</Button>
        </>
      }
    >
      <div className="columns figures-first">
        <StoppedPanel stream={stream} periods={both} />
        <Backlog stream={stream} />
      </div>
      <Panel
        title="Fraud caught and missed"
        sql={[frauds.query]}
        tools={<Running of={[frauds]} />}
        note={`by the label${marks.length > 0 ? '; dashed lines are changes of the rules' : ''}`}
      >
        {denied ? (
          <Denied reason={denied} />
        ) : !stream.label ? (
          <Empty>
            To see this, give the stream a fraud label in its{' '}
            <Link to={url('/rules', { stream: stream.stream, tab: 'settings' })}>settings</Link>.
          </Empty>
        ) : (
          <SlowRows of={frauds}>
            {(rows) => (
              <>
                <Totals rows={rows} measures={FRAUD_MEASURES} />
                {stream.label_delay && (
                  <p className="muted small inset">
                    Frauds are known after {intervalText(stream.label_delay)}, so the latest ones are missing here.
                  </p>
                )}
                <DayChart
                  label="Fraud caught and missed by day"
                  days={days}
                  marks={marks}
                  series={
                    stream.amount
                      ? [
                          {
                            name: 'Money caught',
                            colour: 'chart-main',
                            values: byDay(rows, (row) => row.amount_caught),
                          },
                          {
                            name: 'Money missed',
                            colour: 'chart-warn',
                            values: byDay(rows, (row) => row.amount_missed),
                          },
                        ]
                      : [
                          { name: 'Caught', colour: 'chart-main', values: byDay(rows, (row) => row.caught) },
                          {
                            name: 'Missed',
                            colour: 'chart-warn',
                            values: byDay(rows, (row) => Number(row.frauds) - Number(row.caught)),
                          },
                        ]
                  }
                />
              </>
            )}
          </SlowRows>
        )}
      </Panel>
      <Panel title="Alerts" note="by the analysts' outcomes" sql={[alerts]}>
        <Rows of={alerts}>
          {(rows) => (
            <>
              <Totals rows={rows} measures={ALERT_MEASURES} />
              <DayChart
                label="Alerts by day"
                days={days}
                marks={marks}
                height={180}
                series={[
                  { name: 'Fraud', colour: 'chart-bad', values: byDay(rows, (row) => row.true_positives) },
                  { name: 'Genuine', colour: 'chart-good', values: byDay(rows, (row) => row.false_positives) },
                  {
                    name: 'Open or inconclusive',
                    colour: 'chart-plain',
                    values: byDay(
                      rows,
                      (row) => Number(row.alerts) - Number(row.true_positives) - Number(row.false_positives),
                    ),
                  },
                ]}
              />
            </>
          )}
        </Rows>
      </Panel>
      <div className="columns with-side">
        <Panel title="Work by analyst" sql={[analysts]}>
          <Rows of={analysts} empty="Nobody has resolved an alert in this period.">
            {(rows) => (
              <Table
                label="Analysts"
                rows={rows}
                columns={[
                  { title: 'Analyst', kind: 'wide', cell: (row) => <strong>{row.analyst}</strong> },
                  { title: 'Resolved', kind: 'number', cell: (row) => count(row.resolved) },
                  { title: 'Fraud', kind: 'number', cell: (row) => count(row.true_positives) },
                  { title: 'Genuine', minor: true, kind: 'number', cell: (row) => count(row.false_positives) },
                  { title: 'Median time', kind: 'number', cell: (row) => intervalSpan(row.median_time) },
                ]}
              />
            )}
          </Rows>
        </Panel>
        <Panel title="Audit sample" sql={[audit]}>
          <Rows of={audit}>
            {([row]) =>
              row?.share == null ? (
                <Empty>
                  No sampled event is resolved. <code>set_audit_sample()</code> sends approved events to review.
                </Empty>
              ) : (
                <p className="inset">
                  <strong>{smallPercent(row.share)}</strong> of approved events were frauds: {count(row.missed)} among{' '}
                  {count(row.resolved)} reviewed. With 95% confidence, the share is between {smallPercent(row.at_least)}{' '}
                  and {smallPercent(row.at_most)}.
                </p>
              )
            }
          </Rows>
        </Panel>
      </div>
    </Page>
  );
}

export function OverviewPage() {
  return <WithStream title="Overview">{(stream) => <Overview key={stream.stream} stream={stream} />}</WithStream>;
}
