// All about one value of an entity column, such as a card or a terminal.

import { useState } from 'react';
import { resolvedIds, useOutcomeNames } from '../api/outcomes';
import { useRoute } from '../api/queries';
import type { EntityEvent, Stream } from '../api/rows';
import { cannotRead, cannotWork, useViewer } from '../api/viewer';
import { intervalText, jsonText, plural, shorten } from '../lib/format';
import { alertUrl, changedUrl, entityUrl, Link, url, useParams } from '../lib/router';
import { Button, Tabs } from '../ui/controls';
import { openDialog } from '../ui/Dialog';
import { Denied, Empty } from '../ui/messages';
import { Page, WithStream } from '../ui/Page';
import { Panel, Rows } from '../ui/Panel';
import { type Column, Table } from '../ui/Table';
import { EventTime, OutcomeBadge, Time } from '../ui/values';
import { AlertTable, Snoozes, Timeline } from './alert/Timeline';
import { EventList } from './events/EventList';
import { eventUrl, Value, Values } from './events/values';
import { Links } from './links/Links';
import { AddToList } from './lists/dialogs';

const MAX_EVENTS = 500;
const PAGE = 25;

/** object_not_in_prerequisite_state, from entity_events() */
const NO_INDEX = '55000';

interface Props {
  stream: Stream;
  column: string;
  value: string;
}

function EventTable({ stream, column, events }: Omit<Props, 'value'> & { events: EntityEvent[] }) {
  const [length, setLength] = useState(PAGE);
  const namesOf = useOutcomeNames(resolvedIds(events));
  const hidden = [column, stream.event_time, ...stream.key];
  const rank = (name: string) => (stream.entity_columns.includes(name) ? 0 : name === stream.amount ? 1 : 2);
  const names = Object.keys(events[0]?.event ?? {})
    .filter((name) => !hidden.includes(name))
    .sort((a, b) => rank(a) - rank(b) || a.localeCompare(b));
  const columnFor = (name: string): Column<EntityEvent> => ({
    title: name,
    kind: name === stream.amount ? 'number' : undefined,
    cell: ({ event }) => <Value stream={stream} name={name} value={event[name]} />,
  });

  return (
    <>
      <Table
        label="Events"
        rows={events.toReversed().slice(0, length)}
        marked={(event) => event.alert_id !== null}
        columns={[
          { title: 'Time', cell: (event) => <EventTime at={event.event_time} stream={stream} /> },
          {
            title: 'Event',
            cell: (event) => (
              <Link className="value" to={eventUrl(stream.stream, event)}>
                {event.event_key}
              </Link>
            ),
          },
          ...names.map(columnFor),
          {
            title: 'Alert',
            cell: ({ alert_id, outcome }) =>
              alert_id && (
                <>
                  <Link to={alertUrl(alert_id)}>{alert_id}</Link>{' '}
                  {outcome && <OutcomeBadge is={outcome} names={namesOf(alert_id)} />}
                </>
              ),
          },
        ]}
      />
      {length < events.length && (
        <footer className="more-rows">
          <Button onPress={() => setLength(length + 4 * PAGE)}>Show more</Button>
        </footer>
      )}
    </>
  );
}

/** The other entities that occur in the events, the most frequent first */
function Connections({ stream, column, events }: Omit<Props, 'value'> & { events: EntityEvent[] }) {
  return stream.entity_columns
    .filter((name) => name !== column)
    .map((name) => {
      const tally = new Map<string, number>();

      for (const { event } of events.filter(({ event }) => event[name] != null)) {
        tally.set(jsonText(event[name]), (tally.get(jsonText(event[name])) ?? 0) + 1);
      }
      return (
        <div key={name} className="inset">
          <h3>
            {name} <span className="muted">{plural(tally.size, 'value')}</span>
          </h3>
          <div className="chips">
            {[...tally]
              .sort((a, b) => b[1] - a[1])
              .slice(0, 12)
              .map(([value, times]) => (
                <Link key={value} to={entityUrl(stream.stream, name, value)}>
                  <span className="value">{value}</span>
                  <span className="muted">×{times}</span>
                </Link>
              ))}
          </div>
        </div>
      );
    });
}

/** The entity's events in other streams, and in other columns of its own */
function Elsewhere({ stream, column, value }: Props) {
  const { streams } = useViewer();
  const places = useRoute('entity_streams', { stream: stream.stream, entity_column: column });

  return (
    <Rows of={places}>
      {(rows) =>
        rows.map(({ other_stream, other_column }) => {
          const other = streams.find((known) => known.stream === other_stream);
          const title = `In ${other_stream}${other_column === column ? '' : ` as ${other_column}`}`;

          return (
            other && (
              <EventList
                key={title}
                title={title}
                stream={other}
                filters={{ entity_column: other_column, value }}
                pageSize={10}
                tools={<Link to={entityUrl(other_stream, other_column, value)}>Open</Link>}
              />
            )
          );
        })
      }
    </Rows>
  );
}

function References({ stream, column, value }: Props) {
  const references = useRoute('entity_references', { stream: stream.stream, entity_column: column, value });

  return (
    <Rows of={references}>
      {(rows) =>
        rows.map((row, index) => (
          <Panel key={index} title={row.reference} note={`its row in ${row.table_name}`} sql={[references]}>
            <Values of={row.referenced_row} />
          </Panel>
        ))
      }
    </Rows>
  );
}

function Activity({ stream, column, value }: Props) {
  const viewer = useViewer();
  const denied = cannotRead(stream);
  const params = { stream: stream.stream, entity_column: column, value };
  const entity = `${column}=${value}`;
  const [scan, setScan] = useState(false);
  const events = useRoute('entity_events', denied ? null : { ...params, max_rows: MAX_EVENTS, scan });
  const rows = events.data?.rows ?? [];
  const alert_ids = [...new Set(rows.flatMap((event) => event.alert_id ?? []))];
  const alerts = useRoute('entity_alerts', events.isLoading ? null : { stream: stream.stream, entity, alert_ids }, {
    keep: true,
  });
  const features = useRoute('entity_features', params);
  const lists = useRoute('entity_lists', params);
  const snoozes = useRoute('entity_snoozes', params);

  return (
    <div className="columns with-side">
      <div className="stack">
        <EventList
          title="Refused"
          stream={stream}
          filters={{ entity_column: column, value, decision: 'refused' }}
          pageSize={10}
          optional
        />
        <Panel title="Timeline" sql={[events]} note={events.data && `latest ${plural(rows.length, 'event')}`}>
          {denied ? (
            <Denied reason={denied} />
          ) : (
            <Rows of={events} empty="The table has no such events that you may see.">
              {() => (
                <>
                  <Timeline stream={stream} events={rows} height={220} />
                  <EventTable stream={stream} column={column} events={rows} />
                </>
              )}
            </Rows>
          )}
          {events.error?.report.sqlstate === NO_INDEX && (
            <footer className="more-rows">
              <Button onPress={() => setScan(true)}>Read the whole table</Button>
            </footer>
          )}
        </Panel>
        <Elsewhere stream={stream} column={column} value={value} />
      </div>
      <div className="stack">
        <References stream={stream} column={column} value={value} />
        <Panel title="Features now" note="as a new event would see them" sql={[features]}>
          <Rows of={features} empty="No feature is computed for this column alone.">
            {(found) => (
              <dl className="values single">
                {found.map((feature) => (
                  <div key={feature.feature}>
                    <dt title={`${feature.aggregate} within ${intervalText(feature.within)}`}>
                      {feature.feature}
                      {feature.include_current && <small> with that event</small>}
                    </dt>
                    <dd>{shorten(feature.value ?? 'NULL')}</dd>
                  </div>
                ))}
              </dl>
            )}
          </Rows>
        </Panel>
        <Panel title="Alerts" note="its own and the timeline’s, up to 50" sql={[alerts]}>
          <Rows of={alerts} empty="No alerts.">
            {(found) => <AlertTable alerts={found} />}
          </Rows>
        </Panel>
        {rows.length > 0 && stream.entity_columns.some((name) => name !== column) && (
          <Panel title="Seen with" sql={[events]}>
            <Connections stream={stream} column={column} events={rows} />
          </Panel>
        )}
        <Panel title="Lists with this value" sql={[lists]}>
          <Rows of={lists} empty="It is on no list.">
            {(found) => (
              <Table
                label="Lists"
                rows={found}
                columns={[
                  {
                    title: 'List',
                    cell: ({ list, value: search }) => <Link to={url('/lists', { list, search })}>{list}</Link>,
                  },
                  { title: 'Entry', cell: (entry) => <span className="value">{entry.value}</span> },
                  { title: 'Note', kind: 'wide', cell: (entry) => entry.note },
                  { title: 'Expires', cell: (entry) => <Time at={entry.expires} /> },
                ]}
              />
            )}
          </Rows>
        </Panel>
        <Panel title="Snoozes" note={viewer.cluster && 'on this node'} sql={[snoozes]}>
          <Rows of={snoozes} empty="No rule is snoozed.">
            {(found) => <Snoozes snoozes={found} shown={entity} />}
          </Rows>
        </Panel>
      </div>
    </div>
  );
}

function Entity(props: Props) {
  const viewer = useViewer();
  const { stream, column, value } = props;
  const showsLinks = useParams().tab === 'links';

  return (
    <Page
      title={`${column} ${value}`}
      about={`Entity in ${stream.stream}`}
      tools={
        <>
          <Link className="button" to={url('/events', { stream: stream.stream, column, value })}>
            All decisions
          </Link>
          <Button
            hotkey="l"
            denied={viewer.admin ? undefined : cannotWork(viewer)}
            onPress={() =>
              openDialog(<AddToList stream={stream.stream} values={[{ column, value }]} fallback={value} />)
            }
          >
            Put on a list
          </Button>
        </>
      }
    >
      <Tabs
        label="Views"
        tabs={[
          { label: 'Activity', to: changedUrl({ tab: null }), current: !showsLinks },
          { label: 'Linked entities', to: changedUrl({ tab: 'links' }), current: showsLinks },
        ]}
      />
      {showsLinks ? <Links {...props} /> : <Activity {...props} />}
    </Page>
  );
}

export function EntityPage() {
  const { column, value = '' } = useParams();

  return (
    <WithStream title="Entity">
      {(stream) =>
        column ? (
          <Entity key={JSON.stringify([stream.stream, column, value])} stream={stream} column={column} value={value} />
        ) : (
          <Page title="Entity">
            <Empty icon="search" title="No entity is chosen">
              Follow a link in an alert.
            </Empty>
          </Page>
        )
      }
    </WithStream>
  );
}
