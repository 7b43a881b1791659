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
import { caseUrl } from '../cases/parts';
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
  const [, noun = '', rest = ''] = /^([^ =:]+)[ =:]+#?(.+)$/.exec(words) ?? [];
  const numberOf = (wanted: string) =>
    noun.toLowerCase() === wanted && /^\d{1,18}$/.test(rest) ? `#${rest}` : undefined;

  // Alerts are searched by their number, by the key of a payment, or by an entity as they store it.
  const named = found.data?.rows.find(({ value }) => value === rest);
  const search = numberOf('alert') ?? (named ? [named.column_name, rest].filter(Boolean).join('=') : words);
  const alerts = useRoute('related_alerts', words && !found.isPending ? { search } : null);
  const cases = useRoute('related_cases', words ? { search: numberOf('case') ?? words } : null);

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
      <OptionalPanel title="Cases" of={cases}>
        {(rows) => (
          <Table
            label="Cases"
            rows={rows}
            columns={[
              { title: 'Case', cell: (row) => <Link to={caseUrl(row.case_id)}>Case {row.case_id}</Link> },
              { title: 'Title', kind: 'wide', cell: (row) => row.title },
            ]}
          />
        )}
      </OptionalPanel>
      {[found, alerts, cases].every((query) => query.data?.rows.length === 0) && (
        <Empty icon="search" title="Nothing was found">
          The search takes the whole number of a card, account, payment, alert or case, or a customer’s name.
        </Empty>
      )}
    </Page>
  );
}
