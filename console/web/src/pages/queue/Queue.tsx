// The queue on the left, and the chosen alert on the right.

import { useEffect, useRef, useState } from 'react';
import { call } from '../../api/client';
import { useOutcomeNames } from '../../api/outcomes';
import { prefetch, QUEUE_ROUTES, refresh, useRoute } from '../../api/queries';
import type { Outcome, Rows } from '../../api/rows';
import { cannotWork, useViewer } from '../../api/viewer';
import { capitalise, compact, count, OUTCOME_KEYS, plural, SEVERITIES } from '../../lib/format';
import { useFirstChoice, useHotkey, useLatest } from '../../lib/hooks';
import { changedUrl, Link, setParams, useParams, useTitle } from '../../lib/router';
import { Button, type Option, Select, Tabs } from '../../ui/controls';
import { openDialog } from '../../ui/Dialog';
import { Icon } from '../../ui/Icon';
import { Callout, Empty, Failure, Loading, Notices } from '../../ui/messages';
import { toast, toastError, write } from '../../ui/toast';
import { AlertView } from '../alert/Alert';
import { confirmResolveMany } from '../alert/resolve';
import { AddToCase } from '../cases/OfAlert';
import { claim, inTurn } from '../reviews/verdict';
import { BarePayment, paymentParams, WaitingInQueue } from '../reviews/Waiting';
import { Checkbox, groupByEntity, QueueRows, type Selection } from './QueueRows';
import { QueueTools } from './QueueTools';
import { FILTERS, type Filters, useQueue } from './useQueue';

const QUEUES = new Map([
  ['open', 'No open alerts'],
  ['mine', 'Nothing is assigned to you'],
  ['unassigned', 'Every alert is taken'],
  ['overdue', 'Nothing is overdue'],
  ['resolved', 'Nothing is resolved yet'],
]);

// Notifications cover only this node, and no notification says that a deadline has passed.
const POLL_MS = { cluster: 5_000, single: 30_000 };

/** The bound of each index scan, so that a long queue costs no more than a short one */
const MAX_SCAN = '2000';

const MAX_WAITING = 200;

const alertParams = (alert: string | undefined) => ({ alert, payment: undefined, of: undefined });

type Counts = Rows['queue_counts'][] | undefined;

function QueueTabs({ queue, counts }: { queue: string; counts: Counts }) {
  const { analyst } = useViewer();

  return (
    <Tabs
      label="Queues"
      tabs={[...QUEUES.keys()]
        .filter((name) => analyst || name !== 'mine')
        .map((name) => {
          const { alerts = '0', exact = true } =
            counts?.find((row) => row.facet === 'queue' && row.value === name) ?? {};

          return {
            label: capitalise(name),
            to: changedUrl({ queue: name === 'open' ? null : name }),
            current: name === queue,
            count:
              alerts === '0'
                ? exact
                  ? undefined
                  : '?'
                : (alerts.length > 3 ? compact : count)(alerts) + (exact ? '' : '+'),
            urgent: name === 'overdue' && alerts !== '0',
          };
        })}
    />
  );
}

function Facet({
  facet,
  all,
  values,
  filters,
  counts,
}: {
  facet: keyof Filters;
  all: string;
  values: string[];
  filters: Filters;
  counts: Counts;
}) {
  const found = new Map(
    counts?.flatMap((row) =>
      row.facet === facet && row.value ? [[row.value, count(row.alerts) + (row.exact ? '' : '+')]] : [],
    ),
  );
  const none = counts?.every((row) => row.exact) === false ? '?' : '0';
  const chosen = filters[facet] ?? '';
  const options = [...new Set([...values, ...found.keys(), chosen])]
    .filter(Boolean)
    .map((value): Option => [value, filters.queue === 'resolved' ? value : `${value} (${found.get(value) ?? none})`]);

  return (
    <Select
      aria-label={capitalise(facet)}
      className={chosen ? 'set' : undefined}
      value={chosen}
      options={[['', all], ...options]}
      onChange={(value) => setParams({ [facet]: value })}
    />
  );
}

export function QueuePage() {
  const viewer = useViewer();
  const { alert, payment, of, group, ...params } = useParams();
  const queueName = QUEUES.has(params.queue ?? '') ? (params.queue ?? '') : 'open';
  const chosen: Filters = {
    ...Object.fromEntries(FILTERS.map((name) => [name, params[name] || undefined])),
    queue: queueName,
    search: params.search?.trim() || undefined,
  };

  // The filters for which the analyst has asked to search all alerts
  const [unbounded, setUnbounded] = useState('');
  const filters = { ...chosen, max_scan: unbounded === JSON.stringify(chosen) ? undefined : MAX_SCAN };
  const filtered = FILTERS.some((name) => filters[name]);
  const poll = viewer.cluster ? POLL_MS.cluster : POLL_MS.single;
  const queue = useQueue(filters, poll);
  const counts = useRoute(
    'queue_counts',
    { ...filters, queue: queueName === 'resolved' ? 'open' : queueName },
    { poll, keep: true },
  );
  const rules = useRoute(
    'rules',
    queueName === 'resolved' ? { stream: filters.stream ?? viewer.streams[0]?.stream } : null,
  );
  const isWhole = queueName === 'open' && FILTERS.every((name) => name === 'stream' || !filters[name]);
  const waiting = useRoute('waiting_payments', isWhole ? { stream: filters.stream, max_rows: MAX_WAITING } : null, {
    poll: Math.min(poll, 10_000),
  });
  const payments = waiting.data?.rows ?? [];
  const openPayment = payments.find((row) =>
    alert
      ? row.alert_id === alert && row.event_key === (payment ?? row.event_key)
      : row.stream === of && row.event_key === payment,
  );
  const current = alert ?? openPayment?.alert_id ?? undefined;

  // A waiting payment stands for its alert.
  const alerts = queue.rows.filter((row) => !payments.some(({ alert_id }) => alert_id === row.alert_id));
  const groups = group ? groupByEntity(alerts) : alerts.map((row) => [row]);
  const rows = groups.flat();

  const [checked, setChecked] = useState(new Set<string>());
  const selected = rows.filter((row) => checked.has(row.alert_id) && !row.outcome);
  const latestSelected = useLatest(selected);
  const selectedIds = selected.map((row) => row.alert_id);
  const namesOf = useOutcomeNames(selectedIds);
  const selection: Selection | undefined =
    !viewer.analyst || queueName === 'resolved'
      ? undefined
      : {
          has: (id) => checked.has(id),
          set: (ids, on) =>
            setChecked(new Set(on ? [...checked, ...ids] : [...checked].filter((id) => !ids.includes(id)))),
        };

  // J and K go through the waiting payments, and then the alerts.  If the open one has left, they go on from its place.
  const stops = [...payments.map(paymentParams), ...rows.map((row) => alertParams(row.alert_id))];
  const at = openPayment ? payments.indexOf(openPayment) : stops.findIndex((stop) => current && stop.alert === current);
  const place = useRef(0);
  const following = rows[at + 1 - payments.length]?.alert_id;

  useEffect(() => {
    if (at >= 0) place.current = at;
  }, [at]);
  useEffect(() => {
    if (following && current) prefetch('alert', { alert_id: following });
  }, [following, current]);

  // While one list is newer than the other, the alert of a payment that has just been decided seems to be open.
  const isReading = waiting.isFetching || queue.query.isFetching;
  const neighbour = (step: 1 | -1) =>
    stops[
      at >= 0 ? at + step : !current ? 0 : Math.min(stops.length - 1, Math.max(0, place.current + Math.min(step, 0)))
    ];
  const open = (id: string | undefined) => setParams(alertParams(id), true);
  const latest = useLatest({ current, payment, neighbour, first: isReading ? undefined : rows[0]?.alert_id });

  function move(step: 1 | -1) {
    const next = neighbour(step);

    if (step > 0 && at >= stops.length - 5 && queue.hasMore) queue.showMore();
    if (next) setParams(next, true);
    if (next && !next.payment) claim().catch(toastError);
  }

  /** Claims and opens the most urgent waiting payment, unless the analyst goes elsewhere meanwhile. */
  async function takePayment(): Promise<boolean> {
    const address = location.href;
    const [taken] = (await inTurn(() => call('next_review', { stream: filters.stream }))).rows;

    if (taken && location.href === address) setParams(paymentParams(taken), true);
    return taken !== undefined;
  }

  /** Moves on from a payment that is decided or skipped. */
  async function nextPayment() {
    const isHere = () =>
      location.pathname === '/' && latest.current.current === current && latest.current.payment === payment;

    if (isHere() && !(await takePayment()) && isHere()) open(latest.current.first);
  }

  async function takeNext() {
    try {
      if (await takePayment()) return void refresh(QUEUE_ROUTES);

      const {
        rows: [taken],
        notices,
        sql,
      } = await write('next_alert', { stream: filters.stream });

      toast({ message: taken ? `Alert ${taken.alert_id} is yours.` : 'No unassigned alert is left.', notices, sql });
      if (taken) {
        queue.admit([taken.alert_id]);
        setParams(alertParams(taken.alert_id));
      }
      void refresh(QUEUE_ROUTES);
    } catch (error) {
      toastError(error);
    }
  }

  /** Moves on from a resolved alert, unless the analyst has gone elsewhere meanwhile. */
  function advance(from: string) {
    const now = latest.current;

    if (now.current === from && location.pathname === '/') setParams(now.neighbour(1) ?? now.neighbour(-1) ?? {}, true);
  }

  useTitle('Queue');

  const takesPayment = viewer.analyst && payments.length > 0;

  useFirstChoice(current ?? payment, isReading ? undefined : takesPayment ? 'payment' : rows[0]?.alert_id, (id) => {
    if (takesPayment) nextPayment().catch(toastError);
    else open(id);
  });
  useHotkey('j', () => move(1), true);
  useHotkey('k', () => move(-1), true);
  useHotkey('x', () => {
    if (current) selection?.set([current], !checked.has(current));
  });
  useHotkey('.', queue.release);

  const facet = { filters, counts: counts.data?.rows };

  return (
    <div className={(current ?? payment) ? 'split chosen' : 'split'}>
      <section className="master" aria-label="Queue">
        <header>
          <div className="row">
            <h1 className="grow">Queue</h1>
            <Button look="primary" hotkey="n" denied={cannotWork(viewer)} onPress={takeNext}>
              Take next
            </Button>
          </div>
          <QueueTabs queue={queueName} counts={facet.counts} />
        </header>
        <div className={selected.length > 0 ? 'toolbar selecting' : 'toolbar'}>
          <Checkbox label="Select all listed alerts" rows={rows} selection={selection} />
          {selected.length > 0 ? (
            <>
              <strong className="grow">{selected.length} selected</strong>
              {Object.entries(namesOf(...selectedIds)).map(([outcome, name]) => (
                <Button
                  key={outcome}
                  hotkey={OUTCOME_KEYS[outcome as Outcome]}
                  onPress={() =>
                    confirmResolveMany(
                      () => latestSelected.current,
                      outcome as Outcome,
                      name.toLowerCase(),
                      viewer.user,
                      () => setChecked(new Set()),
                    )
                  }
                >
                  {name}
                </Button>
              ))}
            </>
          ) : (
            <>
              {(viewer.streams.length > 1 || filters.stream) && (
                <Facet facet="stream" all="Stream" values={viewer.streams.map((s) => s.stream)} {...facet} />
              )}
              <Facet facet="severity" all="Severity" values={SEVERITIES} {...facet} />
              <Facet facet="rule" all="Rule" values={rules.data?.rows.map((rule) => rule.rule) ?? []} {...facet} />
              <Button
                look="quiet"
                icon="group"
                aria-label="Group by entity"
                aria-pressed={Boolean(group)}
                onPress={() => setParams({ group: group ? null : 'entity' })}
              />
            </>
          )}
        </div>
        <QueueTools
          filters={filters}
          sql={[queue.sql, counts, waiting]}
          forSelection={
            selected.length > 0 && (
              <Button
                look="quiet"
                onPress={() =>
                  openDialog(
                    <AddToCase
                      alerts={selected.map((row) => row.alert_id)}
                      entity={selected[0]?.entity}
                      onAdded={() => setChecked(new Set())}
                    />,
                  )
                }
              >
                Add to a case…
              </Button>
            )
          }
        />
        <div className="scroll">
          <WaitingInQueue of={waiting} current={openPayment} />
          {queue.held > 0 && (
            <div className="arrivals">
              <Button look="primary" icon="up" onPress={queue.release}>
                {count(queue.held)} new
              </Button>
            </div>
          )}
          {queue.query.error && <Failure error={queue.query.error} retry={queue.query.refetch} />}
          {counts.error && !queue.query.error && <Failure error={counts.error} retry={counts.refetch} />}
          <Notices notices={queue.notices} />
          {queue.isCutShort && (
            <Callout tone="warning">
              Only part of the alerts was searched, so more may match.{' '}
              <button type="button" className="link" onClick={() => setUnbounded(JSON.stringify(chosen))}>
                Search all alerts
              </button>
            </Callout>
          )}
          {queue.query.isPending && <Loading />}
          {rows.length > 0 && <QueueRows groups={groups} current={current} selection={selection} />}
          {queue.query.isSuccess &&
            !queue.isCutShort &&
            rows.length + payments.length === 0 &&
            (filtered ? (
              <Empty icon="search" title="No alert matches">
                A search finds whole values, such as an alert id or a card number, in this tab.{' '}
                <Link to={changedUrl(Object.fromEntries(FILTERS.map((name) => [name, null])))}>Clear the filters</Link>
              </Empty>
            ) : (
              <Empty icon="check" title={QUEUES.get(queueName)}>
                Alerts appear here as they come.
              </Empty>
            ))}
          {queue.hasMore && (
            <footer className="more-rows">
              <span className="muted">{plural(rows.length, 'alert')} listed</span>
              <Button onPress={queue.showMore}>Show more</Button>
            </footer>
          )}
        </div>
      </section>
      <div key={current} className="detail">
        {(current ?? payment) && (
          <Link className="back" to={changedUrl(paymentParams(undefined))}>
            <Icon name="back" />
            Queue
          </Link>
        )}
        {current ? (
          <AlertView
            id={current}
            hasSelection={selected.length > 0}
            onResolved={() => advance(current)}
            onNext={nextPayment}
            onUndone={() => {
              queue.admit([current]);
              if (location.pathname === '/') open(current);
            }}
          />
        ) : openPayment ? (
          <BarePayment key={`${openPayment.revision} ${payment}`} payment={openPayment} onNext={nextPayment} />
        ) : (
          <Empty icon="search" title="No alert is chosen">
            {viewer.analyst && (
              <>
                <kbd>N</kbd> takes the most urgent one.{' '}
              </>
            )}
            <kbd>J</kbd> and <kbd>K</kbd> move through the queue, and <kbd>?</kbd> lists all keys.
          </Empty>
        )}
      </div>
    </div>
  );
}
