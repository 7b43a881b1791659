// The queue's further filters, and what can be done with all matches.

import { type ReactNode, useState } from 'react';
import { call } from '../../api/client';
import { readAll } from '../../api/pages';
import { useRoute } from '../../api/queries';
import { cannotWork, useViewer } from '../../api/viewer';
import { linesOf } from '../../lib/csv';
import { useLatest } from '../../lib/hooks';
import { Link, setParams } from '../../lib/router';
import { Button, Field, Select } from '../../ui/controls';
import { openDialog } from '../../ui/Dialog';
import { exportAll, ExportButton } from '../../ui/Export';
import { TextFilter, TimeFilter } from '../../ui/filters';
import { Menu, type Source } from '../../ui/Menu';
import { toast, toastError } from '../../ui/toast';
import { AllMatches } from './AllMatches';
import type { Filters } from './useQueue';

function MoreFilters({ assignee }: { assignee: string }) {
  const analysts = useRoute('assignees').data?.rows.map((row) => row.assignee) ?? [];

  return (
    <div className="filters inset">
      <Field label="Assignee">
        <Select
          value={assignee}
          options={[['', 'Any'], ...new Set([...analysts, assignee].filter(Boolean))]}
          onChange={(assigned_to) => setParams({ assigned_to })}
        />
      </Field>
      <TextFilter label="Alert, event or entity" name="search" />
      <TextFilter label="Text" name="containing" placeholder="In entity, reason or note" />
      <TimeFilter label="Raised from" name="since" />
      <TimeFilter label="Raised before" name="until" />
    </div>
  );
}

/** `forSelection` takes the place of the link to the snoozes. */
export function QueueTools({
  filters,
  sql,
  forSelection,
}: {
  filters: Filters;
  sql: Source[];
  forSelection: ReactNode;
}) {
  const viewer = useViewer();
  const active = [filters.assigned_to, filters.search, filters.containing, filters.since, filters.until].filter(
    Boolean,
  ).length;
  const [expanded, setExpanded] = useState(active > 0);
  const shown = useLatest(JSON.stringify(filters));
  const readMatches = () => readAll('queue', { ...filters, max_scan: null });

  async function actOnAll() {
    const seenAt = (await call('clock', {})).rows[0]?.now;
    const matches = await readMatches();

    // The dialog would seem to be about what the page shows now.
    if (shown.current !== JSON.stringify(filters) || location.pathname !== '/') return;
    if (matches.rows.length > 0) openDialog(<AllMatches matches={matches} seenAt={seenAt} />);
    else toast({ message: 'No alert matches.', notices: matches.notices });
  }

  async function exportAlerts() {
    exportAll(`alerts ${filters.queue}`, await readMatches(), (rows) =>
      linesOf(rows, [
        'alert_id',
        'node',
        'stream',
        'entity',
        'severity',
        'score',
        'decision',
        'lead_rule',
        'reason',
        'events',
        'amount',
        'status',
        'assignee',
        'outcome',
        'event_time',
        'raised_at',
        'due_at',
      ]),
    );
  }

  return (
    <>
      <div className="toolbar slim">
        <Button look="quiet" aria-expanded={expanded} onPress={() => setExpanded(!expanded)}>
          More filters{active > 0 && <span className="count accent">{active}</span>}
        </Button>
        {filters.queue !== 'resolved' && (
          <Button look="quiet" denied={cannotWork(viewer)} onPress={() => actOnAll().catch(toastError)}>
            Act on all…
          </Button>
        )}
        <span className="grow" />
        {forSelection || (
          <Link className="button quiet" to="/snoozes">
            Snoozes
          </Link>
        )}
        <Menu sql={sql}>
          <ExportButton title="Export all matching alerts" onPress={exportAlerts} />
        </Menu>
      </div>
      {expanded && <MoreFilters assignee={filters.assigned_to ?? ''} />}
    </>
  );
}
