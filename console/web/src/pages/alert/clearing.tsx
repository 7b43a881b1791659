// Clearing hits, and withdrawing clearances.

import { ALERT_ROUTES, refresh } from '../../api/queries';
import type { Alert, Clearance, Hit } from '../../api/rows';
import { cannotWork, useViewer } from '../../api/viewer';
import { entityText, plural } from '../../lib/format';
import { Button, Field, Select } from '../../ui/controls';
import { FormDialog, openDialog } from '../../ui/Dialog';
import { perform, toast, write } from '../../ui/toast';
import { Badge, Time } from '../../ui/values';

/** The alert, or the refused row in its place */
export type Holder = Partial<Alert> & { refused_id?: string };

export const CLEARANCE_STATES = {
  active: ['Cleared', 'good'],
  pending: ['Awaits approval', 'warn'],
  ended: ['The entry has changed', 'plain'],
  withdrawn: ['Withdrawn', 'plain'],
} as const;

export function ClearanceState({ of }: { of: Clearance }) {
  const [text, tone] = CLEARANCE_STATES[of.state];

  return <Badge tone={tone}>{text}</Badge>;
}

export function ClearanceText({ of }: { of: Clearance }) {
  return (
    <p>
      <ClearanceState of={of} /> <strong>{of.cleared_by}</strong>
      {of.approved_by && ` and ${of.approved_by}`}, <Time at={of.cleared_at} />, for{' '}
      {of.entity ? entityText(of.entity) : 'everybody'}: {of.reason}
      {of.withdrawn_by && ` (withdrawn by ${of.withdrawn_by}: ${of.withdrawn_for})`}
    </p>
  );
}

/** Can it still be cleared or approved?  Of the rows without both names, only that for the omitted entries can. */
const isOpen = ({ name, listed_name, omitted, clearance }: Hit) =>
  name !== null && (listed_name ?? omitted) !== null && (clearance?.state ?? 'pending') === 'pending';

function resultText(states: string[]): string {
  if (states.includes('ended')) return 'An entry has changed since its hit, so it still matches.';
  if (states.includes('pending')) return 'Another analyst must approve the clearance.';
  return states.length === 1 ? 'The hit is cleared.' : 'All hits are cleared.';
}

interface ClearProps {
  alert: Holder;
  all: Hit[];
  /** Without it, all are cleared. */
  only?: Hit;
}

function Clear({ alert, all, only }: ClearProps) {
  const hits = only ? [only] : all.filter(isOpen);
  const approves = hits.every((hit) => hit.clearance);
  const pending = hits.filter((hit) => hit.clearance).length;
  const omitted = hits.reduce((sum, hit) => sum + Number(hit.omitted), 0);
  const entries = hits.filter((hit) => !hit.omitted).length;
  const everybody = ['true', 'Everybody who uses this name'] as const;
  const own = ['false', `Only ${entityText(hits[0]?.entity ?? '')}`] as const;

  // An approval must cover the same as the request.
  const options = approves
    ? [hits[0]?.clearance?.entity ? own : everybody]
    : hits.every((hit) => hit.entity)
      ? [own, everybody]
      : [everybody];

  async function clear(reason: string | null, any_entity: string | null) {
    const { alert_id, refused_id } = alert;
    const { rows, notices, sql } = await write('clear_hits', {
      alert_id,
      refused_id,
      reason,
      hit: only?.hit,
      any_entity,
    });
    const leavesEmbargo = !only && hits.some((hit) => hit.entry === 'embargo');

    toast({
      message: leavesEmbargo ? 'The embargo still applies.' : resultText(rows.map((row) => row.state)),
      notices,
      sql,
    });
  }

  return (
    <FormDialog
      title={approves ? `Approve the clearance${only ? '' : 's'}` : only ? 'Clear this hit' : 'Clear all hits'}
      submit={approves ? 'Approve' : 'Clear'}
      onSubmit={(field) => clear(field('reason'), field('any_entity')).finally(() => refresh(ALERT_ROUTES))}
    >
      <p>
        <strong>{[...new Set(hits.map((hit) => hit.name))].join(', ')}</strong> will no longer match{' '}
        <strong>{only?.listed_name ?? (entries === 1 ? 'one entry' : `${entries} entries`)}</strong>
        {omitted > 0 && ` and ${plural(omitted, 'further name')} past the limit`}. An entry that changes matches again.
      </p>
      {!approves && pending > 0 && <p>This also approves what colleagues have asked to clear for the same people.</p>}
      <Field label="Reason" hint="What shows that this is somebody else?">
        <input name="reason" required />
      </Field>
      <Field label="For">
        <Select name="any_entity" options={options} />
      </Field>
    </FormDialog>
  );
}

export function ClearButton({ alert, all, only }: ClearProps) {
  const viewer = useViewer();
  const hits = (only ? [only] : all).filter(isOpen);
  const denied =
    cannotWork(viewer) ??
    (hits.every((hit) => hit.clearance?.cleared_by === viewer.user)
      ? 'Another analyst must approve it.'
      : !only && alert.outcome === 'true_positive'
        ? 'The alert is a true hit, so its namesakes are cleared one by one.'
        : undefined);

  if (hits.length === 0) return null;
  return (
    <Button
      look={only ? undefined : 'primary'}
      denied={denied}
      onPress={() => openDialog(<Clear alert={alert} all={all} only={only} />)}
    >
      {hits.every((hit) => hit.clearance)
        ? `Approve${only ? '' : ' all clearances'}`
        : `Clear${only ? '' : ' all hits'}`}
    </Button>
  );
}

/** `node` is that of the alert which shows the clearances. */
export function WithdrawButton({ clearances, node }: { clearances: (Clearance | null)[]; node?: string | null }) {
  const viewer = useViewer();
  const live = clearances.filter((other) => other?.state === 'active' || other?.state === 'pending');
  const what = live.length === 1 ? 'the clearance' : `${live.length} clearances`;
  const withdraw = (reason: string | null) =>
    perform('withdraw_clearances', { clearances: live, reason }, ALERT_ROUTES, (row) =>
      row || !node ? `Withdrew ${what}.` : `Nothing was withdrawn. Withdraw ${what} on node ${node}.`,
    );

  if (live.length === 0) return null;
  return (
    <Button
      denied={viewer.admin ? undefined : cannotWork(viewer)}
      onPress={() =>
        openDialog(
          <FormDialog title={`Withdraw ${what}`} submit="Withdraw" onSubmit={(field) => withdraw(field('reason'))}>
            <Field label="Reason">
              <input name="reason" required />
            </Field>
          </FormDialog>,
        )
      }
    >
      {clearances.length > 1 ? 'Withdraw all' : 'Withdraw'}
    </Button>
  );
}
