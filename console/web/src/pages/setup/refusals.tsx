// What the decision "deny" does in a stream, and which rules can reach it.

import { useRoute } from '../../api/queries';
import type { Rule, Stream } from '../../api/rows';
import { Link, url } from '../../lib/router';
import { Callout } from '../../ui/messages';

export function NoScreen({ stream }: { stream: Stream }) {
  return (
    !stream.screen && (
      <Callout tone="info">
        <strong>A “deny” stops nothing here.</strong> Without a{' '}
        <Link to={url('/rules', { stream: stream.stream, tab: 'settings' })}>screen</Link>, {stream.stream} stores every
        payment, and the rules raise their alerts afterwards.
      </Callout>
    )
  );
}

type Scored = Pick<Rule, 'rule' | 'points'> & Partial<Pick<Rule, 'decision' | 'wait'>>;

/** Returns the fewest rules, at least one of them new, whose points reach the threshold together. */
function findCombination(added: Scored[], others: Scored[], threshold: number): Scored[] {
  const byPoints = (a: Scored, b: Scored) => Number(b.points) - Number(a.points);
  const [first, ...rest] = added.toSorted(byPoints);
  const rules = first && Number(first.points) > 0 ? [first, ...[...rest, ...others].sort(byPoints)] : [];
  let sum = 0;

  return rules.slice(0, 1 + rules.findIndex(({ points }) => (sum += Number(points)) >= threshold));
}

/** Says how the rules that become active can stop a payment, alone or with those that are active already. */
export function RefusalWarning({ stream, added }: { stream: Stream; added: Scored[] }) {
  const saved = useRoute('rules', { stream: stream.stream }).data?.rows ?? [];

  // A score is at most 100, and a rule that waits fires after the payment was stored.
  const threshold = Number(stream.deny_at) > 100 ? Infinity : Number(stream.deny_at);
  const denies = (rule: Scored) => !rule.wait && (rule.decision === 'deny' || Number(rule.points) >= threshold);
  const adds = (rule: Scored) => !rule.wait && rule.decision !== 'approve' && !denies(rule);
  const others = saved.filter(({ rule, status }) => status === 'active' && !added.some((a) => a.rule === rule));
  const alone = added.filter(denies).map(({ rule }) => rule);
  const together = findCombination(added.filter(adds), others.filter(adds), threshold);
  const effect = stream.screen === 'refuses' ? 'refuse a payment' : 'mark a payment as denied';

  if (alone.length + together.length === 0) return null;
  if (!stream.screen) return <NoScreen stream={stream} />;
  return (
    <Callout tone="warning">
      {alone.length > 0 && (
        <p>
          <strong>{alone.join(', ')}</strong> can {alone.length > 1 && 'each '}
          {effect} alone.
        </p>
      )}
      {together.length > 0 && (
        <p>
          <strong>Together, rules can {effect}.</strong> Their points add up, and{' '}
          {together.map(({ rule, points }) => `${rule} (${points})`).join(' + ')} reach the {stream.deny_at} that it
          takes.
        </p>
      )}
    </Callout>
  );
}
