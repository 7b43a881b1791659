// The rows of the routes about events.

import type { PartyPayment } from './partyRows';
import type { Alert, Hit, Json, Num, Part } from './rows';

export interface FoundEvent extends Pick<PartyPayment, 'amount' | 'currency' | 'fate' | 'is_fraud' | 'verdict'> {
  source: 'stored' | 'refused' | 'unsearched';
  event_key: string | null;
  event_time: string | null;
  decision: string | null;
  recorded_by: 'screen' | 'alert' | null;
  score: Num | null;
  rules: string[] | null;
  reasons: Alert['reasons'];
  error: string | null;
  rule_set_version: Num | null;
  alert_id: Num | null;
  refused_id: Num | null;
  event: Record<string, Json> | null;
  cursor: string;
}

export interface Refusal extends Omit<FoundEvent, 'recorded_by' | 'cursor' | 'fate' | 'is_fraud'> {
  refused_at: string;
  role: string | null;
  application_name: string | null;
  features: Record<string, Json> | null;
  hits: Hit[] | null;
}

export interface EventRows {
  find_events: FoundEvent;
  refused_event: Refusal;
  rules_of_version: {
    name: string;
    condition: string;
    former_condition: string | null;
    decision: string | null;
    review_at: Num;
    deny_at: Num;
  };
  explain_stored: Part;
}
