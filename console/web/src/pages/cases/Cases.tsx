// The list of cases.

import { readAllByTime } from '../../api/pages';
import { useRoute } from '../../api/queries';
import { linesOf } from '../../lib/csv';
import { entityText, NONE } from '../../lib/format';
import { changedUrl, Link, setParams, useParams } from '../../lib/router';
import { Search, Tabs } from '../../ui/controls';
import { exportAll } from '../../ui/Export';
import { Page } from '../../ui/Page';
import { Panel, Rows } from '../../ui/Panel';
import { Table } from '../../ui/Table';
import { Time } from '../../ui/values';
import { CaseState, caseUrl, Older, PAGE_ROWS } from './parts';

const STATES = { open: 'Open', mine: 'Mine', closed: 'Closed', held: 'Legal hold' };

export function CasesPage() {
  const { state = 'open', search = '', before } = useParams();
  const cases = useRoute('cases', { state, search, before, max_rows: PAGE_ROWS });

  return (
    <Page
      title="Cases"
      about="To open a case, click “Add to a case” on an alert, a party or a payment."
      tools={
        <Search
          label="Id, title or entity"
          value={search}
          onChange={(text) => setParams({ search: text, before: null }, true)}
        />
      }
    >
      <Tabs
        label="State"
        tabs={Object.entries(STATES).map(([key, label]) => ({
          label,
          to: changedUrl({ state: key, before: null }),
          current: key === state,
        }))}
      />
      <Panel title="Cases" note="latest first" sql={[cases]}>
        <Rows
          of={cases}
          empty={search ? 'No case in this tab matches. The other tabs were not searched.' : 'This tab has no cases.'}
        >
          {(rows) => (
            <Table
              label="Cases"
              rows={rows}
              exportAll={async () =>
                exportAll(
                  `cases ${state}`,
                  await readAllByTime('cases', { state, search }, (row) => row.opened_at),
                  (all) =>
                    linesOf(all, [
                      'case_id',
                      'title',
                      'entity',
                      'external_id',
                      'assignee',
                      'opened_at',
                      'outcome',
                      'closed_at',
                      'held',
                    ]),
                )
              }
              columns={[
                { title: 'Case', minor: true, cell: (row) => row.case_id },
                { title: 'Title', kind: 'wide', cell: (row) => <Link to={caseUrl(row.case_id)}>{row.title}</Link> },
                { title: 'Entity', minor: true, cell: (row) => entityText(row.entity ?? NONE) },
                { title: 'External id', minor: true, cell: (row) => row.external_id ?? NONE },
                { title: 'Assignee', cell: (row) => row.assignee ?? NONE },
                { title: 'Opened', minor: true, cell: (row) => <Time at={row.opened_at} /> },
                { title: 'State', cell: (row) => <CaseState of={row} /> },
              ]}
            />
          )}
        </Rows>
        <Older times={cases.data?.rows.map((row) => row.opened_at) ?? []} />
      </Panel>
    </Page>
  );
}
