// One decision on a waiting payment: opening it claims it, and one key settles it.

import { useEffect, useState } from 'react';
import { ApiError, call } from '../../api/client';
import { ALERT_ROUTES, QUEUE_ROUTES, refresh, useRoute } from '../../api/queries';
import type { Payment, Review, Verdict } from '../../api/reviewRows';
import type { Alert } from '../../api/rows';
import { cannotWork, useViewer } from '../../api/viewer';
import { capitalise, plural, span, timeText } from '../../lib/format';
import { useNow } from '../../lib/hooks';
import { setParams, useParams } from '../../lib/router';
import { Button, Field } from '../../ui/controls';
import { FormDialog, openDialog } from '../../ui/Dialog';
import { Callout, NoticeText } from '../../ui/messages';
import { useMoney } from '../../ui/Money';
import { toast, toastError, undoStack, write } from '../../ui/toast';
import { Badge } from '../../ui/values';
import { NoteField } from '../alert/note';

const PAST = { approve: 'approved', deny: 'denied' };
const KEYS = { approve: 'y', deny: 'd' };

/** object_in_use: a colleague has claimed the payment */
const CLAIMED = '55006';

/** A payment must be in view this long before it can be decided, or a key that is pressed twice would decide two. */
const LOOK_MS = 800;

type PaymentKey = Pick<Payment, 'stream' | 'event_key'>;

/** The payment that this tab has claimed last */
let claimed: PaymentKey | undefined;
let latestClaim: Promise<unknown> = Promise.resolve();

/** Requests can overtake each other, so those that take or release a payment are sent one after the other. */
export const inTurn = <T,>(request: () => Promise<T>) => (latestClaim = latestClaim.then(request, request));

/** Releases the payment that was open before, claims this one if any, and returns who has it. */
export const claim = (payment?: PaymentKey) =>
  inTurn(async () => {
    const former = claimed;

    claimed = payment;
    if (former && JSON.stringify(former) !== JSON.stringify(payment)) await call('release_review', former);
    return payment && (await call('claim_review', payment)).rows[0]?.holder;
  });

export const waitingOf = (alert: Pick<Alert, 'reviews'>) =>
  alert.reviews?.filter(({ state }) => state === 'waiting') ?? [];

/** Returns the payment that the keys decide: the one in the URL, or else the alert's most urgent one. */
export function useOpenPayment(alert: Alert): Review | undefined {
  const { payment } = useParams();
  const waiting = waitingOf(alert);

  const first = payment ? undefined : waiting[0]?.event_key;

  // The choice goes into the URL, so that no other payment takes its place once it is decided.
  useEffect(() => {
    if (first) setParams({ payment: first }, true);
  }, [first]);
  return waiting.find(({ event_key }) => event_key === (payment ?? first));
}

function usePaymentText(payment: Payment): string {
  const money = useMoney(payment);

  return `payment ${payment.event_key}${payment.amount ? ` of ${money}` : ''}`;
}

const PaymentText = ({ of }: { of: Payment }) => usePaymentText(of);

/** The time that is left, and what happens then */
export function Deadline({ of: { deadline, on_timeout } }: { of: Payment }) {
  const left = Date.parse(deadline) - useNow();

  return (
    <time dateTime={deadline} title={timeText(deadline)} className={left < 15 * 60_000 ? 'late' : undefined}>
      {left > 0 ? `${span(left)} left, then ${PAST[on_timeout]}` : `time is up, about to be ${PAST[on_timeout]}`}
    </time>
  );
}

/** Claims a payment while it is in view, and returns who has it. */
function useClaim({ stream, event_key }: Payment) {
  const { analyst } = useViewer();
  const [holder, setHolder] = useState<string | null>();

  useEffect(() => {
    if (analyst) claim({ stream, event_key }).then(setHolder, toastError);
  }, [analyst, stream, event_key]);
  return holder;
}

/** Returns what speaks against approving the open payment of an alert, whose row is `event`. */
export function useObjections(alert: Alert, payment: Payment | undefined, event: object | undefined) {
  const fresh = { fresh: true };
  const blocks = useRoute('payment_blocks', payment && event ? { stream: payment.stream, event } : null, fresh);
  const own = useRoute('alert_cases', payment ? { alert_id: alert.alert_id } : null, fresh);

  // A case about the party itself need not have this alert.
  const search = alert.entity?.slice(0, 200);
  const named = useRoute('cases', payment && search ? { state: 'closed', search, max_rows: 200 } : null, fresh);
  const failed = [blocks, own, named].find(({ error }) => error)?.error;
  const frauds = [
    ...(own.data?.rows ?? []),
    ...(named.data?.rows.filter(({ entity }) => entity === alert.entity) ?? []),
  ]
    .filter(({ outcome }) => outcome === 'true_positive' || outcome === 'reported')
    .map(({ case_id, title }) => `Case ${case_id}, “${title}”, was closed as fraud.`);

  return {
    isLoading: [blocks, own, named].some((query) => query.isFetching && !query.isFetchedAfterMount),
    texts: [
      ...(blocks.data?.rows ?? []).map(({ reason }) => `${capitalise(reason)}.`),
      ...new Set(frauds),
      ...(failed ? [`Blocks and cases could not be checked: ${failed.message}.`] : []),
    ],
  };
}

interface Props {
  payment: Payment;
  /** What is typed in the note field; the verdict takes it along */
  note?: string | null;
  /** Has it a hit on a list?  Then an approval needs a note. */
  hasHits?: boolean;
  isLoading?: boolean;
  onDecided?: () => void;
  /** Opens the next payment */
  onNext?: () => Promise<unknown>;
}

export function Decision({ payment, note = null, hasHits, isLoading, onDecided, onNext }: Props) {
  const described = usePaymentText(payment);
  const viewer = useViewer();
  const denied = cannotWork(viewer);
  const holder = useClaim(payment);
  const { stream, event_key, revision } = payment;
  const needsTwo = Number(payment.approvals) > 1;
  const [isSeen, setSeen] = useState(false);

  useEffect(() => {
    const timer = isLoading ? undefined : setTimeout(() => setSeen(true), LOOK_MS);

    return () => clearTimeout(timer);
  }, [isLoading]);

  async function settle(decision: Verdict, text: string | null, take_over = false) {
    undoStack.set([() => Promise.resolve(toast({ message: 'A verdict cannot be undone.' }))]);
    try {
      const { rows, notices, sql } = await write('settle_review', {
        stream,
        event_key,
        decision,
        note: text,
        take_over,
        if_revision: revision,
      });

      const result =
        decision === 'approve' && needsTwo && !payment.first_approver
          ? 'has the first of two approvals'
          : `is ${PAST[decision]}${rows[0]?.decided ? '' : ' already'}`;

      claimed = undefined;
      toast({ message: `${capitalise(described)} ${result}.`, notices, sql });
      onDecided?.();
      await onNext?.();
    } catch (error) {
      if (!(error instanceof ApiError) || error.report.sqlstate !== CLAIMED) throw error;
      openDialog(
        <FormDialog
          key="take over"
          title="Take over?"
          submit={`Take over and ${decision}`}
          onSubmit={() => settle(decision, text, true)}
        >
          <Callout tone="warning">
            <NoticeText notice={{ ...error.report, hint: null }} />
          </Callout>
        </FormDialog>,
      );
    } finally {
      await refresh(ALERT_ROUTES);
    }
  }

  function askForNote() {
    openDialog(
      <FormDialog
        title={`Approve ${described}`}
        submit="Approve"
        onSubmit={(field) => settle('approve', field('note'))}
      >
        <Field label="Reason" hint="What shows that this is somebody else? The approval clears the payment’s hits.">
          <NoteField name="note" required />
        </Field>
      </FormDialog>,
    );
  }

  async function skip() {
    await inTurn(() => write('skip_review', { stream, event_key }));
    claimed = undefined;
    await onNext?.();
    await refresh(QUEUE_ROUTES);
  }

  return (
    <span className="row wrap" role="group" aria-label={capitalise(described)}>
      {(['approve', 'deny'] as const).map((verdict) => (
        <Button
          key={verdict}
          look={verdict === 'deny' ? 'danger' : 'good'}
          hotkey={KEYS[verdict]}
          disabled={!isSeen}
          denied={denied}
          onPress={() =>
            verdict === 'approve' && hasHits && !note ? askForNote() : settle(verdict, note).catch(toastError)
          }
        >
          {capitalise(verdict)}
        </Button>
      ))}
      {onNext && (
        <Button hotkey="s" denied={denied} onPress={() => skip().catch(toastError)}>
          Skip
        </Button>
      )}
      {needsTwo && (
        <Badge tone="accent">
          {payment.first_approver ? `Approved by ${payment.first_approver}; needs one more` : 'Needs two approvals'}
        </Badge>
      )}
      {holder && holder !== viewer.user && <Badge tone="warn">{holder} is working on it</Badge>}
    </span>
  );
}

/** For dialogs that resolve these alerts */
export function WaitingWarning({ alerts }: { alerts: string[] }) {
  const first = useRoute('waiting_payments', { alert_ids: alerts, max_rows: 1 }).data?.rows[0];
  const isOne = first?.waiting === '1';

  return (
    first && (
      <Callout tone="warning">
        <p>
          <strong>{isOne ? 'A payment still waits.' : `${plural(first.waiting, 'payment')} still wait.`}</strong>{' '}
          Resolving an alert neither approves nor denies a payment.
        </p>
        <p>
          {isOne ? 'It' : 'The first'} is <PaymentText of={first} />: <Deadline of={first} />.
        </p>
      </Callout>
    )
  );
}
