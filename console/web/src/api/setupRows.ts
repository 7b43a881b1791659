// The rows of console/routes/setup.sql.

import type { Json, Num } from './rows';

export type Kind = 'stream' | 'lifecycle' | 'screen' | 'deadlines' | 'reference' | 'feature' | 'limit' | 'rule';
export type Options = Partial<Record<string, string>>;

export interface Configured {
  kind: Kind;
  /** Empty for the kinds that a stream has once */
  name: string;
  options: Options;
}

export interface StreamRules {
  /** The document as JSON */
  rules: string;
  /** The column that is taken for the currency, also if the document does not name it */
  currency: string | null;
  /** The amount in its stored form, which a limit's form takes */
  amount_sql: string | null;
  deadlines: Options | null;
}

export interface TableColumn {
  /** Quoted where SQL needs that */
  name: string;
  type: string;
  /** As in pg_type.typcategory */
  category: string;
}

export interface ProfiledColumn extends TableColumn {
  values: string[];
  /** Is it part of the primary key, or of a foreign key? */
  is_link: boolean;
}

interface PreviewRow {
  event_time: string | null;
  amount: Num | null;
  currency: string | null;
  state: 'paid' | 'open' | 'void' | 'draft';
  event: Record<string, Json>;
}

export type Rescanned = Record<'scored' | 'raised' | 'added' | 'known', Num>;

export interface SetupRows {
  tables: { table_name: string; owner: string; stream: string | null; missing_grants: string };
  table_columns: TableColumn;
  table_profile: ProfiledColumn;
  preview_stream: PreviewRow;
  create_gate: { stream: string };
  minor_units: { currency: string; factor: Num };
  currencies: { alert_id: Num | null; event_key: string; currency: string | null };
  stream_rules: StreamRules;
  try_limit: unknown;
  import_rules: unknown;
  propose_rules: { proposal_id: Num };
  set_deadlines: unknown;
  unwatch: unknown;
  missing_indexes: { remediation: string };
  accept_cause: unknown;
  try_rescan: Rescanned;
  rescan: Rescanned;
}
