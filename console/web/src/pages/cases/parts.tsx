// What the pages of cases and the audit log share.

import type { Case, CaseSubject } from '../../api/caseRows';
import { ALERT_ROUTES } from '../../api/queries';
import type { Route } from '../../api/rows';
import { useViewer } from '../../api/viewer';
import { OUTCOMES } from '../../lib/format';
import { changedUrl, Link, useParams } from '../../lib/router';
import { Badge, OutcomeBadge, Status } from '../../ui/values';

export const PAGE_ROWS = 50;
export const CASE_ROUTES: Route[] = [
  ...ALERT_ROUTES,
  'cases',
  'case_details',
  'alert_cases',
  'open_cases_of',
  'audit_log',
];
export const CASE_OUTCOMES: Record<string, string> = { ...OUTCOMES, reported: 'Reported' };

export const caseUrl = (id: string) => `/cases/${id}`;

export const subjectText = (subject: CaseSubject) =>
  'kind' in subject ? `${subject.kind} ${subject.value}` : `payment ${subject.event_key}`;

/** An id below 10^12 is older than the cluster, and means something else on each node. */
export function useIsLinkable(): (id: string, node: string | null) => boolean {
  const own = useViewer().node;

  return (id, node) => id.length > 12 || !node || node === own;
}

export function CaseState({ of: { outcome, held } }: { of: Case }) {
  return (
    <span className="row">
      {outcome === 'reported' ? (
        <Badge tone="bad">Reported</Badge>
      ) : outcome ? (
        <OutcomeBadge is={outcome} />
      ) : (
        <Status is="open" />
      )}
      {held && <Badge tone="warn">Legal hold</Badge>}
    </span>
  );
}

/** Links to other pages of a table that is sorted by these times, latest first. */
export function Older({ times }: { times: string[] }) {
  const { before } = useParams();

  if (!before && times.length < PAGE_ROWS) return null;
  return (
    <p className="row inset">
      {before && <Link to={changedUrl({ before: null })}>Latest</Link>}
      {times.length >= PAGE_ROWS && <Link to={changedUrl({ before: times.at(-1) })}>Older</Link>}
    </p>
  );
}
