// The forms' view of a stream's document, which stream_rules() returns and import_rules() takes.

import { ApiError, call } from '../../api/client';
import { useRoute } from '../../api/queries';
import type { Configured, Kind, Options, StreamRules } from '../../api/setupRows';
import { tokenize } from '../../lib/condition';

export interface Change {
  kind: Kind;
  name: string;
  /** The options when the dialog was opened, or null for a new object */
  expect: Options | null;
  set?: Options;
  drop?: true;
  /** Do limits, features and rules get the stream's new amount in place of the old one? */
  converts?: boolean;
}

type Json = Record<string, unknown>;

/** The members that are arrays of named objects */
const MEMBERS = { reference: 'references', feature: 'features', limit: 'limits', rule: 'rules' } as const;
const LIFECYCLE = ['draft', 'paid', 'void', 'forced'];
const SETTINGS = [
  ...['review_at', 'deny_at', 'suppress', 'rescore', 'entity', 'label', 'label_delay'],
  ...['amount', 'unit', 'currency', 'parties'],
  ...['review_within', 'on_review_timeout', 'reads_decision'],
];
const NUMBERS = ['review_at', 'deny_at', 'last'];
const BOOLEANS = ['reads_decision', 'include_current', 'updates', 'refunds'];
const EXPRESSIONS = /^(entity|lookup|amount|label|aggregate|filter|since|match|order_by|maximum|(former_)?condition)$/;

export const quoted = (name: string) => (/^[a-z_][a-z\d_]*$/.test(name) ? name : `"${name.replaceAll('"', '""')}"`);
export const unquoted = (name: string) => name.replace(/^"|"$/g, '').replaceAll('""', '"');

/** The forms ask for a column and its unit, where the document has an expression for whole units. */
export function amountSql({ amount, unit, currency = '' }: Options): string | undefined {
  if (!amount || !unit) return amount;
  if (unit === 'hundredths') return /^("[^"]+"|\w+)$/.test(amount) ? `${amount} * 0.01` : `(${amount}) * 0.01`;
  return `risk_alert.major_units(${amount}, ${/^([A-Z]{3})?$/.test(currency) ? `'${currency}'` : currency})`;
}

function withUnit(document: Json, currency: string | null): Json {
  const amount = typeof document.amount === 'string' ? document.amount : '';
  const minor = /^(?:risk_alert\.)?major_units\(("[^"]+"|\w+), *(?:'(\w{3})'|"[^"]+"|\w+)\)$/.exec(amount);
  const hundredths = /^("[^"]+"|\w+) *(\* *0\.01|\/ *100\.0+)$/.exec(amount);

  return {
    ...document,
    amount: (minor ?? hundredths)?.[1] ?? document.amount,
    unit: minor ? 'minor' : hundredths ? 'hundredths' : undefined,
    currency: document.currency ?? minor?.[2]?.toUpperCase() ?? currency ?? undefined,
  };
}

/** Parses a document.  A number that JavaScript would print differently keeps its text. */
function parse(text: string): Json {
  const { rawJSON } = JSON as { rawJSON?: (source: string) => unknown };

  return JSON.parse(text, (_key, value: unknown, context?: { source?: string }) =>
    typeof value === 'number' && context?.source && rawJSON && context.source !== String(value)
      ? rawJSON(context.source)
      : value,
  ) as Json;
}

function toText(key: string, value: unknown): string {
  if (key === 'warn_at') return String(Number(`${JSON.stringify(value)}e2`));
  if (Array.isArray(value)) return `{${value.map((part) => JSON.stringify(part)).join(',')}}`;
  return typeof value === 'string' ? value : JSON.stringify(value);
}

/** The JSON value of a field.  A text that does not fit is passed on, so that the database explains the error. */
function fromText(key: string, text: string): unknown {
  if (NUMBERS.includes(key) && Number.isFinite(Number(text))) return Number(text);
  if (BOOLEANS.includes(key)) return text === 'true';
  if (key === 'warn_at') return Number(`${text}e-2`);
  if (key === 'parties') return JSON.parse(text);
  if (key !== 'entities') return text;
  return (text.match(/"(?:\\.|[^"])*"|[^\s,{}]+/g) ?? []).map((part) =>
    part.startsWith('"') ? (JSON.parse(part) as string) : part,
  );
}

const listOf = (document: Json, kind: keyof typeof MEMBERS) => (document[MEMBERS[kind]] ?? []) as Json[];
const nameOf = (kind: Kind, { name }: Json) => (kind === 'feature' ? unquoted(String(name)) : String(name));
const onDeny = (screen: Json) =>
  screen.on_deny ?? ((screen.decision_column ?? screen.result_column) ? 'mark' : 'error');

/** The values that the pages show for attributes that the document leaves out */
function defaults(kind: Kind, object: Json): Json {
  if (kind === 'rule') return { status: 'active', points: object.decision ? 0 : 50 };
  if (kind === 'limit') return { status: 'active', refunds: false };
  if (kind === 'screen') return { on_deny: onDeny(object), on_failure: 'safe', concurrency: 'pending', updates: true };
  if (kind !== 'stream') return {};
  return {
    review_at: 50,
    deny_at: 80,
    suppress: '1 hour',
    review_within: object.paid && '1 day',
    on_review_timeout: (object.review_within ?? object.paid) ? 'deny' : undefined,
  };
}

function configured(kind: Kind, name: string, object: Json, only?: string[]): Configured {
  const entries = Object.entries({ ...defaults(kind, object), ...object }).filter(
    ([key, value]) => key !== 'name' && value !== undefined && (only?.includes(key) ?? true),
  );

  return { kind, name, options: Object.fromEntries(entries.map(([key, value]) => [key, toText(key, value)])) };
}

function objectsOf(row: StreamRules | undefined): Configured[] {
  if (!row) return [];

  const document = parse(row.rules);

  return [
    configured('stream', '', withUnit(document, row.currency), SETTINGS),
    configured('deadlines', '', row.deadlines ?? {}),
    ...(LIFECYCLE.some((key) => key in document) ? [configured('lifecycle', '', document, LIFECYCLE)] : []),
    ...(document.screen ? [configured('screen', '', document.screen as Json)] : []),
    ...(['reference', 'feature', 'limit', 'rule'] as const).flatMap((kind) =>
      listOf(document, kind).map((object) => configured(kind, nameOf(kind, object), object)),
    ),
  ];
}

export function useObjects(stream: string) {
  const query = useRoute('stream_rules', { stream });

  return { query, objects: objectsOf(query.data?.rows[0]) };
}

export async function readObjects(stream: string): Promise<Configured[]> {
  return objectsOf((await call('stream_rules', { stream })).rows[0]);
}

/** Refuses a change whose object is no longer what the dialog has shown. */
function checkUnchanged({ kind, name, expect }: Change, objects: Configured[]) {
  const now = objects.find((object) => object.kind === kind && object.name === name)?.options;
  const what = name ? `${kind} "${name}"` : `the ${kind}`;
  const changed = Object.keys({ ...now, ...expect }).filter((key) => now?.[key] !== expect?.[key]);

  if (!now === !expect && changed.length === 0) return;
  throw new ApiError(0, {
    message: expect ? `somebody has ${now ? 'changed' : 'dropped'} ${what} meanwhile` : `${what} exists already`,
    detail: now && expect && `Now ${changed.map((key) => `${key} is ${now[key] ?? 'not set'}`).join(', ')}.`,
    hint: 'Look at the present state, and make your change again.',
  });
}

/** Refuses a column for the screen's result if scoring reads it. */
function checkOutputs({ kind, set = {} }: Change, objects: Configured[]) {
  const reads = (text: string, column: string) =>
    tokenize(text.replace(/\bevent\./g, '').replace(/\.("[^"]*"|\w+)/g, '')).some(
      (token) => token.kind === 'name' && unquoted(token.text) === unquoted(column),
    );

  for (const [key, column] of Object.entries(kind === 'screen' ? set : {})) {
    if (!key.endsWith('_column') || !column) continue;

    const reader = objects.find(({ options }) =>
      Object.entries(options).some(([option, text = '']) => EXPRESSIONS.test(option) && reads(text, column)),
    );

    if (reader)
      throw new ApiError(0, {
        message: `the screen would overwrite column ${column}, which is in use`,
        detail: `It is read by ${reader.name ? `${reader.kind} "${reader.name}"` : `the ${reader.kind}`}.`,
        hint: 'Choose a column that was made for the result. If this one was, add the screen with add_screen().',
      });
  }
}

/** An empty field removes its attribute.  Attributes without a field stay. */
export function withOptions(object: Json, set: Options, before?: Options | null): Json {
  const edits: Options = { ...set };

  if (['amount', 'unit', 'currency'].some((key) => key in set)) {
    edits.amount = amountSql({ ...before, ...set });
    edits.unit = '';
  }
  if (edits.review_within === '') edits.review_within = '0';
  // A calendar period sets the length of the window.
  if (/^(hour|day|week|month|quarter|year|ever|payment)( in .*)?$/i.test(edits.since ?? '')) edits.within ??= '';
  return Object.fromEntries([
    ...Object.entries(object).filter(([key]) => !(key in edits)),
    ...Object.entries(edits).flatMap(([key, text]) => (text ? [[key, fromText(key, text)] as const] : [])),
  ]);
}

function withChange(document: Json, { kind, name, expect, set = {}, drop }: Change): Json {
  if (kind === 'deadlines') return document;
  if (kind === 'stream' || kind === 'lifecycle')
    return withOptions(document, drop ? Object.fromEntries(LIFECYCLE.map((key) => [key, ''])) : set, expect);
  if (kind === 'screen') {
    // on_deny is spelled out, since its default depends on the columns.
    const screen = document.screen ? { ...document.screen, on_deny: onDeny(document.screen as Json) } : {};

    return { ...document, screen: drop ? undefined : withOptions(screen, set) };
  }

  const spelled = kind === 'feature' ? quoted(name) : name;
  const list = [...listOf(document, kind), ...(expect ? [] : [{ name: spelled }])];

  return {
    ...document,
    [MEMBERS[kind]]: list.flatMap((object) =>
      nameOf(kind, object) !== name ? [object] : drop ? [] : [withOptions(object, set)],
    ),
  };
}

/** The attributes in which limits, features and rules read the amount */
const READ_MONEY = ['amount', 'aggregate', 'filter', 'condition'];

/** Replaces the stream's amount, which has these `spellings`, in an expression. */
function withAmount(text: string, spellings: string[], amount: string): string {
  const [stored = ''] = spellings;
  const inner = amount.includes('* 0.01') ? `(${amount})` : amount;

  if (spellings.includes(text)) return amount;
  if (!/^("[^"]+"|\w+)$/.test(stored))
    return text.replaceAll(spellings.find((old) => text.includes(old)) ?? stored, () => inner);

  // The amount was a bare column.  An expression that converts it already is left alone.
  if (/major_units|\* 0\.01/.test(text)) return text;
  return tokenize(text)
    .map((token, at, all) =>
      token.kind === 'name' && token.text === stored && all[at - 1]?.text !== '.' ? inner : token.text,
    )
    .join('');
}

/** Returns the names of the limits, features and rules that read the stream's amount. */
export function readersOfAmount(objects: Configured[], stored: string): string[] {
  const spellings = [stored, amountSql(objects[0]?.options ?? {}) ?? stored];

  return objects.flatMap(({ name, options }) =>
    name && READ_MONEY.some((key) => options[key] && withAmount(options[key], spellings, '') !== options[key])
      ? name
      : [],
  );
}

/** Returns the stream's present document with the changes.  Its "based_on" protects those that others make from now on. */
export async function editedDocument(stream: string, changes: Change[]): Promise<string> {
  const [row] = (await call('stream_rules', { stream })).rows;
  const objects = objectsOf(row);

  for (const change of changes) {
    checkUnchanged(change, objects);
    checkOutputs(change, objects);
  }

  const before = parse(row?.rules ?? '{}');
  const after = changes.reduce(withChange, before);
  const spellings = [row?.amount_sql ?? '', String(before.amount)];

  for (const kind of changes.some(({ converts }) => converts) ? (['limit', 'feature', 'rule'] as const) : [])
    after[MEMBERS[kind]] = listOf(after, kind).map((object) => ({
      ...object,
      ...Object.fromEntries(
        READ_MONEY.flatMap((key) =>
          typeof object[key] === 'string' ? [[key, withAmount(object[key], spellings, String(after.amount))]] : [],
        ),
      ),
    }));
  return JSON.stringify(after);
}
