// The audit log: who did what.

import { useOutcomeNames } from '../../api/outcomes';
import { readAllByTime } from '../../api/pages';
import { useRoute } from '../../api/queries';
import type { Rows as RouteRows } from '../../api/rows';
import { useViewer } from '../../api/viewer';
import { linesOf } from '../../lib/csv';
import { addDays, capitalise, isDay } from '../../lib/format';
import { alertUrl, Link, setParams, url, useParams } from '../../lib/router';
import { Search, Select } from '../../ui/controls';
import { exportAll } from '../../ui/Export';
import { Page } from '../../ui/Page';
import { Panel, Rows } from '../../ui/Panel';
import { Table } from '../../ui/Table';
import { Time } from '../../ui/values';
import { CASE_OUTCOMES, caseUrl, Older, PAGE_ROWS, useIsLinkable } from './parts';

type Line = RouteRows['audit_log'];

const KINDS: Record<string, { label: string; noun: string; to?: (object: string) => string }> = {
  alert: { label: 'Alerts and verdicts', noun: 'Alert', to: alertUrl },
  party: { label: 'Parties and payments', noun: '' },
  case: { label: 'Cases', noun: 'Case', to: caseUrl },
  list: { label: 'Lists', noun: 'List', to: (list) => url('/lists', { list }) },
  rules: {
    label: 'Rules, limits and streams',
    noun: 'Rules of',
    to: (stream) => url('/rules', { stream, tab: 'versions' }),
  },
  screen: { label: 'Screens', noun: 'Screen of', to: (stream) => url('/rules', { stream, tab: 'settings' }) },
  setting: { label: 'Other settings', noun: '' },
  clearance: { label: 'Clearances', noun: 'Clearance', to: () => '/sanctions?tab=clearances' },
  sanctions: { label: 'Sanctions lists', noun: 'Sanctions list', to: () => '/sanctions' },
  proposal: { label: 'Proposals', noun: 'Proposal', to: (id) => `/approvals/${id}` },
  key: { label: 'API keys', noun: 'Key' },
  erasure: { label: 'Erasures', noun: 'Stream' },
};

function Subject({ line: { kind, object, node } }: { line: Line }) {
  const isLinkable = useIsLinkable();
  const { noun = kind, to } = KINDS[kind] ?? {};
  const text = kind === 'setting' ? capitalise(object) : `${noun} ${object}`.trim();

  return to && isLinkable(kind === 'alert' || kind === 'case' ? object : '', node) ? (
    <Link to={to(object)}>{text}</Link>
  ) : (
    text
  );
}

function describe({ kind, action, detail }: Line, names: Record<string, string>): string {
  if (!detail) return capitalise(action);
  if (kind === 'rules') return detail;
  if (kind === 'alert' && (action === 'approved' || action === 'denied'))
    return `${capitalise(action)} ${detail.replace(/^event/, 'payment')}`;
  if (action === 'resolved' || action === 'closed')
    return `${capitalise(action)} as ${{ ...CASE_OUTCOMES, ...names }[detail]?.toLowerCase()}`;
  return `${capitalise(action)}${action === 'assigned' ? ' to' : ':'} ${detail}`;
}

export function AuditPage() {
  const { cluster, admin } = useViewer();
  const { kind, role, from = '', until = '', before } = useParams();
  const end = isDay(until) ? new Date(`${addDays(until, 1)}T00:00`).toISOString() : null;
  const since = isDay(from) ? new Date(`${from}T00:00`).toISOString() : null;
  const filters = { of_kind: kind, of_role: role?.trim(), since };
  const log = useRoute('audit_log', { ...filters, before: before ?? end, max_rows: PAGE_ROWS });
  const namesOf = useOutcomeNames(
    log.data?.rows.flatMap((line) => (line.kind === 'alert' && line.action === 'resolved' ? line.object : [])) ?? [],
  );
  const filter = (name: string) => (value: string) => setParams({ [name]: value, before: null }, true);

  return (
    <Page
      title="Audit log"
      about={`Who did what to alerts, payments, parties, cases, settings, lists${admin ? ', rules and API keys' : ' and rules'}.`}
      tools={
        <>
          <Search label="Exact name of a role" value={role ?? ''} onChange={filter('role')} />
          <Select
            aria-label="Subject"
            value={kind ?? ''}
            onChange={filter('kind')}
            options={[['', 'All subjects'], ...Object.entries(KINDS).map(([key, { label }]) => [key, label] as const)]}
          />
          <label className="row">
            From
            <input type="date" value={from} onChange={(event) => filter('from')(event.target.value)} />
          </label>
          <label className="row">
            Until
            <input type="date" value={until} onChange={(event) => filter('until')(event.target.value)} />
          </label>
        </>
      }
    >
      <Panel title="Changes" className="stacked" note="latest first" sql={[log]}>
        <Rows of={log} empty="There is no such change that you may see.">
          {(rows) => (
            <Table
              label="Changes"
              rows={rows}
              exportAll={async () =>
                exportAll(
                  'audit log',
                  await readAllByTime('audit_log', { ...filters, before: end }, (row) => row.changed_at),
                  (all) =>
                    linesOf(all, ['changed_at', 'changed_by', 'node', 'kind', 'object', 'action', 'detail', 'note']),
                )
              }
              columns={[
                { title: 'Time', cell: (line) => <Time at={line.changed_at} seconds /> },
                { title: 'Who', cell: (line) => line.changed_by ?? 'the deadline' },
                cluster && { title: 'Node', cell: (line) => line.node },
                { title: 'Subject', cell: (line) => <Subject line={line} /> },
                {
                  title: 'What',
                  kind: 'wide',
                  cell: (line) => (
                    <>
                      {describe(line, namesOf(line.kind === 'alert' ? line.object : null))}{' '}
                      {line.note && <span className="muted">“{line.note}”</span>}
                    </>
                  ),
                },
              ]}
            />
          )}
        </Rows>
        <Older times={log.data?.rows.map((line) => line.changed_at) ?? []} />
      </Panel>
    </Page>
  );
}
