// The step after a pack: fit the rules' thresholds to the table's history, and to the alerts that the team can work on.

import { useState } from 'react';
import { call, type Params } from '../../api/client';
import { useSlowRoute } from '../../api/queries';
import type { Stream, TunedRule } from '../../api/rows';
import { cannotPropose, cannotRead, useViewer } from '../../api/viewer';
import { hundredths, percent, plural } from '../../lib/format';
import { Link } from '../../lib/router';
import { Button, Field } from '../../ui/controls';
import { openDialog } from '../../ui/Dialog';
import { NumberInput } from '../../ui/NumberInput';
import { Panel, Running, SlowRows } from '../../ui/Panel';
import { Condition } from '../../ui/Sql';
import { Table } from '../../ui/Table';
import { toastError } from '../../ui/toast';
import { Status } from '../../ui/values';
import { ChangeDialog } from './ChangeDialog';
import { type Change, readObjects } from './document';

interface Props {
  stream: Stream;
  /** Where to go afterwards */
  next: string;
}

const isChanged = (row: TunedRule) => row.old_condition !== row.new_condition || row.old_status !== row.new_status;

interface ApplyProps extends Props {
  /** Each with its change, and whether it is chosen at first */
  rows: (TunedRule & { change: Change; isProposed: boolean })[];
}

function Apply({ stream, next, rows }: ApplyProps) {
  const [chosen, setChosen] = useState(rows.filter(({ isProposed }) => isProposed));

  return (
    <ChangeDialog
      stream={stream.stream}
      title="Apply the fitted rules"
      submit="Apply"
      changes={chosen.map(({ change }) => change)}
      problem={chosen.length === 0 ? 'Choose a rule first.' : undefined}
      done={`Changed ${plural(chosen.length, 'rule')}.`}
      next={next}
    >
      <p>
        An active rule raises alerts{stream.screen && ', and can hold a payment for a verdict'}. Active rules that you
        wrote yourself change only if you tick them.
      </p>
      <div className="rule-choices">
        {rows.map((row) => (
          <label key={row.rule} className="row">
            <input
              type="checkbox"
              checked={chosen.includes(row)}
              onChange={({ target }) => setChosen(target.checked ? [...chosen, row] : chosen.filter((r) => r !== row))}
            />
            <span className="rule grow">
              <span>
                <strong>{row.rule}</strong> <Status is={row.new_status ?? ''} />
              </span>
              <Condition stream={stream.stream} text={row.new_condition ?? ''} />
              {row.new_condition !== row.old_condition && (
                <span className="muted">
                  instead of <Condition stream={stream.stream} text={row.old_condition ?? ''} />
                </span>
              )}
            </span>
          </label>
        ))}
      </div>
    </ChangeDialog>
  );
}

/** The dialog expects each rule as it was fitted, so it overwrites no change that a colleague has made since. */
async function openApplyDialog(props: Props, changed: TunedRule[]) {
  const { stream } = props.stream;
  const objects = await readObjects(stream);
  const { rows: rules } = await call('rules', { stream });
  const { rows: shipped } = await call('pack_rules', {});
  const rows = changed.map((row) => ({
    ...row,
    isProposed: row.old_status !== 'active' || shipped.some(({ rule }) => rule === row.rule),
    change: {
      kind: 'rule',
      name: row.rule ?? '',
      expect: {
        ...objects.find(({ kind, name }) => kind === 'rule' && name === row.rule)?.options,
        // The document spells a condition as it was typed, and the fitted one is in its stored form.
        ...(rules.some(({ rule, condition }) => rule === row.rule && condition === row.old_condition)
          ? {}
          : { condition: row.old_condition ?? '' }),
        status: row.old_status ?? '',
      },
      set: { condition: row.new_condition ?? '', status: row.new_status ?? '' },
    } satisfies Change,
  }));

  openDialog(<Apply {...props} rows={rows} />);
}

function Result({ rows, ...props }: Props & { rows: TunedRule[] }) {
  const total = rows.find((row) => row.rule === null);
  const rules = rows.filter((row) => row !== total);
  const changed = rules.filter(isChanged);

  return (
    <>
      <div className="row wrap inset">
        <p className="grow" role="status">
          <strong>
            On the latest rows, the fitted rules raise up to {hundredths(total?.new_per_day)} alerts a day, instead of{' '}
            {hundredths(total?.old_per_day)}.
          </strong>{' '}
          {total?.new_recall && `They catch ${percent(total.new_recall)} of the frauds. `}
          {total?.amount_recall && `A threshold on the amount alone catches ${percent(total.amount_recall)}.`}
        </p>
        <Button
          look="primary"
          denied={changed.length === 0 ? 'The rules fit already.' : undefined}
          onPress={() => openApplyDialog(props, changed).catch(toastError)}
        >
          Apply
        </Button>
      </div>
      <Table
        label="Fitted rules"
        rows={rules}
        columns={[
          {
            title: 'Rule',
            kind: 'wide',
            cell: (row) => (
              <div className="rule">
                <span className="row wrap">
                  <strong>{row.rule}</strong>
                  <Status is={row.new_status ?? ''} />
                  <span className="muted">{row.note}</span>
                </span>
                {!row.note?.startsWith('left alone') && (
                  <Condition stream={props.stream.stream} text={row.new_condition ?? ''} />
                )}
              </div>
            ),
          },
          { title: 'A day, before', minor: true, kind: 'number', cell: (row) => hundredths(row.old_per_day) },
          { title: 'A day, fitted', kind: 'number', cell: (row) => hundredths(row.new_per_day) },
          { title: 'Frauds caught', minor: true, kind: 'number', cell: (row) => percent(row.new_recall) },
        ]}
      />
    </>
  );
}

export function Fit({ stream, next }: Props) {
  const [perDay, setPerDay] = useState('');
  const [params, setParams] = useState<Params | null>(null);
  const fit = useSlowRoute('tune_rules', params);
  const denied =
    cannotPropose(useViewer()) ?? cannotRead(stream) ?? (Number(perDay) > 0 ? undefined : 'Enter a number first.');
  const start = () => (params ? fit.run() : setParams({ stream: stream.stream, per_day: perDay }));

  return (
    <Panel
      title="Fit the rules"
      note="to the table's history; nothing changes until you apply the result"
      sql={[fit.query]}
      tools={<Running of={[fit]} />}
    >
      <form className="row wrap inset inline-form" onSubmit={(event) => event.preventDefault()}>
        <Field label="How many alerts a day can you work on?">
          <NumberInput
            onChange={(value) => {
              setPerDay(value);
              setParams(null);
            }}
          />
        </Field>
        <Button type="submit" look={params ? undefined : 'primary'} denied={denied} onPress={start}>
          Fit the rules
        </Button>
        <Link to={next}>Skip this step</Link>
      </form>
      {params && (
        <SlowRows of={fit} outdated={fit.query.isFetching}>
          {(rows) => <Result stream={stream} next={next} rows={rows} />}
        </SlowRows>
      )}
    </Panel>
  );
}
