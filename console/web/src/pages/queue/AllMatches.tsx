// Resolving or assigning all alerts that match the queue's filters.
//
// The dialog holds the rows that it has counted, and the database acts only on those that are still the same.

import { useEffect, useRef, useState } from 'react';
import type { Notice } from '../../api/client';
import type { AllRows } from '../../api/pages';
import { ALERT_ROUTES, refresh, useRoute } from '../../api/queries';
import type { QueueRow } from '../../api/rows';
import { useViewer } from '../../api/viewer';
import { count, OUTCOMES, plural, SEVERITIES } from '../../lib/format';
import { Field, type Option, Select } from '../../ui/controls';
import { FormDialog } from '../../ui/Dialog';
import { Callout, Notices } from '../../ui/messages';
import { toast, undoStack, write } from '../../ui/toast';
import { NoteField } from '../alert/note';
import { WaitingWarning } from '../reviews/verdict';

/** Alerts in one transaction */
const BATCH = 200;

function seenOf({ alert_id, events, amount, score, decision, severity, assignee }: QueueRow) {
  return { alert_id, events, amount, score, decision, severity, assignee };
}

export function AllMatches({ matches, seenAt }: { matches: AllRows<QueueRow>; seenAt?: string }) {
  const { user } = useViewer();
  const analysts = useRoute('analysts').data?.rows.map((row) => row.analyst) ?? [];
  const [action, setAction] = useState('');
  const [takeOver, setTakeOver] = useState(false);
  const [progress, setProgress] = useState<number | null>(null);
  const isOpen = useRef(true);
  const isOthers = (row: QueueRow) => row.assignee !== null && row.assignee !== user;
  const others = matches.rows.filter(isOthers).length;
  const alerts = matches.rows.filter((row) => (takeOver || !isOthers(row)) && (action !== 'unassign' || row.assignee));
  const resolves = action in OUTCOMES;
  const severities = SEVERITIES.flatMap((severity) => {
    const { length } = alerts.filter((row) => row.severity === severity);

    return length > 0 ? [`${count(length)} ${severity}`] : [];
  });

  useEffect(() => () => void (isOpen.current = false), []);

  async function act(note: string | null, assignee: string | null) {
    const notices: Notice[] = [];
    const warn = (message: string) => notices.push({ severity: 'WARNING', message });
    let [tried, done] = [0, 0];

    // The key U would now undo an earlier resolution.
    undoStack.set([]);
    try {
      while (tried < alerts.length && isOpen.current) {
        setProgress(tried);

        const seen = alerts.slice(tried, tried + BATCH).map(seenOf);
        const result = await (resolves
          ? write('resolve_unchanged', { seen, seen_at: seenAt, outcome: action, note })
          : write('assign_unchanged', { seen, seen_at: seenAt, assignee }));

        notices.push(...result.notices);
        done += Number(result.rows[0]?.done);
        tried += seen.length;
      }
    } finally {
      if (done < tried) warn(`Left out ${plural(tried - done, 'alert')}: changed meanwhile, or in an open case.`);
      if (tried < alerts.length) warn(`Stopped before the last ${plural(alerts.length - tried, 'alert')}.`);
      toast({
        message: `${resolves ? 'Resolved' : assignee ? 'Assigned' : 'Gave back'} ${plural(done, 'alert')}.`,
        notices,
      });
      setProgress(null);
      await refresh(ALERT_ROUTES);
    }
  }

  return (
    <FormDialog
      title={plural(matches.rows.length, 'matching alert')}
      submit={`Apply to ${plural(alerts.length, 'alert')}`}
      onSubmit={(field) => act(field('note'), field('assignee'))}
    >
      {!matches.complete && <Callout tone="warning">More alerts may match. They are left as they are.</Callout>}
      <Notices notices={matches.notices} />
      <p className="muted">
        {alerts.length > 0 && `${severities.join(', ')}. `}Alerts that arrive or change from now on are left out, as are
        those of open cases. Undo does not cover this.
      </p>
      <Field label="Action">
        <Select
          required
          value={action}
          onChange={setAction}
          options={[
            ['', 'Choose'],
            ...Object.entries(OUTCOMES).map(([outcome, name]): Option => [outcome, `Resolve as ${name.toLowerCase()}`]),
            ['assign', 'Assign'],
            ['unassign', 'Give back to the queue'],
          ]}
        />
      </Field>
      {action === 'assign' && (
        <Field label="Analyst">
          <Select name="assignee" required options={[['', 'Choose'], ...analysts]} />
        </Field>
      )}
      {resolves && <WaitingWarning alerts={alerts.map((row) => row.alert_id)} />}
      {resolves && (
        <Field label="Note" hint="Optional. It is added to the history of each alert.">
          <NoteField name="note" />
        </Field>
      )}
      {others > 0 && (
        <label className="row">
          <input type="checkbox" checked={takeOver} onChange={(event) => setTakeOver(event.target.checked)} />
          Include {plural(others, 'alert')} assigned to others
        </label>
      )}
      {progress !== null && <p role="status">{count(progress)} done. Cancel stops the rest.</p>}
    </FormDialog>
  );
}
