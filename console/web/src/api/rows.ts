// The rows that the routes in console/routes return.

import type { CaseRows } from './caseRows';
import type { EventRows } from './eventRows';
import type { PartyRows } from './partyRows';
import type { Review, ReviewRows } from './reviewRows';
import type { SanctionsRows } from './sanctionsRows';
import type { SetupRows } from './setupRows';

/** A number as PostgreSQL printed it.  Ids and amounts can have more digits than JavaScript's numbers hold. */
export type Num = string;
export type Json = string | boolean | null | Json[] | { [key: string]: Json };
export type Outcome = 'true_positive' | 'false_positive' | 'inconclusive';

export interface Rights {
  analyst: boolean;
  admin: boolean;
  reader: boolean;
  approval: boolean;
  /** The name of the node that the console is connected to */
  node: string | null;
}

export interface Stream {
  stream: string;
  table_name: string;
  key: string[];
  event_time: string;
  review_at: Num;
  deny_at: Num;
  version: Num;
  epoch: Num | null;
  modified: boolean | null;
  rules: Num;
  entity: string[] | null;
  /** The column that has the amount; null if the amount is an expression that does more than scale it */
  amount: string | null;
  /** What that column is multiplied by; null if that follows the currency */
  amount_factor: Num | null;
  /** The amount in whole units */
  amount_sql: string | null;
  label: string | null;
  label_delay: string | null;
  entity_columns: string[];
  /** The column that has the currency */
  currency: string | null;
  /** The currency of all amounts */
  currency_code: string | null;
  /** Can its amounts differ in currency? */
  has_currencies: boolean;
  /** The kinds of party that it declares, by column */
  parties: Partial<Record<string, string>>;
  readable: boolean;
  /** Is its event time a date? */
  dated: boolean;
  /** What its screen does with a denied row; null if it has no screen that is enabled */
  screen: 'refuses' | 'marks' | null;
  labelled_until: string;
  today: string;
}

export interface AlertSummary {
  stream?: string;
  alert_id: Num;
  severity: string;
  entity: string | null;
  amount: Num | null;
  reason: string | null;
  status: string;
  assignee: string | null;
  outcome: Outcome | null;
  raised_at: string;
}

export interface QueueRow extends AlertSummary {
  node: string | null;
  stream: string;
  score: Num;
  decision: string;
  lead_rule: string | null;
  events: Num;
  event_time: string;
  due_at: string | null;
  cursor: string;
}

export interface Snooze {
  snooze_id: Num;
  entity: string;
  alert_id: Num | null;
  rules: string[];
  until: string;
  reason: string | null;
  snoozed_by: string;
  snoozed_at: string;
}

export interface Change {
  changed_at: string;
  changed_by: string | null;
  action: string;
  assignee: string | null;
  outcome: Outcome | null;
  note: string | null;
  old_score: Num | null;
  new_score: Num | null;
  /** The payment that a verdict is about */
  event_key?: string | null;
}

export type Clearance = {
  clearance_id: Num;
  state: 'active' | 'pending' | 'ended' | 'withdrawn';
  stream: string;
  entity: string | null;
  name: string;
  list: string | null;
  entry: string | null;
  listed_name: string | null;
  reason: string;
  cleared_by: string;
  cleared_at: string;
  approved_by: string | null;
  withdrawn_by: string | null;
  withdrawn_for: string | null;
  alert_id: Num | null;
  refused_id: Num | null;
};

export interface Hit {
  hit: Num;
  rule: string;
  entity: string | null;
  name: string | null;
  list: string | null;
  entry: string | null;
  listed_name: string | null;
  score: Num | null;
  explanation: string | null;
  attributes: Record<string, Json> | null;
  /** In a last row: how many matching names are past the limit */
  omitted: Num | null;
  clearance: Clearance | null;
}

export interface Alert extends Omit<QueueRow, 'cursor'> {
  event_key: string | null;
  rule_set_version: Num | null;
  review_at: Num | null;
  deny_at: Num | null;
  reasons: { rule: string; points?: Num; text?: string; rollout?: Num }[] | null;
  features: Record<string, Json> | null;
  resolved_by: string | null;
  resolved_at: string | null;
  hits?: Hit[];
  history: Change[] | null;
  snoozes: Snooze[] | null;
  reviews?: Review[];
  event_list: AlertEvent[] | null;
}

export interface AlertEvent {
  event_key: string;
  event_time: string;
  score: Num;
  rules: string[];
  amount: Num | null;
  refused?: boolean;
}

export interface Cell {
  column_name: string;
  type: string;
  value: string | null;
  used: boolean;
}

export interface Part {
  rule: string;
  part: string;
  condition: string;
  holds: boolean | null;
  values: Record<string, Json> | null;
  error: string | null;
  decides: boolean | null;
  actual: string | null;
  threshold: string | null;
  nearest: string | null;
}

export interface EntityEvent {
  event_key: string;
  event_time: string;
  score: Num | null;
  alert_id: Num | null;
  outcome: Outcome | null;
  event: Record<string, Json>;
}

export interface Rule {
  rule: string;
  condition: string;
  points: Num;
  severity: string;
  reason: string | null;
  status: string;
  rollout: Num;
  owner: string;
  suspended_at: string | null;
  tripped_at: string | null;
  decision: string | null;
  alert_on_refusal: boolean | null;
  priority: Num;
  wait: string | null;
  entity: string[] | null;
  former_condition: string | null;
  kind: 'limit' | 'certain hit' | null;
  /** Of the rule set that this was read from */
  version: Num;
}

export interface Feature {
  feature: string;
  entity: string[];
  aggregate: string;
  within: string | null;
  filter: string | null;
  include_current: boolean;
  source: string | null;
  lookup: string[] | null;
  entity_sql: string | null;
  lookup_sql: string | null;
  counts: string;
  since: string | null;
  delay: string | null;
  last: Num | null;
}

export interface Quality {
  rule: string;
  fired: Num;
  alerts: Num;
  true_positives: Num;
  false_positives: Num;
  open: Num;
  precision: Num | null;
  amount_caught: Num | null;
}

export interface Alarm {
  rule: string | null;
  column_name: string | null;
  list: string | null;
  factor: Num | null;
  at_least: Num | null;
  at_most: Num | null;
  within: string | null;
  null_share: Num | null;
  breached_at: string | null;
  alert_id: Num | null;
}

export interface Difference {
  kind: string;
  name: string;
  attribute: string;
  old: string | null;
  new: string | null;
}
export interface Word {
  kind: string;
  name: string;
  type: string;
  about: string | null;
  within: string | null;
}
export interface Example {
  event_key: string;
  event_time: string;
  fraud: boolean | null;
  amount: Num | null;
}

export interface Comparison {
  item: 'all' | 'present' | 'changed' | 'gained' | 'lost';
  events: Num;
  frauds: Num | null;
  legitimate: Num | null;
  fraud_amount: Num | null;
  examples: Example[] | null;
  approved: Num | null;
  challenged: Num | null;
  review: Num | null;
  denied: Num | null;
}

export interface Variant {
  condition: string;
  fired: Num;
  precision: Num | null;
  recall: Num | null;
  errors: Num;
}

export interface PackColumn {
  column_name: string;
  type: string;
  required: boolean;
  description: string | null;
}

export interface PackRule {
  rule: string;
  description: string | null;
  source: string | null;
  status: string;
  missing: string[];
  added: boolean;
  alerts_per_day: Num | null;
  events_per_day: Num | null;
}

/** The row without a rule covers all tuned rules. */
export interface TunedRule {
  rule: string | null;
  old_condition: string | null;
  new_condition: string | null;
  old_status: string | null;
  new_status: string | null;
  old_per_thousand: Num | null;
  new_per_thousand: Num | null;
  new_recall: Num | null;
  amount_recall: Num | null;
  old_per_day: Num | null;
  new_per_day: Num | null;
  note: string | null;
}

export interface ProposalSummary {
  proposal_id: Num;
  stream: string;
  note: string | null;
  proposed_by: string;
  proposed_at: string;
  status: string;
  decided_by: string | null;
}

export interface Proposal extends ProposalSummary {
  change: string;
  decided_at: string | null;
  version: Num | null;
  reason: string | null;
  conflict: string | null;
  from_time: string | null;
  to_time: string | null;
  first_day: string | null;
  last_day: string | null;
}

export interface List {
  list: string;
  epoch: Num | null;
  may_change: boolean;
}

export interface Entry {
  list: string;
  value: string;
  expires: string | null;
  note: string | null;
  added_by: string;
  added_at: string;
}

export interface AlertDay {
  day: string | null;
  alerts: Num | null;
  unresolved: Num | null;
  true_positives: Num | null;
  false_positives: Num | null;
  on_time: Num | null;
  late: Num | null;
}

export interface Finding {
  node?: string | null;
  name: string;
  level: string;
  object: string | null;
  description: string;
  detail: string | null;
  remediation: string | null;
}

/** The row type of each route; `unknown` for calls whose result is not used. */
export interface Rows extends CaseRows, EventRows, PartyRows, ReviewRows, SanctionsRows, SetupRows {
  rights: Rights;
  cluster: { cluster: boolean };
  streams: Stream;
  analysts: { analyst: string };

  queue: QueueRow;
  queue_counts: { facet: string; value: string | null; alerts: Num; exact: boolean };
  assignees: { assignee: string };
  alert: { alert: Alert | null };
  alert_item: { node: string; item_alert_id: Num; score: number; events: Num; amount: Num | null };
  alert_row: Cell;
  explain_alert: Part;
  related_alerts: QueueRow;
  next_alert: { alert_id: Num };
  resolve: unknown;
  resolve_alerts: { resolved: Num };
  clock: { now: string };
  resolve_unchanged: { done: Num };
  assign_unchanged: { done: Num };
  reopen: unknown;
  assign: unknown;
  unassign: unknown;
  add_note: unknown;
  snooze: unknown;
  snoozes: Snooze & { stream: string; cursor: string };
  unsnooze: unknown;
  alerts_with_hits: { alert_id: Num };
  clear_hits: Pick<Clearance, 'state'>;
  withdraw_clearances: unknown;

  entity_events: EntityEvent;
  entity_alerts: AlertSummary;
  entity_features: Pick<Feature, 'feature' | 'aggregate' | 'within' | 'include_current'> & { value: string | null };
  entity_references: { reference: string; table_name: string; referenced_row: Record<string, Json> };
  entity_lists: Entry;
  entity_snoozes: Snooze;

  rules: Rule;
  features: Feature;
  rule_quality: Quality;
  rule_firings: { rule: string; day: string; fired: Num };
  rule_overlap: { rule: string; other_rule: string | null; alerts: Num; share: Num | null };
  alarms: Alarm;
  versions: { version: Num; made_at: string; day: string; made_by: string; features: Num; rules: Num };
  version_diff: Difference;
  plan_restore: { action: string; description: string; seen: Num };
  restore_version: { version: Num };
  propose_version: { proposal_id: Num };
  publish_rules: unknown;

  vocabulary: Word;
  check_condition: unknown;
  keep_features: { kept: string; to_time: string };
  backtest_rule: Comparison;
  rule_variants: Variant;
  test_moment: { events: Num; fired: Num };
  propose_rule: { proposal_id: Num };
  create_rule: unknown;
  alter_rule: unknown;

  packs: { pack: string; description: string | null; rules: Num };
  pack_columns: PackColumn;
  pack_rules: { rule: string; description: string | null; condition: string };
  backtest_pack: PackRule;
  install_pack: PackRule;
  tune_rules: TunedRule;

  proposals: ProposalSummary;
  open_proposals: { proposals: Num };
  proposal: Proposal;
  proposal_diff: Difference;
  backtest_proposal: Comparison & { version: Num };
  approve: { version: Num };
  reject: unknown;

  lists: List;
  list_sizes: { list: string; entries: Num; expired: Num };
  list_page: Entry;
  list_entries: Entry;
  latest_list_changes: Rows['list_history'];
  list_history: { value: string; action: string; changed_at: string; changed_by: string; note: string | null };
  list_grants: { role: string; granted_by: string; granted_at: string };
  create_list: unknown;
  list_lookups: { list: string; stream: string; expression: string | null; column_name: string | null };
  file_rows: { row_number: Num; cells: string[] };
  list_diff: { added: Num; removed: Num };
  list_add: { value: string; added: boolean };
  list_remove: { removed: boolean };
  replace_list: { added: Num; removed: Num };
  grant_list: unknown;
  revoke_list: unknown;

  daily_alerts: AlertDay;
  analyst_activity: {
    analyst: string;
    resolved: Num;
    true_positives: Num;
    false_positives: Num;
    median_time: string | null;
    approved: Num;
    denied: Num;
  };
  missed_estimate: { resolved: Num; missed: Num; share: Num | null; at_least: Num | null; at_most: Num | null };

  check_setup: Finding;
  protection_causes: { stream: string; name: string; object: string | null; state: 'degraded' | 'off'; cause: string };
  cluster_health: Finding;
  stream_status: {
    node: string | null;
    stream: string;
    state: string;
    problem: string | null;
    queued: Num;
    lag: string | null;
    scored: Num;
    alerts: Num;
    skipped: Num;
    last_processed_at: string | null;
  };
  nodes: {
    name: string;
    host: string | null;
    port: string | null;
    live: boolean;
    leader: boolean;
    self: boolean;
    last_seen: string | null;
  };
  destinations: {
    node: string | null;
    destination: string;
    kind: string;
    state: string;
    pending: Num;
    delivered: Num;
    failed: Num;
    last_success_at: string | null;
    last_error: string | null;
    sender_seen_at: string | null;
  };
  failed_deliveries: {
    delivery_id: Num;
    destination: string;
    alert_id: Num;
    event: string;
    status: string;
    attempts: Num;
    next_attempt_at: string | null;
    last_error: string | null;
  };
  retry_deliveries: unknown;
}

export type Route = keyof Rows;
