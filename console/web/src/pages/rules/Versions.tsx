import { RULE_ROUTES, useRoute, useSlowRoute } from '../../api/queries';
import type { Stream } from '../../api/rows';
import { cannotPropose, useViewer } from '../../api/viewer';
import { changedUrl, Link, navigate, useParams } from '../../lib/router';
import { Button, Field } from '../../ui/controls';
import { FormDialog, openDialog } from '../../ui/Dialog';
import { Diff } from '../../ui/Diff';
import { Callout, Empty, Hint } from '../../ui/messages';
import { Panel, Rows, SlowRows } from '../../ui/Panel';
import { Table } from '../../ui/Table';
import { perform } from '../../ui/toast';
import { Badge, Time } from '../../ui/values';

/**
 * Shows what restoring a version would change.  It is applied if the viewer may do so, and proposed otherwise.  The
 * database refuses both if they would undo a change that was made after the version shown.
 */
function Restore({ stream, version }: { stream: Stream; version: string }) {
  const { admin, approval } = useViewer();
  const direct = admin && !approval;
  const plan = useSlowRoute('plan_restore', direct ? { stream: stream.stream, version } : null);
  const seen = plan.query.data?.rows[0]?.seen ?? stream.version;
  const params = { stream: stream.stream, version, seen };
  const diff = useRoute('version_diff', { stream: stream.stream, from_version: seen, to_version: version });

  async function submit(field: (name: string) => string | null) {
    if (direct) {
      return perform('restore_version', params, RULE_ROUTES, (row) => `Restored as version ${row?.version}.`).catch(
        (error: unknown) => {
          plan.run();
          throw error;
        },
      );
    }

    const made = await perform(
      'propose_version',
      { ...params, note: field('note') },
      RULE_ROUTES,
      (row) => `Proposal ${row?.proposal_id} waits for approval.`,
    );

    return navigate(`/approvals/${made?.proposal_id}`);
  }

  return (
    <FormDialog
      title={`Restore version ${version}`}
      submit={direct ? 'Restore' : 'Propose'}
      isLoading={plan.query.isFetching}
      onSubmit={submit}
    >
      {!direct && (
        <Field label="Why">
          <input name="note" required defaultValue={`Go back to version ${version}`} />
        </Field>
      )}
      {direct && (
        <SlowRows of={plan}>
          {(rows) => (
            <div className="stack">
              {rows.map(({ action, description }) =>
                action === 'fail' || action === 'need' ? (
                  <Callout key={description} tone="warning">
                    <Hint text={description} />
                  </Callout>
                ) : (
                  <p key={description}>{description}</p>
                ),
              )}
            </div>
          )}
        </SlowRows>
      )}
      <details className="panel" open={!direct}>
        <summary>Differences in full</summary>
        <Rows of={diff} empty="It equals the present version.">
          {(rows) => <Diff stream={stream.stream} rows={rows} />}
        </Rows>
      </details>
    </FormDialog>
  );
}

export function Versions({ stream }: { stream: Stream }) {
  const viewer = useViewer();
  const versions = useRoute('versions', { stream: stream.stream });
  const version = useParams().version ?? stream.version;
  const before = versions.data?.rows.find((row) => Number(row.version) < Number(version))?.version;
  const diff = useRoute(
    'version_diff',
    before ? { stream: stream.stream, from_version: before, to_version: version } : null,
  );

  return (
    <div className="columns">
      <Panel title="Versions" sql={[versions]}>
        <Rows of={versions}>
          {(rows) => (
            <Table
              label="Versions"
              rows={rows}
              marked={(row) => row.version === version}
              columns={[
                {
                  title: 'Version',
                  cell: (row) => (
                    <>
                      <Link to={changedUrl({ version: row.version })}>Version {row.version}</Link>{' '}
                      {row.version === stream.version && <Badge tone="good">In effect</Badge>}
                    </>
                  ),
                },
                { title: 'Made', cell: (row) => <Time at={row.made_at} /> },
                { title: 'By', kind: 'wide', cell: (row) => row.made_by },
                { title: 'Rules', kind: 'number', cell: (row) => row.rules },
                { title: 'Features', kind: 'number', cell: (row) => row.features },
              ]}
            />
          )}
        </Rows>
      </Panel>
      <Panel
        title={`Changes in version ${version}`}
        sql={[diff]}
        tools={
          version !== stream.version && (
            <Button
              denied={cannotPropose(viewer)}
              onPress={() => openDialog(<Restore stream={stream} version={version} />)}
            >
              Restore
            </Button>
          )
        }
      >
        {before ? (
          <Rows of={diff} empty="Nothing changed.">
            {(rows) => <Diff stream={stream.stream} rows={rows} />}
          </Rows>
        ) : (
          <Empty>No earlier version is listed.</Empty>
        )}
      </Panel>
    </div>
  );
}
