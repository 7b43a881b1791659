// Edit a rule on the left, and see on the right what that would have done to past events.

import { lazy, Suspense, useEffect, useMemo, useState } from 'react';
import { refresh, useRoute, useSlowRoute } from '../../api/queries';
import type { Rule, Stream, Word } from '../../api/rows';
import { cannotPropose, cannotRead, useViewer } from '../../api/viewer';
import { readable, thresholds } from '../../lib/condition';
import { intervalText, SEVERITIES } from '../../lib/format';
import { navigate, url, useParams } from '../../lib/router';
import { Button, Field, type Option, Select } from '../../ui/controls';
import { Icon } from '../../ui/Icon';
import { Denied, Empty, Failure, Loading } from '../../ui/messages';
import { Page, StreamSelect, WithStream } from '../../ui/Page';
import { Panel, Rows, Running, SlowRows } from '../../ui/Panel';
import { integerNames } from '../../ui/Sql';
import { Table } from '../../ui/Table';
import { Time } from '../../ui/values';
import { NoScreen } from '../setup/refusals';
import { Examples, Figures, PeriodFields, usePeriod } from './Backtest';
import { Builder } from './Builder';
import { changesOf, type Draft, meaningOf, NEW_RULE, problemOf, useCheck, useDraft } from './draft';
import { useKept } from './kept';
import { Origin } from './Origin';
import { Overtaken, Save } from './Save';
import { Tuner } from './Tuner';

const Editor = lazy(() => import('./Editor'));

const STATUSES = ['active', 'shadow', 'draft', 'retired'];
const DECISIONS = [
  ['', 'Add to the score'],
  ['deny', 'Block the payment (deny)'],
  ['review', 'Send the payment to review'],
  ['challenge', 'Challenge the customer'],
  ['approve', 'Approve the payment'],
] as const;

function RuleFields({
  stream,
  draft,
  set,
}: {
  stream: Stream;
  draft: Draft;
  set: (field: keyof Draft, value: string) => void;
}) {
  const input = (field: keyof Draft, type = 'text') => (
    <input type={type} value={draft[field]} onChange={(event) => set(field, event.target.value)} />
  );
  const select = (field: keyof Draft, options: readonly Option[]) => (
    <Select value={draft[field]} options={options} onChange={(value) => set(field, value)} />
  );

  return (
    <>
      <Field label="When it fires">{select('decision', DECISIONS)}</Field>
      {draft.decision === 'deny' && <NoScreen stream={stream} />}
      {stream.screen === 'refuses' && (
        <label className="row">
          <input
            type="checkbox"
            checked={draft.alert_on_refusal === 'true'}
            onChange={(event) => set('alert_on_refusal', String(event.target.checked))}
          />
          Raise an alert also if the payment is refused
        </label>
      )}
      <div className="fields">
        <Field label="Points">{input('points', 'number')}</Field>
        <Field label="Severity">{select('severity', SEVERITIES)}</Field>
        <Field label="Status">{select('status', STATUSES)}</Field>
        <Field label="Rollout in %">{input('rollout', 'number')}</Field>
      </div>
      <Field label="Reason shown in alerts">{input('reason')}</Field>
    </>
  );
}

function Names({ stream }: { stream: string }) {
  const words = useRoute('vocabulary', { stream });

  return (
    <Panel title="Names that a condition can use" sql={[words]}>
      <Rows of={words}>
        {(rows) => (
          <Table
            label="Names"
            rows={rows}
            columns={[
              { title: 'Name', cell: (word) => <code>{word.name}</code> },
              { title: 'Kind', minor: true, cell: (word) => word.kind },
              { title: 'Meaning', kind: 'wide', cell: (word) => <span className="muted">{meaningOf(word)}</span> },
            ]}
          />
        )}
      </Rows>
    </Panel>
  );
}

/** Returns the condition with its numbers left out.  Conditions of one shape are all valid, or all invalid. */
function shapeOf(condition: string): string {
  return thresholds(condition).reduceRight(
    (text, { before, value }) => `${before}#${text.slice(before.length + value.length)}`,
    condition,
  );
}

function Bench({ stream, rules, rule, words }: { stream: Stream; rules: Rule[]; rule?: Rule; words: Word[] }) {
  const { alert, from, to } = useParams();
  const period = usePeriod(stream);
  const saved = useMemo(
    (): Draft =>
      !rule
        ? NEW_RULE
        : {
            name: rule.rule,
            condition: readable(rule.condition, integerNames(words)),
            points: rule.points,
            severity: rule.severity,
            reason: rule.reason ?? '',
            status: rule.status,
            rollout: rule.rollout,
            decision: rule.decision ?? '',
            alert_on_refusal: String(rule.alert_on_refusal === true),
          },
    [rule, words],
  );
  const { draft, settled, base, set: setField, rebase, reset } = useDraft(saved, rule?.version);
  const { check, good } = useCheck(stream.stream, settled.condition);
  const [unadded, setUnadded] = useState('');
  const typing = draft.condition !== settled.condition;
  const mistake = useMemo(
    () =>
      !check.error || typing
        ? undefined
        : {
            message: check.error.message,
            position:
              check.error.report.internal_query === settled.condition
                ? Number(check.error.report.internal_position)
                : null,
          },
    [check.error, typing, settled.condition],
  );

  const fieldsOf = (of: Draft) =>
    rule
      ? changesOf(of, saved)
      : {
          ...of,
          name: undefined,
          reason: of.reason || undefined,
          decision: of.decision || undefined,
          alert_on_refusal: of.alert_on_refusal === 'false' ? 'false' : undefined,
        };
  const problem = !draft.condition.trim()
    ? 'Write a condition first.'
    : mistake
      ? 'Correct the condition first.'
      : problemOf(draft);

  // Names, reasons and severities have no effect on the figures, so editing them starts no backtest.
  const { condition, points, status, rollout, decision } = fieldsOf(settled);
  const denied =
    cannotPropose(useViewer()) && 'Trying a change of all rules needs the role risk_alert_analyst or risk_alert_admin.';
  const ready = !denied && check.isSuccess && !problemOf(settled);
  const kept = useKept(stream, period, ready);
  const backtest = useSlowRoute(
    'backtest_rule',
    !ready || !kept.params
      ? null
      : {
          stream: stream.stream,
          rule: rule?.rule ?? `new_rule_${stream.version}`,
          is_new: !rule,
          fields: { condition, points: points ?? settled.points, status, rollout, decision },
          ...kept.params,
        },
    stream.version,
  );

  // If a try finds other events, labels or present figures than the one before, the rest of the page follows.
  const [baseline, setBaseline] = useState('');
  const found = backtest.query.data?.rows.filter(({ item }) => item === 'all' || item === 'present');
  const version = `${stream.version} ${baseline}`;

  if (found && JSON.stringify(found) !== baseline) setBaseline(JSON.stringify(found));
  useEffect(() => void refresh(['streams', 'rules', 'vocabulary']), [version]);

  const set: typeof setField = (...change) => {
    kept.renew(backtest);
    setField(...change);
  };
  const outdated = draft !== settled && JSON.stringify(draft) !== JSON.stringify(settled);
  const sliding = shapeOf(draft.condition) === shapeOf(good);

  return (
    <Page
      title="Workbench"
      about="Try a change on past events before it meets a customer."
      tools={
        <>
          <StreamSelect value={stream.stream} />
          <Select
            aria-label="Rule"
            value={rule?.rule ?? ''}
            options={[['', 'New rule'], ...rules.map((other) => other.rule)]}
            onChange={(other) => navigate(url('/workbench', { stream: stream.stream, rule: other, from, to }))}
          />
          <Save
            stream={stream}
            rule={rule}
            draft={draft}
            fields={fieldsOf(draft)}
            base={base}
            problem={unadded ? `Add the comparison of ${unadded} first, or clear its value.` : problem}
          />
        </>
      }
    >
      {rule && base !== rule.version && (
        <Overtaken stream={stream.stream} rule={rule} base={base} onKeep={rebase} onDiscard={reset} />
      )}
      <div className="columns">
        <div className="stack">
          <Panel
            title={rule?.rule ?? 'New rule'}
            sql={[check]}
            note={[
              rule?.wait && `waits ${intervalText(rule.wait)}`,
              `review at ${stream.review_at}, deny at ${stream.deny_at}`,
            ]
              .filter(Boolean)
              .join(' · ')}
            tools={
              Object.keys(changesOf(draft, saved)).length > 0 && (
                <Button look="quiet" onPress={reset}>
                  Reset
                </Button>
              )
            }
          >
            <div className="stack inset">
              {!rule && (
                <Field label="Name">
                  <input value={draft.name} onChange={(event) => set('name', event.target.value)} />
                </Field>
              )}
              {!rule && (
                <Builder
                  stream={stream}
                  words={words}
                  onUnadded={setUnadded}
                  condition={draft.condition}
                  onChange={(text) => set('condition', text)}
                />
              )}
              <div className="field">
                <span className="line">
                  <span className="grow">Condition</span>
                  {check.isSuccess && sliding && (
                    <span className="valid">
                      <Icon name="check" />
                      Valid
                    </span>
                  )}
                </span>
                <Suspense fallback={<div className="editor" />}>
                  <Editor
                    value={draft.condition}
                    onChange={(text) => set('condition', text)}
                    words={words}
                    mistake={mistake}
                  />
                </Suspense>
              </div>
              {check.error && <Failure error={check.error} />}
              <RuleFields stream={stream} draft={draft} set={set} />
            </div>
          </Panel>
          <Tuner
            stream={stream}
            params={kept.params}
            condition={sliding ? draft.condition : good}
            original={saved.condition}
            outdated={!sliding}
            waiting={backtest.query.isLoading}
            version={version}
            waits={Boolean(rule?.wait)}
            onChange={(text) => set('condition', text)}
          />
        </div>
        <div className="stack">
          <Panel
            title="Backtest"
            note={
              kept.params?.kept && (
                <>
                  until <Time at={kept.params.to_time} />
                </>
              )
            }
            sql={[backtest.query]}
            tools={
              <>
                <Running of={[kept.slow, backtest]} />
                <PeriodFields period={period} />
              </>
            }
          >
            {denied ? (
              <Denied reason={denied} />
            ) : !ready && problem ? (
              <Empty>{problem}</Empty>
            ) : ready && !kept.params ? (
              <SlowRows of={kept.slow}>{() => <Loading />}</SlowRows>
            ) : (
              <SlowRows of={backtest} outdated={outdated}>
                {(rows) => <Figures rows={rows} stream={stream} period={period} />}
              </SlowRows>
            )}
          </Panel>
          {alert && rule && (
            <Origin
              id={alert}
              stream={stream}
              rule={rule.rule}
              waits={rule.wait !== null}
              condition={check.isSuccess ? (condition ?? null) : null}
            />
          )}
          <Examples stream={stream} backtest={backtest} outdated={outdated} />
          {!rule && <Names stream={stream.stream} />}
        </div>
      </div>
    </Page>
  );
}

function Loader({ stream }: { stream: Stream }) {
  const name = useParams().rule;
  const rules = useRoute('rules', { stream: stream.stream });
  const words = useRoute('vocabulary', { stream: stream.stream });
  const denied = cannotRead(stream);
  const rule = rules.data?.rows.find((other) => other.rule === name);

  if (!denied && rules.data && words.data && (rule ?? !name)) {
    return (
      <Bench
        key={JSON.stringify([stream.stream, name])}
        stream={stream}
        rules={rules.data.rows}
        rule={rule}
        words={words.data.rows}
      />
    );
  }
  return (
    <Page title="Workbench" tools={<StreamSelect value={stream.stream} />}>
      {denied ? (
        <div className="panel">
          <Denied reason={denied} />
        </div>
      ) : (
        <Rows of={words}>
          {() => (
            <Rows of={rules}>
              {() => (
                <Empty icon="search" title={`There is no rule “${name}”`}>
                  It may have been dropped.
                </Empty>
              )}
            </Rows>
          )}
        </Rows>
      )}
    </Page>
  );
}

export function WorkbenchPage() {
  return <WithStream title="Workbench">{(stream) => <Loader stream={stream} />}</WithStream>;
}
