// The dialogs that change lists.

import { useId } from 'react';
import { LIST_ROUTES, useRoute } from '../../api/queries';
import type { List } from '../../api/rows';
import { useViewer } from '../../api/viewer';
import { count, plural } from '../../lib/format';
import { navigate, url } from '../../lib/router';
import { Field, Select } from '../../ui/controls';
import { Dialog, FormDialog } from '../../ui/Dialog';
import { Denied } from '../../ui/messages';
import { Rows } from '../../ui/Panel';
import { perform } from '../../ui/toast';
import type { Subject } from '../alert/subjects';

export const DURATIONS = ['1 day', '7 days', '30 days', '90 days', '1 year'];

/** Returns the arguments that name a list.  A list that was published is changed on all nodes. */
const target = (list: List | undefined) => ({ list: list?.list, cluster: list?.epoch != null });

function ExpiryAndNote({ note }: { note?: string }) {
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

/** Adds a value to the given list, or to one that the viewer chooses.  `subjects` are the suggested values. */
export function AddToList({ list, subjects = [], note }: { list?: List; subjects?: Subject[]; note?: string }) {
  const lists = useRoute('lists');
  const allowed = list ? [list] : (lists.data?.rows.filter((row) => row.may_change) ?? []);
  const suggestions = useId();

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
        const chosen = list ?? allowed.find((row) => row.list === field('list'));
        const value = field('value');

        return perform(
          'list_add',
          { ...target(chosen), value, duration: field('duration'), note: field('note') },
          LIST_ROUTES,
          (row) =>
            row?.added ? `${value} is on ${chosen?.list}.` : `${value} was there. Its expiry and note are replaced.`,
        );
      }}
    >
      {!list && (
        <Field label="List">
          <Select name="list" options={allowed.map((row) => row.list)} />
        </Field>
      )}
      <Field label="Value" hint={subjects.map(({ column, value }) => `${column} is ${value}`).join(', ')}>
        <input name="value" required list={suggestions} defaultValue={subjects[0]?.value} autoComplete="off" />
      </Field>
      <datalist id={suggestions}>
        {subjects.map(({ column, value }) => (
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

/** The file is sent as bytes, since file_lines() detects its encoding. */
function base64(file: Blob): Promise<string> {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();

    reader.onload = () => resolve((reader.result as string).split(',')[1] ?? '');
    reader.onerror = () => reject(new Error('The file could not be read.'));
    reader.readAsDataURL(file);
  });
}

export function Upload({ list }: { list: List }) {
  return (
    <FormDialog
      title={`Replace ${list.list} with a file`}
      submit="Replace"
      danger
      onSubmit={async (field, data) => {
        const file = await base64(data.get('file') as File);

        await perform(
          'replace_list',
          { ...target(list), file, duration: field('duration'), note: field('note') },
          LIST_ROUTES,
          (row) => `Added ${plural(row?.added, 'value')}, and removed ${count(row?.removed)}.`,
        );
      }}
    >
      <Field
        label="File"
        hint="One value per line, without a header. Values that the file lacks are removed from the list."
      >
        <input name="file" type="file" required accept=".txt,.csv,text/plain,text/csv" />
      </Field>
      <ExpiryAndNote />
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
