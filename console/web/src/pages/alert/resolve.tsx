// Resolving alerts, and undoing that.

import { ApiError, call, type Notice } from '../../api/client';
import { ALERT_ROUTES, refresh, useRoute } from '../../api/queries';
import type { Alert, AlertSummary, Outcome, QueueRow } from '../../api/rows';
import { outcomesOf, plural } from '../../lib/format';
import { Field } from '../../ui/controls';
import { FormDialog, openDialog } from '../../ui/Dialog';
import { Callout, NoticeText } from '../../ui/messages';
import { pendingUndos, toast, write } from '../../ui/toast';
import { WaitingWarning } from '../reviews/verdict';
import { NoteField } from './note';

/** object_in_use: the alert, or its open case, is a colleague's */
const ASSIGNED_ELSEWHERE = '55006';

export interface Resolution {
  alert: Alert;
  /** How many events the analyst has seen, in all alerts of the item */
  events: number;
  user: string;
  outcome: Outcome;
  note: string | null;
  snooze?: string | null;
  onResolved?: () => void;
  onUndone?: () => void;
}

/** Puts alerts back as they were: open, with their assignee, and without the snooze that came with the resolution. */
async function undo(alerts: AlertSummary[], user: string, snoozed: boolean) {
  const statements: string[] = [];
  const notices: Notice[] = [];
  const record = (result: { sql: string; notices: Notice[] }) => {
    statements.push(result.sql.replace(/;?\s*$/, ';'));
    notices.push(...result.notices);
  };
  let reopened = 0;

  try {
    for (const { alert_id, assignee } of alerts) {
      const now = (await call('alert', { alert_id })).rows[0]?.alert;

      // A colleague may have resolved it first, or reopened it since.
      if (now?.resolved_by !== user) continue;
      record(await write('reopen', { alert_id, note: 'undone' }));
      reopened++;
      if (assignee) record(await write('assign', { alert_id, assignee }));
      if (!snoozed) continue;

      const snooze = now.snoozes
        ?.filter((other) => other.alert_id === alert_id)
        .sort((a, b) => Date.parse(b.snoozed_at) - Date.parse(a.snoozed_at))[0];
      const ended = snooze && (await write('unsnooze', { snooze_id: snooze.snooze_id, alert_id }));

      if (ended?.rows.length) record(ended);
      else if (ended) notices.push({ severity: 'WARNING', message: `The snooze remains. End it on node ${now.node}.` });
    }
  } finally {
    await refresh(ALERT_ROUTES);
  }
  toast({
    message:
      reopened > 0 ? `Reopened ${plural(reopened, 'alert')}.` : 'Nothing was undone: a colleague has acted since.',
    notices,
    sql: statements.join('\n') || undefined,
  });
}

/** Runs an action without taking over alerts.  If they are a colleague's, it asks whether to do so. */
async function askBeforeTakingOver(action: (takeOver: boolean) => Promise<void>) {
  if (pendingUndos.get() > 0) return toast({ message: 'Nothing was resolved: Undo is still at work.', failed: true });
  try {
    await action(false);
  } catch (error) {
    void refresh(ALERT_ROUTES);
    if (!(error instanceof ApiError) || error.report.sqlstate !== ASSIGNED_ELSEWHERE) throw error;
    openDialog(
      <FormDialog key="take over" title="Take over?" submit="Take over and resolve" onSubmit={() => action(true)}>
        <Callout tone="warning">
          <NoticeText notice={{ ...error.report, hint: null }} />
        </Callout>
      </FormDialog>,
    );
  }
}

export function resolveOne(resolution: Resolution): Promise<void> {
  const { alert, events, user, outcome, note, snooze, onResolved, onUndone } = resolution;
  const name = outcomesOf(alert)[outcome].toLowerCase() + (snooze ? ' and snoozed' : '');

  return askBeforeTakingOver(async (take_over) => {
    const { notices, sql } = await write('resolve', {
      alert_id: alert.alert_id,
      outcome,
      note,
      snooze,
      take_over,
      if_events: events,
    });

    toast({
      message: `Alert ${alert.alert_id} is resolved as ${name}.`,
      notices,
      sql,
      undo: () => undo([alert], user, Boolean(snooze)).then(onUndone),
    });
    onResolved?.();
    await refresh(ALERT_ROUTES);
  });
}

function CaseWarning({ alerts }: { alerts: QueueRow['alert_id'][] }) {
  const cases = useRoute('open_cases_of', { alert_ids: alerts }).data?.rows ?? [];

  if (cases.length === 0) return null;
  return (
    <Callout tone="warning">
      The selection has alerts of {plural(cases.length, 'open case')}: {cases.map((row) => row.case_id).join(', ')}.
    </Callout>
  );
}

/** Leaves out alerts that leave the selection, or get more events, while the dialog hides them. */
export function confirmResolveMany(
  selected: () => QueueRow[],
  outcome: Outcome,
  name: string,
  user: string,
  onResolved: () => void,
) {
  const seen = new Map(selected().map((alert) => [alert.alert_id, alert.events]));
  const resolve = (note: string | null) =>
    askBeforeTakingOver(async (take_over) => {
      const alerts = selected().filter((alert) => seen.get(alert.alert_id) === alert.events);
      const changed = seen.size - alerts.length;
      const { rows, notices, sql } = await write('resolve_alerts', {
        alert_ids: alerts.map((alert) => alert.alert_id),
        outcome,
        note,
        take_over,
        if_events: alerts.map((alert) => alert.events),
      });

      toast({
        message: `Resolved ${plural(rows[0]?.resolved, 'alert')} as ${name}.`,
        notices:
          changed > 0
            ? [
                ...notices,
                { severity: 'WARNING', message: `Left out ${plural(changed, 'alert')} that changed meanwhile.` },
              ]
            : notices,
        sql,
        undo: () => undo(alerts, user, false),
      });
      onResolved();
      await refresh(ALERT_ROUTES);
    });

  openDialog(
    <FormDialog
      title={`Resolve ${plural(seen.size, 'alert')} as ${name}`}
      submit="Resolve"
      onSubmit={(field) => resolve(field('note'))}
    >
      <CaseWarning alerts={[...seen.keys()]} />
      <WaitingWarning alerts={[...seen.keys()]} />
      <Field label="Note" hint="Optional. It is added to the history of each alert.">
        <NoteField name="note" />
      </Field>
    </FormDialog>,
  );
}
