// A few rows of a table, as the answers in a form make them understood.

import { useRoute } from '../../api/queries';
import type { Options } from '../../api/setupRows';
import { jsonText, NONE } from '../../lib/format';
import { moneyText } from '../../lib/money';
import { Table } from '../../ui/Table';
import { Badge, Time } from '../../ui/values';
import { FATES } from '../events/values';
import { amountSql, unquoted } from './document';
import { listedValues } from './States';

export function Preview({ table, values }: { table: string; values: Options }) {
  const { event_time, currency, paid, void: voided, draft, forced } = values;
  const given = { event_time, amount: amountSql(values), currency, paid, void: voided, draft, forced };
  const rules = Object.fromEntries(Object.entries(given).filter(([, value]) => value));
  const preview = useRoute('preview_stream', { table_name: table, rules }, { keep: true });
  const shown = [values.entity, values.amount, listedValues(paid)?.column].map((name) => unquoted(name ?? ''));
  const rows = preview.data?.rows;

  if (preview.error) return <p className="muted">No rows can be shown: {preview.error.message}.</p>;
  return (
    rows?.[0] && (
      <Table
        label="Rows as they are understood"
        rows={rows}
        columns={[
          { title: 'Time', minor: true, cell: (row) => <Time at={row.event_time} /> },
          {
            title: 'In the table',
            kind: 'wide',
            cell: ({ event }) =>
              shown.flatMap((name) => (name in event ? `${name} ${jsonText(event[name])}` : [])).join(', ') || NONE,
          },
          { title: 'Is read as', kind: 'number', cell: (row) => moneyText(row.amount, row.currency) },
          { title: 'State', cell: ({ state }) => <Badge tone={FATES[state][1]}>{FATES[state][0]}</Badge> },
        ]}
      />
    )
  );
}
