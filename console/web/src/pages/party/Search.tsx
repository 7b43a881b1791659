// What the search has found in all streams.

import { useRoute } from '../../api/queries';
import type { Rows as RouteRows } from '../../api/rows';
import { entityUrl, Link, useParams } from '../../lib/router';
import { Empty } from '../../ui/messages';
import { Page } from '../../ui/Page';
import { OptionalPanel } from '../../ui/Panel';
import { Table } from '../../ui/Table';
import { Time } from '../../ui/values';
import { AlertTable } from '../alert/Timeline';
import { eventUrl } from '../events/values';

function Found({ row: { stream, kind, column_name, value } }: { row: RouteRows['search'] }) {
  return (
    <Link to={column_name ? entityUrl(stream, column_name, value) : eventUrl(stream, { event_key: value })}>
      {kind ?? 'Payment'} {value}
    </Link>
  );
}

export function SearchPage() {
  const { words = '' } = useParams();
  const found = useRoute('search', { words });
  const alerts = useRoute('related_alerts', words ? { search: words } : null);

  return (
    <Page title={`Search for “${words}”`}>
      <OptionalPanel title="Parties and payments" className="stacked" of={found}>
        {(rows) => (
          <Table
            label="Parties and payments"
            rows={rows}
            columns={[
              { title: 'Found', cell: (row) => <Found row={row} /> },
              { title: 'Name', kind: 'wide', cell: (row) => row.name },
              { title: 'Stream', cell: (row) => row.stream },
              { title: 'Latest payment', cell: (row) => <Time at={row.event_time} /> },
            ]}
          />
        )}
      </OptionalPanel>
      <OptionalPanel title="Alerts" of={alerts}>
        {(rows) => <AlertTable alerts={rows} />}
      </OptionalPanel>
      {found.data?.rows.length === 0 && !alerts.data?.rows.length && (
        <Empty icon="search" title="Nothing was found">
          The search takes the whole number of a card, account, payment or alert, or a customer’s name.
        </Empty>
      )}
    </Page>
  );
}
