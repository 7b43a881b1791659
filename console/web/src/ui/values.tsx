// Small pieces that look the same on every page.

import type { ReactNode } from 'react';
import type { OutcomeNames } from '../api/outcomes';
import type { AlertSummary, Outcome, Stream } from '../api/rows';
import { capitalise, dateText, NONE, OUTCOMES, span, timeText } from '../lib/format';
import { useNow } from '../lib/hooks';

export type Tone = 'bad' | 'warn' | 'good' | 'accent' | 'plain';

const TONES = new Map<string, Tone>([
  ...['error', 'failing', 'failed', 'deny', 'rejected', 'suspended', 'down'].map((word) => [word, 'bad'] as const),
  ['stream is off', 'bad'],
  ...['warning', 'disabled', 'tripped', 'rebuilding', 'pending'].map((word) => [word, 'warn'] as const),
  ...['ok', 'active', 'approved', 'running', 'live', 'added'].map((word) => [word, 'good'] as const),
  ...['open', 'shadow', 'info'].map((word) => [word, 'accent'] as const),
]);

export function Badge({ tone = 'plain', children }: { tone?: Tone; children: ReactNode }) {
  return <span className={`badge ${tone}`}>{children}</span>;
}

export function Status({ is }: { is: string }) {
  return <Badge tone={TONES.get(is)}>{is === 'ok' ? 'OK' : capitalise(is)}</Badge>;
}

export function Severity({ is }: { is: string }) {
  return (
    <span className="severity" data-severity={is}>
      <i />
      {capitalise(is)}
    </span>
  );
}

export function OutcomeBadge({ is, names = OUTCOMES }: { is: Outcome; names?: OutcomeNames }) {
  return <Badge tone={is === 'true_positive' ? 'bad' : is === 'false_positive' ? 'good' : 'plain'}>{names[is]}</Badge>;
}

export function AlertState({ alert, names }: { alert: Pick<AlertSummary, 'outcome' | 'status'>; names: OutcomeNames }) {
  return alert.outcome ? <OutcomeBadge is={alert.outcome} names={names} /> : <Status is={alert.status} />;
}

export function Time({ at, seconds }: { at: string | null; seconds?: boolean }) {
  return at === null ? (
    NONE
  ) : (
    <time dateTime={at} title={at}>
      {timeText(at, seconds)}
    </time>
  );
}

export function EventTime({ at, stream }: { at: string | null; stream: Stream | undefined }) {
  return at !== null && stream?.dated ? (
    <time dateTime={(new Date(at).toJSON() || at).split('T')[0]}>{dateText(at)}</time>
  ) : (
    <Time at={at} seconds />
  );
}

export function Ago({ at }: { at: string | null }) {
  const age = useNow() - Date.parse(at ?? '');

  if (at === null) return NONE;
  return (
    <time dateTime={at} title={timeText(at)}>
      {age < 60_000 ? 'just now' : `${span(age)} ago`}
    </time>
  );
}

export function Due({ at }: { at: string }) {
  const left = Date.parse(at) - useNow();

  return (
    <time dateTime={at} title={`Due ${timeText(at)}`} className={left < 0 ? 'late' : undefined}>
      {span(left)} {left < 0 ? 'overdue' : 'left'}
    </time>
  );
}

interface DeltaProps {
  from: string | number | null | undefined;
  to: string | number | null | undefined;
  format: (difference: number) => string;
  /** Which direction is an improvement, if either is */
  better?: 'more' | 'less';
}

export function Delta({ from, to, format, better }: DeltaProps) {
  if (from == null || to == null) return <span className="muted">{NONE}</span>;

  const difference = Number(to) - Number(from);
  const text = format(Math.abs(difference));

  if (!/[1-9]/.test(text)) return <span className="muted">no change</span>;
  return (
    <span className={!better ? 'delta' : difference > 0 === (better === 'more') ? 'delta better' : 'delta worse'}>
      {difference > 0 ? '+' : '−'}
      {text}
    </span>
  );
}
