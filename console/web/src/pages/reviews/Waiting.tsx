// Waiting payments, at the top of the queue and of their alert.

import { useEffect, useState } from 'react';
import { type Query, refresh } from '../../api/queries';
import type { Review } from '../../api/reviewRows';
import type { Alert, Rows as RouteRows } from '../../api/rows';
import { amountText, capitalise, count, entityText } from '../../lib/format';
import { useHotkey } from '../../lib/hooks';
import { changedUrl, Link, setParams, useParams } from '../../lib/router';
import { Button } from '../../ui/controls';
import { Failure, Notices } from '../../ui/messages';
import { Panel } from '../../ui/Panel';
import { Badge } from '../../ui/values';
import { eventUrl } from '../events/values';
import { Deadline, VerdictButtons, waitingOf } from './verdict';

/** How many payments are listed at first */
const FEW = 4;

type Waiting = RouteRows['waiting_payments'];

function WaitingRow({ row, current }: { row: Waiting; current: boolean }) {
  const { alert_id: alert, event_key: payment } = row;

  // Until the worker has written the alert, the payment is decided here.
  return (
    <li className={current ? 'payment item current' : 'payment item'}>
      <Link to={alert ? changedUrl({ alert, payment }) : eventUrl(row.stream, row)} aria-current={current || undefined}>
        <span className="line">
          <strong className="clip">{row.entity ? entityText(row.entity) : row.stream}</strong>
          <strong className="end">{row.amount && amountText(row.amount)}</strong>
        </span>
        <span className="line muted">
          <span className="clip grow">Payment {payment}</span>
          <Deadline of={row} />
        </span>
      </Link>
      {!alert && <VerdictButtons payment={row} />}
    </li>
  );
}

export function WaitingInQueue({ of }: { of: Query<Waiting> }) {
  const { alert, payment } = useParams();
  const [expanded, setExpanded] = useState(false);
  const rows = of.data?.rows ?? [];
  const total = Number(rows[0]?.waiting ?? 0);
  const ofAlert = rows.filter((row) => row.alert_id === alert);
  const current = ofAlert.find((row) => row.event_key === payment) ?? ofAlert[0];
  const shown = expanded ? rows : rows.slice(0, FEW);

  // No notification says that a payment has joined the alert in view.
  useEffect(() => {
    if (ofAlert.length > 0) void refresh(['alert']);
  }, [ofAlert.length]);
  useHotkey('w', () => {
    const openable = rows.filter((row) => row.alert_id);
    const next = openable[openable.findIndex((row) => row === current) + 1] ?? openable[0];

    if (next) setParams({ alert: next.alert_id, payment: next.event_key }, true);
  });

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

/** The keys decide the payment that was chosen in the queue, or else the most urgent one. */
export function ReviewsOfAlert({ alert, source, links }: { alert: Alert; source: Query; links?: string }) {
  const { payment } = useParams();
  const [expanded, setExpanded] = useState(false);
  const reviews = alert.reviews ?? [];
  const waiting = waitingOf(alert);
  const current = waiting.find(({ event_key }) => event_key === payment) ?? waiting[0];
  const shown = reviews.filter((review, at) => expanded || at < FEW || review === current);

  if (reviews.length === 0) return null;
  return (
    <Panel
      title={current ? 'Waiting for your verdict' : 'Verdicts'}
      className={current ? 'reviews urgent' : 'reviews'}
      note={current && 'resolving the alert decides no payment'}
      tools={current && links && <Link to={links}>See who is linked</Link>}
      sql={[source]}
    >
      <ul>
        {shown.map((review) => (
          <li key={review.event_key} className="row wrap" aria-current={review === current || undefined}>
            <Link to={eventUrl(review.stream, review)}>Payment {review.event_key}</Link>
            {review.amount && <strong>{amountText(review.amount)}</strong>}
            {review.state === 'waiting' ? (
              <>
                <span className="grow">
                  <Deadline of={review} />
                </span>
                <VerdictButtons payment={review} hasKeys={review === current} hasHits={Boolean(alert.hits?.length)} />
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
