// The dialogs of a case.  Each keeps the case as it was shown when the dialog opened.

import { useState } from 'react';
import type { CaseDetails } from '../../api/caseRows';
import { useRoute } from '../../api/queries';
import { useViewer } from '../../api/viewer';
import { plural } from '../../lib/format';
import { Field, Select } from '../../ui/controls';
import { FormDialog } from '../../ui/Dialog';
import { Money } from '../../ui/Money';
import { perform } from '../../ui/toast';
import { useNote } from '../alert/note';
import { WaitingWarning } from '../reviews/verdict';
import { CASE_OUTCOMES, CASE_ROUTES } from './parts';

export function EditCase({ shown }: { shown: CaseDetails }) {
  const { case_id } = shown;
  const analysts = useRoute('analysts').data?.rows.map((row) => row.analyst) ?? [];

  // Only changed fields are sent, so that a colleague's change to another one stays.
  function save(field: (name: string) => string | null) {
    const changed = (['title', 'assignee', 'external_id'] as const).filter((name) => field(name) !== shown[name]);
    const values = Object.fromEntries(changed.map((name) => [name, field(name) ?? '']));

    return perform('alter_case', { case_id, ...values }, CASE_ROUTES, () => `Case ${case_id} is saved.`);
  }

  return (
    <FormDialog title={`Edit case ${case_id}`} submit="Save" onSubmit={save}>
      <Field label="Title">
        <input name="title" required defaultValue={shown.title} />
      </Field>
      <Field label="Assignee">
        <Select
          name="assignee"
          defaultValue={shown.assignee ?? ''}
          options={[['', 'Nobody'], ...new Set([shown.assignee ?? [], analysts].flat())]}
        />
      </Field>
      <Field label="External id" hint="Its id in another system, such as a ticket or a filed report">
        <input name="external_id" defaultValue={shown.external_id ?? ''} />
      </Field>
    </FormDialog>
  );
}

export function CloseCase({ shown }: { shown: CaseDetails }) {
  const { user } = useViewer();
  const { case_id } = shown;
  const [outcome, setOutcome] = useState('');
  const note = useNote(`case ${case_id}`);
  const unresolved = shown.alerts.filter((alert) => !alert.outcome);
  const others = new Set(
    [shown, ...unresolved].flatMap(({ assignee }) => (assignee && assignee !== user ? assignee : [])),
  );
  const params = {
    case_id,
    outcome,
    note: note.text.trim() || null,
    take_over: others.size > 0,
    if_fingerprint: shown.fingerprint,
  };

  return (
    <FormDialog
      title={`Close case ${case_id}`}
      submit={others.size > 0 ? 'Take over and close' : 'Close case'}
      onSubmit={() => perform('close_case', params, CASE_ROUTES, () => `Case ${case_id} is closed.`).then(note.sent)}
    >
      <p className="muted">
        It has {plural(shown.alerts.length, 'alert')} with {plural(shown.events, 'event')}
        {shown.amount && (
          <>
            {' '}
            and an amount of <Money of={{ ...shown.alerts[0], amount: shown.amount }} />
          </>
        )}
        .{unresolved.length > 0 && ` Closing resolves ${plural(unresolved.length, 'alert')}.`}
        {others.size > 0 && ` ${[...others].join(' and ')} may be working on it.`}
      </p>
      <WaitingWarning alerts={shown.alerts.map((alert) => alert.alert_id)} />
      <Field
        label="Outcome"
        hint={
          outcome === 'reported'
            ? 'Unresolved alerts count as fraud. A legal hold keeps the case until an administrator lifts it.'
            : undefined
        }
      >
        <Select
          required
          value={outcome}
          onChange={setOutcome}
          options={[['', 'Choose an outcome'], ...Object.entries(CASE_OUTCOMES)]}
        />
      </Field>
      <Field label="Note">
        <textarea rows={3} value={note.text} onChange={(event) => note.set(event.target.value)} />
      </Field>
    </FormDialog>
  );
}

export function LiftHold({ shown: { case_id } }: { shown: CaseDetails }) {
  return (
    <FormDialog
      title={`Lift the legal hold on case ${case_id}`}
      submit="Lift hold"
      danger
      onSubmit={(field) =>
        perform('lift_hold', { case_id, reason: field('reason') }, CASE_ROUTES, () => 'The hold is lifted.')
      }
    >
      <p className="muted">The case and its alerts can then be erased and deleted. The audit log shows your reason.</p>
      <Field label="Reason">
        <input name="reason" required />
      </Field>
    </FormDialog>
  );
}

export function RemoveAlert(params: { case_id: string; alert_id: string }) {
  return (
    <FormDialog
      title={`Remove alert ${params.alert_id} from the case`}
      submit="Remove"
      onSubmit={() => perform('remove_from_case', params, CASE_ROUTES, () => 'The alert is removed from the case.')}
    >
      <p className="muted">The alert stays as it is, and does not join again by itself.</p>
    </FormDialog>
  );
}
