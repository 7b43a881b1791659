// Sanctions: the loaded lists, a search in them, and the clearances.

import { useRoute, useSlowRoute } from '../../api/queries';
import type { Clearance } from '../../api/rows';
import type { FoundEntry, SanctionsList } from '../../api/sanctionsRows';
import { capitalise, count, intervalText, NONE } from '../../lib/format';
import { alertUrl, changedUrl, Link, setParams, url, useParams } from '../../lib/router';
import { Search, Select, Tabs } from '../../ui/controls';
import { Callout, Empty } from '../../ui/messages';
import { Page } from '../../ui/Page';
import { Panel, Rows, Running, SlowRows } from '../../ui/Panel';
import { Table } from '../../ui/Table';
import { Ago, Badge, Time } from '../../ui/values';
import { CLEARANCE_STATES, ClearanceText, WithdrawButton } from '../alert/clearing';
import { PAGE_ROWS } from '../cases/parts';
import { Checks } from './Checks';

const NO_LISTS = 'No sanctions list is loaded. An administrator loads one with “risk-alert-console sanctions”.';

const GRADES = {
  certain: ['Certain', 'bad'],
  possible: ['Possible', 'warn'],
  weak: ['Weak alias', 'plain'],
  none: ['Not a hit', 'plain'],
} as const;

function Freshness({ of: { is_late, is_old, stale_after, unchanged_after } }: { of: SanctionsList }) {
  if (!is_late && !is_old) return <Badge tone="good">Fresh</Badge>;
  return (
    <>
      <Badge tone="bad">Stale</Badge> {is_late ? 'Not loaded' : 'No new edition'} for more than{' '}
      {intervalText(is_late ? stale_after : unchanged_after)}
    </>
  );
}

function Lists() {
  const lists = useRoute('sanctions_lists');
  const loads = useRoute('audit_log', { of_kind: 'sanctions', max_rows: 20 });

  return (
    <>
      <Panel title="Loaded lists" className="stacked" sql={[lists]}>
        <Rows of={lists} empty={NO_LISTS}>
          {(rows) => (
            <Table
              label="Sanctions lists"
              rows={rows}
              columns={[
                { title: 'List', cell: (list) => <strong>{list.list}</strong> },
                { title: 'State', kind: 'wide', cell: (list) => <Freshness of={list} /> },
                { title: 'Entries', kind: 'number', cell: (list) => count(list.entries) },
                { title: 'Names', kind: 'number', cell: (list) => count(list.names) },
                { title: 'Loaded', cell: (list) => <Ago at={list.loaded_at} /> },
                { title: 'Changed', cell: (list) => <Ago at={list.changed_at} /> },
                { title: 'Published', cell: (list) => <Ago at={list.published_at} /> },
              ]}
            />
          )}
        </Rows>
      </Panel>
      <Panel
        title="Latest loads"
        className="stacked"
        tools={<Link to="/audit?kind=sanctions">See all</Link>}
        sql={[loads]}
      >
        <Rows of={loads} empty="No load is recorded.">
          {(rows) => (
            <Table
              label="Loads"
              rows={rows}
              columns={[
                { title: 'Time', cell: (load) => <Time at={load.changed_at} /> },
                { title: 'List', cell: (load) => load.object },
                { title: 'Who', cell: (load) => [load.changed_by, load.node].filter(Boolean).join(' on ') },
                {
                  title: 'What',
                  kind: 'wide',
                  cell: (load) => [capitalise(load.action), load.detail].filter(Boolean).join(', '),
                },
              ]}
            />
          )}
        </Rows>
      </Panel>
    </>
  );
}

function Found({ rows }: { rows: FoundEntry[] }) {
  const listed = (values: string[]) => <span className="wraps">{values.join(', ') || NONE}</span>;

  return (
    <Table
      label="Matching entries"
      rows={rows}
      columns={[
        { title: 'Hit', cell: ({ grade }) => <Badge tone={GRADES[grade][1]}>{GRADES[grade][0]}</Badge> },
        { title: 'Score', kind: 'number', cell: (row) => row.score },
        {
          title: 'Listed name',
          kind: 'wide',
          cell: ({ name, main_name, explanation }) => (
            <>
              <strong>{name}</strong> {main_name && main_name !== name && `(listed as ${main_name})`}
              <p className="muted">{explanation}</p>
            </>
          ),
        },
        { title: 'Entry', cell: (row) => `${row.list} ${row.entry}` },
        { title: 'Kind', cell: (row) => row.kind ?? NONE },
        { title: 'Born', cell: (row) => listed(row.birth_dates) },
        { title: 'Countries', cell: (row) => listed(row.countries) },
        { title: 'Programmes', cell: (row) => listed(row.programmes) },
      ]}
    />
  );
}

function NameSearch() {
  const { name = '' } = useParams();
  const lists = useRoute('sanctions_lists').data?.rows;
  const search = useSlowRoute('search_sanctions', name.trim() ? { name, max_rows: 100 } : null);

  return (
    <Panel title="Search for a name" className="stacked" tools={<Running of={[search]} />} sql={[search.query]}>
      <div className="row inset">
        <Search
          label="Full name of a person, company or ship"
          value={name}
          onChange={(text) => setParams({ name: text }, true)}
        />
      </div>
      {lists?.length === 0 ? (
        <Callout tone="warning">{NO_LISTS}</Callout>
      ) : !name.trim() ? (
        <Empty>The name is compared with all loaded lists, as a new set-up does it. Clearances are ignored.</Empty>
      ) : (
        <SlowRows of={search}>
          {(rows) => (
            <>
              {!rows[0]?.comparable && (
                <Callout tone="warning">
                  <strong>This name is in a script that cannot be compared with the lists.</strong> Finding nothing
                  means nothing. Search for its spelling in Latin letters.
                </Callout>
              )}
              {rows[0]?.entry ? (
                <Found rows={rows} />
              ) : (
                rows[0]?.comparable && <Empty>No listed name is like this one. A surname alone is not found.</Empty>
              )}
              {Number(rows[0]?.found) > rows.length && (
                <Empty>
                  These are the best {rows.length} of {count(rows[0]?.found)} entries.
                </Empty>
              )}
            </>
          )}
        </SlowRows>
      )}
    </Panel>
  );
}

function Origin({ of: { alert_id, refused_id, stream } }: { of: Clearance }) {
  if (alert_id) return <Link to={alertUrl(alert_id)}>Alert {alert_id}</Link>;
  return refused_id ? <Link to={url('/events/one', { stream, refused: refused_id })}>Refused event</Link> : NONE;
}

function Clearances() {
  const { state, search = '', before } = useParams();
  const query = useRoute('clearances', { state, search, before, max_rows: PAGE_ROWS }, { keep: true });
  const last = query.data?.rows[PAGE_ROWS - 1];
  const filter = (name: string) => (value: string) => setParams({ [name]: value, before: null }, true);
  const states = Object.entries(CLEARANCE_STATES).map(([key, [text]]) => [key, text] as const);

  return (
    <Panel title="Clearances" className="stacked" note="latest first" sql={[query]}>
      <div className="row wrap inset">
        <Search label="Name, entity or analyst" value={search} onChange={filter('search')} />
        <Select
          aria-label="State"
          value={state ?? ''}
          onChange={filter('state')}
          options={[['', 'All states'], ...states]}
        />
      </div>
      <Rows of={query} empty="There is no such clearance.">
        {(rows) => (
          <Table
            label="Clearances"
            rows={rows}
            columns={[
              { title: 'Name', cell: (row) => <strong className="wraps">{row.name}</strong> },
              { title: 'Is not', cell: (row) => <span className="wraps">{row.listed_name}</span> },
              { title: 'Entry', cell: (row) => [row.list, row.entry].join(' ').trim() || NONE },
              { title: 'Stream', cell: (row) => row.stream },
              { title: 'Clearance', kind: 'wide', cell: (row) => <ClearanceText of={row} /> },
              { title: 'From', cell: (row) => <Origin of={row} /> },
              { title: 'Withdraw', kind: 'action', cell: (row) => <WithdrawButton clearances={[row]} /> },
            ]}
          />
        )}
      </Rows>
      {(before ?? last) && (
        <p className="row inset">
          {before && <Link to={changedUrl({ before: null })}>Latest</Link>}
          {last && <Link to={changedUrl({ before: last.clearance_id })}>Older</Link>}
        </p>
      )}
    </Panel>
  );
}

const TABS = [
  { tab: undefined, label: 'Lists', Content: Lists },
  { tab: 'setup', label: 'Set-up', Content: Checks },
  { tab: 'search', label: 'Search', Content: NameSearch },
  { tab: 'clearances', label: 'Clearances', Content: Clearances },
] as const;

export function SanctionsPage() {
  const params = useParams();
  const chosen = TABS.find(({ tab }) => tab === params.tab) ?? TABS[0];

  return (
    <Page title="Sanctions" about="The lists that names are checked against, and what happens to a hit.">
      <Tabs
        label="Sanctions"
        tabs={TABS.map(({ tab, label }) => ({ label, to: url('/sanctions', { tab }), current: tab === chosen.tab }))}
      />
      <chosen.Content />
    </Page>
  );
}
