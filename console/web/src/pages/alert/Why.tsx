// Why an alert was raised: its points, and each condition part by part.

import { useRoute } from '../../api/queries';
import type { Alert, Json, Part } from '../../api/rows';
import { cannotRead, useStream } from '../../api/viewer';
import { count, jsonText, shorten, valueText } from '../../lib/format';
import { Link } from '../../lib/router';
import { Icon } from '../../ui/Icon';
import { Panel, Rows } from '../../ui/Panel';
import { Condition } from '../../ui/Sql';
import { Badge } from '../../ui/values';
import { useDescriptions } from '../rules/descriptions';
import { useCurrency } from '../../ui/Money';
import { useLimitFormat } from '../rules/Limits';
import { findsText } from '../sanctions/Checks';
import { tuneUrl } from './Actions';
import { hasRefusal, shownEvent } from './subjects';

function ScoreBar({ alert }: { alert: Alert }) {
  const limits = [
    ['review', alert.review_at],
    ['deny', alert.deny_at],
  ] as const;
  const score = Number(alert.score);
  const gains = (alert.reasons ?? []).filter((reason) => Number(reason.points) > 0);

  // Points beyond 100 are cut off, as they are in the score.
  const total = Math.min(
    100,
    gains.reduce((sum, reason) => sum + Number(reason.points), 0),
  );

  return (
    <div className="score" data-decision={alert.decision}>
      <p>
        <strong>{alert.score}</strong>
        <span>{alert.decision}</span>
      </p>
      <div className="track">
        <div className="points" style={{ width: `${score}%` }}>
          {gains.map(({ rule, points }) => (
            <i key={rule} title={`${rule}: ${points}`} style={{ width: `${(100 * Number(points)) / total}%` }} />
          ))}
        </div>
        {limits.map(
          ([name, at]) =>
            at !== null &&
            Number(at) <= 100 && (
              <span key={name} className={`limit ${name}`} style={{ left: `${Number(at)}%` }}>
                <span>
                  {name} {at}
                </span>
              </span>
            ),
        )}
      </div>
    </div>
  );
}

function Reading({ part }: { part: Part }) {
  // The value that is compared is shown in front, and is not repeated.
  const isCompared = (name: string, value: Json) =>
    jsonText(value) === part.actual && part.condition.replace(/^\(+/, '').startsWith(name);
  const values = Object.entries(part.values ?? {}).filter(([name, value]) => !isCompared(name, value));

  if (part.error) return <p className="late">{part.error}</p>;
  return (
    <>
      {part.actual !== null && (
        <p>
          <strong title={part.actual}>{valueText(part.actual)}</strong>
          {part.nearest !== null && (
            <span className="muted" title={part.nearest}>
              ; {!part.holds ? 'would hold at' : part.decides ? 'would have passed at' : 'would not hold at'}{' '}
              {part.nearest.split(' ').map(shorten).join(' ')}
            </span>
          )}
        </p>
      )}
      {values.length > 0 && (
        <p className="muted small">{values.map(([name, value]) => `${name} ${valueText(value)}`).join(' · ')}</p>
      )}
    </>
  );
}

/** Does the part only keep the rest from failing, or from applying to refunds and empty values? */
const isGuard = ({ holds, condition }: Part) =>
  holds === true && /^\(*[\w."]+ (IS NOT NULL|(>|<>) \(?0\)?(::[a-z ]+)?)\)*$/.test(condition);

/**
 * Returns a function that tells whether a rule is a limit, a block or trust.  The extension writes these rules, so pages
 * show their reasons and not their conditions.
 */
export function useIsBuiltIn(stream: string | undefined) {
  const rules = useRoute('rules', stream ? { stream } : null).data?.rows;

  return (name: string) =>
    ['blocked_party', 'trusted_party'].includes(name) ||
    (rules ?? []).some(({ rule, kind }) => kind === 'limit' && [rule, `${rule}:warning`].includes(name));
}

/** Returns a function that says in words what a rule checks, if the extension has written its condition. */
export function useGeneratedText(stream: string) {
  const checks = useRoute('sanctions_checks');
  const check = checks.data?.rows.find((row) => row.stream === stream);

  return (name: string, condition: string) => {
    const rule = check?.rules.find((other) => other.rule === name);

    if (condition.startsWith('risk_alert.over_limit(')) return 'The payment would exceed the maximum of this limit.';
    if (condition.startsWith('risk_alert.near_limit(')) return 'The payment comes near the maximum of the limit.';
    if (name === 'blocked_party') return 'A party of the payment is blocked.';
    if (name === 'trusted_party') return 'A party of the payment is trusted.';
    return check && rule && findsText(check, rule);
  };
}

/** Shows the parts of one rule's condition.  A condition without AND or OR is its own only part. */
export function Parts({ stream, eventKey, parts }: { stream: string; eventKey?: string | null; parts: Part[] }) {
  const generatedText = useGeneratedText(stream);
  const format = useLimitFormat(stream, parts[0]?.rule ?? '');
  const all = parts.filter(
    ({ part }) => parts.length === 1 || (part !== '' && !parts.some((other) => other.part?.startsWith(`${part}.`))),
  );
  const leaves = all.every(isGuard) ? all : all.filter((part) => !isGuard(part));
  const whole = parts.find((part) => part.part === '');

  // The list reads as "all of these", so any other structure is shown too.
  const isNested = parts.length > 1 && /\b(OR|NOT)\b/.test(whole?.condition.replaceAll('IS NOT NULL', '') ?? '');
  const words = whole && generatedText(whole.rule, whole.condition);
  const currency = useCurrency({ stream, event_key: eventKey, amount: words ? whole.actual : null });

  if (words) {
    return (
      <>
        <p className="muted">
          {whole.actual !== null && whole.threshold !== null
            ? `Used with this payment: ${format(whole.actual, currency)}. Usual maximum: ${format(whole.threshold, currency)}.`
            : whole.holds === false
              ? 'It does not apply.'
              : words}
        </p>
        {whole.error && <p className="late">{whole.error}</p>}
      </>
    );
  }
  return (
    <>
      {isNested && whole && (
        <p className="whole">
          <Condition stream={stream} text={whole.condition} />
        </p>
      )}
      {whole?.error && !leaves.some((part) => part.error === whole.error) && <p className="late">{whole.error}</p>}
      <ul className="parts">
        {leaves.map((part) => (
          <li key={part.part}>
            <span
              className={part.holds ? 'mark holds' : 'mark'}
              role="img"
              aria-label={part.holds ? 'holds' : part.holds === null ? 'unknown' : 'does not hold'}
            >
              <Icon name={part.holds ? 'check' : part.holds === null ? 'help' : 'close'} />
            </span>
            <div>
              <Condition stream={stream} text={part.condition} />
              <Reading part={part} />
            </div>
          </li>
        ))}
      </ul>
    </>
  );
}

/** With `isOther`, the alert's event and reasons are those of a waiting payment, not of its highest score. */
export function Why({ alert, isOther }: { alert: Alert; isOther?: boolean }) {
  const stream = useStream(alert.stream);
  const describe = useDescriptions();
  const explanation = useRoute(
    isOther ? 'explain_stored' : 'explain_alert',
    !alert.event_key || !stream || hasRefusal(alert) || (isOther && !stream.readable)
      ? null
      : { ...shownEvent(alert), ...(isOther && { stream: alert.stream, event_key: alert.event_key }) },
  );
  const parts = explanation.data?.rows ?? [];
  const reasons = alert.reasons ?? [];
  const partsOf = (rule: string) => parts.filter((part) => part.rule === rule);
  const others = [...new Set(parts.map((part) => part.rule))].filter((rule) => !reasons.some((r) => r.rule === rule));
  const isBuiltIn = useIsBuiltIn(stream?.stream);
  const isOwn = (rule: string) => partsOf(rule).length > 0 && !isBuiltIn(rule);
  const tunable = (rule: string) => !cannotRead(stream) && isOwn(rule);
  const rules = useRoute('rules', stream ? { stream: stream.stream } : null);
  const descriptionOf = (name: string) => describe(rules.data?.rows.find(({ rule }) => rule === name));
  const decides = (name: string) =>
    name === 'blocked_party' || rules.data?.rows.some(({ rule, decision }) => rule === name && decision);
  const isByPoints = !rules.isLoading && alert.event_key !== null && !reasons.some(({ rule }) => decides(rule));

  return (
    <Panel
      title="Why it was raised"
      sql={[explanation]}
      note={alert.rule_set_version && `rules of version ${alert.rule_set_version}`}
    >
      {isByPoints && <ScoreBar alert={alert} />}
      {Number(alert.events) > 1 && !isOther && parts.length > 0 && (
        <p className="muted small inset">
          Of its {count(alert.events)} events, this is the one with the highest score.
        </p>
      )}
      {reasons.map(({ rule, points, text, rollout }, index) => (
        <div key={`${rule} ${index}`} className="fired">
          <h3>
            {tunable(rule) ? (
              <Link to={tuneUrl(alert, rule)} title="Tune this rule">
                {rule}
              </Link>
            ) : (
              rule
            )}
            {rollout && <Badge>{rollout}% rollout</Badge>}
            {isByPoints && points && (
              <span className="end">
                {Number(points) > 0 && '+'}
                {points}
              </span>
            )}
          </h3>
          {text !== rule && <p>{text}</p>}
          {descriptionOf(rule) ? (
            <details className="conditions">
              <summary>{descriptionOf(rule)}</summary>
              <Parts stream={alert.stream} eventKey={alert.event_key} parts={partsOf(rule)} />
            </details>
          ) : (
            <Parts stream={alert.stream} eventKey={alert.event_key} parts={partsOf(rule)} />
          )}
        </div>
      ))}
      {explanation.isEnabled && (
        <Rows of={explanation}>
          {() =>
            others.some(isOwn) && (
              <details>
                <summary>Other rules ({others.filter(isOwn).length})</summary>
                {others.filter(isOwn).map((rule) => (
                  <div key={rule} className="fired">
                    <h3>
                      {tunable(rule) ? (
                        <Link to={tuneUrl(alert, rule)} title="Tune this rule">
                          {rule}
                        </Link>
                      ) : (
                        rule
                      )}
                    </h3>
                    <Parts stream={alert.stream} eventKey={alert.event_key} parts={partsOf(rule)} />
                  </div>
                ))}
              </details>
            )
          }
        </Rows>
      )}
    </Panel>
  );
}
