// Numbers, times and words for display.

import type { Alert, Json, Num, Outcome } from '../api/rows';

export const NONE = '–';
export const SEVERITIES = ['critical', 'high', 'medium', 'low'];
export const OUTCOMES: Record<Outcome, string> = {
  true_positive: 'Fraud',
  false_positive: 'Genuine',
  inconclusive: 'Inconclusive',
};
/** An alert with hits asks who somebody is, not whether a payment is a fraud. */
export const HIT_OUTCOMES = { ...OUTCOMES, true_positive: 'True hit', false_positive: 'Not a hit' };
export const outcomesOf = (alert: Pick<Alert, 'hits'>) => (alert.hits?.length ? HIT_OUTCOMES : OUTCOMES);
export const OUTCOME_KEYS: Record<Outcome, string> = { true_positive: 'f', false_positive: 'g', inconclusive: 'i' };

type Figure = Num | number | null | undefined;

/** Returns a formatter.  Intl reads a decimal string exactly, however many digits it has. */
function formatter(options: Intl.NumberFormatOptions): (value: Figure) => string {
  const format = new Intl.NumberFormat('en', options);

  return (value) => (value == null ? NONE : format.format(value as number));
}

export const count = formatter({ maximumFractionDigits: 0 });
export const decimal = formatter({ minimumFractionDigits: 1, maximumFractionDigits: 1 });
export const hundredths = formatter({ minimumFractionDigits: 2, maximumFractionDigits: 2 });
export const rounded = formatter({
  maximumFractionDigits: 2,
  maximumSignificantDigits: 3,
  roundingPriority: 'morePrecision',
});
export const compact = formatter({ notation: 'compact' });
export const percent = formatter({ style: 'percent', minimumFractionDigits: 1, maximumFractionDigits: 1 });
export const smallPercent = formatter({ style: 'percent', maximumSignificantDigits: 2 });

const significant = formatter({ maximumSignificantDigits: 3 });

/** Shortens the long fraction of an average; any other text is returned as it is. */
export function shorten(text: string): string {
  const parts = /^(-?\d+\.\d\d)(\d{4,})$/.exec(text);

  if (!parts?.[1] || !parts[2]) return text;
  if (/^0+$/.test(parts[2])) return parts[1];
  return Math.abs(Number(text)) < 1 ? significant(text) : hundredths(text).replaceAll(',', '');
}

export function jsonText(value: Json | undefined): string {
  if (value == null) return 'NULL';
  return typeof value === 'object' ? JSON.stringify(value) : String(value);
}

export function ratio(part: Figure, whole: Figure): number | null {
  return part == null || !Number(whole) ? null : Number(part) / Number(whole);
}

export function plural(value: Figure, noun: string): string {
  return `${count(value)} ${noun}${Number(value) === 1 ? '' : 's'}`;
}

export const capitalise = (text: string) => text.charAt(0).toUpperCase() + text.slice(1);

/** Returns the column of a part of an entity such as `lower("Email")`. */
export const partText = (part: string) =>
  part.replace(/^(?:upper|lower)\(+([^()]+)\)(?:::\w+\))?$/, '$1').replaceAll('"', '');

/** Returns `card_id 7` for `card_id=7`. */
export const entityText = (entity: string) =>
  entity.replace(/(^|, )([^=,]*)=/g, (_, comma: string, part: string) => `${comma}${partText(part)} `);

const dateFormat = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short', timeZone: 'UTC' });

/** Formats a time in the browser's zone, which it names.  What JavaScript cannot read, such as infinity, stays. */
export function timeText(time: string | number, seconds = false): string {
  const date = new Date(time);

  if (Number.isNaN(date.getTime())) return String(time);
  return date.toLocaleString('en-GB', {
    day: 'numeric',
    month: 'short',
    year: date.getFullYear() === new Date().getFullYear() ? undefined : 'numeric',
    hour: '2-digit',
    minute: '2-digit',
    second: seconds ? '2-digit' : undefined,
    timeZoneName: 'short',
  });
}

/** Formats an event time that is a date, which the database reports as midnight in UTC. */
export function dateText(time: string | number): string {
  const date = new Date(time);

  return Number.isNaN(date.getTime())
    ? String(time)
    : date.toLocaleDateString('en-GB', { dateStyle: 'medium', timeZone: 'UTC' });
}

/** Formats a value of unknown type.  A time without a zone is left as on the clock, unless it is known to be in UTC. */
export function valueText(value: Json | undefined, isUtc = false): string {
  const text = jsonText(value);
  const [, day, time, zone] = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d:\d\d)(?:\.\d+)?(Z|[-+][\d:]+)?)?$/.exec(text) ?? [];

  if (!day || !time) return day ? dateText(day) : shorten(text);
  return zone || isUtc
    ? timeText(`${day}T${time}${zone?.length === 3 ? `${zone}:00` : (zone ?? 'Z')}`, true)
    : `${dateText(day)}, ${time}`;
}

// Days are written as 2026-03-01, and mean the days of the database's time zone.

const DAY_MS = 86_400_000;

export const isDay = (text = '') => /^[12]\d{3}-\d\d-\d\d$/.test(text) && !Number.isNaN(Date.parse(text));
export const dayText = (day: string) => dateFormat.format(new Date(day));
export const addDays = (day: string, n: number) => new Date(Date.parse(day) + n * DAY_MS).toISOString().slice(0, 10);
export const daysBetween = (first: string, last: string) => (Date.parse(last) - Date.parse(first)) / DAY_MS + 1;

export function daysUntil(last: string, days: number): string[] {
  return Array.from({ length: days }, (_, index) => addDays(last, index + 1 - days));
}

/** Returns a length of time in its largest sensible unit. */
export function span(milliseconds: number): string {
  const seconds = Math.abs(milliseconds) / 1000;

  if (seconds < 60) return `${Math.round(seconds)} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 2 * 86_400) return `${Math.floor(seconds / 3600)} h`;
  return `${count(Math.floor(seconds / 86_400))} d`;
}

const UNITS = [
  ['year', 365 * 86_400],
  ['month', 30 * 86_400],
  ['day', 86_400],
  ['hour', 3600],
  ['minute', 60],
  ['second', 1],
] as const;

function intervalParts(interval: string) {
  const found = /^P(?:(.+?)Y)?(?:([^T]+?)M)?(?:(.+?)D)?(?:T(?:(.+?)H)?(?:(.+?)M)?(?:(.+?)S)?)?$/.exec(interval);

  return UNITS.map(([unit, seconds], index) => ({ unit, seconds, amount: Number(found?.[index + 1] ?? 0) }));
}

/** Spells out an ISO 8601 duration. */
export function intervalText(interval: string | null): string {
  if (interval === null) return NONE;
  return (
    intervalParts(interval)
      .filter(({ amount }) => amount !== 0)
      .map(({ amount, unit }) => `${amount} ${unit}${amount === 1 ? '' : 's'}`)
      .join(' ') || '0 seconds'
  );
}

/** Rounds an ISO 8601 duration to its largest unit. */
export function intervalSpan(interval: string | null): string {
  if (interval === null) return NONE;
  return span(1000 * intervalParts(interval).reduce((sum, { amount, seconds }) => sum + amount * seconds, 0));
}
