import { useEffect, useRef } from 'react';
import { type OutcomeNames, resolvedIds, useOutcomeNames } from '../../api/outcomes';
import type { QueueRow } from '../../api/rows';
import { useViewer } from '../../api/viewer';
import { entityText, plural } from '../../lib/format';
import { changedUrl, Link, useParams } from '../../lib/router';
import { Money } from '../../ui/Money';
import { Ago, Badge, Due, OutcomeBadge, Severity } from '../../ui/values';

export interface Selection {
  has: (id: string) => boolean;
  set: (ids: string[], selected: boolean) => void;
}

/** Groups the alerts of each entity, at the place of its first one. */
export function groupByEntity(rows: QueueRow[]): QueueRow[][] {
  const groups = new Map<string, QueueRow[]>();

  for (const row of rows) {
    const key = JSON.stringify([row.stream, row.entity ?? row.alert_id]);

    groups.set(key, [...(groups.get(key) ?? []), row]);
  }
  return [...groups.values()];
}

export function Checkbox({ label, rows, selection }: { label: string; rows: QueueRow[]; selection?: Selection }) {
  const ids = rows.map((row) => row.alert_id);

  return (
    selection && (
      <label className="check">
        <input
          type="checkbox"
          aria-label={label}
          checked={ids.length > 0 && ids.every(selection.has)}
          onChange={(event) => selection.set(ids, event.target.checked)}
        />
      </label>
    )
  );
}

function Row({
  row,
  names,
  current,
  selection,
}: {
  row: QueueRow;
  names: OutcomeNames;
  current: boolean;
  selection?: Selection;
}) {
  const { cluster, user } = useViewer();
  const item = useRef<HTMLLIElement>(null);

  // While a waiting payment is chosen, the top of the queue stays in view.
  const scrollsTo = !useParams().payment && current;

  useEffect(() => {
    if (scrollsTo) item.current?.scrollIntoView({ block: 'nearest' });
  }, [scrollsTo]);
  return (
    <li ref={item} className={current ? 'item current' : 'item'} data-alert={row.alert_id}>
      <Checkbox label={`Select alert ${row.alert_id}`} rows={[row]} selection={selection} />
      <Link to={changedUrl({ alert: row.alert_id, payment: null, of: null })} aria-current={current || undefined}>
        <span className="line">
          <strong className="clip">{row.entity ? entityText(row.entity) : (row.lead_rule ?? row.stream)}</strong>
          <Severity is={row.severity} />
          {row.events !== '1' && row.events !== '0' && <span className="muted">{plural(row.events, 'event')}</span>}
          <strong className="end">{row.amount && <Money of={row} />}</strong>
        </span>
        <span className="line muted">
          <span className="clip grow">{row.reason}</span>
          {cluster && row.node && <Badge>{row.node}</Badge>}
          {row.assignee && !row.outcome && <Badge tone="accent">{row.assignee === user ? 'You' : row.assignee}</Badge>}
          {row.outcome ? (
            <OutcomeBadge is={row.outcome} names={names} />
          ) : row.due_at ? (
            <Due at={row.due_at} />
          ) : (
            <Ago at={row.raised_at} />
          )}
        </span>
      </Link>
    </li>
  );
}

export function QueueRows({
  groups,
  current,
  selection,
}: {
  groups: QueueRow[][];
  current: string | undefined;
  selection?: Selection;
}) {
  const namesOf = useOutcomeNames(resolvedIds(groups.flat()));
  const rowsOf = (rows: QueueRow[]) =>
    rows.map((row) => (
      <Row
        key={row.alert_id}
        row={row}
        names={namesOf(row.alert_id)}
        current={row.alert_id === current}
        selection={selection}
      />
    ));

  return (
    <ul className="items" aria-label="Alerts">
      {groups.flatMap((rows) => {
        const entity = entityText(rows[0]?.entity ?? '');

        return rows.length === 1 ? (
          rowsOf(rows)
        ) : (
          <li key={`group ${rows[0]?.alert_id}`} className="group">
            <div className="line">
              <Checkbox label={`Select the alerts of ${entity}`} rows={rows} selection={selection} />
              <strong className="clip">{entity}</strong>
              <span className="muted">{plural(rows.length, 'alert')}</span>
            </div>
            <ul>{rowsOf(rows)}</ul>
          </li>
        );
      })}
    </ul>
  );
}
