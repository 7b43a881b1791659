// The rules of a stream and how well they do, its features, versions and settings, and the packs that it can get.

import { RULE_ROUTES, useProtectionCauses, useRoute, useSlowRoute } from '../../api/queries';
import type { Alarm, Feature, Rule, Stream } from '../../api/rows';
import { cannotConfigure, useViewer } from '../../api/viewer';
import { capitalise, count, daysUntil, intervalText, percent } from '../../lib/format';
import { totalText } from '../../lib/money';
import { alertUrl, changedUrl, Link, navigate, url, useParams } from '../../lib/router';
import { DayChart } from '../../ui/Chart';
import { Button, Tabs } from '../../ui/controls';
import { Callout } from '../../ui/messages';
import { DaysSelect, Page, StreamSelect, useDays, WithStream } from '../../ui/Page';
import { OptionalPanel, Panel, Rows, Running, SlowRows } from '../../ui/Panel';
import { Code, Condition } from '../../ui/Sql';
import { Table } from '../../ui/Table';
import { perform, toastError } from '../../ui/toast';
import { Badge, Status, Time } from '../../ui/values';
import { useGeneratedText } from '../alert/Why';
import { ActivateButton } from '../setup/Activate';
import { DropRulesButton } from '../setup/DropRules';
import { ChangeOrDrop, EditButton } from '../setup/Edit';
import { MissingIndexes } from '../setup/notices';
import { NoScreen } from '../setup/refusals';
import { Settings } from '../setup/Settings';
import { useDescriptions } from './descriptions';
import { Limits } from './Limits';
import { Packs } from './Packs';
import { Versions } from './Versions';

const TABS = ['rules', 'features', 'versions', 'packs', 'settings'];

const isLimit = (rule: Rule) => rule.kind === 'limit' || rule.condition.startsWith('risk_alert.near_limit(');

function Sparkline({ values }: { values: number[] }) {
  const top = Math.max(1, ...values);

  return (
    <svg className="sparkline" viewBox={`0 0 ${values.length} 20`} preserveAspectRatio="none" aria-hidden="true">
      <path d={values.map((value, day) => `M${day + 0.5} 20v-${1 + (19 * value) / top}`).join('')} />
    </svg>
  );
}

/** A rule's name and state.  An active rule that cannot do its work says so, and why. */
function RuleName({ stream, rule }: { stream: string; rule: Rule }) {
  const causes = useProtectionCauses().filter((cause) => cause.stream === stream && rule.status === 'active');
  const own = causes.find((cause) => cause.name === 'rule' && cause.object === rule.rule);
  const isOff = causes.some((cause) => cause.state === 'off' && cause.object === null);

  return (
    <>
      <span className="row wrap">
        <Link to={changedUrl({ rule: rule.rule })}>
          <strong>{rule.rule}</strong>
        </Link>
        <Status is={rule.suspended_at ? 'suspended' : own ? 'failing' : isOff ? 'stream is off' : rule.status} />
        {rule.tripped_at && <Status is="tripped" />}
        {rule.rollout !== '100' && <Badge>{rule.rollout}% rollout</Badge>}
        {rule.decision && <Badge>decides {rule.decision}</Badge>}
        {rule.wait && <Badge>waits {intervalText(rule.wait)}</Badge>}
      </span>
      {own && <p className="muted">{capitalise(own.cause)}</p>}
    </>
  );
}

function describeAlarm({ rule, column_name, list, factor, at_least, at_most, within, null_share }: Alarm): string {
  if (list) return `List ${list} is unchanged for ${intervalText(within)}`;
  if (column_name) return `${column_name} is NULL in more than ${percent(null_share)} of events`;
  return (
    `${rule} fires ` +
    [
      factor && `${factor} times more or less often than usual`,
      at_least && `fewer than ${at_least} times in ${intervalText(within)}`,
      at_most && `more than ${at_most} times in ${intervalText(within)}`,
    ]
      .filter(Boolean)
      .join(', or ')
  );
}

function RuleList({ stream }: { stream: Stream }) {
  const days = daysUntil(stream.today, useDays());
  const params = { stream: stream.stream, days: days.length };
  const rules = useRoute('rules', { stream: stream.stream });
  const quality = useRoute('rule_quality', params, { keep: true });
  const firings = useRoute('rule_firings', params);
  const alarms = useRoute('alarms', { stream: stream.stream });
  const overlap = useSlowRoute('rule_overlap', params);
  const describe = useDescriptions();
  const generatedText = useGeneratedText(stream.stream);
  const chosen = useParams().rule ?? rules.data?.rows[0]?.rule;
  const qualityOf = ({ rule }: Rule) => quality.data?.rows.find((row) => row.rule === rule);
  const fired = new Map(firings.data?.rows.map((row) => [`${row.day} ${row.rule}`, Number(row.fired)]));
  const firingsOf = (rule: string) => days.map((day) => fired.get(`${day} ${rule}`) ?? 0);

  return (
    <>
      {rules.data?.rows.some((rule) => rule.status === 'active') && <NoScreen stream={stream} />}
      {rules.data?.rows.length === 0 && (
        <Callout tone="info">
          <div className="row">
            <p className="grow">
              <strong>Start with a pack.</strong> It has ready rules for payments, logins or disputes.
            </p>
            <Link className="button primary" to={url('/rules', { stream: stream.stream, tab: 'packs' })}>
              Choose a pack
            </Link>
          </div>
        </Callout>
      )}
      {rules.data?.rows.length !== 0 && quality.data?.rows.every((row) => row.alerts === '0') && (
        <Callout tone="info">
          These rules have raised no alert in this period. You can{' '}
          <Link to={url('/setup', { stream: stream.stream, step: 'alerts' })}>score the stored rows</Link>.
        </Callout>
      )}
      <Limits stream={stream} />
      <Panel
        title="Rules"
        sql={[rules, quality, firings]}
        note="precision is by the analysts' outcomes"
        tools={
          <>
            {rules.data?.rows.some((rule) => rule.status === 'shadow' && !isLimit(rule)) && (
              <ActivateButton stream={stream} />
            )}
            {rules.data?.rows[0] && <DropRulesButton stream={stream.stream} />}
          </>
        }
      >
        {!quality.isPending && <Rows of={quality}>{() => null}</Rows>}
        <Rows of={rules} empty="This stream has no rules yet. Write the first one with “New rule”.">
          {(rows) => (
            <Table
              label="Rules"
              rows={rows}
              marked={(rule) => rule.rule === chosen}
              columns={[
                {
                  title: 'Rule',
                  kind: 'wide',
                  cell: (rule) => (
                    <div className="rule">
                      <RuleName stream={stream.stream} rule={rule} />
                      {describe(rule) && <p>{describe(rule)}</p>}
                      {generatedText(rule.rule, rule.condition) ? (
                        <p className="muted">{generatedText(rule.rule, rule.condition)}</p>
                      ) : (
                        <Condition stream={stream.stream} text={rule.condition} />
                      )}
                      {rule.former_condition && (
                        <p className="muted">
                          Outside the rollout: <Condition stream={stream.stream} text={rule.former_condition} />
                        </p>
                      )}
                    </div>
                  ),
                },
                { title: 'Points', minor: true, kind: 'number', cell: (rule) => rule.points },
                { title: 'By day', minor: true, cell: (rule) => <Sparkline values={firingsOf(rule.rule)} /> },
                { title: 'Fired', minor: true, kind: 'number', cell: (rule) => count(qualityOf(rule)?.fired) },
                { title: 'Alerts', minor: true, kind: 'number', cell: (rule) => count(qualityOf(rule)?.alerts) },
                { title: 'Precision', kind: 'number', cell: (rule) => percent(qualityOf(rule)?.precision) },
                stream.amount_sql !== null &&
                  !stream.has_currencies && {
                    title: 'Amount confirmed',
                    minor: true,
                    kind: 'number',
                    cell: (rule) => totalText(qualityOf(rule)?.amount_caught, stream.currency_code),
                  },
                {
                  title: 'Action',
                  kind: 'action',
                  cell: (rule) =>
                    !isLimit(rule) && (
                      <Link
                        className="button"
                        aria-label={`Tune ${rule.rule}`}
                        to={url('/workbench', { stream: stream.stream, rule: rule.rule })}
                      >
                        Tune
                      </Link>
                    ),
                },
              ]}
            />
          )}
        </Rows>
      </Panel>
      {chosen && (
        <div className="columns with-side">
          <Panel title={`Firings of ${chosen}`} sql={[firings]}>
            <Rows of={firings}>
              {() => (
                <DayChart
                  label={`Firings of ${chosen} by day`}
                  days={days}
                  series={[{ name: 'Fired', colour: 'chart-main', values: firingsOf(chosen) }]}
                />
              )}
            </Rows>
          </Panel>
          <Panel title="Overlap" note={`alerts of ${chosen}`} sql={[overlap.query]} tools={<Running of={[overlap]} />}>
            <SlowRows of={overlap}>
              {(rows) =>
                rows.some((row) => row.rule === chosen) ? (
                  <Table
                    label="Overlap"
                    rows={rows.filter((row) => row.rule === chosen)}
                    columns={[
                      {
                        title: 'Fired with',
                        kind: 'wide',
                        cell: (row) => row.other_rule ?? <strong>No other rule</strong>,
                      },
                      { title: 'Alerts', kind: 'number', cell: (row) => count(row.alerts) },
                      { title: 'Share', kind: 'number', cell: (row) => percent(row.share) },
                    ]}
                  />
                ) : (
                  <p className="empty">It raised no alert in this period.</p>
                )
              }
            </SlowRows>
          </Panel>
        </div>
      )}
      <OptionalPanel title="Alarms" of={alarms}>
        {(rows) => (
          <Table
            label="Alarms"
            rows={rows}
            columns={[
              { title: 'Raises an alert if', kind: 'wide', cell: describeAlarm },
              {
                title: 'State',
                cell: ({ breached_at }) =>
                  breached_at ? (
                    <Badge tone="bad">
                      Breached <Time at={breached_at} />
                    </Badge>
                  ) : (
                    <Status is="ok" />
                  ),
              },
              {
                title: 'Latest alert',
                cell: ({ alert_id }) => alert_id && <Link to={alertUrl(alert_id)}>{alert_id}</Link>,
              },
            ]}
          />
        )}
      </OptionalPanel>
    </>
  );
}

const entityOf = (feature: Feature) => feature.entity_sql ?? feature.entity.join(', ');

/** Returns what a feature is looked up by, unless that is its entity. */
function lookupOf(feature: Feature): string | undefined {
  const lookup = feature.lookup_sql ?? feature.lookup?.join(', ');

  return lookup === entityOf(feature) ? undefined : lookup;
}

function windowOf({ last, since, within, delay }: Feature): string {
  const limits = [
    last && `last ${last}`,
    since && `since ${since}`,
    within && `within ${intervalText(within)}`,
    delay && `delayed by ${intervalText(delay)}`,
  ];

  return capitalise(limits.filter(Boolean).join(', ') || 'all time');
}

/** Says whether the event that is scored is in its own window. */
function countsEvent(feature: Feature): string {
  const { include_current, source, delay, counts, aggregate, filter } = feature;

  if (!include_current || source || delay || /refused|confirmed/.test(counts) || /^(hops|lag)\(/.test(aggregate))
    return 'No';
  return filter || lookupOf(feature) ? 'If it matches' : 'Yes';
}

function Features({ stream }: { stream: Stream }) {
  const features = useRoute('features', { stream: stream.stream });

  return (
    <Panel title="Features" sql={[features]} tools={<EditButton action="Add" stream={stream} kind="feature" />}>
      <MissingIndexes stream={stream} />
      <Rows
        of={features}
        empty="None yet. A feature counts or sums recent events, such as the payments of a card within an hour."
      >
        {(rows) => (
          <Table
            label="Features"
            rows={rows}
            columns={[
              { title: 'Feature', cell: (row) => <strong>{row.feature}</strong> },
              {
                title: 'Aggregate',
                kind: 'wide',
                cell: (row) => (
                  <>
                    <Code text={row.aggregate} />
                    {row.source && ` of ${row.source}`}
                  </>
                ),
              },
              {
                title: 'For each',
                cell: (row) => (
                  <>
                    {entityOf(row)}
                    {lookupOf(row) && <p className="muted">looked up by {lookupOf(row)}</p>}
                  </>
                ),
              },
              { title: 'Window', cell: windowOf },
              { title: 'Rows', cell: (row) => (row.counts === 'all' ? 'Stored and refused' : capitalise(row.counts)) },
              {
                title: 'Filter',
                kind: 'wide',
                cell: (row) => row.filter && <Condition stream={stream.stream} text={row.filter} />,
              },
              { title: 'Counts the event', cell: countsEvent },
              {
                title: 'Action',
                kind: 'action',
                cell: (row) => <ChangeOrDrop stream={stream} kind="feature" name={row.feature} />,
              },
            ]}
          />
        )}
      </Rows>
    </Panel>
  );
}

function Rules({ stream }: { stream: Stream }) {
  const viewer = useViewer();
  const { tab = 'rules' } = useParams();
  const params = { stream: stream.stream };
  const publish = () =>
    perform('publish_rules', params, RULE_ROUTES, () => 'The rules are published to all nodes.').catch(toastError);

  return (
    <Page
      title="Rules"
      about={`${stream.stream} · version ${stream.version} · review at ${stream.review_at}, deny at ${stream.deny_at}`}
      tools={
        <>
          <StreamSelect value={stream.stream} />
          {tab === 'rules' && <DaysSelect />}
          <Button look="primary" icon="plus" onPress={() => navigate(url('/workbench', params))}>
            New rule
          </Button>
        </>
      }
    >
      <Tabs
        label="Views"
        tabs={TABS.map((name) => ({
          label: capitalise(name),
          to: changedUrl({ ...params, tab: name }),
          current: name === tab,
        }))}
      />
      {stream.modified && (
        <Callout tone="warning">
          <div className="row">
            <p className="grow">These rules have changed on this node since they were published.</p>
            <Button denied={cannotConfigure(viewer)} onPress={publish}>
              Publish to all nodes
            </Button>
          </div>
        </Callout>
      )}
      {tab === 'features' ? (
        <Features stream={stream} />
      ) : tab === 'versions' ? (
        <Versions stream={stream} />
      ) : tab === 'settings' ? (
        <Settings stream={stream} />
      ) : tab === 'packs' ? (
        <Packs stream={stream} />
      ) : (
        <RuleList stream={stream} />
      )}
    </Page>
  );
}

export function RulesPage() {
  return <WithStream title="Rules">{(stream) => <Rules key={stream.stream} stream={stream} />}</WithStream>;
}
