// The listed entries that the name in an alert or a refused row has matched.

import type { Query } from '../../api/queries';
import type { Hit, Json } from '../../api/rows';
import { capitalise, count, jsonText, NONE } from '../../lib/format';
import { Callout } from '../../ui/messages';
import { Panel } from '../../ui/Panel';
import { waitingOf } from '../reviews/verdict';
import { ClearanceState, ClearanceText, ClearButton, type Holder, WithdrawButton } from './clearing';

/** Above this number, each hit is a line that can be opened. */
const FEW = 3;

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

function Pair({ alert, hit, all }: { alert: Holder; hit: Hit; all: Hit[] }) {
  return (
    <div className="stack">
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
        <div className="grow">{hit.clearance && <ClearanceText of={hit.clearance} />}</div>
        <ClearButton alert={alert} all={all} only={hit} />
        <WithdrawButton clearances={[hit.clearance]} node={alert.node} />
      </div>
    </div>
  );
}

/** What tells most namesakes apart, in one line */
function Summary({ hit }: { hit: Hit }) {
  const facts = [hit.attributes?.birth_dates, hit.attributes?.countries].map((fact) => valueText(fact ?? []));

  return (
    <summary>
      <strong>{hit.listed_name}</strong>{' '}
      <span className="muted">
        {[hit.list, ...facts, `score ${hit.score}`].filter((text) => text && text !== NONE).join(' · ')}
      </span>{' '}
      {hit.clearance && <ClearanceState of={hit.clearance} />}
    </summary>
  );
}

export function Hits({ alert, hits, source }: { alert: Holder; hits: Hit[]; source: Query }) {
  const pairs = hits.filter((hit) => hit.name !== null && hit.listed_name !== null);
  const many = pairs.length > FEW;

  return (
    <Panel
      title="Hits"
      note={
        alert.refused_id
          ? 'a clearance applies to later attempts'
          : waitingOf(alert).length > 0
            ? 'approving the payment clears them'
            : 'resolving the alert does not clear them'
      }
      sql={[source]}
    >
      {hits.length > 1 && (
        <div className="row wrap inset">
          <p className="grow">
            <strong>{[...new Set(pairs.map((hit) => hit.name))].join(', ')}</strong> matches{' '}
            {hits.some((hit) => hit.omitted) && 'at least '}
            {count(pairs.length)} listed {pairs.length === 1 ? 'entry' : 'entries'}.
          </p>
          <ClearButton alert={alert} all={hits} />
          <WithdrawButton clearances={hits.map((hit) => hit.clearance)} node={alert.node} />
        </div>
      )}
      {hits
        .filter((hit) => !pairs.includes(hit))
        .map((hit) => (
          <Callout key={hit.hit} tone="warning">
            {capitalise([hit.entry && `entry ${hit.entry}`, hit.explanation].filter(Boolean).join(': '))}.{' '}
            {hit.clearance && <ClearanceState of={hit.clearance} />}
          </Callout>
        ))}
      <ol className={many ? 'hits many' : 'hits'}>
        {pairs.map((hit) => (
          <li key={hit.hit}>
            {many ? (
              <details>
                <Summary hit={hit} />
                <Pair alert={alert} hit={hit} all={hits} />
              </details>
            ) : (
              <Pair alert={alert} hit={hit} all={hits} />
            )}
          </li>
        ))}
      </ol>
    </Panel>
  );
}
