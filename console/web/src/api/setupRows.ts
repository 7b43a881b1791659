// The rows of console/routes/setup.sql.

import type { Num } from './rows';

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
  deadlines: Options | null;
}

export interface TableColumn {
  /** Quoted where SQL needs that */
  name: string;
  type: string;
  /** As in pg_type.typcategory */
  category: string;
}

export type Rescanned = Record<'scored' | 'raised' | 'added' | 'known', Num>;

export interface SetupRows {
  tables: { table_name: string; owner: string; stream: string | null; missing_grants: string };
  table_columns: TableColumn;
  column_values: { value: string };
  watch: { stream: string };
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
