// Puts a condition together from comparisons, for those who do not write SQL.

import { useEffect, useState } from 'react';
import type { Stream, Word } from '../../api/rows';
import { tokenize } from '../../lib/condition';
import { readNumber } from '../../lib/money';
import { Button, Field, Select } from '../../ui/controls';
import { unquoted } from '../setup/document';
import { meaningOf } from './draft';

type Kind = 'number' | 'text' | 'boolean' | 'other';

interface Comparison {
  label: string;
  kinds: Kind[];
  /** What it takes, if that is not one value */
  takes?: 'values' | 'list' | 'nothing';
  /** `value` is quoted already */
  sql: (name: string, value: string) => string;
}

const VALUES: Kind[] = ['number', 'text', 'other'];
const infix = (operator: string) => (name: string, value: string) => `${name} ${operator} ${value}`;

const COMPARISONS: Comparison[] = [
  { label: 'is more than', kinds: ['number'], sql: infix('>') },
  { label: 'is at least', kinds: ['number'], sql: infix('>=') },
  { label: 'is less than', kinds: ['number'], sql: infix('<') },
  { label: 'is at most', kinds: ['number'], sql: infix('<=') },
  { label: 'is', kinds: VALUES, sql: infix('=') },
  { label: 'is not', kinds: VALUES, sql: infix('<>') },
  { label: 'is one of', kinds: VALUES, takes: 'values', sql: (name, values) => `${name} IN (${values})` },
  { label: 'is none of', kinds: VALUES, takes: 'values', sql: (name, values) => `${name} NOT IN (${values})` },
  { label: 'contains', kinds: ['text'], sql: (name, text) => `strpos(lower(${name}), lower(${text})) > 0` },
  { label: 'begins with', kinds: ['text'], sql: (name, text) => `starts_with(lower(${name}), lower(${text}))` },
  { label: 'is on the list', kinds: VALUES, takes: 'list', sql: (name, list) => `in_list(${list}, ${name})` },
  { label: 'is not on the list', kinds: VALUES, takes: 'list', sql: (name, list) => `NOT in_list(${list}, ${name})` },
  { label: 'is true', kinds: ['boolean'], takes: 'nothing', sql: (name) => name },
  { label: 'is false', kinds: ['boolean'], takes: 'nothing', sql: (name) => `NOT ${name}` },
];

function kindOf({ type }: Word): Kind | undefined {
  if (/^(smallint|integer|bigint|numeric|real|double precision)$/.test(type)) return 'number';
  if (/^(text|character|character varying|citext)$/.test(type)) return 'text';
  if (type === 'boolean') return type;
  return /^(list|time.*|date|interval|jsonb?|bytea|.*\[\])$/.test(type) ? undefined : 'other';
}

const quote = (text: string) => `'${text.replaceAll("'", "''")}'`;

/** Joins with AND, also if the condition has an OR or ends in a comment. */
function conjoin(condition: string, part: string): string {
  const tokens = tokenize(condition.trim());
  const left = condition.trim() + (tokens.at(-1)?.text.startsWith('--') ? '\n' : '');

  if (tokens.every(({ kind }) => kind === 'space')) return left + part;
  return `${tokens.some(({ text }) => text.toLowerCase() === 'or') ? `(${left})` : left} AND ${part}`;
}

interface Props {
  stream: Stream;
  words: Word[];
  condition: string;
  onChange: (condition: string) => void;
  /** Is told the feature of a comparison that is not added yet.  The rule must not be saved without it. */
  onUnadded: (name: string) => void;
}

export function Builder({ stream, words, condition, onChange, onUnadded }: Props) {
  const [name, setName] = useState('');
  const [label, setLabel] = useState('');
  const [typed, setTyped] = useState('');
  const comparable = words.filter(kindOf);
  const chosen = comparable.find((word) => word.name === name);
  const kind = (chosen && kindOf(chosen)) ?? 'number';
  const offered = COMPARISONS.filter(({ kinds }) => kinds.includes(kind));
  const comparison = offered.find((other) => other.label === label) ?? offered[0]!;
  const { takes } = comparison;
  const lists = words.filter((word) => word.kind === 'list').map((word) => word.name);
  const values = takes === 'nothing' ? [] : (takes === 'values' ? typed.split(',') : [typed]).map((v) => v.trim());
  const isNumeric = kind === 'number' && takes !== 'list';
  const isAmount = isNumeric && unquoted(name) === stream.amount;
  const numbers = values.map((value) => readNumber(value, isAmount ? stream.currency_code : null));
  const field = (isNumeric ? 'Number' : 'Text') + (takes === 'values' ? 's, with commas' : '');

  function findProblem(): string | undefined {
    if (!chosen) return 'Choose a feature or column first.';
    if (takes === 'list') return lists.includes(typed) ? undefined : 'Choose a list. New ones are made under Lists.';
    if (isNumeric) return numbers.find(({ problem }) => problem)?.problem;
    return values.includes('') ? 'Enter a text.' : undefined;
  }

  const isBegun = takes === 'nothing' || typed.trim() !== '';

  useEffect(() => {
    onUnadded(isBegun ? name : '');
    return () => onUnadded('');
  }, [onUnadded, name, isBegun]);

  function add() {
    const operand =
      takes === 'list' ? quote(typed) : (isNumeric ? numbers.map(({ value }) => value) : values.map(quote)).join(', ');

    onChange(conjoin(condition, comparison.sql((isAmount && stream.amount_sql) || name, operand)));
    setName('');
    setLabel('');
    setTyped('');
  }

  return (
    <form className="field" onSubmit={(event) => event.preventDefault()}>
      <div className="row wrap inline-form builder">
        <Field label={condition.trim() ? 'And if' : 'Fires if'}>
          <Select
            value={name}
            options={[['', 'Feature or column…'], ...new Set(comparable.map((word) => word.name))]}
            onChange={setName}
          />
        </Field>
        <Select
          aria-label="Comparison"
          value={comparison.label}
          options={offered.map((other) => other.label)}
          onChange={setLabel}
        />
        {takes === 'list' && (
          <Select aria-label="List" value={typed} options={[['', 'List…'], ...lists]} onChange={setTyped} />
        )}
        {takes !== 'list' && takes !== 'nothing' && (
          <input
            aria-label={field}
            placeholder={field}
            size={field === 'Number' ? 8 : 18}
            value={typed}
            onChange={(event) => setTyped(event.target.value)}
          />
        )}
        <Button type="submit" denied={findProblem()} onPress={add}>
          Add
        </Button>
      </div>
      {isAmount && (
        <small>
          Give the amount in whole units, such as 19.99.
          {stream.has_currencies && ' To mean one currency, add a comparison of that too.'}
        </small>
      )}
      {chosen?.about && <small>{meaningOf(chosen)}</small>}
    </form>
  );
}
