// The rows of console/routes/sanctions.sql.

import type { Clearance, Num, Rule } from './rows';

export interface SanctionsList {
  list: string;
  entries: Num;
  names: Num;
  published_at: string | null;
  changed_at: string;
  loaded_at: string;
  stale_after: string;
  unchanged_after: string;
  is_late: boolean | null;
  is_old: boolean | null;
}

export interface FoundEntry extends Record<'list' | 'name' | 'explanation', string> {
  comparable: boolean;
  found: Num;
  /** Null in the only row of a search that finds nothing */
  entry: string | null;
  main_name: string | null;
  kind: string | null;
  birth_dates: string[];
  countries: string[];
  programmes: string[];
  score: Num;
  grade: 'certain' | 'possible' | 'weak' | 'none';
}

export interface SanctionsCheck {
  stream: string;
  /** Do its payments wait for a verdict? */
  holds: boolean;
  references: { reference: string; match: string }[];
  rules: Pick<Rule, 'rule' | 'condition' | 'kind' | 'status' | 'rollout' | 'decision' | 'points'>[];
}

export interface SanctionsRows {
  sanctions_lists: SanctionsList;
  search_sanctions: FoundEntry;
  sanctions_checks: SanctionsCheck;
  /** The id of the proposal, or the names of the new rules */
  set_up_sanctions: { result: string };
  clearances: Clearance;
}
