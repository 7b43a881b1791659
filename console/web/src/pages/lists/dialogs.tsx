// The dialogs that change lists.

import { useId, useState } from 'react';
import { LIST_ROUTES, useRoute } from '../../api/queries';
import type { List } from '../../api/rows';
import { useViewer } from '../../api/viewer';
import { navigate, url } from '../../lib/router';
import { Field, Select } from '../../ui/controls';
import { Dialog, FormDialog } from '../../ui/Dialog';
import { Denied } from '../../ui/messages';
import { Rows } from '../../ui/Panel';
import { perform } from '../../ui/toast';
import type { Subject } from '../alert/subjects';

export const DURATIONS = ['1 day', '7 days', '30 days', '90 days', '1 year'];

/** Returns the arguments that name a list.  A list that was published is changed on all nodes. */
const target = (list: List | undefined) => ({ list: list?.list });

export function ExpiryAndNote({ note }: { note?: string }) {
  return (
    <>
      <Field label="Expires after">
        <Select name="duration" options={[['', 'Never'], ...DURATIONS]} />
      </Field>
      <Field label="Note">
        <input name="note" defaultValue={note} />
      </Field>
    </>
  );
}

interface AddProps {
  /** Without it, the viewer chooses one */
  list?: List;
  /** The stream of the values */
  stream?: string;
  /** The columns of an event.  The one that rules look up in the chosen list is filled in. */
  values?: Subject[];
  /** What is filled in for a list that no rule uses */
  fallback?: string;
  note?: string;
}

export function AddToList({ list, stream, values = [], fallback, note }: AddProps) {
  const lists = useRoute('lists');
  const lookups = useRoute('list_lookups');
  const allowed = list ? [list] : (lists.data?.rows.filter((row) => row.may_change) ?? []);
  const suggestions = useId();
  const [name, setName] = useState(list?.list ?? '');
  const [typed, setTyped] = useState<string>();
  const uses = lookups.data?.rows.filter((row) => row.list === name);
  const fitting = values.filter(({ column }) =>
    uses?.some((use) => use.stream === stream && use.column_name === column),
  );
  const offered = fitting.length === 1 ? fitting[0]?.value : name && uses?.length === 0 ? fallback : undefined;
  const looked = [...new Set(uses?.map((use) => use.column_name ?? use.expression ?? 'an expression'))].join(', ');

  if (allowed.length === 0) {
    return (
      <Dialog title="Put on a list">
        <Rows of={lists}>
          {() => <Denied reason="There is no list that you may change. Ask an administrator to create or grant one." />}
        </Rows>
      </Dialog>
    );
  }
  return (
    <FormDialog
      title={list ? `Add to ${list.list}` : 'Put on a list'}
      submit="Add"
      onSubmit={(field) => {
        const chosen = allowed.find((row) => row.list === name);
        const entered = typed ?? offered;

        // Rules look up an event's value as it is stored, so that one is neither trimmed nor checked.
        const exact = entered === offered || fitting.some(({ value }) => value === entered);

        return perform(
          'list_add',
          {
            ...target(chosen),
            value: exact ? entered : field('value'),
            exact,
            duration: field('duration'),
            note: field('note'),
          },
          LIST_ROUTES,
          (row) =>
            row?.added ? `${row.value} is on ${name}.` : `${row?.value} was there. Its expiry and note are replaced.`,
        );
      }}
    >
      {!list && (
        <Field label="List">
          <Select
            name="list"
            required
            value={name}
            options={[['', 'Choose a list'], ...allowed.map((row) => row.list)]}
            onChange={(other) => {
              if (name) setTyped(undefined);
              setName(other);
            }}
          />
        </Field>
      )}
      <Field label="Value" hint={name && uses && (looked ? `Rules look up ${looked}.` : 'No rule uses this list.')}>
        <input
          name="value"
          required
          pattern=".*\S.*"
          list={suggestions}
          value={typed ?? offered ?? ''}
          onChange={(event) => setTyped(event.target.value)}
          autoComplete="off"
        />
      </Field>
      <datalist id={suggestions}>
        {(fitting.length > 0 ? fitting : values).map(({ column, value }) => (
          <option key={column} value={value}>
            {column}
          </option>
        ))}
      </datalist>
      <ExpiryAndNote note={note} />
    </FormDialog>
  );
}

export function RemoveFromList({ list, value }: { list: List; value: string }) {
  return (
    <FormDialog
      title={`Remove from ${list.list}`}
      submit="Remove"
      danger
      onSubmit={() =>
        perform('list_remove', { ...target(list), value }, LIST_ROUTES, (row) =>
          row?.removed ? `${value} is removed.` : `${value} was not on the list.`,
        )
      }
    >
      <p>
        <strong>{value}</strong> stops matching with the next event.
      </p>
    </FormDialog>
  );
}

export function CreateList() {
  const { cluster } = useViewer();

  return (
    <FormDialog
      title="New list"
      submit="Create"
      onSubmit={async (field) => {
        const list = field('list');

        await perform(
          'create_list',
          { list, cluster: field('cluster') ?? false },
          LIST_ROUTES,
          () => `${list} is created.`,
        );
        navigate(url('/lists', { list }));
      }}
    >
      <Field label="Name" hint="Rules look values up with in_list('name', column).">
        <input name="list" required />
      </Field>
      {cluster && (
        <Field label="Where">
          <Select
            name="cluster"
            options={[
              ['true', 'All nodes'],
              ['', 'This node'],
            ]}
          />
        </Field>
      )}
    </FormDialog>
  );
}

export function Grant({ list }: { list: string }) {
  return (
    <FormDialog
      title={`Grant ${list}`}
      submit="Grant"
      onSubmit={(field) =>
        perform('grant_list', { list, role: field('role') }, LIST_ROUTES, () => `${field('role')} may change ${list}.`)
      }
    >
      <Field label="Role" hint="An analyst, or risk_alert_analyst for all of them.">
        <input name="role" required />
      </Field>
    </FormDialog>
  );
}
