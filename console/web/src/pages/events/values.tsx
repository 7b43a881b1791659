// An event's values and its decision.

import type { FoundEvent } from '../../api/eventRows';
import type { Fate, PartyPayment } from '../../api/partyRows';
import type { Json, Stream } from '../../api/rows';
import { capitalise, jsonText, NONE, timeText, valueText } from '../../lib/format';
import { moneyText } from '../../lib/money';
import { entityUrl, Link, url } from '../../lib/router';
import { useRowAmount } from '../../ui/Money';
import { Badge, type Tone } from '../../ui/values';

export const eventUrl = (stream: string, event: { event_key: string | null; refused_id?: string | null }) =>
  url('/events/one', event.refused_id ? { stream, refused: event.refused_id } : { stream, key: event.event_key });

export const FATES: Record<Fate, [name: string, tone: Tone]> = {
  paid: ['Paid', 'good'],
  open: ['Not paid yet', 'plain'],
  draft: ['Draft', 'plain'],
  void: ['Void', 'plain'],
  waiting: ['Waiting', 'warn'],
  refused: ['Refused', 'bad'],
  denied: ['Denied by a person', 'bad'],
  expired: ['Denied at the deadline', 'bad'],
};

export function FateBadge({ of: { fate, is_fraud } }: { of: Pick<PartyPayment, 'fate' | 'is_fraud'> }) {
  return (
    <>
      {fate && <Badge tone={FATES[fate][1]}>{FATES[fate][0]}</Badge>} {is_fraud && <Badge tone="bad">Fraud</Badge>}
    </>
  );
}

/** The reasons of the rules that have fired, or else their names */
export const reasonsText = ({ rules, reasons }: Pick<FoundEvent, 'rules' | 'reasons'>) =>
  (rules ?? []).map((rule) => reasons?.find((reason) => reason.rule === rule)?.text ?? rule).join('; ');

/** Who has decided a payment that waited, and why */
export function Verdict({ of: { verdict } }: { of: Pick<PartyPayment, 'verdict'> }) {
  return (
    verdict && (
      <p className="muted" title={timeText(verdict.decided_at)}>
        {capitalise(verdict.state)} {verdict.decided_by ? `by ${verdict.decided_by}` : 'at the deadline'}
        {verdict.decided_by && verdict.note && `: “${verdict.note}”`}
      </p>
    )
  );
}

export function Decision({ of }: { of: Partial<FoundEvent> }) {
  if (of.source === 'refused') return <span className="muted">Not stored</span>;
  if (!of.decision) return <span className="muted">None visible</span>;
  return (
    <>
      <Badge tone={of.decision === 'deny' ? 'bad' : of.decision === 'approve' ? 'good' : 'warn'}>
        {capitalise(of.decision)}
      </Badge>
      {of.recorded_by === 'alert' && <small className="muted"> in its alert</small>}
    </>
  );
}

/** The value of a column in a table's cell */
export function Value({ stream, name, value }: { stream: Stream; name: string; value: Json | undefined }) {
  const text = jsonText(value);

  if (value == null) return NONE;
  return stream.entity_columns.includes(name) ? (
    <Link className="value" to={entityUrl(stream.stream, name, text)}>
      {text}
    </Link>
  ) : (
    <span className="value" title={text}>
      {text}
    </span>
  );
}

/** Names with their values.  Those that are entities of the `stream` are links. */
export function Values({ of, stream }: { of: Record<string, Json> | null; stream?: Stream }) {
  const money = useRowAmount(stream)(of);

  return (
    <dl className="values single">
      {Object.entries(of ?? {})
        .sort(([a], [b]) => a.localeCompare(b))
        .map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>
              {stream?.entity_columns.includes(name) ? (
                <Value {...{ stream, name, value }} />
              ) : money && name === stream?.amount ? (
                moneyText(...money)
              ) : (
                valueText(value, name === stream?.event_time)
              )}
            </dd>
          </div>
        ))}
    </dl>
  );
}
