// The rows of the routes about waiting payments and linked entities.

import type { Num } from './rows';

export type Verdict = 'approve' | 'deny';

export interface Payment {
  stream: string;
  event_key: string;
  amount: Num | null;
  deadline: string;
  on_timeout: Verdict;
  revision: Num;
  approvals: Num;
  first_approver: string | null;
}

export interface Review extends Payment {
  state: 'waiting' | 'approved' | 'denied' | 'voided';
  score: Num | null;
  rules: string[] | null;
  /** Null after a verdict means the deadline */
  decided_by: string | null;
}

export interface LinkedEntity {
  /** The kind of entity.  Columns such as payer and payee are one kind. */
  entity: string;
  value: string;
  step: Num;
  is_hub: boolean;
  events: Num | null;
  alerts: Num | null;
  frauds: Num | null;
  alert_ids: Num[];
  /** `column_name` is the column that has the other entity */
  links: { entity: string; value: string; column_name: string; events: Num; amount: Num | null }[];
  has_more: boolean;
}

export interface ReviewRows {
  waiting_payments: Payment & { alert_id: Num | null; entity: string | null; claimed_by: string | null; waiting: Num };
  next_review: Pick<Payment, 'stream' | 'event_key'> & { alert_id: Num | null };
  payment_blocks: { reason: string };
  claim_review: { holder: string | null };
  release_review: unknown;
  skip_review: unknown;
  settle_review: { decided: boolean };
  linked_entities: LinkedEntity;
  backlog: Record<'open' | 'over_hour' | 'over_day' | 'oldest' | 'waiting', Num | null>;
}
