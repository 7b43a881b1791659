// The rows of the routes about parties, and about the fates of payments.

import type { Alert, Json, Num } from './rows';

export type Fate = 'paid' | 'open' | 'draft' | 'void' | 'waiting' | 'refused' | 'denied' | 'expired';

export type Party = Record<'kind' | 'value', string>;

export interface GivenVerdict {
  state: 'approved' | 'denied';
  decided_by: string | null;
  decided_at: string;
  note: string | null;
}

export interface PartyPayment {
  stream: string;
  event_key: string | null;
  event_time: string;
  amount: Num | null;
  currency: string | null;
  fate: Fate | null;
  is_fraud: boolean;
  verdict: GivenVerdict | null;
  rules: string[] | null;
  reasons: Alert['reasons'];
  alert_id: Num | null;
  refused_id: Num | null;
  event: Record<string, Json> | null;
}

export interface PartyLimit {
  stream: string;
  name: string;
  entity: Record<string, string>;
  maximum: Num | null;
  used: Num | null;
  left: Num | null;
  frees_at: string | null;
  overridden: boolean;
  until: string | null;
}

export interface PartyAction {
  action_id: string;
  action: 'block' | 'trust' | 'unblock' | 'note' | 'limit' | 'pass' | 'fraud' | 'no fraud';
  stream: string | null;
  name: string | null;
  value: string;
  maximum: Num | null;
  until: string | null;
  state: 'pending' | 'rejected' | 'active' | 'replaced' | 'expired' | 'used';
  note: string;
  made_by: string;
  made_at: string;
}

type Count = 'payments' | 'paid' | 'waiting' | 'refused' | 'denied' | 'expired' | 'frauds_paid' | 'frauds_stopped';

export type Figures = { day: string | null } & Record<Count | 'honest_customers_stopped' | 'missed_deadlines', Num> &
  Record<'decline_rate' | 'fraud_rate', Num | null> &
  Record<'money_paid' | 'money_lost' | 'money_stopped', Partial<Record<string, Num>>>;

type Taken = Pick<PartyAction, 'state'>;

export interface PartyRows {
  search: {
    found: 'payment' | 'party';
    stream: string;
    kind: string | null;
    column_name: string | null;
    value: string;
    name: string | null;
    event_time: string | null;
  };
  party_payments: PartyPayment;
  party_limits: PartyLimit;
  party_actions: PartyAction;
  payment_actions: PartyAction;
  pending_actions: PartyAction;
  payment_fate: Pick<PartyPayment, 'fate' | 'is_fraud' | 'refused_id'>;
  figures: Figures;
  override_limit: Taken;
  block_party: Taken;
  trust_party: Taken;
  unblock_party: Taken;
  pass_once: Taken;
  add_party_note: unknown;
  report_fraud: { changed: boolean };
  approve_action: unknown;
  reject_action: unknown;
}
