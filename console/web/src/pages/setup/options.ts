// The fields of the forms.  Each key is an attribute of the stream's document, but for the amount's unit.

import type { Stream } from '../../api/rows';
import type { Kind, Options, TableColumn } from '../../api/setupRows';
import { capitalise, SEVERITIES } from '../../lib/format';
import type { Option } from '../../ui/controls';
import { quoted, unquoted } from './document';

export interface Known {
  stream?: Stream;
  columns: TableColumn[];
  /** The stream's key, entities and amount, without quotes */
  inputs: (string | null)[];
  tables: string[];
  streams: string[];
}

export interface OptionField {
  key: string;
  label: string;
  hint?: string;
  required?: boolean;
  /** Shown under "More options" */
  rare?: boolean;
  /** Hides the field, and removes its value, unless this holds */
  when?: (values: Options) => boolean;
  /** A maximum is a number or an expression */
  type?: 'number' | 'percentage' | 'maximum' | 'sql' | 'parties';
  /** The only values, with their labels.  The first is the default. */
  choices?: (readonly [string, string])[];
  /** The only values, where they depend on the database */
  among?: (known: Known) => Option[];
  /** What it means to choose none of these */
  none?: string;
  /** Suggestions; any other text can be typed */
  suggest?: (known: Known) => string[];
}

/** The columns whose type is in one of these categories, or all */
export const columns = (categories?: string) => (known: Known) =>
  known.columns.filter(({ category }) => categories?.includes(category) ?? true).map(({ name }) => name);

/** The columns that a screen may overwrite */
const outputs = (categories: string) => (known: Known) =>
  columns(categories)(known).filter((name) => !known.inputs.includes(unquoted(name)));
const lengths = () => ['10 minutes', '1 hour', '24 hours', '7 days', '30 days'];
/** The numeric columns, with the amount in whole units */
const numbers = ({ stream, ...known }: Known) =>
  columns('N')(known).map((name) => (unquoted(name) === stream?.amount ? (stream.amount_sql ?? name) : name));
const aggregates = (known: Known) => [
  'count(*)',
  ...['sum', 'avg', 'max'].flatMap((aggregate) => numbers(known).map((name) => `${aggregate}(${name})`)),
  ...columns()(known).map((name) => `count(DISTINCT ${name})`),
];

const ENTITY = { key: 'entity', label: 'Entity', hint: 'What an alert is about, such as the card' };

export const UNITS: [string, string][] = [
  ['', 'Whole units: 19.99'],
  ['minor', 'Minor units, such as cents'],
  ['hundredths', 'Hundredths, also of JPY'],
];

const hasAmount = ({ amount }: Options) => !!amount;
const MONEY: OptionField[] = [
  { key: 'amount', label: 'Amount', hint: 'The money of a payment', among: columns('N') },
  { key: 'unit', label: 'Unit', hint: 'Limits and all pages then use whole units', choices: UNITS, when: hasAmount },
  {
    key: 'currency',
    label: 'Currency',
    hint: 'The column that has it, or that of all rows',
    when: hasAmount,
    among: (known) => [
      ...columns('SEN')(known).map((name) => [name, `Column ${name}`] as const),
      ...Intl.supportedValuesOf('currency'),
    ],
  },
];
const PARTIES: OptionField = {
  key: 'parties',
  label: 'Parties',
  hint: 'Who takes part. Analysts can find and block these, and an approval ends if one changes',
  type: 'parties',
};
const CONDITIONS: OptionField[] = [
  { key: 'paid', label: 'Paid', hint: 'A row that waits or is denied cannot get here', type: 'sql' },
  { key: 'void', label: 'Void', hint: 'Limits stop counting these rows', type: 'sql' },
  { key: 'draft', label: 'Draft', hint: 'These rows are not judged yet', type: 'sql' },
];
const currencyFilter = (column: TableColumn | undefined, code: string) =>
  `${column?.category === 'S' ? `upper(${column.name})` : column?.name} = '${code}'`;

/** Returns the code in such a filter. */
export const filteredCurrency = (filter = '') => /^(?:upper\()?[\w"]+\)? = '([A-Z]{3})'$/.exec(filter)?.[1];

const PERIODS = ['hour', 'day', 'week', 'month', 'quarter', 'year'];
const isCalendar = ({ since = '' }: Options) => PERIODS.includes(since);
const LABEL = {
  key: 'label',
  label: 'Fraud label',
  hint: 'A column or condition that is true for a known fraud, or “confirmed” for the analysts’ verdicts',
  suggest: (known: Known) => [...new Set([...columns('B')(known), 'confirmed'])],
};

export const WATCH: OptionField[] = [
  { key: 'event_time', label: 'Time', hint: 'When the event happened', required: true, among: columns('D') },
  ...MONEY.map((field) => ({ ...field, required: field.key === 'currency' })),
  { ...ENTITY, among: columns() },
  LABEL,
  PARTIES,
  ...CONDITIONS.map((field) => ({ ...field, rare: true })),
  { key: 'name', label: 'Name of the stream', hint: 'By default that of the table', rare: true },
  { key: 'key', label: 'Key', hint: 'Unique columns; by default the primary key', rare: true, suggest: columns() },
];

export const FIELDS: Record<Exclude<Kind, 'rule'>, OptionField[]> = {
  stream: [
    ...MONEY,
    { ...ENTITY, suggest: columns() },
    PARTIES,
    {
      key: 'review_at',
      label: 'Review at',
      hint: 'The lowest score that raises an alert',
      type: 'number',
      required: true,
    },
    {
      key: 'deny_at',
      label: 'Deny at',
      hint: 'The lowest score with the decision deny',
      type: 'number',
      required: true,
    },
    {
      key: 'suppress',
      label: 'Deduplicate for',
      hint: 'Similar events join an open alert this long',
      required: true,
      suggest: lengths,
    },
    LABEL,
    {
      key: 'review_within',
      label: 'Payments wait for a verdict',
      hint: 'How long, such as 4 hours. 0 lets them pass. It takes a life cycle',
      suggest: lengths,
    },
    {
      key: 'on_review_timeout',
      label: 'If nobody decides in time',
      choices: [
        ['deny', 'Deny the payment'],
        ['approve', 'Approve the payment'],
      ],
    },
    { key: 'label_delay', label: 'Frauds are known after', rare: true, suggest: lengths },
    { key: 'rescore', label: 'Score again on an update of', rare: true, suggest: columns() },
    {
      key: 'reads_decision',
      label: 'Decisions are enforced by',
      rare: true,
      choices: [
        ['false', 'The database'],
        ['true', 'The application, which reads them'],
      ],
    },
  ],
  lifecycle: [
    ...CONDITIONS,
    {
      key: 'forced',
      label: 'Forced',
      hint: 'These rows have happened, and are never refused',
      type: 'sql',
      rare: true,
    },
  ],
  screen: [
    {
      key: 'on_deny',
      label: 'A denied row',
      choices: [
        ['', 'Is stored if a column gets its decision, and otherwise fails'],
        ['mark', 'Is stored with its decision'],
        ['error', 'Fails with an error'],
        ['skip', 'Is silently left out'],
      ],
    },
    {
      key: 'on_failure',
      label: 'If a rule cannot be evaluated',
      choices: [
        ['safe', 'Decide as if it had fired'],
        ['open', 'The other rules decide'],
        ['review', 'Review the row'],
        ['closed', 'Deny the row'],
      ],
    },
    {
      key: 'concurrency',
      label: 'Concurrent rows',
      choices: [
        ['pending', 'Count before they commit'],
        ['serial', 'Are waited for'],
        ['committed', 'Are not seen'],
      ],
    },
    { key: 'timeout', label: 'Time limit per row', hint: 'Such as 50 ms' },
    {
      key: 'score_column',
      label: 'Write the score to',
      hint: 'Overwrites this column in new rows',
      among: outputs('N'),
    },
    {
      key: 'decision_column',
      label: 'Write the decision to',
      hint: 'Overwrites this column in new rows',
      among: outputs('SE'),
    },
    {
      key: 'result_column',
      label: 'Write the reasons to',
      hint: 'A column of type jsonb',
      rare: true,
      among: outputs('U'),
    },
    {
      key: 'updates',
      label: 'Updates',
      rare: true,
      choices: [
        ['true', 'Are screened with all rules'],
        ['false', 'Are checked only against limits'],
      ],
    },
    { key: 'skipped_column', label: 'Write skipped rules to', rare: true, among: outputs('S') },
    { key: 'entities', label: 'Entities that wait', hint: 'Such as {card_id}; by default all', rare: true },
  ],
  deadlines: SEVERITIES.map((key) => ({ key, label: capitalise(key), suggest: lengths })),
  reference: [
    { key: 'table', label: 'Table', required: true, among: (known) => known.tables },
    {
      key: 'match',
      label: 'Matching row',
      hint: 'For a reference named shop: shop.id = event.shop_id',
      type: 'sql',
      required: true,
    },
    { key: 'order_by', label: 'Order', hint: 'Chooses among several matching rows', type: 'sql', rare: true },
    { key: 'valid_from', label: 'Valid from', hint: 'The column with the time from which a row applies', rare: true },
  ],
  limit: [
    {
      key: 'entity',
      label: 'For each',
      hint: 'Each value has its own limit, such as each card. A row without one is denied',
      required: true,
      suggest: columns(),
    },
    {
      key: 'amount',
      label: 'What counts',
      none: 'The number of payments',
      among: ({ stream, ...known }) => [
        ...(stream?.amount_sql ? [[stream.amount_sql, 'The money'] as const] : []),
        ...columns('N')(known).filter((name) => unquoted(name) !== stream?.amount),
      ],
    },
    {
      key: 'since',
      label: 'Period',
      none: 'Any window of a given length',
      among: () => [
        ['payment', 'Each single payment'],
        ...PERIODS.map((period) => [period, `Each calendar ${period}`] as const),
        ['ever', 'All time'],
      ],
    },
    {
      key: 'within',
      label: 'Within',
      hint: 'The length of the window, such as 24 hours',
      suggest: lengths,
      when: ({ since = '' }) => ![...PERIODS, 'payment', 'ever'].includes(since),
    },
    {
      key: 'zone',
      label: 'Time zone',
      hint: 'By default UTC. It can be a column, such as holder.tz',
      suggest: () => Intl.supportedValuesOf('timeZone'),
      when: isCalendar,
    },
    {
      key: 'maximum',
      label: 'Maximum',
      hint: 'A number, with money in whole units; or an expression such as holder.daily_limit',
      type: 'maximum',
      required: true,
    },
    {
      key: 'filter',
      label: 'Payments',
      hint: 'With several currencies, add a limit for each, or one maximum serves all',
      none: 'All',
      among: ({ stream, columns }) => [
        ...(stream?.entity ?? []).map(
          (name) => [`${quoted(name)} IS NOT NULL`, `Only those that have a ${name}`] as const,
        ),
        ...(stream?.has_currencies && stream.currency
          ? Intl.supportedValuesOf('currency').map(
              (code) =>
                [
                  currencyFilter(
                    columns.find(({ name }) => unquoted(name) === stream.currency),
                    code,
                  ),
                  `Only in ${code}`,
                ] as const,
            )
          : []),
      ],
    },
    {
      key: 'refunds',
      label: 'Refunds',
      hint: 'A refund is a row with a negative amount',
      when: hasAmount,
      choices: [
        ['false', 'Make no room'],
        ['true', 'Make room once they are paid'],
      ],
    },
    {
      key: 'warn_at',
      label: 'Warn at',
      hint: 'The percentage of the maximum that raises an alert',
      type: 'percentage',
    },
    {
      key: 'status',
      label: 'Status',
      choices: [
        ['active', 'Active: denies rows'],
        ['shadow', 'Shadow: only counts what it would deny'],
        ['draft', 'Draft'],
        ['retired', 'Retired'],
      ],
    },
    { key: 'filter', label: 'Filter', hint: 'Other rows are not limited, and do not count', type: 'sql', rare: true },
    {
      key: 'anchor',
      label: 'Periods begin on',
      hint: 'A date such as 2026-04-06, or a column',
      rare: true,
      when: isCalendar,
    },
  ],
  feature: [
    {
      key: 'aggregate',
      label: 'Aggregate',
      hint: 'Such as count(*) or sum(amount)',
      required: true,
      suggest: aggregates,
    },
    {
      key: 'entity',
      label: 'For each',
      hint: 'Each value of this column has its own window',
      required: true,
      suggest: columns(),
    },
    { key: 'within', label: 'Within', hint: 'The length of the window, such as 1 hour', suggest: lengths },
    { key: 'filter', label: 'Filter', hint: 'Only events that meet this condition count', type: 'sql' },
    {
      key: 'include_current',
      label: 'The scored event',
      rare: true,
      choices: [
        ['true', 'Counts'],
        ['false', 'Does not count'],
      ],
    },
    {
      key: 'counts',
      label: 'Rows',
      rare: true,
      choices: [
        ['stored', 'Stored'],
        ['refused', 'Refused'],
        ['all', 'Stored and refused'],
        ['confirmed', 'Confirmed as fraud'],
      ],
    },
    {
      key: 'since',
      label: 'Since',
      hint: 'A condition, or a period such as day in UTC, which also sets the length',
      rare: true,
    },
    { key: 'delay', label: 'Delay', hint: 'The window ends this long before the event', rare: true, suggest: lengths },
    { key: 'last', label: 'Latest events only', type: 'number', rare: true },
    { key: 'source', label: 'Events of another stream', rare: true, among: (known) => known.streams },
    { key: 'lookup', label: 'Looked up by', hint: 'By default the same column', rare: true, suggest: columns() },
  ],
};

/** PostgreSQL reads an interval without a unit as seconds, which nobody means here. */
export const isInterval = (field: OptionField) => field.suggest === lengths || field.key === 'timeout';

/** Returns the values that differ from the saved options.  A hidden field has none. */
export function changedOptions(fields: OptionField[], saved: Options, edits: Options): Options {
  const hidden = fields
    .filter(({ key, when }) => when && !when({ ...saved, ...edits }) && (when(saved) || key in edits))
    .map(({ key }) => key);

  return Object.fromEntries(
    [...Object.keys(edits), ...hidden]
      .map((key) => [key, hidden.includes(key) ? '' : (edits[key] ?? '').trim()] as const)
      .filter(([key, value]) => value !== (saved[key] ?? '').trim()),
  );
}
