// Waiting payments, at the top of the queue and of their alert.

import { useEffect, useRef, useState } from 'react';
import { type Query, refresh } from '../../api/queries';
import type { Review } from '../../api/reviewRows';
import type { Alert, Rows as RouteRows } from '../../api/rows';
import { useViewer } from '../../api/viewer';
import { capitalise, count, entityText } from '../../lib/format';
import { changedUrl, Link } from '../../lib/router';
import { Button } from '../../ui/controls';
import { Failure, Notices } from '../../ui/messages';
import { Money } from '../../ui/Money';
import { Panel } from '../../ui/Panel';
import { Badge } from '../../ui/values';
import { eventUrl } from '../events/values';
import { Deadline, Decision, useOpenPayment } from './verdict';

/** How many payments are listed at first */
const FEW = 8;

export type Waiting = RouteRows['waiting_payments'];

/** The values that a payment has in the queue's URL */
export const paymentParams = (row: RouteRows['next_review'] | undefined) => ({
  alert: row?.alert_id,
  payment: row?.event_key,
  of: row?.stream,
});

function WaitingRow({ row, current }: { row: Waiting; current: boolean }) {
  const { user } = useViewer();
  const item = useRef<HTMLLIElement>(null);

  useEffect(() => {
    if (current) item.current?.scrollIntoView({ block: 'nearest' });
  }, [current]);
  return (
    <li ref={item} className={current ? 'payment item current' : 'payment item'}>
      <Link to={changedUrl(paymentParams(row))} aria-current={current || undefined}>
        <span className="line">
          <strong className="clip">{row.entity ? entityText(row.entity) : row.stream}</strong>
          {row.claimed_by && row.claimed_by !== user && <Badge tone="accent">{row.claimed_by}</Badge>}
          {row.first_approver && <Badge tone="accent">1 of 2 approvals</Badge>}
          <strong className="end">{row.amount && <Money of={row} />}</strong>
        </span>
        <span className="line muted">
          <span className="clip grow">Payment {row.event_key}</span>
          <Deadline of={row} />
        </span>
      </Link>
    </li>
  );
}

export function WaitingInQueue({ of, current }: { of: Query<Waiting>; current?: Waiting }) {
  const [expanded, setExpanded] = useState(false);
  const rows = of.data?.rows ?? [];
  const total = Number(rows[0]?.waiting ?? 0);
  const ofAlert = rows.filter((row) => row.alert_id === current?.alert_id).length;
  const shown = rows.filter((row, at) => expanded || at < FEW || row === current);

  // No notification says that a payment has joined the alert in view.
  useEffect(() => {
    if (ofAlert > 0) void refresh(['alert']);
  }, [ofAlert]);

  if (of.error) return <Failure error={of.error} retry={of.refetch} />;
  if (total === 0) return null;
  return (
    <section className="waiting" aria-label="Waiting payments">
      <h2 className="line">
        Payments that wait for you <span className="count urgent">{count(total)}</span>
        {rows.length > FEW && (
          <Button look="quiet" className="end" aria-expanded={expanded} onPress={() => setExpanded(!expanded)}>
            {expanded ? 'Show fewer' : total > rows.length ? `Show the first ${rows.length}` : 'Show all'}
          </Button>
        )}
      </h2>
      <Notices notices={of.data?.notices ?? []} />
      <ul>
        {shown.map((row) => (
          <WaitingRow key={JSON.stringify([row.stream, row.event_key])} row={row} current={row === current} />
        ))}
      </ul>
      <h2 className="line">Alerts</h2>
    </section>
  );
}

function Decided({ of: { state, decided_by } }: { of: Review }) {
  return (
    <span className="grow muted">
      <Badge tone={state === 'denied' ? 'bad' : 'good'}>{capitalise(state)}</Badge>{' '}
      {state === 'voided' ? 'by the application' : decided_by ? `by ${decided_by}` : 'at the deadline'}
    </span>
  );
}

/** A payment whose alert the worker has not written yet */
export function BarePayment({ payment, onNext }: { payment: Waiting; onNext: () => Promise<unknown> }) {
  return (
    <article className="record" aria-label={`Payment ${payment.event_key}`}>
      <header>
        <h2>
          <Link to={eventUrl(payment.stream, payment)}>Payment {payment.event_key}</Link>{' '}
          {payment.amount && <Money of={payment} />}
        </h2>
        <Deadline of={payment} />
        <Decision payment={payment} onNext={onNext} />
      </header>
    </article>
  );
}

export function ReviewsOfAlert({ alert, source }: { alert: Alert; source: Query }) {
  const [expanded, setExpanded] = useState(false);
  const reviews = alert.reviews ?? [];
  const current = useOpenPayment(alert);
  const shown = reviews.filter((review, at) => expanded || at < FEW || review === current);

  if (reviews.length === 0) return null;
  return (
    <Panel
      title={current ? 'Waiting for your verdict' : 'Verdicts'}
      className={current ? 'reviews urgent' : 'reviews'}
      sql={[source]}
    >
      <ul>
        {shown.map((review) => (
          <li key={review.event_key} className="row wrap" aria-current={review === current || undefined}>
            <Link to={eventUrl(review.stream, review)}>Payment {review.event_key}</Link>
            {review.amount && (
              <strong>
                <Money of={review} />
              </strong>
            )}
            {review.state === 'waiting' ? (
              <>
                <span className="grow">
                  <Deadline of={review} />
                </span>
                {review !== current && (
                  <Link className="button" to={changedUrl({ payment: review.event_key, of: review.stream })}>
                    Open
                  </Link>
                )}
              </>
            ) : (
              <Decided of={review} />
            )}
          </li>
        ))}
      </ul>
      {shown.length < reviews.length && (
        <footer className="more-rows">
          <Button onPress={() => setExpanded(true)}>Show {reviews.length - shown.length} more</Button>
        </footer>
      )}
    </Panel>
  );
}
