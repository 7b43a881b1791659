// What the rules of packs are for, in words.

import { useRoute } from '../../api/queries';
import type { Rule } from '../../api/rows';
import { tokenize } from '../../lib/condition';

const numbersIn = (condition: string) =>
  tokenize(condition).flatMap(({ kind, text }) => (kind === 'number' ? Number(text) : []));

/** Returns a function that gives a rule's description.  That names its thresholds, so a tuned rule has none. */
export function useDescriptions(): (rule: Rule | undefined) => string | undefined {
  const described = useRoute('pack_rules').data?.rows;

  return (rule) =>
    described?.find(
      (other) =>
        other.rule === rule?.rule &&
        numbersIn(other.condition).every((number) => numbersIn(rule.condition).includes(number)),
    )?.description ?? undefined;
}
