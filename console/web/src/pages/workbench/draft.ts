// A rule while it is being edited.

import { useEffect, useMemo, useState } from 'react';
import { useRoute } from '../../api/queries';
import type { Word } from '../../api/rows';
import { intervalText } from '../../lib/format';
import { useSettled } from '../../lib/hooks';
import { setParams, useParams } from '../../lib/router';

const FIELDS = [
  'name',
  'condition',
  'points',
  'severity',
  'reason',
  'status',
  'rollout',
  'decision',
  'alert_on_refusal',
] as const;

export type Draft = Record<(typeof FIELDS)[number], string>;

export const NEW_RULE: Draft = {
  name: '',
  condition: '',
  points: '50',
  severity: 'medium',
  reason: '',
  status: 'active',
  rollout: '100',
  decision: '',
  alert_on_refusal: 'true',
};

/** Longer texts are not put into the URL, since servers limit its length. */
const MAX_IN_URL = 1_500;

/** Returns the fields in which a draft differs from the saved rule. */
export function changesOf(draft: Draft, saved: Draft): Partial<Draft> {
  return Object.fromEntries(
    FIELDS.filter((field) => draft[field].trim() !== saved[field].trim()).map((field) => [field, draft[field]]),
  );
}

/**
 * Keeps a draft, and mirrors it in the URL after each pause in typing.  `version` is that of the saved rule, and the
 * draft's `base` is the version on which the editing began.
 */
export function useDraft(saved: Draft, version?: string) {
  const params = useParams();
  const [edits, setEdits] = useState<Partial<Draft>>(() =>
    Object.fromEntries(FIELDS.flatMap((field) => (params[field] ? [[field, params[field]]] : []))),
  );
  const [base, setBase] = useState(Object.keys(edits).length > 0 ? (params.base ?? version) : undefined);
  const settledEdits = useSettled(edits, 350);
  const draft = useMemo(() => ({ ...saved, ...edits }), [saved, edits]);
  const settled = useMemo(() => ({ ...saved, ...settledEdits }), [saved, settledEdits]);

  useEffect(() => {
    const changes = changesOf(settled, saved);
    const short = (text = '') => (encodeURIComponent(text).length <= MAX_IN_URL ? text : null);
    const fields = Object.fromEntries(FIELDS.map((field) => [field, short(changes[field])]));

    setParams({ ...fields, base: Object.values(fields).some(Boolean) ? base : null }, true);
  }, [settled, saved, base]);

  return {
    draft,
    settled,
    base: base ?? version,
    set: (field: keyof Draft, value: string) => {
      setBase((old) => old ?? version);
      setEdits((old) => (old[field] === value ? old : { ...old, [field]: value }));
    },
    rebase: () => setBase(version),
    reset: () => {
      setBase(undefined);
      setEdits({});
    },
  };
}

/** Returns what is wrong with the fields other than the condition. */
export function problemOf({ points, rollout }: Draft): string | undefined {
  if (!/^-?\d+$/.test(points)) return 'Enter the points as a whole number.';
  return /^\d+$/.test(rollout) && Number(rollout) <= 100 ? undefined : 'Enter a rollout from 0 to 100.';
}

/** Has the database check a condition.  `good` is the latest one that passed. */
export function useCheck(stream: string, condition: string) {
  const check = useRoute('check_condition', condition.trim() ? { stream, condition } : null);
  const [good, setGood] = useState('');

  if (check.isSuccess && good !== condition) setGood(condition);
  return { check, good };
}

/** Describes a name that a condition can use. */
export function meaningOf({ kind, type, about, within }: Word): string {
  if (kind === 'list') return 'for in_list()';
  return (about ?? type) + (within ? `, within ${intervalText(within)}` : '');
}
