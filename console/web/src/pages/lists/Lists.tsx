// Lists on the left, and the values, history and grants of the chosen one on the right.

import { LIST_ROUTES, type Query, useRoute } from '../../api/queries';
import type { List } from '../../api/rows';
import { cannotConfigure, useViewer } from '../../api/viewer';
import { count, plural } from '../../lib/format';
import { useNow } from '../../lib/hooks';
import { changedUrl, Link, setParams, url, useParams, useTitle } from '../../lib/router';
import { Button, Search, Tabs } from '../../ui/controls';
import { openDialog } from '../../ui/Dialog';
import { Icon } from '../../ui/Icon';
import { Empty } from '../../ui/messages';
import { Panel, Rows } from '../../ui/Panel';
import { Menu } from '../../ui/Menu';
import { Table } from '../../ui/Table';
import { perform, toastError } from '../../ui/toast';
import { Badge, Status, Time } from '../../ui/values';
import { AddToList, CreateList, Grant, RemoveFromList } from './dialogs';
import { Upload } from './Upload';

const PAGE = 100;
const SEARCHING = 'Searching the whole list…';

/** A pasted value often comes with blanks. */
const useSearch = () => useParams().search?.trim();

/** Returns the result of the full search or, while that runs, the matching rows of the quick query. */
function searched<Row extends { value: string }>(quick: Query<Row>, full: Query<Row>, search?: string): Query<Row> {
  if (search && !full.isPending) return full;
  if (!search || !quick.data) return quick;

  const rows = quick.data.rows.filter(({ value }) => value.toLowerCase().includes(search.toLowerCase()));

  return { ...quick, data: { ...quick.data, rows } };
}

function Values({ list }: { list: List }) {
  const { start } = useParams();
  const search = useSearch();
  const now = useNow();
  const page = { list: list.list, max_rows: PAGE + 1 };
  const quick = useRoute('list_page', { ...page, start: start ?? search }, { keep: true });
  const full = useRoute('list_entries', search ? { ...page, search, start } : null);
  const entries = searched(quick, full, search);
  const empty = search ? 'No value contains this text.' : 'The list is empty. Add a value, or upload a file.';
  const next = full.isLoading ? undefined : entries.data?.rows[PAGE]?.value;

  return (
    <Panel title="Values" note={full.isLoading && SEARCHING} sql={[entries]}>
      <Rows of={entries} empty={full.isLoading ? 'No match so far.' : empty}>
        {(rows) => (
          <Table
            label="Values"
            rows={rows.slice(0, PAGE)}
            columns={[
              {
                title: 'Value',
                cell: ({ value }) => (
                  <strong className="value" title={value}>
                    {value}
                  </strong>
                ),
              },
              { title: 'Note', kind: 'wide', cell: (entry) => entry.note },
              {
                title: 'Expires',
                cell: ({ expires }) =>
                  expires && Date.parse(expires) <= now ? <Badge>Expired</Badge> : <Time at={expires} />,
              },
              { title: 'Added', minor: true, cell: (entry) => <Time at={entry.added_at} /> },
              { title: 'By', minor: true, cell: (entry) => entry.added_by },
              list.may_change && {
                title: 'Action',
                kind: 'action',
                cell: ({ value }) => (
                  <Button
                    look="quiet"
                    icon="close"
                    aria-label={`Remove ${value}`}
                    onPress={() => openDialog(<RemoveFromList list={list} value={value} />)}
                  />
                ),
              },
            ]}
          />
        )}
      </Rows>
      {(next ?? start) && (
        <footer className="more-rows">
          {start && (
            <Link className="button" to={changedUrl({ start: null })}>
              First page
            </Link>
          )}
          {next && (
            <Link className="button" to={changedUrl({ start: next })}>
              Next page
            </Link>
          )}
        </footer>
      )}
    </Panel>
  );
}

function History({ list }: { list: List }) {
  const search = useSearch();
  const full = useRoute('list_history', search ? { list: list.list, search } : null);
  const history = searched(useRoute('latest_list_changes', { list: list.list }), full, search);

  return (
    <Panel title="History" note={full.isLoading ? SEARCHING : 'latest 100 changes'} sql={[history]}>
      <Rows of={history} empty={full.isLoading ? 'No match so far.' : 'No change matches.'}>
        {(rows) => (
          <Table
            label="History"
            rows={rows}
            columns={[
              { title: 'Time', cell: (change) => <Time at={change.changed_at} seconds /> },
              {
                title: 'Value',
                cell: ({ value }) => (
                  <strong className="value" title={value}>
                    {value}
                  </strong>
                ),
              },
              { title: 'Change', cell: (change) => <Status is={change.action} /> },
              { title: 'By', cell: (change) => change.changed_by },
              { title: 'Note', kind: 'wide', cell: (change) => change.note },
            ]}
          />
        )}
      </Rows>
    </Panel>
  );
}

function Grants({ list }: { list: string }) {
  const denied = cannotConfigure(useViewer());
  const grants = useRoute('list_grants', { list });
  const revoke = (role: string) =>
    perform('revoke_list', { list, role }, LIST_ROUTES, () => `The grant to ${role} is revoked.`).catch(toastError);

  return (
    <Panel
      title="Who may change it"
      note="besides administrators"
      sql={[grants]}
      tools={
        <Button denied={denied} onPress={() => openDialog(<Grant list={list} />)}>
          Grant
        </Button>
      }
    >
      <Rows of={grants} empty="Only administrators may change this list.">
        {(rows) => (
          <Table
            label="Grants"
            rows={rows}
            columns={[
              { title: 'Role', kind: 'wide', cell: (grant) => <strong>{grant.role}</strong> },
              { title: 'Granted', cell: (grant) => <Time at={grant.granted_at} /> },
              { title: 'By', cell: (grant) => grant.granted_by },
              !denied && {
                title: 'Action',
                kind: 'action',
                cell: ({ role }) => <Button onPress={() => revoke(role)}>Revoke</Button>,
              },
            ]}
          />
        )}
      </Rows>
    </Panel>
  );
}

function Size({ list, withExpired }: { list: string; withExpired?: boolean }) {
  const size = useRoute('list_sizes').data?.rows.find((row) => row.list === list);

  if (!size) return <span className="muted">…</span>;
  return (
    <>
      <span className="muted">{plural(size.entries, 'value')}</span>
      {withExpired && <span>{count(size.expired)} expired</span>}
    </>
  );
}

function Details({ list }: { list: List }) {
  const { analyst } = useViewer();
  const { tab = 'values', search = '' } = useParams();
  const denied = list.may_change
    ? undefined
    : analyst
      ? 'An administrator must first grant you this list.'
      : 'Your role can only read lists.';

  return (
    <article className="record" aria-label={`List ${list.list}`}>
      <header>
        <div>
          <h2>{list.list}</h2>
          <p className="facts">
            <Size list={list.list} withExpired />
            {list.epoch && <span>on all nodes</span>}
          </p>
        </div>
        <div className="row wrap actions">
          <Search
            label="Search values"
            value={search}
            onChange={(text) => setParams({ search: text, start: null }, true)}
          />
          <Button denied={denied} onPress={() => openDialog(<Upload list={list} />)}>
            Upload a file
          </Button>
          <Button look="primary" icon="plus" denied={denied} onPress={() => openDialog(<AddToList list={list} />)}>
            Add a value
          </Button>
        </div>
      </header>
      <div className="body stack">
        <Tabs
          label="Views"
          tabs={['Values', 'History', 'Access'].map((label) => ({
            label,
            to: changedUrl({ tab: label.toLowerCase() }),
            current: label.toLowerCase() === tab,
          }))}
        />
        {tab === 'history' ? (
          <History list={list} />
        ) : tab === 'access' ? (
          <Grants list={list.list} />
        ) : (
          <Values list={list} />
        )}
      </div>
    </article>
  );
}

export function ListsPage() {
  const viewer = useViewer();
  const lists = useRoute('lists');
  const name = useParams().list;
  const chosen = lists.data?.rows.find((row) => row.list === name || !name);

  useTitle('Lists');
  return (
    <div className={name ? 'split chosen' : 'split'}>
      <section className="master" aria-label="Lists">
        <header className="plain">
          <div className="row">
            <h1 className="grow">Lists</h1>
            <Button icon="plus" denied={cannotConfigure(viewer)} onPress={() => openDialog(<CreateList />)}>
              New list
            </Button>
            <Menu sql={[lists]} />
          </div>
        </header>
        <div className="scroll">
          <Rows of={lists} empty="No lists yet. An administrator creates one with “New list”.">
            {(rows) => (
              <ul className="items">
                {rows.map((row) => (
                  <li key={row.list} className={row === chosen ? 'item current' : 'item'}>
                    <Link to={url('/lists', { list: row.list })} aria-current={row === chosen || undefined}>
                      <span className="line">
                        <strong className="clip grow">{row.list}</strong>
                        {!row.may_change && <Badge>Read only</Badge>}
                        <Size list={row.list} />
                      </span>
                    </Link>
                  </li>
                ))}
              </ul>
            )}
          </Rows>
        </div>
      </section>
      <div className="detail">
        {name && (
          <Link className="back" to="/lists">
            <Icon name="back" />
            Lists
          </Link>
        )}
        {chosen ? (
          <Details key={chosen.list} list={chosen} />
        ) : (
          lists.data && (
            <Empty icon="search" title={name ? `There is no list “${name}”` : 'Block lists and allow lists'}>
              Rules look values up in them with <code>in_list()</code>.
            </Empty>
          )
        )}
      </div>
    </div>
  );
}
