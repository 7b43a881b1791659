// The buttons and dialogs that add, change and drop one object of a stream.

import { useState } from 'react';
import { call } from '../../api/client';
import { refresh, RULE_ROUTES } from '../../api/queries';
import type { Stream } from '../../api/rows';
import type { Options, TableColumn } from '../../api/setupRows';
import { cannotConfigure, cannotPropose, useViewer } from '../../api/viewer';
import { Button, Field, Select } from '../../ui/controls';
import { openDialog } from '../../ui/Dialog';
import { toast, toastError } from '../../ui/toast';
import { ChangeDialog } from './ChangeDialog';
import { amountSql, quoted, readersOfAmount, readObjects, unquoted, useObjects } from './document';
import { MissingIndexes } from './notices';
import { OptionFields } from './OptionFields';
import { changedOptions, FIELDS, isInterval } from './options';
import { Preview } from './Preview';
import { States } from './States';

interface Target {
  stream: Stream;
  kind: keyof typeof FIELDS;
  name?: string;
}

type DialogProps = Target & { saved: Options | null; proposed?: Options };

const noun = (kind: string) => (kind === 'lifecycle' ? 'life cycle' : kind);
const describe = (kind: string, name?: string) => (name ? `${kind} ${name}` : `the ${noun(kind)}`);

const hasWindow = (kind: string) => kind === 'feature' || kind === 'limit';

/** A new limit caps the money of the stream's entity in each currency.  Other capitals must not get other room. */
function proposeLimit({ entity, currency, has_currencies, amount_sql }: Stream, columns: TableColumn[]): Options {
  const parts = [...new Set(entity ? [...entity, ...(has_currencies && currency ? [currency] : [])] : [])].map(
    (part) => {
      const { name = part, type = '' } = columns.find((column) => unquoted(column.name) === part) ?? {};
      const fold = part === currency ? 'upper' : /mail/i.test(part) && 'lower';

      return fold && /^(text|character)/.test(type) ? `${fold}(${name})` : name;
    },
  );

  return { entity: parts.join(', '), amount: amount_sql ?? '' };
}

/** Returns why a form must not be saved yet. */
function findProblem(kind: Target['kind'], saved: Options | null, set: Options): string | undefined {
  const { on_deny, decision_column, result_column, score_column, unit, currency } = { ...saved, ...set };
  const vague = FIELDS[kind].find((field) => isInterval(field) && /(?<![a-z])m(?![a-z])/i.test(set[field.key] ?? ''));

  if (vague) return `In “${vague.label}”, “m” could mean minutes or months. Write it out, as in 5 minutes or 30 days.`;
  if (saved && Object.keys(set).length === 0) return 'Change something first.';
  if (unit === 'minor' && !currency) return 'Minor units follow the currency, so choose that too.';
  if (kind === 'lifecycle' && !saved && !set.paid) return 'Say which rows are paid. No payment is held without that.';
  if (hasWindow(kind) && !saved && !set.within && !set.since && !/first_seen/i.test(set.aggregate ?? ''))
    return 'Fill in “Within”, the length of the window.';
  if (kind === 'screen' && on_deny === 'mark' && !decision_column && !result_column && !score_column)
    return 'This screen would neither refuse nor mark a denied row. Choose a column for the decision, or an error.';
  return undefined;
}

/** Sends only the edited options, so all others keep their values. */
function EditDialog({ stream, kind, name: savedName = '', saved, proposed = {} }: DialogProps) {
  const [name, setName] = useState(savedName);
  const [edits, setEdits] = useState(proposed);
  const set = changedOptions(FIELDS[kind], saved ?? {}, edits);
  const values = { ...saved, ...edits };
  const { objects } = useObjects(stream.stream);
  const [meaning, setMeaning] = useState('');
  const changesAmount = kind === 'stream' && values.amount && amountSql(values) !== amountSql(saved ?? {});
  const readers = changesAmount && stream.amount_sql ? readersOfAmount(objects, stream.amount_sql) : [];
  const others = objects.flatMap((o) =>
    o.kind === 'stream' || o.kind === 'lifecycle' ? Object.entries(o.options) : [],
  );

  return (
    <ChangeDialog
      stream={stream.stream}
      title={saved ? `Change ${describe(kind, name)}` : `Add a ${noun(kind)}`}
      submit="Save"
      changes={[
        {
          kind,
          name: saved ? name : name.trim(),
          expect: saved,
          set,
          converts: readers.length > 0 && meaning === 'converts',
        },
      ]}
      problem={findProblem(kind, saved, set)}
      done={`Saved ${describe(kind, name)}.`}
    >
      {kind === 'screen' && <MissingIndexes stream={stream} />}
      {kind === 'lifecycle' && (
        <States
          table={stream.table_name}
          conditions={values}
          onChange={(conditions) => setEdits({ ...edits, ...conditions })}
        />
      )}
      {!saved && kind !== 'screen' && kind !== 'lifecycle' && (
        <Field label="Name" hint={kind === 'limit' ? 'As refusals will show it' : 'As rules will call it'}>
          <input required value={name} onChange={(event) => setName(event.target.value)} />
        </Field>
      )}
      <OptionFields
        table={stream.table_name}
        fields={FIELDS[kind]}
        values={values}
        onChange={(key, value) => setEdits({ ...edits, [key]: value })}
      />
      {readers.length > 0 && (
        <Field
          label={`What do the amounts in ${readers.slice(0, 5).join(', ')}${readers.length > 5 ? ' and others' : ''} mean?`}
          hint="Earlier alerts keep their amounts"
        >
          <Select
            required
            value={meaning}
            options={[
              ['', 'Choose…'],
              ['converts', 'Whole units, such as 500 for 500.00: they get the new amount'],
              ['stays', 'What they mean today: they stay as they are'],
            ]}
            onChange={setMeaning}
          />
        </Field>
      )}
      {(kind === 'stream' || kind === 'lifecycle') && stream.readable && (
        <Preview
          table={stream.table_name}
          values={{ ...Object.fromEntries(others), ...values, event_time: quoted(stream.event_time) }}
        />
      )}
    </ChangeDialog>
  );
}

function DropDialog({ stream, kind, name = '', saved }: DialogProps) {
  const [typed, setTyped] = useState('');
  const isStream = kind === 'stream';

  return (
    <ChangeDialog
      stream={stream.stream}
      title={`Drop ${describe(kind, name)}`}
      submit="Drop"
      changes={[{ kind, name, expect: saved, drop: true }]}
      problem={isStream && typed !== stream.stream ? `Type “${stream.stream}” to confirm.` : undefined}
      done={`Dropped ${describe(kind, name)}.`}
      next={isStream ? '/rules' : undefined}
    >
      <p>
        {isStream
          ? `Rows of ${stream.table_name} will no longer be scored or refused. The rules, features and screen of ${stream.stream} are deleted; its alerts and the table stay.`
          : kind === 'screen'
            ? `No row of ${stream.table_name} will be refused or marked any more. Alerts are still raised.`
            : kind === 'limit'
              ? 'Rows above this limit will no longer be denied.'
              : kind === 'lifecycle'
                ? 'No payment will be held any more. This is refused while payments wait or are denied.'
                : 'This is refused while something uses it.'}
      </p>
      {isStream && (
        <Field label="Name of the stream">
          <input required value={typed} onChange={(event) => setTyped(event.target.value)} />
        </Field>
      )}
    </ChangeDialog>
  );
}

export function EditButton({ action, ...target }: Target & { action: 'Add' | 'Change' | 'Drop' }) {
  const viewer = useViewer();
  const { stream, kind, name = '' } = target;
  const isForAnalysts = hasWindow(kind) || (kind === 'stream' && action === 'Change');

  async function open() {
    if (action === 'Add') {
      const { rows } = await call('table_columns', { table_name: stream.table_name });

      return openDialog(
        <EditDialog {...target} saved={null} proposed={kind === 'limit' ? proposeLimit(stream, rows) : {}} />,
      );
    }

    const rows = await readObjects(stream.stream);
    const saved = rows.find((row) => row.kind === kind && row.name === name)?.options;
    const Form = action === 'Drop' ? DropDialog : EditDialog;

    if (saved) return openDialog(<Form {...target} saved={saved} />);
    toast({ message: `Somebody has dropped ${describe(kind, name)} meanwhile.` });
    await refresh(RULE_ROUTES);
  }

  return (
    <Button
      look={action === 'Drop' ? 'quiet' : undefined}
      aria-label={action === 'Add' ? `Add a ${noun(kind)}` : `${action} ${describe(kind, name)}`}
      denied={isForAnalysts ? cannotPropose(viewer) : cannotConfigure(viewer)}
      onPress={() => open().catch(toastError)}
    >
      {action === 'Add' && kind === 'limit' ? 'Add a limit' : action}
    </Button>
  );
}

export function ChangeOrDrop(target: Target) {
  return (
    <span className="row change-or-drop">
      <EditButton action="Change" {...target} />
      <EditButton action="Drop" {...target} />
    </span>
  );
}
