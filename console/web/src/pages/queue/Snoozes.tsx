// The snoozes that are in effect.

import { nextCursor, readAll } from '../../api/pages';
import { useRoute } from '../../api/queries';
import { useViewer } from '../../api/viewer';
import { linesOf } from '../../lib/csv';
import { entityText } from '../../lib/format';
import { alertUrl, Link, url, useParams } from '../../lib/router';
import { exportAll } from '../../ui/Export';
import { Page } from '../../ui/Page';
import { Panel, Rows } from '../../ui/Panel';
import { Table } from '../../ui/Table';
import { Time } from '../../ui/values';
import { EndSnooze } from '../alert/Timeline';

const PAGE = 100;

async function exportSnoozes(cluster: boolean) {
  exportAll(cluster ? 'snoozes of one node' : 'snoozes', await readAll('snoozes', {}), (rows) =>
    linesOf(rows, ['stream', 'entity', 'rules', 'until', 'reason', 'snoozed_by', 'snoozed_at', 'alert_id']),
  );
}

export function SnoozesPage() {
  const { cluster } = useViewer();
  const { after } = useParams();
  const snoozes = useRoute('snoozes', { after, max_rows: PAGE });
  const next = nextCursor(snoozes.data?.rows ?? [], PAGE);

  return (
    <Page title="Snoozes" about="Rules that raise no alerts for an entity for a while">
      <Panel title="In effect" className="stacked" note={cluster && 'on this node only'} sql={[snoozes]}>
        <Rows of={snoozes} empty={after ? 'There are no older snoozes.' : 'No rule is snoozed.'}>
          {(rows) => (
            <Table
              label="Snoozes"
              rows={rows}
              exportAll={() => exportSnoozes(cluster)}
              columns={[
                { title: 'Stream', minor: true, cell: (row) => row.stream },
                { title: 'Entity', cell: (row) => <strong className="value">{entityText(row.entity)}</strong> },
                { title: 'Rules', cell: (row) => row.rules.join(', ') },
                { title: 'Until', cell: (row) => <Time at={row.until} /> },
                { title: 'Reason', kind: 'wide', cell: (row) => row.reason },
                { title: 'By', minor: true, cell: (row) => row.snoozed_by },
                { title: 'Alert', cell: ({ alert_id }) => alert_id && <Link to={alertUrl(alert_id)}>{alert_id}</Link> },
                { title: 'Action', kind: 'action', cell: (row) => <EndSnooze snooze={row} /> },
              ]}
            />
          )}
        </Rows>
        {(next ?? after) && (
          <footer className="more-rows">
            {after && (
              <Link className="button" to="/snoozes">
                First page
              </Link>
            )}
            {next && (
              <Link className="button" to={url('/snoozes', { after: next })}>
                Next page
              </Link>
            )}
          </footer>
        )}
      </Panel>
    </Page>
  );
}
