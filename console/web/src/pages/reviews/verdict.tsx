// Approving and denying waiting payments.  A verdict cannot be undone, so a dialog first names the payment.

import { ALERT_ROUTES, refresh, useRoute } from '../../api/queries';
import type { Payment, Verdict } from '../../api/reviewRows';
import type { Alert, Outcome } from '../../api/rows';
import { cannotWork, useViewer } from '../../api/viewer';
import { amountText, capitalise, outcomesOf, plural, span, timeText } from '../../lib/format';
import { useNow } from '../../lib/hooks';
import { Button, Field } from '../../ui/controls';
import { FormDialog, openDialog } from '../../ui/Dialog';
import { Callout } from '../../ui/messages';
import { perform, write } from '../../ui/toast';
import { NoteField } from '../alert/note';

const PAST = { approve: 'approved', deny: 'denied' };
const KEYS = { approve: 'y', deny: 'd' };
const EFFECTS = {
  approve: 'The application is told that it may pay.',
  deny: 'The application is told not to pay, and the payment counts as a confirmed fraud.',
};
const HIT_EFFECTS = { ...EFFECTS, deny: 'The application is told not to pay.' };
const VERDICT_OF: Partial<Record<Outcome, Verdict>> = { true_positive: 'deny', false_positive: 'approve' };

export const waitingOf = (alert: Pick<Alert, 'reviews'>) =>
  alert.reviews?.filter(({ state }) => state === 'waiting') ?? [];

export const paymentText = ({ event_key, amount }: Payment) =>
  `payment ${event_key}${amount ? ` of ${amountText(amount)}` : ''}`;

/** The time that is left, and what happens then */
export function Deadline({ of: { deadline, on_timeout } }: { of: Payment }) {
  const left = Date.parse(deadline) - useNow();

  return (
    <time dateTime={deadline} title={timeText(deadline)} className={left < 15 * 60_000 ? 'late' : undefined}>
      {left > 0 ? `${span(left)} left, then ${PAST[on_timeout]}` : `time is up, about to be ${PAST[on_timeout]}`}
    </time>
  );
}

function Decide({ payment, verdict, hasHits }: { payment: Payment; verdict: Verdict; hasHits?: boolean }) {
  const { stream, event_key } = payment;
  const decide = (note: string | null) =>
    perform(`${verdict}_event`, { stream, event_key, note }, ALERT_ROUTES, (row) =>
      row?.decided ? `Payment ${event_key} is ${PAST[verdict]}.` : `Payment ${event_key} was ${PAST[verdict]} already.`,
    );

  return (
    <FormDialog
      title={`${capitalise(verdict)} ${paymentText(payment)}`}
      submit={capitalise(verdict)}
      danger={verdict === 'deny'}
      onSubmit={(field) => decide(field('note'))}
    >
      <p className="muted">{(hasHits ? HIT_EFFECTS : EFFECTS)[verdict]} This cannot be undone.</p>
      <Field label="Note" hint="Optional. Enter confirms.">
        <NoteField name="note" />
      </Field>
    </FormDialog>
  );
}

export function VerdictButtons({
  payment,
  hasKeys,
  hasHits,
}: {
  payment: Payment;
  hasKeys?: boolean;
  hasHits?: boolean;
}) {
  const denied = cannotWork(useViewer());

  return (
    <span className="row">
      {(['approve', 'deny'] as const).map((verdict) => (
        <Button
          key={verdict}
          look={verdict === 'deny' ? 'danger' : 'good'}
          aria-description={paymentText(payment)}
          hotkey={hasKeys ? KEYS[verdict] : undefined}
          denied={denied}
          onPress={() => openDialog(<Decide payment={payment} verdict={verdict} hasHits={hasHits} />)}
        >
          {capitalise(verdict)}
        </Button>
      ))}
    </span>
  );
}

/** `first` is the payment with the earliest deadline. */
function StillWaiting({ first, total }: { first: Payment; total: number }) {
  return (
    <Callout tone="warning">
      <p>
        <strong>{total === 1 ? 'A payment still waits.' : `${plural(total, 'payment')} still wait.`}</strong> Resolving
        an alert neither approves nor denies a payment.
      </p>
      <p>
        {total === 1 ? 'It' : 'The first'} is {paymentText(first)}: <Deadline of={first} />.
      </p>
    </Callout>
  );
}

/** For dialogs that resolve these alerts */
export function WaitingWarning({ alerts }: { alerts: string[] }) {
  const first = useRoute('waiting_payments', { alert_ids: alerts, max_rows: 1 }).data?.rows[0];

  return first && <StillWaiting first={first} total={Number(first.waiting)} />;
}

/** Resolves at once if no payment waits.  Otherwise it asks, and offers the verdict that fits the outcome. */
export async function askAboutWaiting(alert: Alert, outcome: Outcome, resolve: () => Promise<void>) {
  const payments = waitingOf(alert);
  const [first] = payments;
  const verdict = VERDICT_OF[outcome];

  async function decideAll(chosen: Verdict) {
    try {
      for (const { stream, event_key } of payments) await write(`${chosen}_event`, { stream, event_key });
    } catch (error) {
      void refresh(ALERT_ROUTES);
      throw error;
    }
  }

  if (!first) return resolve();
  openDialog(
    <FormDialog
      title={`Resolve alert ${alert.alert_id} as ${outcomesOf(alert)[outcome].toLowerCase()}`}
      submit="Resolve"
      onSubmit={async (field) => {
        if (verdict && field('decide')) await decideAll(verdict);
        await resolve();
      }}
    >
      <StillWaiting first={first} total={payments.length} />
      {verdict && (
        <label className="row">
          <input type="checkbox" name="decide" />
          Also {verdict} {payments.length === 1 ? 'it' : `these ${payments.length}`} now. That cannot be undone.
        </label>
      )}
    </FormDialog>,
  );
}
