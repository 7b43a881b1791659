// Who is linked to an entity: the picture, the same as a table, and the way to a case.

import { useCallback, useMemo } from 'react';
import { type Query, useRoute } from '../../api/queries';
import type { LinkedEntity } from '../../api/reviewRows';
import type { Stream } from '../../api/rows';
import { cannotRead, cannotWork, useViewer } from '../../api/viewer';
import { count, plural, timeText } from '../../lib/format';
import { Link, linksUrl, navigate, setParams, useParams } from '../../lib/router';
import { Button, Select } from '../../ui/controls';
import { openDialog } from '../../ui/Dialog';
import { Callout, Denied } from '../../ui/messages';
import { Panel, Rows } from '../../ui/Panel';
import { Table } from '../../ui/Table';
import { Badge } from '../../ui/values';
import { AddToCase } from '../cases/OfAlert';
import { kindOf } from '../party/kinds';
import { graphOf, subgraph, withoutDeadEnds } from './graph';
import { Picture } from './Picture';

/** The first is the default.  It is long, because mules leave weeks between their transfers. */
const PERIODS = ['180 days', '30 days', '7 days', '1 day'];
const MAX_ENTITIES = 100;
const MAX_CASE_ALERTS = 1000;

interface Props {
  stream: Stream;
  column: string;
  value: string;
}

function Found({ stream, column, value, rows, source }: Props & { rows: LinkedEntity[]; source: Query }) {
  const viewer = useViewer();
  const { around, show } = useParams();
  const whole = useMemo(() => graphOf(rows), [rows]);
  const { ring } = whole;
  const view = show === 'all' || (show === 'ring' && ring) ? show : '';
  const graph = useMemo(() => {
    if (view === 'all') return whole;
    return view === 'ring' ? subgraph(whole, (node) => whole.ring?.includes(node) === true) : withoutDeadEnds(whole);
  }, [whole, view]);

  // A kind such as "payer" also has the payees, so it is named only where it tells kinds apart.
  const nameOf = useCallback(
    (node: LinkedEntity) => (rows.every(({ entity }) => entity === node.entity) ? '' : `${node.entity} `) + node.value,
    [rows],
  );
  const urlOf = (node: LinkedEntity) => linksUrl(stream.stream, node.entity, node.value, around);
  const alerts = [...new Set(graph.nodes.flatMap((node) => node.alert_ids))];
  const weight = (node: LinkedEntity) =>
    4 * Number(ring?.includes(node) ?? 0) + 2 * Math.sign(Number(node.frauds)) + Math.sign(Number(node.alerts));
  const parties = graph.nodes
    .filter((node) => !node.is_hub)
    .map((node) => ({ kind: kindOf(stream, node.entity), value: node.value }));
  const noCase =
    alerts.length > MAX_CASE_ALERTS
      ? `A case has at most ${count(MAX_CASE_ALERTS)} alerts. Choose a shorter period.`
      : undefined;

  return (
    <div className="columns with-side links">
      <Panel
        title="Linked entities"
        note={`${graph.nodes.length} of ${rows.length} shown`}
        sql={[source]}
        tools={
          <Select
            aria-label="Show"
            value={view}
            options={[
              ['', 'Without dead ends'],
              ...(ring ? [['ring', 'Only the ring'] as const] : []),
              ['all', 'Everything'],
            ]}
            onChange={(chosen) => setParams({ show: chosen }, true)}
          />
        }
      >
        {ring && (
          <Callout tone="warning">
            <strong>Money goes round in a ring of {ring.length}:</strong>{' '}
            {[...ring, ...ring.slice(0, 1)].map((node) => node.value).join(' → ')}
          </Callout>
        )}
        <Picture stream={stream} graph={graph} ring={ring} nameOf={nameOf} onPick={(node) => navigate(urlOf(node))} />
        <p className="muted small inset">
          {column} {value} has an outline. Click another entity to start from there.
          {rows.some((node) => node.has_more) && ' The search stopped before it had followed every link.'}
        </p>
      </Panel>
      <Panel
        title="In the picture"
        note={plural(alerts.length, 'alert')}
        tools={
          <Button
            look="primary"
            denied={cannotWork(viewer) ?? noCase}
            onPress={() =>
              openDialog(<AddToCase alerts={alerts} subjects={parties} title={`Linked to ${column} ${value}`} />)
            }
          >
            Open a case
          </Button>
        }
      >
        <Table
          label="Entities"
          rows={graph.nodes.toSorted((a, b) => weight(b) - weight(a))}
          columns={[
            {
              title: 'Entity',
              kind: 'wide',
              cell: (node) => (
                <span className="row wrap">
                  <Link to={urlOf(node)}>{nameOf(node)}</Link>
                  {ring?.includes(node) && <Badge tone="accent">Ring</Badge>}
                  {node.is_hub && <Badge>Hub, not followed</Badge>}
                </span>
              ),
            },
            { title: 'Events', kind: 'number', minor: true, cell: (node) => count(node.events) },
            { title: 'Alerts', kind: 'number', cell: (node) => count(node.alerts) },
            { title: 'Frauds', kind: 'number', cell: (node) => count(node.frauds) },
          ]}
        />
      </Panel>
    </div>
  );
}

export function Links(props: Props) {
  const { stream, column, value } = props;
  const { around, within: asked } = useParams();
  const within = PERIODS.find((period) => period === asked) ?? PERIODS[0];
  const denied = cannotRead(stream);
  const linked = useRoute(
    'linked_entities',
    denied ? null : { stream: stream.stream, entity_column: column, value, within, around, max_entities: MAX_ENTITIES },
  );

  if (denied) return <Denied reason={denied} />;
  return (
    <>
      <label className="row wrap muted">
        Events within
        <Select value={within} options={PERIODS} onChange={(chosen) => setParams({ within: chosen }, true)} />
        of {around ? timeText(around) : 'its latest event'}
      </label>
      <Rows of={linked} empty="The table has no such events in this period that you may see.">
        {(rows) => <Found {...props} rows={rows} source={linked} />}
      </Rows>
    </>
  );
}
