// The payments of a party in all streams, with their fates.

import { useState } from 'react';
import type { Party, PartyPayment } from '../../api/partyRows';
import { useRoute } from '../../api/queries';
import { useStream, useViewer } from '../../api/viewer';
import { jsonText } from '../../lib/format';
import { moneyText } from '../../lib/money';
import { alertUrl, Link } from '../../lib/router';
import { Button } from '../../ui/controls';
import { Panel, Rows } from '../../ui/Panel';
import { Table } from '../../ui/Table';
import { EventTime } from '../../ui/values';
import { eventUrl, FateBadge, reasonsText, Value, Verdict } from '../events/values';
import { kindOf } from './kinds';

const PAGE = 10;
const MAX_ROWS = 250;

/** The first other party of a payment, such as its shop or payee */
function OtherSide({ payment: { stream: name, event }, party }: { payment: PartyPayment; party: Party }) {
  const stream = useStream(name);
  const column = stream?.entity_columns.find(
    (other) =>
      event?.[other] != null && (kindOf(stream, other) !== party.kind || jsonText(event[other]) !== party.value),
  );

  return (
    stream &&
    column && (
      <>
        <small className="muted">{column}</small>
        <br />
        <Value stream={stream} name={column} value={event?.[column]} />
      </>
    )
  );
}

export function Payments({ party }: { party: Party }) {
  const { cluster, streams } = useViewer();
  const [length, setLength] = useState(PAGE);
  const payments = useRoute('party_payments', { ...party, max_rows: length }, { keep: true });

  return (
    <Panel title="Payments" className="stacked" note={cluster && 'on this node only'} sql={[payments]}>
      <Rows of={payments} empty="It has no payments that you may see.">
        {(rows) => (
          <>
            <Table
              label="Payments"
              rows={rows}
              columns={[
                {
                  title: 'Time',
                  cell: (row) => (
                    <Link to={eventUrl(row.stream, row)}>
                      <EventTime at={row.event_time} stream={streams.find(({ stream }) => stream === row.stream)} />
                    </Link>
                  ),
                },
                streams.length > 1 && { title: 'Stream', cell: (row) => row.stream },
                { title: 'With', cell: (row) => <OtherSide payment={row} party={party} /> },
                { title: 'Amount', kind: 'number', cell: ({ amount, currency }) => moneyText(amount, currency) },
                { title: 'Fate', cell: (row) => <FateBadge of={row} /> },
                {
                  title: 'Why',
                  kind: 'wide',
                  cell: (row) => (
                    <>
                      {row.alert_id ? (
                        <Link to={alertUrl(row.alert_id)}>{reasonsText(row) || `Alert ${row.alert_id}`}</Link>
                      ) : (
                        reasonsText(row)
                      )}
                      <Verdict of={row} />
                    </>
                  ),
                },
              ]}
            />
            {rows.length === length && length < MAX_ROWS && (
              <footer className="more-rows">
                <Button onPress={() => setLength(5 * length)}>Show more</Button>
              </footer>
            )}
          </>
        )}
      </Rows>
    </Panel>
  );
}
