// An event's values and its decision.

import type { FoundEvent } from '../../api/eventRows';
import type { Fate, PartyPayment } from '../../api/partyRows';
import type { Json, Stream } from '../../api/rows';
import { amountText, capitalise, jsonText, NONE, shorten } from '../../lib/format';
import { entityUrl, Link, url } from '../../lib/router';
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

export function Decision({ of }: { of: Partial<FoundEvent> }) {
  if (of.source === 'refused') return <Badge tone="bad">Refused</Badge>;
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
  if (name === stream.amount) return amountText(text);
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
              ) : (
                shorten(jsonText(value))
              )}
            </dd>
          </div>
        ))}
    </dl>
  );
}
