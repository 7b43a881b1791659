// Puts a condition together from comparisons, for those who do not write SQL.

import { useEffect, useState } from 'react';
import type { Word } from '../../api/rows';
import { tokenize } from '../../lib/condition';
import { Button, Field, Select } from '../../ui/controls';
import { meaningOf } from './draft';

const COMPARISONS = [
  ['>', 'is more than'],
  ['>=', 'is at least'],
  ['<', 'is less than'],
  ['<=', 'is at most'],
  ['=', 'is'],
  ['<>', 'is not'],
] as const;

/** Joins with AND, also if the condition has an OR or ends in a comment. */
function conjoin(condition: string, part: string): string {
  const tokens = tokenize(condition.trim());
  const left = condition.trim() + (tokens.at(-1)?.text.startsWith('--') ? '\n' : '');

  if (tokens.every(({ kind }) => kind === 'space')) return left + part;
  return `${tokens.some(({ text }) => text.toLowerCase() === 'or') ? `(${left})` : left} AND ${part}`;
}

interface Props {
  words: Word[];
  condition: string;
  onChange: (condition: string) => void;
  /** Is told the feature of a comparison that is not added yet.  The rule must not be saved without it. */
  onUnadded: (name: string) => void;
}

export function Builder({ words, condition, onChange, onUnadded }: Props) {
  const [name, setName] = useState('');
  const [comparison, setComparison] = useState('>');
  const [number, setNumber] = useState('');
  const numbers = words.filter(({ type }) => /^(smallint|integer|bigint|numeric|real|double precision)$/.test(type));
  const chosen = numbers.find((word) => word.name === name);
  const denied = !chosen
    ? 'Choose a feature or column first.'
    : /^-?\d+(\.\d+)?$/.test(number.trim())
      ? undefined
      : 'Enter a number, such as 1500 or 0.5.';

  useEffect(() => {
    onUnadded(number.trim() && name);
    return () => onUnadded('');
  }, [onUnadded, name, number]);

  function add() {
    onChange(conjoin(condition, `${name} ${comparison} ${number.trim()}`));
    setName('');
    setNumber('');
  }

  return (
    <form className="field" onSubmit={(event) => event.preventDefault()}>
      <div className="row wrap inline-form builder">
        <Field label={condition.trim() ? 'And if' : 'Fires if'}>
          <Select
            value={name}
            options={[['', 'Feature or column…'], ...new Set(numbers.map((word) => word.name))]}
            onChange={setName}
          />
        </Field>
        <Select aria-label="Comparison" value={comparison} options={COMPARISONS} onChange={setComparison} />
        <input
          aria-label="Number"
          placeholder="Number"
          size={8}
          value={number}
          onChange={(event) => setNumber(event.target.value)}
        />
        <Button type="submit" denied={denied} onPress={add}>
          Add
        </Button>
      </div>
      {chosen?.about && <small>{meaningOf(chosen)}</small>}
    </form>
  );
}
