// Rule packs: choose one, map its columns, backtest it, and install it.

import { type ReactNode, useEffect, useRef, useState } from 'react';
import type { Params, Result } from '../../api/client';
import { refresh, RULE_ROUTES, useRoute, useSlowRoute } from '../../api/queries';
import type { PackColumn, PackRule, Stream, Word } from '../../api/rows';
import { cannotConfigure, cannotRead, useViewer } from '../../api/viewer';
import { hundredths, plural } from '../../lib/format';
import { changedUrl, Link, url, useParams } from '../../lib/router';
import { Button, Select } from '../../ui/controls';
import { Callout, Notices } from '../../ui/messages';
import { Panel, Rows, Running, SlowRows } from '../../ui/Panel';
import { Table } from '../../ui/Table';
import { toast, toastError, write } from '../../ui/toast';
import { Status } from '../../ui/values';
import { ActivateButton } from '../setup/Activate';
import { DropRulesButton } from '../setup/DropRules';

interface Props {
  stream: Stream;
  /** Where to go after rules were activated */
  next?: string;
}

/** The choice of an SQL expression.  It cannot be a column, because the vocabulary would quote such a name. */
const EXPRESSION = '(expression)';

/** What an integer amount can hold, as the SQL that follows the column to make whole units of it */
const UNITS = new Map([
  ['Cents: 1999 is 19.99', ' * 0.01'],
  ['Whole units: 1999 is 1,999', ''],
]);

interface MappingProps {
  column: PackColumn;
  choices: Word[];
  /** A column of the table, an expression, or null to do without */
  value: string | null;
  onChange: (value: string | null) => void;
  children: ReactNode;
}

function Mapping({ column, choices, value, onChange, children }: MappingProps) {
  const [typing, setTyping] = useState(false);
  const { column_name: name, type, required, description } = column;

  return (
    <div className="field">
      <label>
        <span>
          <strong>{name}</strong>
          {type !== 'any' && type !== name && ` · ${type}`}
          {required && ' · required'}
        </span>
        <Select
          className={value ? 'set' : undefined}
          value={typing ? EXPRESSION : (value ?? '')}
          options={[
            ['', required ? 'Choose a column' : 'Do without'],
            ...choices.map((word) => [word.name, `${word.name} (${word.type})`] as const),
            [EXPRESSION, 'SQL expression…'],
          ]}
          onChange={(choice) => {
            setTyping(choice === EXPRESSION);
            if (choice !== EXPRESSION) onChange(choice || null);
          }}
        />
      </label>
      {typing && (
        <input
          className="mono"
          aria-label={`Expression for ${name}`}
          spellCheck={false}
          value={value ?? ''}
          onChange={(event) => onChange(event.target.value || null)}
        />
      )}
      {children}
      <small>{description}</small>
    </div>
  );
}

function remark({ status, missing, added }: PackRule): string | undefined {
  if (status === 'left out') return missing.length > 0 ? `It needs ${missing.join(', ')}.` : 'The pack has retired it.';
  return added ? undefined : 'The stream has this rule already, and it stays as it is.';
}

/** The figures come from the backtest, since the installation does not repeat it. */
function PackRules({ rules, tested }: { rules: PackRule[]; tested: PackRule[] }) {
  const figuresOf = ({ rule }: PackRule) => tested.find((other) => other.rule === rule);

  return (
    <Table
      label="Rules of the pack"
      rows={rules}
      columns={[
        {
          title: 'Rule',
          kind: 'wide',
          cell: (rule) => (
            <div className="rule">
              <span className="row wrap">
                <strong>{rule.rule}</strong>
                <Status is={rule.status} />
                <span className="muted">{remark(rule)}</span>
              </span>
              <p>{rule.description}</p>
              {rule.source && <p className="more">Source: {rule.source}</p>}
            </div>
          ),
        },
        { title: 'Alerts per day', kind: 'number', cell: (rule) => hundredths(figuresOf(rule)?.alerts_per_day) },
        {
          title: 'Events per day',
          minor: true,
          kind: 'number',
          cell: (rule) => hundredths(figuresOf(rule)?.events_per_day),
        },
      ]}
    />
  );
}

interface TrialProps extends Props {
  params: Params;
  /** Differs for each press of the button, so that no earlier result is taken from the cache */
  attempt: string;
  repeat: () => void;
}

function Trial({ stream, next, params, attempt, repeat }: TrialProps) {
  const trial = useSlowRoute('backtest_pack', params, attempt);
  const [installed, setInstalled] = useState<Result<PackRule>>();
  const { data, error, isFetching } = trial.query;
  const box = useRef<HTMLDivElement>(null);
  const added = (rules: PackRule[]) => rules.filter((rule) => rule.added).length;
  const kept = data?.rows.flatMap((rule) => (rule.added || rule.status === 'left out' ? [] : rule.rule)) ?? [];

  // A backtest that is cancelled or runs out of time does not prevent the installation.
  const isRefused = error !== null && error.report.sqlstate !== '57014';

  // The backtest holds the stream's lock, which the installation needs.
  const denied = isFetching
    ? 'Wait for the backtest, or cancel it.'
    : data && added(data.rows) === 0
      ? 'With these columns, the pack has no rule to add.'
      : undefined;

  // The form above can fill the screen.
  useEffect(() => {
    box.current?.scrollIntoView({ block: 'nearest' });
  }, [isFetching]);

  async function install() {
    const result = await write('install_pack', params);

    setInstalled(result);
    toast({ message: `Installed ${plural(added(result.rows), 'rule')}.`, sql: result.sql });
    await refresh(RULE_ROUTES);
  }

  if (installed) {
    return (
      <Panel
        title="Installed"
        sql={[{ data: installed }]}
        tools={<ActivateButton stream={stream} pack={data?.rows ?? installed.rows} next={next} />}
      >
        <Callout tone="good">
          <p>
            The new rules run in the shadow, so they raise no alerts until you activate them.{' '}
            <Link to={url('/setup', { stream: stream.stream, step: 'fit' })}>Fit them to your traffic</Link> first.
          </p>
        </Callout>
        <Notices notices={[...installed.notices, ...(data?.notices ?? [])]} />
        <PackRules rules={installed.rows} tested={data?.rows ?? []} />
      </Panel>
    );
  }
  return (
    <div ref={box}>
      <Panel
        title="Backtest"
        note="of the table's last 7 days; nothing is installed yet"
        sql={[trial.query]}
        tools={
          <>
            <Running of={[trial]} />
            {data && added(data.rows) === 0 && <ActivateButton stream={stream} pack={data.rows} next={next} />}
            {!isRefused && (
              <Button look="primary" denied={denied} onPress={() => install().catch(toastError)}>
                Install as shadow rules
              </Button>
            )}
          </>
        }
      >
        {kept.length > 0 && (
          <Callout tone="warning">
            <div className="row">
              <p className="grow">
                The stream already has {plural(kept.length, 'rule')} of this pack. To change their columns or the unit
                of the amount, drop them and install the pack again.
              </p>
              <DropRulesButton stream={stream.stream} only={kept} onApplied={repeat} />
            </div>
          </Callout>
        )}
        <SlowRows of={trial}>{(rules) => <PackRules rules={rules} tested={rules} />}</SlowRows>
      </Panel>
    </div>
  );
}

function Setup({ stream, next, pack }: Props & { pack: string }) {
  const viewer = useViewer();
  const columns = useRoute('pack_columns', { pack });
  const vocabulary = useRoute('vocabulary', { stream: stream.stream });
  const [changes, setChanges] = useState<ReadonlyMap<string, string | null>>(new Map());
  const [attempt, setAttempt] = useState('');
  const [units, setUnits] = useState<ReadonlyMap<string | null, string>>(new Map());
  const backtest = () => setAttempt(`${Date.now()}`);
  const choices = vocabulary.data?.rows.filter((word) => word.kind === 'column') ?? [];

  const find = (name?: string | null) =>
    choices.find((word) => name && [name, `"${name.replaceAll('"', '""')}"`].includes(word.name))?.name;

  // Suggest the stream's amount, a column of the same name, or the stream's entity for the pack's first column.
  function valueOf(column: PackColumn): string | null {
    const { column_name: name, type } = column;
    const isEntity = column === columns.data?.rows[0] && type === 'any' && stream.entity?.length === 1;

    if (changes.has(name)) return changes.get(name) ?? null;
    return (
      find(name === 'amount' ? stream.amount : null) ?? find(name) ?? find(isEntity ? stream.entity?.[0] : null) ?? null
    );
  }

  // The stream knows the unit of its own amount, once it has a currency or scales it.
  const isOwnAmount = (column: PackColumn) =>
    column.type === 'amount' &&
    valueOf(column) === find(stream.amount) &&
    (stream.currency_code || stream.amount_factor !== '1');
  const needsUnit = (column: PackColumn) =>
    column.type === 'amount' &&
    !isOwnAmount(column) &&
    choices.some(({ name, type }) => name === valueOf(column)?.trim() && /^(smallint|integer|bigint)$/.test(type));
  const unitOf = (column: PackColumn) => units.get(valueOf(column)) ?? '';
  const sqlOf = (column: PackColumn) =>
    needsUnit(column)
      ? `${valueOf(column)}${UNITS.get(unitOf(column)) ?? ''}`
      : isOwnAmount(column)
        ? stream.amount_sql
        : valueOf(column);

  // install_pack() finds a column of the same name by itself.
  const mapped =
    columns.data?.rows.filter(
      (column) => changes.has(column.column_name) || sqlOf(column) !== (find(column.column_name) ?? null),
    ) ?? [];
  const lacking = columns.data?.rows.find((column) => column.required && valueOf(column) === null);
  const unclear = columns.data?.rows.find((column) => needsUnit(column) && !unitOf(column));
  const denied =
    cannotConfigure(viewer) ??
    cannotRead(stream) ??
    (lacking && `Choose a column for ${lacking.column_name} first.`) ??
    (unclear && `Choose whether ${valueOf(unclear)} holds cents or whole units first.`);

  return (
    <>
      <Panel title={`Columns of ${pack}`} note={`in ${stream.table_name}`} sql={[columns]}>
        <Rows of={vocabulary}>
          {() => (
            <Rows of={columns}>
              {(rows) => (
                <form className="stack inset" onSubmit={(event) => event.preventDefault()}>
                  <div className="fields mappings">
                    {rows.map((column) => (
                      <Mapping
                        key={column.column_name}
                        column={column}
                        choices={choices}
                        value={valueOf(column)}
                        onChange={(value) => {
                          setChanges(new Map(changes).set(column.column_name, value));
                          setAttempt('');
                        }}
                      >
                        {needsUnit(column) && (
                          <Select
                            aria-label={`Unit of ${column.column_name}`}
                            value={unitOf(column)}
                            options={[['', 'Cents or whole units?'], ...UNITS.keys()]}
                            onChange={(unit) => {
                              setUnits(new Map(units).set(valueOf(column), unit));
                              setAttempt('');
                            }}
                          />
                        )}
                      </Mapping>
                    ))}
                  </div>
                  <div className="row">
                    <Button type="submit" look="primary" denied={denied} onPress={backtest}>
                      Backtest
                    </Button>
                    <p className="muted">Rules that lack a column are left out. The next step installs the others.</p>
                  </div>
                </form>
              )}
            </Rows>
          )}
        </Rows>
      </Panel>
      {attempt && (
        <Trial
          key={attempt}
          stream={stream}
          params={{
            stream: stream.stream,
            pack,
            columns: Object.fromEntries(mapped.map((column) => [column.column_name, sqlOf(column)])),
          }}
          next={next}
          attempt={attempt}
          repeat={backtest}
        />
      )}
    </>
  );
}

export function Packs({ stream, next }: Props) {
  const packs = useRoute('packs');
  const { pack: wanted } = useParams();
  const chosen = packs.data?.rows.find(({ pack }) => pack === wanted)?.pack;

  return (
    <>
      <Panel title="Packs" note="ready sets of features and rules; choose one" sql={[packs]}>
        <Rows of={packs} empty="The server has no packs.">
          {(rows) => (
            <Table
              label="Packs"
              rows={rows}
              marked={({ pack }) => pack === chosen}
              columns={[
                {
                  title: 'Pack',
                  kind: 'wide',
                  cell: ({ pack, description }) => (
                    <div className="rule">
                      <Link to={changedUrl({ pack })}>
                        <strong>{pack}</strong>
                      </Link>
                      <p>{description}</p>
                    </div>
                  ),
                },
                { title: 'Rules', kind: 'number', cell: ({ rules }) => rules },
              ]}
            />
          )}
        </Rows>
      </Panel>
      {chosen && <Setup key={chosen} stream={stream} pack={chosen} next={next} />}
    </>
  );
}
