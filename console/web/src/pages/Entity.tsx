// All about one value of an entity column, such as a card or a terminal.

import { useState } from 'react';
import { useRoute } from '../api/queries';
import type { EntityEvent, Stream } from '../api/rows';
import { cannotRead, cannotWork, useViewer } from '../api/viewer';
import { amountText, intervalText, jsonText, NONE, plural, shorten } from '../lib/format';
import { alertUrl, entityUrl, Link, url, useParams } from '../lib/router';
import { Button } from '../ui/controls';
import { openDialog } from '../ui/Dialog';
import { Denied, Empty } from '../ui/messages';
import { Page, WithStream } from '../ui/Page';
import { Panel, Rows } from '../ui/Panel';
import { type Column, Table } from '../ui/Table';
import { EventTime, OutcomeBadge, Time } from '../ui/values';
import { AlertTable, Snoozes, Timeline } from './alert/Timeline';
import { AddToList } from './lists/dialogs';

const MAX_EVENTS = 500;
const PAGE = 25;

interface Props {
  stream: Stream;
  column: string;
  value: string;
}

function EventTable({ stream, column, events }: Omit<Props, 'value'> & { events: EntityEvent[] }) {
  const [length, setLength] = useState(PAGE);
  const hidden = [column, stream.event_time, ...stream.key];
  const rank = (name: string) => (stream.entity_columns.includes(name) ? 0 : name === stream.amount ? 1 : 2);
  const names = Object.keys(events[0]?.event ?? {})
    .filter((name) => !hidden.includes(name))
    .sort((a, b) => rank(a) - rank(b) || a.localeCompare(b));
  const columnFor = (name: string): Column<EntityEvent> => ({
    title: name,
    kind: name === stream.amount ? 'number' : undefined,
    cell: ({ event }) => {
      const text = jsonText(event[name]);

      if (event[name] == null) return NONE;
      return rank(name) === 0 ? (
        <Link className="value" to={entityUrl(stream.stream, name, text)}>
          {text}
        </Link>
      ) : rank(name) === 1 ? (
        amountText(text)
      ) : (
        <span className="value" title={text}>
          {text}
        </span>
      );
    },
  });

  return (
    <>
      <Table
        label="Events"
        rows={events.toReversed().slice(0, length)}
        marked={(event) => event.alert_id !== null}
        columns={[
          { title: 'Time', cell: (event) => <EventTime at={event.event_time} stream={stream} /> },
          { title: 'Event', cell: (event) => <span className="value">{event.event_key}</span> },
          ...names.map(columnFor),
          {
            title: 'Alert',
            cell: ({ alert_id, outcome }) =>
              alert_id && (
                <>
                  <Link to={alertUrl(alert_id)}>{alert_id}</Link> {outcome && <OutcomeBadge is={outcome} />}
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

/** The attempts that a screen has refused.  They are not in the table, so the timeline lacks them. */
function Refusals({ stream, column, value }: Props) {
  const refusals = useRoute('entity_refusals', { stream: stream.stream, entity_column: column, value });
  const { amount } = stream;

  if (!refusals.error && !refusals.data?.rows.length) return null;
  return (
    <Panel
      title="Refused"
      sql={[refusals]}
      note={refusals.data && `latest ${plural(refusals.data.rows.length, 'attempt')}`}
    >
      <Rows of={refusals}>
        {(rows) => (
          <Table
            label="Refused attempts"
            rows={rows}
            columns={[
              { title: 'Time', cell: (row) => <EventTime at={row.event_time} stream={stream} /> },
              {
                title: 'Why',
                kind: 'wide',
                cell: (row) => [...(row.rules ?? []), row.error].filter(Boolean).join(', '),
              },
              amount !== null && {
                title: amount,
                kind: 'number',
                cell: ({ event }) => (event?.[amount] == null ? NONE : amountText(jsonText(event[amount]))),
              },
            ]}
          />
        )}
      </Rows>
    </Panel>
  );
}

function Entity({ stream, column, value }: Props) {
  const viewer = useViewer();
  const denied = cannotRead(stream);
  const params = { stream: stream.stream, entity_column: column, value };
  const entity = `${column}=${value}`;
  const events = useRoute('entity_events', denied ? null : { ...params, max_rows: MAX_EVENTS });
  const allAlerts = useRoute('entity_alerts', denied ? null : params);
  const ownAlerts = useRoute('related_alerts', denied ? { stream: stream.stream, search: entity } : null);
  const alerts = denied ? ownAlerts : allAlerts;
  const features = useRoute('entity_features', params);
  const lists = useRoute('entity_lists', params);
  const snoozes = useRoute('entity_snoozes', params);
  const rows = events.data?.rows ?? [];

  return (
    <Page
      title={`${column} ${value}`}
      about={`Entity in ${stream.stream}`}
      tools={
        <Button
          hotkey="l"
          denied={viewer.admin ? undefined : cannotWork(viewer)}
          onPress={() => openDialog(<AddToList stream={stream.stream} values={[{ column, value }]} fallback={value} />)}
        >
          Put on a list
        </Button>
      }
    >
      <div className="columns with-side">
        <div className="stack">
          <Refusals stream={stream} column={column} value={value} />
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
          </Panel>
        </div>
        <div className="stack">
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
          <Panel title="Alerts" sql={[alerts]}>
            <Rows of={alerts as typeof allAlerts} empty="No alerts.">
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
