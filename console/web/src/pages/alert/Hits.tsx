// The listed entries that the name in an alert or a refused row has matched, and clearing them.

import { ALERT_ROUTES, type Query } from '../../api/queries';
import type { Alert, Clearance, Hit, Json } from '../../api/rows';
import { cannotWork, useViewer } from '../../api/viewer';
import { capitalise, entityText, jsonText, NONE } from '../../lib/format';
import { Button, Field, Select } from '../../ui/controls';
import { FormDialog, openDialog } from '../../ui/Dialog';
import { Callout } from '../../ui/messages';
import { Panel } from '../../ui/Panel';
import { perform } from '../../ui/toast';
import { Badge, Time } from '../../ui/values';

/** The alert, or the refused row in its place */
type Holder = Partial<Pick<Alert, 'alert_id' | 'node'>> & { refused_id?: string };

/** The columns of sanctioned_names that tell a namesake from the listed party */
const FACTS = new Map([
  ['birth_dates', 'Dates of birth'],
  ['countries', 'Countries'],
  ['programmes', 'Programmes'],
]);

/** Columns that the hit's heading shows, or that only serve the search */
const SHOWN_ELSEWHERE = ['list', 'entry', 'name', 'identifier_keys', 'edition'];

const valueText = (value: Json) => (Array.isArray(value) ? value.map(jsonText).join(', ') : jsonText(value)) || NONE;

function Values({ of }: { of: [string, Json][] }) {
  return (
    <dl className="attributes">
      {of.map(([column, value]) => (
        <div key={column}>
          <dt>{FACTS.get(column) ?? column}</dt>
          <dd>{valueText(value)}</dd>
        </div>
      ))}
    </dl>
  );
}

/** A user's own table has other columns, so then all of them are in view. */
function Attributes({ of }: { of: Record<string, Json> }) {
  const all = Object.entries(of).filter(([column]) => !SHOWN_ELSEWHERE.includes(column));
  const facts = [...FACTS.keys()].flatMap((fact) => all.filter(([column]) => column === fact));
  const others = all.filter(([column]) => !FACTS.has(column));

  if (Object.keys(of).length === 0) return <p className="muted">The details need SELECT on the table of the list.</p>;
  return (
    <>
      <Values of={facts.length > 0 ? facts : others} />
      {facts.length > 0 && others.length > 0 && (
        <details>
          <summary>More about this entry</summary>
          <Values of={others} />
        </details>
      )}
    </>
  );
}

function Clear({ alert, hit }: { alert: Holder; hit: Hit }) {
  const everybody = ['true', 'Everybody who uses this name'] as const;
  const own = ['false', `Only ${entityText(hit.entity ?? '')}`] as const;

  // An approval must cover the same as the request.
  const options = hit.clearance
    ? [hit.clearance.entity ? own : everybody]
    : hit.entity
      ? [own, everybody]
      : [everybody];

  return (
    <FormDialog
      title={hit.clearance ? 'Approve the clearance' : 'Clear this hit'}
      submit={hit.clearance ? 'Approve' : 'Clear'}
      onSubmit={(field) =>
        perform(
          'clear_hit',
          {
            alert_id: alert.alert_id,
            refused_id: alert.refused_id,
            reason: field('reason'),
            hit: hit.hit,
            any_entity: field('any_entity'),
          },
          ALERT_ROUTES,
          (row) => {
            if (row?.state === 'ended') return 'The entry has changed since this hit, so it still matches.';
            return row?.state === 'pending' ? 'Another analyst must approve it.' : 'The hit is cleared.';
          },
        )
      }
    >
      <p>
        <strong>{hit.name}</strong> will no longer match <strong>{hit.listed_name}</strong>, until that entry changes.
      </p>
      <Field label="Reason" hint="What shows that this is somebody else?">
        <input name="reason" required />
      </Field>
      <Field label="For">
        <Select name="any_entity" options={options} />
      </Field>
    </FormDialog>
  );
}

function Withdraw({ alert, clearance }: { alert: Holder; clearance: Clearance }) {
  return (
    <FormDialog
      title="Withdraw the clearance"
      submit="Withdraw"
      onSubmit={(field) =>
        perform('withdraw_clearance', { clearance, reason: field('reason') }, ALERT_ROUTES, (row) =>
          row || !alert.node
            ? 'The clearance is withdrawn.'
            : `The clearance remains. Withdraw it on node ${alert.node}.`,
        )
      }
    >
      <Field label="Reason">
        <input name="reason" required />
      </Field>
    </FormDialog>
  );
}

function ClearanceText({ of }: { of: Clearance }) {
  return (
    <p>
      {of.state === 'active' && <Badge tone="good">Cleared</Badge>}
      {of.state === 'pending' && <Badge tone="warn">Awaits approval</Badge>}
      {of.state === 'ended' && <Badge>The entry has changed</Badge>} <strong>{of.cleared_by}</strong>
      {of.approved_by && ` and ${of.approved_by}`}, <Time at={of.cleared_at} />, for{' '}
      {of.entity ? entityText(of.entity) : 'everybody'}: {of.reason}
    </p>
  );
}

function Pair({ alert, hit }: { alert: Holder; hit: Hit }) {
  const viewer = useViewer();
  const denied = cannotWork(viewer);
  const { clearance } = hit;
  const own = clearance?.cleared_by === viewer.user ? 'Another analyst must approve it.' : undefined;

  return (
    <li>
      <div className="pair">
        <div>
          <small>In the event</small>
          <strong>{hit.name}</strong>
          <p className="muted">
            Name score {hit.score}: {hit.explanation}
          </p>
        </div>
        <div>
          <small>
            {['Listed', hit.list && `on ${hit.list}`, hit.entry && `as entry ${hit.entry}`].filter(Boolean).join(' ')}
          </small>
          <strong>{hit.listed_name}</strong>
          <Attributes of={hit.attributes ?? {}} />
        </div>
      </div>
      <div className="row wrap">
        <div className="grow">{clearance && <ClearanceText of={clearance} />}</div>
        {(!clearance || clearance.state === 'pending') && (
          <Button denied={denied ?? own} onPress={() => openDialog(<Clear alert={alert} hit={hit} />)}>
            {clearance ? 'Approve' : 'Clear'}
          </Button>
        )}
        {clearance && clearance.state !== 'ended' && (
          <Button
            denied={viewer.admin ? undefined : denied}
            onPress={() => openDialog(<Withdraw alert={alert} clearance={clearance} />)}
          >
            Withdraw
          </Button>
        )}
      </div>
    </li>
  );
}

export function Hits({ alert, hits, source }: { alert: Holder; hits: Hit[]; source: Query }) {
  const pairs = hits.filter((hit) => hit.name !== null && hit.listed_name !== null);

  return (
    <Panel
      title="Hits"
      note={alert.refused_id ? 'a clearance applies to later attempts' : 'resolving the alert does not clear them'}
      sql={[source]}
    >
      {hits
        .filter((hit) => !pairs.includes(hit))
        .map((hit) => (
          <Callout key={hit.hit} tone="warning">
            {capitalise([hit.entry && `entry ${hit.entry}`, hit.explanation].filter(Boolean).join(': '))}.
          </Callout>
        ))}
      <ol className="hits">
        {pairs.map((hit) => (
          <Pair key={hit.hit} alert={alert} hit={hit} />
        ))}
      </ol>
    </Panel>
  );
}
