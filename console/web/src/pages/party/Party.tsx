// All about one card, account or customer: its payments, its limits, and what analysts have done about it.

import { useState } from 'react';
import type { Party, PartyAction } from '../../api/partyRows';
import { useRoute } from '../../api/queries';
import type { EntityEvent, Stream } from '../../api/rows';
import { cannotRead, cannotWork, useViewer } from '../../api/viewer';
import { capitalise, intervalText, jsonText, plural, valueText } from '../../lib/format';
import { changedUrl, entityUrl, Link, url, useParams } from '../../lib/router';
import { Button, Tabs } from '../../ui/controls';
import { openDialog } from '../../ui/Dialog';
import { Empty } from '../../ui/messages';
import { Page, WithStream } from '../../ui/Page';
import { OptionalPanel, Panel, Rows } from '../../ui/Panel';
import { Table } from '../../ui/Table';
import { Badge, Time } from '../../ui/values';
import { AlertTable, Snoozes, Timeline } from '../alert/Timeline';
import { AddToCase } from '../cases/OfAlert';
import { Values } from '../events/values';
import { Links } from '../links/Links';
import { AddToList } from '../lists/dialogs';
import { PartyHistory } from './actions';
import { StandingButtons } from './dialogs';
import { kindOf } from './kinds';
import { Limits } from './Limits';
import { Payments } from './Payments';

const MAX_EVENTS = 500;

/** object_not_in_prerequisite_state, from entity_events() */
const NO_INDEX = '55000';

interface Props {
  stream: Stream;
  column: string;
  value: string;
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
  const { cluster } = useViewer();
  const params = { stream: stream.stream, entity_column: column, value };
  const entity = `${column}=${value}`;
  const party = { kind: kindOf(stream, column), value };
  const [scan, setScan] = useState(false);
  const events = useRoute('entity_events', cannotRead(stream) ? null : { ...params, max_rows: MAX_EVENTS, scan });
  const rows = events.data?.rows ?? [];
  const alert_ids = [...new Set(rows.flatMap((event) => event.alert_id ?? []))];
  const alerts = useRoute('entity_alerts', events.isLoading ? null : { stream: stream.stream, entity, alert_ids }, {
    keep: true,
  });
  const limits = useRoute('party_limits', party);
  const features = useRoute('entity_features', params);
  const lists = useRoute('entity_lists', params);
  const snoozes = useRoute('entity_snoozes', params);

  return (
    <div className="columns with-side">
      <div className="stack">
        <Payments party={party} />
        <OptionalPanel
          title="Timeline"
          of={events}
          note={events.data && `latest ${plural(rows.length, 'event')} in ${stream.stream}`}
          tools={
            events.error?.report.sqlstate === NO_INDEX && (
              <Button onPress={() => setScan(true)}>Read the whole table</Button>
            )
          }
        >
          {() => <Timeline stream={stream} events={rows} height={220} />}
        </OptionalPanel>
        <OptionalPanel title="Alerts" note="its own and the timeline’s, up to 50" of={alerts}>
          {(found) => <AlertTable alerts={found} />}
        </OptionalPanel>
      </div>
      <div className="stack">
        <Limits of={limits} party={party} />
        <References stream={stream} column={column} value={value} />
        {!limits.isPending && <PartyHistory party={party} limits={limits.data?.rows ?? []} />}
        {rows.length > 0 && stream.entity_columns.some((name) => name !== column) && (
          <Panel title="Seen with" sql={[events]}>
            <Connections stream={stream} column={column} events={rows} />
          </Panel>
        )}
        <OptionalPanel title="Lists with this value" of={lists}>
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
        </OptionalPanel>
        <OptionalPanel title="Snoozes" note={cluster && 'on this node'} of={snoozes}>
          {(found) => <Snoozes snoozes={found} shown={entity} />}
        </OptionalPanel>
        <OptionalPanel title="Features now" note="as a new event would see them" of={features}>
          {(found) => (
            <details>
              <summary>{plural(found.length, 'feature')}</summary>
              <dl className="values single">
                {found.map((feature) => (
                  <div key={feature.feature}>
                    <dt title={`${feature.aggregate} within ${intervalText(feature.within)}`}>
                      {feature.feature}
                      {feature.include_current && <small> with that event</small>}
                    </dt>
                    <dd>{valueText(feature.value)}</dd>
                  </div>
                ))}
              </dl>
            </details>
          )}
        </OptionalPanel>
      </div>
    </div>
  );
}

function Standing({ of: { action, until, note } }: { of: PartyAction }) {
  return (
    <>
      <Badge tone={action === 'block' ? 'bad' : 'good'}>{action === 'block' ? 'Blocked' : 'Trusted'}</Badge>{' '}
      {until ? (
        <>
          until <Time at={until} />
        </>
      ) : (
        'for good'
      )}
      : {note}
    </>
  );
}

function Details(props: Props) {
  const viewer = useViewer();
  const { stream, column, value } = props;
  const party: Party = { kind: kindOf(stream, column), value };
  const showsLinks = useParams().tab === 'links';
  const actions = useRoute('party_actions', { ...party, limits: [] });
  const standing = actions.data?.rows.find(
    ({ action, state }) => state === 'active' && (action === 'block' || action === 'trust'),
  );
  const pending = actions.data?.rows.filter(({ state }) => state === 'pending') ?? [];

  return (
    <Page
      title={`${party.kind} ${value}`}
      about={
        (standing ?? pending[0]) && (
          <>
            {standing && <Standing of={standing} />}{' '}
            {pending.map(({ action_id, action }) => (
              <Badge key={action_id} tone="warn">
                {capitalise(action)} awaits approval
              </Badge>
            ))}
          </>
        )
      }
      tools={
        <>
          {!actions.isPending && <StandingButtons party={party} standing={standing} pending={pending} />}
          <Button
            denied={cannotWork(viewer)}
            onPress={() => openDialog(<AddToCase subjects={[party]} title={`${party.kind} ${value}`} />)}
          >
            Add to a case
          </Button>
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

export function PartyPage() {
  const { column, value = '' } = useParams();

  return (
    <WithStream title="Party">
      {(stream) =>
        column ? (
          <Details key={JSON.stringify([stream.stream, column, value])} stream={stream} column={column} value={value} />
        ) : (
          <Page title="Party">
            <Empty icon="search" title="No party is chosen">
              Search for a card, an account or a name.
            </Empty>
          </Page>
        )
      }
    </WithStream>
  );
}
