// The queue on the left, and the chosen alert on the right.

import { useEffect, useRef, useState } from 'react';
import { useOutcomeNames } from '../../api/outcomes';
import { prefetch, QUEUE_ROUTES, refresh, useRoute } from '../../api/queries';
import type { Outcome, Rows } from '../../api/rows';
import { cannotWork, useViewer } from '../../api/viewer';
import { capitalise, compact, count, OUTCOME_KEYS, plural, SEVERITIES } from '../../lib/format';
import { useFirstChoice, useHotkey, useLatest } from '../../lib/hooks';
import { changedUrl, entityUrl, Link, setParams, useParams, useTitle } from '../../lib/router';
import { Button, type Option, Search, Select, Tabs } from '../../ui/controls';
import { openDialog } from '../../ui/Dialog';
import { Icon } from '../../ui/Icon';
import { Callout, Empty, Failure, Loading, Notices } from '../../ui/messages';
import { ShowSql } from '../../ui/Sql';
import { toast, toastError, write } from '../../ui/toast';
import { AlertView } from '../alert/Alert';
import { confirmResolveMany } from '../alert/resolve';
import { AddToCase } from '../cases/OfAlert';
import { WaitingInQueue } from '../reviews/Waiting';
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

const MAX_WAITING = 50;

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

/** Leads from a search to the entities with that value, which need not have an alert. */
function EntityLinks({ stream: name, value }: { stream?: string; value: string }) {
  const { streams } = useViewer();
  const stream = streams.find((other) => !name || other.stream === name);

  if (!stream?.entity_columns.length || value.includes('=')) return null;
  return (
    <nav className="chips lookup" aria-label="Entities">
      <span className="muted">Open as</span>
      {stream.entity_columns.map((column) => (
        <Link key={column} to={entityUrl(stream.stream, column, value)}>
          {column}
        </Link>
      ))}
    </nav>
  );
}

export function QueuePage() {
  const viewer = useViewer();
  const { alert: current, group, ...params } = useParams();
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
  const waiting = useRoute(
    'waiting_payments',
    queueName === 'resolved' ? null : { stream: filters.stream, max_rows: MAX_WAITING },
    { poll: Math.min(poll, 10_000) },
  );
  const groups = group ? groupByEntity(queue.rows) : queue.rows.map((row) => [row]);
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

  // If the alert has left the list, J and K go on from where it was.
  const at = rows.findIndex((row) => row.alert_id === current);
  const place = useRef(0);
  const following = rows[at + 1]?.alert_id;

  useEffect(() => {
    if (at >= 0) place.current = at;
  }, [at]);
  useEffect(() => {
    if (following && current) prefetch('alert', { alert_id: following });
  }, [following, current]);

  const neighbour = (step: 1 | -1) =>
    rows[at >= 0 ? at + step : !current ? 0 : Math.min(rows.length - 1, Math.max(0, place.current + Math.min(step, 0)))]
      ?.alert_id;
  const open = (id: string | undefined) => setParams({ alert: id, payment: null }, true);
  const latest = useLatest({ current, neighbour });

  function move(step: 1 | -1) {
    if (step > 0 && at >= rows.length - 5 && queue.hasMore) queue.showMore();
    open(neighbour(step) ?? current);
  }

  async function takeNext() {
    try {
      const {
        rows: [taken],
        notices,
        sql,
      } = await write('next_alert', { stream: filters.stream });

      toast({ message: taken ? `Alert ${taken.alert_id} is yours.` : 'No unassigned alert is left.', notices, sql });
      if (taken) {
        queue.admit([taken.alert_id]);
        setParams({ alert: taken.alert_id, payment: null });
      }
      void refresh(QUEUE_ROUTES);
    } catch (error) {
      toastError(error);
    }
  }

  /** Moves on from a resolved alert, unless the analyst has gone elsewhere meanwhile. */
  function advance(from: string) {
    const now = latest.current;

    if (now.current === from && location.pathname === '/') open(now.neighbour(1) ?? now.neighbour(-1) ?? from);
  }

  const isWhole = queueName === 'open' && FILTERS.every((name) => name === 'stream' || !filters[name]);
  const mostUrgent = isWhole ? waiting.data?.rows.find((row) => row.alert_id) : undefined;

  useTitle('Queue');
  useFirstChoice(
    current,
    isWhole && waiting.isPending ? undefined : (mostUrgent?.alert_id ?? rows[0]?.alert_id),
    (alert) => setParams({ alert, payment: mostUrgent?.event_key }, true),
  );
  useHotkey('j', () => move(1), true);
  useHotkey('k', () => move(-1), true);
  useHotkey('x', () => {
    if (current) selection?.set([current], !checked.has(current));
  });
  useHotkey('.', queue.release);

  const facet = { filters, counts: counts.data?.rows };

  return (
    <div className={current ? 'split chosen' : 'split'}>
      <section className="master" aria-label="Queue">
        <header>
          <div className="row">
            <h1>Queue</h1>
            <Search
              label="Alert, event or entity"
              value={params.search ?? ''}
              onChange={(search) => setParams({ search }, true)}
            />
            <Button look="primary" hotkey="n" denied={cannotWork(viewer)} onPress={takeNext}>
              Take next
            </Button>
          </div>
          <QueueTabs queue={queueName} counts={facet.counts} />
        </header>
        <div className="toolbar">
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
              <ShowSql of={[queue.sql, counts, waiting]} />
            </>
          )}
        </div>
        <QueueTools
          filters={filters}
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
          <WaitingInQueue of={waiting} />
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
          {filters.search && <EntityLinks stream={filters.stream} value={filters.search} />}
          {queue.query.isPending && <Loading />}
          {rows.length > 0 && <QueueRows groups={groups} current={current} selection={selection} />}
          {queue.query.isSuccess &&
            !queue.isCutShort &&
            rows.length === 0 &&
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
        {current && (
          <Link className="back" to={changedUrl({ alert: null, payment: null })}>
            <Icon name="back" />
            Queue
          </Link>
        )}
        {current ? (
          <AlertView
            id={current}
            hasSelection={selected.length > 0}
            onResolved={() => advance(current)}
            onUndone={() => {
              queue.admit([current]);
              if (location.pathname === '/') open(current);
            }}
          />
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
