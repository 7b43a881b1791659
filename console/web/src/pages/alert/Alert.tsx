// One alert, beside the queue or as a page of its own.

import { useState } from 'react';
import { type Query, useRoute } from '../../api/queries';
import type { Payment } from '../../api/reviewRows';
import type { Alert, Cell, Rows as RouteRows, Stream } from '../../api/rows';
import { cannotRead, useStream, useViewer } from '../../api/viewer';
import { count, entityText, jsonText, outcomesOf, plural, valueText } from '../../lib/format';
import { moneyText } from '../../lib/money';
import { alertUrl, entityUrl, Link, linksUrl, useTitle } from '../../lib/router';
import { Icon } from '../../ui/Icon';
import { Callout, Denied, Empty } from '../../ui/messages';
import { Money, useRowAmount } from '../../ui/Money';
import { Panel, Rows } from '../../ui/Panel';
import { Table } from '../../ui/Table';
import { AlertState, Badge, Due, EventTime, Severity, Time } from '../../ui/values';
import { CasesOfAlert } from '../cases/OfAlert';
import { EventList } from '../events/EventList';
import { Values } from '../events/values';
import { useObjections, useOpenPayment } from '../reviews/verdict';
import { ReviewsOfAlert } from '../reviews/Waiting';
import { NoScreen } from '../setup/refusals';
import { Actions } from './Actions';
import { History } from './History';
import { Hits } from './Hits';
import { useNote } from './note';
import type { Resolution } from './resolve';
import { hasRefusal, shownEvent, type Subject, subjectsOf } from './subjects';
import { AlertTable, Snoozes, Timeline } from './Timeline';
import { Why } from './Why';

const CHART_EVENTS = 200;

type FromQueue = Pick<Resolution, 'onResolved' | 'onUndone'> & {
  hasSelection?: boolean;
  onNext?: () => Promise<unknown>;
};

interface HeadingProps {
  alert: Alert;
  subjects: Subject[];
  links?: string;
  /** What the amount is of, if that is a waiting payment */
  payment?: Payment & { present: [amount: string, currency: string] | null };
}

function Heading({ alert, subjects, links, payment }: HeadingProps) {
  const { cluster, user } = useViewer();
  const own = subjects.find(({ column, value }) => alert.entity === `${column}=${value}`);
  const title = alert.entity ? entityText(alert.entity) : (alert.lead_rule ?? alert.stream);

  return (
    <div className="heading">
      <div className="grow">
        <div className="row wrap">
          <h2>{own ? <Link to={entityUrl(alert.stream, own.column, own.value)}>{title}</Link> : title}</h2>
          <Severity is={alert.severity} />
          <AlertState alert={alert} names={outcomesOf(alert)} />
          {hasRefusal(alert) && <Badge>Not stored</Badge>}
        </div>
        <p className="facts">
          <Link to={alertUrl(alert.alert_id)}>Alert {alert.alert_id}</Link>
          <span>{alert.stream}</span>
          {cluster && alert.node && <span>node {alert.node}</span>}
          <span>
            raised <Time at={alert.raised_at} />
          </span>
          {alert.outcome ? (
            <span>resolved by {alert.resolved_by ?? 'risk_alert'}</span>
          ) : (
            <>
              <span>
                {!alert.assignee ? 'unassigned' : `assigned to ${alert.assignee === user ? 'you' : alert.assignee}`}
              </span>
              {alert.due_at && !payment && <Due at={alert.due_at} />}
            </>
          )}
          {links && <Link to={links}>Linked entities</Link>}
        </p>
      </div>
      {(payment?.present ?? (payment ?? alert).amount) && (
        <p className="amount">
          <strong>{payment?.present ? moneyText(...payment.present) : <Money of={payment ?? alert} />}</strong>
          <span>{payment ? `Payment ${payment.event_key}` : plural(alert.events, 'event')}</span>
        </p>
      )}
    </div>
  );
}

function EventRow({ alert, stream, row }: { alert: Alert; stream?: Stream; row: Query<Cell> }) {
  const denied = cannotRead(stream);
  const features = Object.entries(alert.features ?? {}).sort(([a], [b]) => a.localeCompare(b));
  const money = useRowAmount(stream)(
    Object.fromEntries(row.data?.rows.map((cell) => [cell.column_name, cell.value]) ?? []),
  );
  const show = ({ column_name, type, value }: Cell) => {
    if (money && column_name === stream?.amount) return moneyText(...money);
    if (value === null) return <span className="muted">NULL</span>;
    if (/^timestamp.* with time zone$/.test(type)) return <Time at={value} seconds />;
    if (column_name === stream?.event_time && type.endsWith('without time zone')) return valueText(value, true);

    const text = type === 'boolean' ? String(value === 't') : /^(date|timestamp)/.test(type) ? valueText(value) : value;

    return stream?.entity_columns.includes(column_name) ? (
      <Link to={entityUrl(alert.stream, column_name, value)}>{text}</Link>
    ) : (
      text
    );
  };

  return (
    <Panel
      title={alert.events === '1' ? 'Event' : 'Event with the highest score'}
      sql={[row]}
      note={
        !denied && (
          <>
            <i className="dot" /> read by rules
          </>
        )
      }
    >
      {denied ? (
        <Denied reason={denied} />
      ) : (
        <Rows of={row} empty="The row was deleted, or a policy hides it from you.">
          {(cells) => (
            <dl className="values">
              {cells.map((cell) => (
                <div key={cell.column_name} className={cell.used ? 'used' : undefined}>
                  <dt>
                    {cell.column_name}
                    {cell.used && <i className="dot" role="img" aria-label="read by rules" />}
                  </dt>
                  <dd>{show(cell)}</dd>
                </div>
              ))}
            </dl>
          )}
        </Rows>
      )}
      {features.length > 0 && (
        <details open={Boolean(denied)}>
          <summary>Features ({features.length})</summary>
          <dl className="values single">
            {features.map(([name, value]) => (
              <div key={name}>
                <dt>{name}</dt>
                <dd title={jsonText(value)}>{valueText(value)}</dd>
              </div>
            ))}
          </dl>
        </details>
      )}
    </Panel>
  );
}

function Activity({ alert, stream, subjects }: { alert: Alert; stream: Stream; subjects: Subject[] }) {
  const [column, setColumn] = useState('');
  const subject = subjects.find((other) => other.column === column) ?? subjects[0];
  const events = useRoute(
    'entity_events',
    subject
      ? { stream: stream.stream, entity_column: subject.column, value: subject.value, max_rows: CHART_EVENTS }
      : null,
  );

  return (
    <Panel
      title="Activity"
      sql={[events]}
      note={events.data && `latest ${count(events.data.rows.length)}`}
      tools={
        <div className="segments" role="group" aria-label="Entity">
          {subjects.map((other) => (
            <button
              key={other.column}
              type="button"
              aria-pressed={other === subject}
              title={other.value}
              onClick={() => setColumn(other.column)}
            >
              {other.column}
            </button>
          ))}
        </div>
      }
    >
      <Rows of={events} empty="The table has no such events that you may see.">
        {(rows) => <Timeline stream={stream} events={rows} current={alert.alert_id} height={170} />}
      </Rows>
    </Panel>
  );
}

/** The alerts that other nodes have raised for the same burst.  The buttons act on these too. */
function SameItem({ stream, others }: { stream: string; others: Query<RouteRows['alert_item']> }) {
  return (
    others.data &&
    others.data.rows.length + others.data.notices.length > 0 && (
      <Panel title="Also in this item" note="handled together with this alert" sql={[others]}>
        <Rows of={others} empty="No other node that answers has an alert for it.">
          {(rows) => (
            <Table
              label="Alerts of this item"
              rows={rows}
              columns={[
                { title: 'Alert', cell: (row) => <Link to={alertUrl(row.item_alert_id)}>{row.item_alert_id}</Link> },
                { title: 'Node', kind: 'wide', cell: (row) => row.node },
                { title: 'Score', kind: 'number', cell: (row) => row.score },
                { title: 'Events', kind: 'number', cell: (row) => count(row.events) },
                {
                  title: 'Amount',
                  kind: 'number',
                  cell: (row) => <Money of={{ stream, amount: row.amount, alert_id: row.item_alert_id }} />,
                },
              ]}
            />
          )}
        </Rows>
      </Panel>
    )
  );
}

function Related({ alert, entity }: { alert: Alert; entity: string }) {
  const related = useRoute('related_alerts', { stream: alert.stream, search: entity });
  const others = related.data?.rows.filter((row) => row.alert_id !== alert.alert_id) ?? [];

  if (others.length === 0 && !related.error) return null;
  return (
    <Panel title="Other alerts of this entity" sql={[related]}>
      <Rows of={related}>{() => <AlertTable alerts={others} />}</Rows>
    </Panel>
  );
}

function Details({
  alert,
  source,
  hasSelection,
  onResolved,
  onUndone,
  onNext,
}: { alert: Alert; source: Query } & FromQueue) {
  const { cluster } = useViewer();
  const stream = useStream(alert.stream);
  const row = useRoute('alert_row', alert.event_key && stream?.readable ? shownEvent(alert) : null);

  // The page shows the payment that the keys decide, which need not be the alert's event with the highest score.
  const payment = useOpenPayment(alert);
  const isOther = payment !== undefined && payment.event_key !== alert.event_key;
  const other = useRoute(
    'find_events',
    isOther ? { stream: alert.stream, event_key: payment.event_key, max_rows: 1, revision: payment.revision } : null,
  );
  const [found] = other.data?.rows ?? [];
  const amountOf = useRowAmount(stream);
  const subjects = subjectsOf(alert, stream, row.data?.rows);
  const cells = row.data?.rows.flatMap(({ column_name: column, value }) => (value === null ? [] : [{ column, value }]));
  const values = cells?.length ? cells : subjects;
  const known = row.isLoading ? undefined : Object.fromEntries(values.map(({ column, value }) => [column, value]));
  const objections = useObjections(alert, payment, (isOther && found?.event) || known);
  const events = alert.event_list ?? [];
  const others = useRoute('alert_item', cluster ? { alert_id: alert.alert_id } : null);
  const note = useNote(alert.alert_id);
  const [subject] = stream?.readable ? subjects : [];
  const links = subject && linksUrl(alert.stream, subject.column, subject.value, alert.event_time);

  return (
    <article className="record" aria-label={`Alert ${alert.alert_id}`}>
      <header>
        <Heading
          alert={alert}
          subjects={subjects}
          links={links}
          payment={payment && { ...payment, present: amountOf((isOther ? found?.event : known) ?? null) }}
        />
        {objections.texts.length > 0 && (
          <Callout tone="warning">
            <strong>{objections.texts.join(' ')}</strong>
          </Callout>
        )}
        <Actions
          alert={alert}
          events={[alert, ...(others.data?.rows ?? [])].reduce((sum, part) => sum + Number(part.events), 0)}
          values={values}
          note={note}
          hasSelection={hasSelection}
          onUndone={onUndone}
          onNext={onNext}
          isLoading={row.isLoading || other.isLoading || objections.isLoading}
          onResolved={() => {
            note.sent();
            onResolved?.();
          }}
        />
      </header>
      <div className="body">
        <ReviewsOfAlert alert={alert} source={source} />
        {hasRefusal(alert) ? (
          <Callout tone="info">
            <strong>The screen has stopped {events.every((event) => event.refused) ? 'this' : 'some of this'}.</strong>{' '}
            Such a payment is not in the table, so only the values that were recorded then can be shown.
          </Callout>
        ) : (
          stream && alert.event_key && alert.decision === 'deny' && <NoScreen stream={stream} />
        )}
        <CasesOfAlert alert={alert} />
        <Snoozes snoozes={alert.snoozes ?? []} shown={alert.entity} />
        {alert.hits && alert.hits.length > 0 && <Hits alert={alert} hits={alert.hits} source={source} />}
        <div className="columns">
          <div className="stack">
            <Why
              isOther={isOther}
              alert={
                isOther
                  ? {
                      ...alert,
                      event_key: payment.event_key,
                      score: payment.score ?? '0',
                      reasons: found?.reasons ?? payment.rules?.map((rule) => ({ rule })) ?? null,
                    }
                  : alert
              }
            />
            <SameItem stream={alert.stream} others={others} />
            <History alert={alert} source={source} note={note} />
          </div>
          <div className="stack">
            {isOther ? (
              <Panel title={`Payment ${payment.event_key}`} sql={[other]}>
                <Rows of={other} empty="This server has no such row that you may see.">
                  {() => <Values of={found?.event ?? null} stream={stream} />}
                </Rows>
              </Panel>
            ) : (
              alert.event_key && <EventRow alert={alert} stream={stream} row={row} />
            )}
            {stream?.readable && subjects.length > 0 && <Activity alert={alert} stream={stream} subjects={subjects} />}
            {stream?.readable && subjects[0] && (
              <EventList
                title={`Attempts of this ${subjects[0].column} that were not stored`}
                stream={stream}
                filters={{ entity_column: subjects[0].column, value: subjects[0].value, decision: 'refused' }}
                pageSize={5}
                optional
                brief
              />
            )}
            {events.length > 1 && (
              <Panel
                title="Events in this alert"
                sql={[source]}
                note={events.length < Number(alert.events) && `latest ${events.length} of ${count(alert.events)}`}
              >
                <Table
                  label="Events"
                  rows={events}
                  columns={[
                    {
                      title: 'Event',
                      kind: 'wide',
                      cell: (event) => (
                        <>
                          {event.event_key} {event.refused && <Badge>Not stored</Badge>}
                        </>
                      ),
                    },
                    { title: 'Time', cell: (event) => <EventTime at={event.event_time} stream={stream} /> },
                    { title: 'Score', kind: 'number', cell: (event) => event.score },
                    {
                      title: 'Amount',
                      kind: 'number',
                      cell: (event) => <Money of={{ ...event, stream: alert.stream }} />,
                    },
                  ]}
                />
              </Panel>
            )}
            {alert.entity && <Related alert={alert} entity={alert.entity} />}
          </div>
        </div>
      </div>
    </article>
  );
}

export function AlertView({ id, ...fromQueue }: { id: string } & FromQueue) {
  const query = useRoute('alert', { alert_id: id });

  return (
    <Rows of={query}>
      {([row]) =>
        row?.alert ? (
          <Details alert={row.alert} source={query} {...fromQueue} />
        ) : (
          <Empty icon="search" title={`There is no alert ${id}`}>
            It may have been deleted.
          </Empty>
        )
      }
    </Rows>
  );
}

export function AlertPage({ id }: { id: string }) {
  useTitle(`Alert ${id}`);
  return (
    <div className="detail alone">
      <h1 className="unseen">Alert {id}</h1>
      <Link className="back" to="/">
        <Icon name="back" />
        Queue
      </Link>
      <AlertView key={id} id={id} />
    </div>
  );
}
