// The rows of the routes in console/routes/cases.sql.

import type { Party } from './partyRows';
import type { AlertSummary, Num, Outcome } from './rows';

export interface Case {
  case_id: Num;
  title: string;
  entity: string | null;
  assignee: string | null;
  external_id: string | null;
  opened_at: string;
  outcome: Outcome | 'reported' | null;
  closed_at: string | null;
  held: boolean;
}

export interface CaseChange {
  changed_at: string;
  changed_by: string;
  action: string;
  detail: string | null;
  note: string | null;
}

export type CaseSubject = Party | { stream: string; event_key: string };

export interface CaseDetails extends Case {
  subjects: CaseSubject[];
  alerts: (AlertSummary & { stream: string; node: string; events: Num })[];
  missing: Num[];
  history: CaseChange[];
  events: Num;
  amount: Num | null;
  fingerprint: string;
}

export interface CaseRows {
  cases: Case;
  related_cases: { case_id: Num; title: string };
  case_details: { details: CaseDetails };
  alert_cases: Case;
  open_cases_of: Pick<Case, 'case_id'>;
  case_evidence: { html: string };
  open_case: { case_id: Num };
  add_to_case: unknown;
  remove_from_case: unknown;
  alter_case: unknown;
  add_case_note: unknown;
  close_case: unknown;
  lift_hold: unknown;
  reopen_case: unknown;
  audit_log: Omit<CaseChange, 'changed_by'> & {
    changed_by: string | null;
    kind: string;
    object: string;
    node: string | null;
  };
}
