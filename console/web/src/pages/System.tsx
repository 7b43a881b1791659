// The health of the installation: findings, streams, nodes and deliveries.

import { useRoute, useSlowRoute } from '../api/queries';
import type { Finding } from '../api/rows';
import { cannotConfigure, useViewer } from '../api/viewer';
import { count, intervalSpan, plural } from '../lib/format';
import { alertUrl, Link } from '../lib/router';
import { Button } from '../ui/controls';
import { Callout } from '../ui/messages';
import { Page } from '../ui/Page';
import { Panel, Rows, Running, SlowRows } from '../ui/Panel';
import { Table } from '../ui/Table';
import { perform, toastError } from '../ui/toast';
import { Ago, Badge, Status, Time } from '../ui/values';

function Findings({ rows }: { rows: Finding[] }) {
  const passed = rows.filter((row) => row.level === 'ok');
  const show = (findings: Finding[]) =>
    findings.map((finding, index) => (
      <div key={index} className="finding">
        <Status is={finding.level} />
        <div>
          <p>
            <strong>{finding.description}</strong>
          </p>
          <p className="muted small">{[finding.node, finding.name, finding.object].filter(Boolean).join(' · ')}</p>
          {finding.detail && <p>{finding.detail}</p>}
          {finding.remediation && <pre>{finding.remediation}</pre>}
        </div>
      </div>
    ));

  return (
    <>
      {rows.every((row) => row.level === 'ok' || row.level === 'info') && (
        <Callout tone="good">No errors or warnings.</Callout>
      )}
      {show(rows.filter((row) => row.level !== 'ok'))}
      {passed.length > 0 && (
        <details>
          <summary>{plural(passed.length, 'check')} passed</summary>
          {show(passed)}
        </details>
      )}
    </>
  );
}

function Health() {
  const { cluster } = useViewer();
  const here = useRoute('check_setup', cluster ? null : {});
  const everywhere = useSlowRoute('cluster_health', cluster ? {} : null);
  const query = cluster ? everywhere.query : here;

  return (
    <Panel
      title="Health"
      note={cluster && 'all nodes'}
      sql={[query]}
      tools={
        <>
          <Running of={[everywhere]} />
          <Button onPress={cluster ? everywhere.run : () => here.refetch()}>Check again</Button>
        </>
      }
    >
      {cluster ? (
        <SlowRows of={everywhere}>{(rows) => <Findings rows={rows} />}</SlowRows>
      ) : (
        <Rows of={here}>{(rows) => <Findings rows={rows} />}</Rows>
      )}
    </Panel>
  );
}

function Streams() {
  const { cluster } = useViewer();
  const streams = useRoute('stream_status');

  return (
    <Panel title="Streams" sql={[streams]}>
      <Rows
        of={streams}
        empty={
          <>
            No table is watched. Begin with <code>watch()</code>.
          </>
        }
      >
        {(rows) => (
          <Table
            label="Streams"
            rows={rows}
            columns={[
              {
                title: 'Stream',
                kind: 'wide',
                cell: (row) => (
                  <>
                    <strong>{row.stream}</strong> {cluster && <Badge>{row.node}</Badge>}
                    <p className="late">{row.problem}</p>
                  </>
                ),
              },
              { title: 'State', cell: (row) => <Status is={row.state} /> },
              { title: 'Waiting', kind: 'number', cell: (row) => count(row.queued) },
              { title: 'Lag', kind: 'number', cell: (row) => intervalSpan(row.lag) },
              { title: 'Scored', kind: 'number', cell: (row) => count(row.scored) },
              { title: 'Alerts', kind: 'number', cell: (row) => count(row.alerts) },
              { title: 'Skipped', kind: 'number', cell: (row) => count(row.skipped) },
              { title: 'Last processed', cell: (row) => <Ago at={row.last_processed_at} /> },
            ]}
          />
        )}
      </Rows>
    </Panel>
  );
}

function Nodes() {
  const nodes = useRoute('nodes');

  return (
    <Panel title="Nodes" sql={[nodes]}>
      <Rows of={nodes}>
        {(rows) => (
          <Table
            label="Nodes"
            rows={rows}
            columns={[
              {
                title: 'Node',
                kind: 'wide',
                cell: (node) => (
                  <>
                    <strong>{node.name}</strong> {node.self && <Badge>This node</Badge>}{' '}
                    {node.leader && <Badge>Leader</Badge>}
                  </>
                ),
              },
              { title: 'Address', cell: (node) => [node.host, node.port].filter(Boolean).join(':') },
              { title: 'Membership', cell: (node) => (node.live ? <Status is="live" /> : <Badge>Not a member</Badge>) },
              { title: 'Last seen', cell: (node) => <Ago at={node.last_seen} /> },
            ]}
          />
        )}
      </Rows>
    </Panel>
  );
}

function Deliveries() {
  const viewer = useViewer();
  const denied = cannotConfigure(viewer);
  const destinations = useRoute('destinations');
  const failing = destinations.data?.rows.some((row) => row.state !== 'ok' || row.failed !== '0');
  const failures = useRoute('failed_deliveries', failing ? {} : null);
  const retry = (destination: string) =>
    perform(
      'retry_deliveries',
      { destination },
      ['destinations', 'failed_deliveries'],
      () => `Deliveries to ${destination} are tried again now.`,
    ).catch(toastError);

  return (
    <>
      <Panel title="Deliveries" sql={[destinations]}>
        <Rows
          of={destinations}
          empty={
            <>
              No destination yet. <code>risk-alert-console deliver</code> sends alerts to webhooks, Slack and e-mail.
            </>
          }
        >
          {(rows) => (
            <Table
              label="Destinations"
              rows={rows}
              columns={[
                {
                  title: 'Destination',
                  kind: 'wide',
                  cell: (row) => (
                    <>
                      <strong>{row.destination}</strong> <span className="muted">{row.kind}</span>{' '}
                      {viewer.cluster && <Badge>{row.node}</Badge>}
                      {row.state !== 'ok' && <p className="late">{row.last_error}</p>}
                    </>
                  ),
                },
                { title: 'State', cell: (row) => <Status is={row.state} /> },
                { title: 'Pending', kind: 'number', cell: (row) => count(row.pending) },
                { title: 'Delivered', kind: 'number', cell: (row) => count(row.delivered) },
                { title: 'Failed', kind: 'number', cell: (row) => count(row.failed) },
                { title: 'Sender seen', cell: (row) => <Ago at={row.sender_seen_at} /> },
                { title: 'Last success', cell: (row) => <Ago at={row.last_success_at} /> },
                {
                  title: 'Action',
                  kind: 'action',
                  cell: (row) =>
                    (row.state !== 'ok' || row.failed !== '0') && (
                      <Button denied={denied} onPress={() => retry(row.destination)}>
                        Retry
                      </Button>
                    ),
                },
              ]}
            />
          )}
        </Rows>
      </Panel>
      {failing && (
        <Panel title="Latest failures" sql={[failures]}>
          <Rows of={failures} empty="No delivery is waiting after a failure.">
            {(rows) => (
              <Table
                label="Failures"
                rows={rows}
                columns={[
                  {
                    title: 'Alert',
                    cell: (row) => (
                      <>
                        <Link to={alertUrl(row.alert_id)}>{row.alert_id}</Link> {row.event}
                      </>
                    ),
                  },
                  { title: 'Destination', cell: (row) => row.destination },
                  { title: 'Error', kind: 'wide', cell: (row) => row.last_error },
                  { title: 'State', cell: (row) => <Status is={row.status} /> },
                  { title: 'Attempts', kind: 'number', cell: (row) => row.attempts },
                  { title: 'Next attempt', cell: (row) => <Time at={row.next_attempt_at} /> },
                ]}
              />
            )}
          </Rows>
        </Panel>
      )}
    </>
  );
}

export function SystemPage() {
  const { cluster, database } = useViewer();

  return (
    <Page title="System" about={`Database ${database}`}>
      <Health />
      <Streams />
      {cluster && <Nodes />}
      <Deliveries />
    </Page>
  );
}
