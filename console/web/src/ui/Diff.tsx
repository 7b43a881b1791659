// The differences between two rule sets.

import { diffArrays } from 'diff';
import type { Difference } from '../api/rows';
import { tokenize } from '../lib/condition';
import { Code, useReadable } from './Sql';
import { Badge } from './values';

const EXPRESSIONS = [
  'condition',
  'former_condition',
  'filter',
  'label',
  'match',
  'maximum',
  'amount',
  'draft',
  'paid',
  'void',
  'forced',
];

/** Versions from before 0.7 list the rules and references that were generated for limits and sanctions checks. */
const GENERATED = /\b(name_grade|over_limit)\(/;

function Changed({ before, after }: { before: string | null; after: string | null }) {
  const words = (text: string | null) => tokenize(text ?? '').map((token) => token.text);
  const pieces = diffArrays(words(before), words(after));
  const line = (side: 'added' | 'removed', Mark: 'ins' | 'del') =>
    pieces.map((piece, index) => {
      const text = piece.value.join('');

      if (piece[side]) return <Mark key={index}>{text}</Mark>;
      return piece.added || piece.removed ? null : text;
    });

  return (
    <>
      {before !== null && (
        <code className="before">
          <span className="unseen">Before: </span>
          {line('removed', 'del')}
        </code>
      )}
      {after !== null && (
        <code className="after">
          <span className="unseen">After: </span>
          {line('added', 'ins')}
        </code>
      )}
    </>
  );
}

export function Diff({ stream, rows }: { stream: string; rows: Difference[] }) {
  const readable = useReadable(stream);
  const objects = new Map<string, Difference[]>();

  for (const row of rows) {
    const key = JSON.stringify([row.kind, row.name]);

    objects.set(key, [...(objects.get(key) ?? []), row]);
  }

  return [...objects].map(([key, changes]) => (
    <div key={key} className="diff">
      <h3>
        <Badge>{changes[0]?.kind}</Badge> <Code text={changes[0]?.name ?? ''} />
      </h3>
      <dl>
        {changes.map((change) => {
          const show = (text: string | null) =>
            text && EXPRESSIONS.includes(change.kind === 'setting' ? change.name : change.attribute)
              ? readable(text)
              : text;

          // If only casts differ, the stored forms show it.
          const same = show(change.old) === show(change.new);
          const changed = (
            <Changed before={same ? change.old : show(change.old)} after={same ? change.new : show(change.new)} />
          );

          return (
            <div key={change.attribute}>
              <dt>{change.attribute.replaceAll('_', ' ')}</dt>
              <dd>
                {/^(trigger|altered_)/.test(change.attribute) || GENERATED.test(`${change.old} ${change.new}`) ? (
                  <details className="folded">
                    <summary>Details in SQL</summary>
                    {changed}
                  </details>
                ) : (
                  changed
                )}
              </dd>
            </div>
          );
        })}
      </dl>
    </div>
  ));
}
