// The names of outcomes, for alerts whose rows do not say whether they have hits.

import { HIT_OUTCOMES, OUTCOMES } from '../lib/format';
import { useRoute } from './queries';
import type { Num } from './rows';

export type OutcomeNames = typeof OUTCOMES;

const MIXED = { ...OUTCOMES, true_positive: 'Fraud or true hit', false_positive: 'Genuine or not a hit' };

export const resolvedIds = (rows: { alert_id: Num | null; outcome: string | null }[]) =>
  rows.flatMap(({ alert_id, outcome }) => (alert_id && outcome ? alert_id : []));

/** Looks up these alerts, and returns a function that gives the names for one or several of them. */
export function useOutcomeNames(ids: Num[]): (...of: (Num | null)[]) => OutcomeNames {
  const query = useRoute('alerts_with_hits', ids.length > 0 ? { alert_ids: [...new Set(ids)] } : null, { keep: true });
  const withHits = new Set<Num | null>(query.data?.rows.map((row) => row.alert_id));

  return (...of) =>
    !of.some((id) => withHits.has(id)) ? OUTCOMES : of.every((id) => withHits.has(id)) ? HIT_OUTCOMES : MIXED;
}
