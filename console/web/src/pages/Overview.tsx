// What has become of the payments of a period, and the team's work, against the period before.

import type { Params } from '../api/client';
import type { Fate, Figures } from '../api/partyRows';
import { useRoute, useSlowRoute } from '../api/queries';
import type { AlertDay, Num, Stream } from '../api/rows';
import { cannotRead, useViewer } from '../api/viewer';
import {
  addDays,
  count,
  dateText,
  daysUntil,
  decimal,
  intervalSpan,
  intervalText,
  NONE,
  percent,
  plural,
  ratio,
  rounded,
  smallPercent,
} from '../lib/format';
import { totalText } from '../lib/money';
import { setParams, useParams } from '../lib/router';
import { type Colour, DayChart } from '../ui/Chart';
import { Button, Select } from '../ui/controls';
import { Denied } from '../ui/messages';
import { Page, useDays, WithStream } from '../ui/Page';
import { OptionalPanel, Panel, Rows, Running, SlowRows } from '../ui/Panel';
import { Table } from '../ui/Table';
import { Delta } from '../ui/values';
import { FATES } from './events/values';
import { NoScreen } from './setup/refusals';
import { PeriodFields, usePeriodUntil } from './workbench/Backtest';

/** A longer period has its figures, but no charts. */
const MAX_CHART_DAYS = 400;

type Value = Num | number | null;

interface Measure<Row> {
  name: string;
  of: (total: Row) => Value;
  format: (value: Value) => string;
  better?: 'more' | 'less';
  meaning?: string;
}

const share = (part: Value, rest: Value) => ratio(part, Number(part) + Number(rest));

/** Amounts are never added across currencies, so each has its own figures. */
function moneyMeasures(totals: (Figures | undefined)[]): Measure<Figures>[] {
  const units = [...new Set(totals.flatMap((total) => Object.keys(total?.money_paid ?? {})))].sort();
  const named = (name: string, unit: string) => (units.length > 1 ? `${name}, ${unit}` : name);

  // Without a currency, the unit is the stream's name.
  const format = (unit: string) => (value: Value) => totalText(value, /^[A-Z]{3}$/.test(unit) ? unit : null);

  return units.flatMap((unit): Measure<Figures>[] => [
    {
      name: named('Money lost', unit),
      meaning: 'Frauds that were paid',
      of: (t) => t.money_lost[unit] ?? 0,
      format: format(unit),
      better: 'less',
    },
    {
      name: named('Money stopped', unit),
      meaning: 'Frauds that were refused or denied',
      of: (t) => t.money_stopped[unit] ?? 0,
      format: format(unit),
    },
  ]);
}

const FRAUD_MEASURES: Measure<Figures>[] = [
  {
    name: 'Honest customers stopped',
    meaning: 'Customers with a refused or denied payment that is no known fraud',
    of: (t) => t.honest_customers_stopped,
    format: count,
    better: 'less',
  },
  {
    name: 'Decline rate',
    meaning: 'The share of payments that were refused or denied',
    of: (t) => t.decline_rate,
    format: smallPercent,
  },
  {
    name: 'Fraud rate',
    meaning: 'The share of frauds among the paid payments',
    of: (t) => t.fraud_rate,
    format: smallPercent,
    better: 'less',
  },
];

const STOPPED: [Fate & keyof Figures, Colour][] = [
  ['refused', 'chart-main'],
  ['denied', 'chart-good'],
  ['expired', 'chart-warn'],
];

const FATE_MEASURES: Measure<Figures>[] = [
  { name: 'Payments', of: (t) => t.payments, format: count },
  ...(['paid', 'refused', 'denied', 'expired'] as const).map((fate) => ({
    name: FATES[fate][0],
    of: (t: Figures) => t[fate],
    format: count,
  })),
  {
    name: 'Deadlines missed',
    meaning: 'Waiting payments that nobody decided in time',
    of: (t) => t.missed_deadlines,
    format: count,
    better: 'less',
  },
];

const ALERT_MEASURES: Measure<AlertDay>[] = [
  { name: 'Alerts', of: (t) => t.alerts ?? 0, format: count },
  { name: 'Unresolved', of: (t) => t.unresolved ?? 0, format: count },
  { name: 'Precision', of: (t) => share(t.true_positives, t.false_positives), format: percent, better: 'more' },
  { name: 'Resolved in time', of: (t) => share(t.on_time, t.late), format: percent, better: 'more' },
];

function Totals<Row>({ now, before, measures }: { now?: Row; before?: Row; measures: Measure<Row>[] }) {
  return (
    <dl className="totals">
      {measures.map(({ name, of, format, better, meaning }) => {
        const [value, earlier] = [now ? of(now) : null, before ? of(before) : null];
        const isShare = format === percent || format === smallPercent;
        const points = (difference: number) => `${(format === percent ? decimal : rounded)(100 * difference)} pt`;

        return (
          <div key={name}>
            <dt title={meaning}>{name}</dt>
            <dd>
              <strong>{format(value)}</strong>
            </dd>
            {earlier !== null && (
              <dd className="small">
                <Delta from={earlier} to={value} format={isShare ? points : format} better={better} />
                <span className="muted"> from {format(earlier)}</span>
              </dd>
            )}
          </div>
        );
      })}
    </dl>
  );
}

interface PeriodProps {
  now: Params;
  before: Params;
  /** The days of the charts */
  days: string[];
  marks: { day: string; text: string }[];
}

function byDay<Row extends { day: string | null }>(days: string[], rows: Row[], of: (row: Row) => Value): number[] {
  const values = new Map(rows.map((row) => [row.day, Number(of(row))]));

  return days.map((day) => values.get(day) ?? 0);
}

function Payments({ stream, now, before, days, marks }: PeriodProps & { stream?: Stream }) {
  const denied = stream && cannotRead(stream);
  const figures = useSlowRoute('figures', denied ? null : { ...now, by_day: true });
  const earlier = useSlowRoute('figures', denied ? null : { ...before, by_day: false });
  const [first] = earlier.query.isPlaceholderData ? [] : (earlier.query.data?.rows ?? []);
  const compared = first?.payments === '0' ? undefined : first;

  if (denied)
    return (
      <Panel title="Payments">
        <Denied reason={denied} />
      </Panel>
    );
  return (
    <Panel
      title="Payments"
      note={marks.length > 0 && 'dashed lines are changes of the rules'}
      sql={[figures.query, earlier.query]}
      tools={<Running of={[figures, earlier].filter(({ query }) => !query.data || query.isPlaceholderData)} />}
    >
      {stream && <NoScreen stream={stream} />}
      <SlowRows of={figures}>
        {([total, ...rows]) => (
          <>
            <Totals now={total} before={compared} measures={[...moneyMeasures([total, compared]), ...FRAUD_MEASURES]} />
            <Totals now={total} before={compared} measures={FATE_MEASURES} />
            {stream?.label_delay && (
              <p className="muted small inset">
                Frauds are known after {intervalText(stream.label_delay)}, so the latest ones are missing here.
              </p>
            )}
            {days.length > 0 && (
              <DayChart
                label="Stopped payments and paid frauds by day"
                days={days}
                marks={marks}
                series={[
                  ...STOPPED.map(([fate, colour]) => ({
                    name: FATES[fate][0],
                    colour,
                    values: byDay(days, rows, (row) => row[fate]),
                  })),
                  {
                    name: 'Frauds that were paid',
                    colour: 'chart-bad',
                    values: byDay(days, rows, (row) => row.frauds_paid),
                  },
                ]}
              />
            )}
          </>
        )}
      </SlowRows>
    </Panel>
  );
}

function Alerts({ now, before, days, marks }: PeriodProps) {
  const alerts = useRoute('daily_alerts', now);
  const [earlier] = useRoute('daily_alerts', before).data?.rows ?? [];
  const undecided = (row: AlertDay) => Number(row.alerts) - Number(row.true_positives) - Number(row.false_positives);

  return (
    <Panel title="Alerts" note="by the analysts' outcomes" sql={[alerts]}>
      <Rows of={alerts}>
        {([total, ...rows]) => (
          <>
            <Totals now={total} before={earlier?.alerts ? earlier : undefined} measures={ALERT_MEASURES} />
            {days.length > 0 && rows.length > 0 && (
              <DayChart
                label="Alerts by day"
                days={days}
                marks={marks}
                height={180}
                series={[
                  { name: 'Fraud', colour: 'chart-bad', values: byDay(days, rows, (row) => row.true_positives) },
                  { name: 'Genuine', colour: 'chart-good', values: byDay(days, rows, (row) => row.false_positives) },
                  { name: 'Open or inconclusive', colour: 'chart-plain', values: byDay(days, rows, undecided) },
                ]}
              />
            )}
          </>
        )}
      </Rows>
    </Panel>
  );
}

function Backlog({ stream }: { stream?: Stream }) {
  const backlog = useRoute('backlog', { stream: stream?.stream });

  return (
    <Panel title="Backlog" note="now" sql={[backlog]}>
      <Rows of={backlog}>
        {([row]) =>
          row && (
            <dl className="totals">
              {[
                ['Waiting payments', count(row.waiting)],
                ['Open alerts', count(row.open ?? 0), `${count(row.over_hour ?? 0)} older than an hour`],
                [
                  'Oldest alert',
                  Number(row.open) ? intervalSpan(row.oldest) : NONE,
                  `${count(row.over_day ?? 0)} older than a day`,
                ],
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

function AuditSample({ period }: { period: Params }) {
  const audit = useRoute('missed_estimate', period);
  const [row] = audit.data?.rows ?? [];

  return (
    row?.share != null && (
      <Panel title="Audit sample" sql={[audit]}>
        <p className="inset">
          <strong>{smallPercent(row.share)}</strong> of approved events were frauds: {count(row.missed)} among{' '}
          {count(row.resolved)} reviewed. With 95% confidence, the share is between {smallPercent(row.at_least)} and{' '}
          {smallPercent(row.at_most)}.
        </p>
      </Panel>
    )
  );
}

/** Without a `stream`, it is about all of them. */
function Overview({ stream, today }: { stream?: Stream; today: string }) {
  const { streams } = useViewer();
  const period = usePeriodUntil(today, useDays());
  const now = { stream: stream?.stream, ...period.params };
  const before = { ...now, from_time: addDays(period.first, -period.days), to_time: period.first };
  const days = period.days > MAX_CHART_DAYS ? [] : daysUntil(period.last, period.days);
  const analysts = useRoute('analyst_activity', now);
  const versions = useRoute('versions', stream ? { stream: stream.stream } : null);

  // The latest version of each day
  const marks = days
    .flatMap((day) => versions.data?.rows.filter((row) => row.day === day).slice(0, 1) ?? [])
    .map(({ day, version }) => ({ day, text: `v${version}` }));

  return (
    <Page
      title="Overview"
      about={`${stream?.stream ?? 'All streams'} · ${dateText(period.first)} to ${dateText(period.last)}, against the ${plural(period.days, 'day')} before`}
      tools={
        <>
          {streams.length > 1 && (
            <Select
              aria-label="Stream"
              value={stream?.stream ?? ''}
              options={[['', 'All streams'], ...streams.map((other) => other.stream)]}
              onChange={(name) => setParams({ stream: name })}
            />
          )}
          <PeriodFields period={period} of="period" />
          <Button onPress={() => print()}>Print</Button>
        </>
      }
    >
      <Payments {...{ stream, now, before, days, marks }} />
      <div className="columns">
        <Backlog stream={stream} />
        <OptionalPanel title="Work by analyst" of={analysts}>
          {(rows) => (
            <Table
              label="Analysts"
              rows={rows}
              columns={[
                { title: 'Analyst', kind: 'wide', cell: (row) => <strong>{row.analyst}</strong> },
                { title: 'Approved', kind: 'number', cell: (row) => count(row.approved) },
                { title: 'Denied', kind: 'number', cell: (row) => count(row.denied) },
                { title: 'Alerts resolved', kind: 'number', cell: (row) => count(row.resolved) },
                { title: 'As fraud', minor: true, kind: 'number', cell: (row) => count(row.true_positives) },
                { title: 'Median time', minor: true, kind: 'number', cell: (row) => intervalSpan(row.median_time) },
              ]}
            />
          )}
        </OptionalPanel>
      </div>
      <Alerts {...{ now, before, days, marks }} />
      {stream && <AuditSample period={now} />}
    </Page>
  );
}

export function OverviewPage() {
  const isAll = !useParams().stream;
  const { streams } = useViewer();

  return (
    <WithStream title="Overview">
      {(stream) => <Overview stream={isAll && streams.length > 1 ? undefined : stream} today={stream.today} />}
    </WithStream>
  );
}
