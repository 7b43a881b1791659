// Asks which values of a column mean paid, void and draft, and writes the conditions of the life cycle from that.

import { useState } from 'react';
import { useRoute } from '../../api/queries';
import type { Options } from '../../api/setupRows';
import { Field, Select } from '../../ui/controls';
import { Failure } from '../../ui/messages';

/** A forced value is also paid, so that condition is read last. */
const CONDITIONS = ['paid', 'void', 'draft', 'forced'];
const MEANINGS = [
  ['', 'Open: not paid yet'],
  ['paid', 'Paid: the money leaves'],
  ['forced', 'Paid already: never refuse it'],
  ['void', 'Void: it never will'],
  ['draft', 'Draft: nothing is promised'],
] as const;

/** What a status seems to mean.  The first that matches decides. */
const WORDS = [
  [
    'void',
    /fail|declin|cancel|void|reject|error|expired|denied|abort|abandon|revers|refused|returned|unsuccess|^false$/i,
  ],
  ['', /^(un|not|incomplete)|require|pending|await|capturable/i],
  [
    'paid',
    /(?<![a-z])(paid|succe|settle|capture|complete|sent|sending|transit|posted|done|charge|refund|disput|executed|processed|booked|cleared|true$)/i,
  ],
] as const;

export const proposeMeanings = (values: string[]) =>
  new Map(
    values.map((value) => [
      value,
      WORDS.find(([, words]) => words.test(value.replace(/([a-z])([A-Z])/g, '$1 $2')))?.[0] ?? '',
    ]),
  );

const literal = (value: string) => `'${value.replaceAll("'", "''")}'`;

/** Returns the condition for each meaning; it is empty if no value has that meaning. */
export function toConditions(column: string, meanings: Map<string, string>): Options {
  return Object.fromEntries(
    CONDITIONS.map((key) => {
      const values = [...meanings].flatMap(([value, meaning]) =>
        meaning === key || (meaning === 'forced' && key === 'paid') ? literal(value) : [],
      );

      return [key, values.length > 0 ? `${column} IN (${values.join(', ')})` : ''];
    }),
  );
}

/** Takes apart a condition that only lists the values of a column. */
export function listedValues(condition = ''): { column: string; values: string[] } | undefined {
  const [, column, list = ''] = /^("[^"]+"|\w+) (?:IN \(|= )((?:'(?:[^']|'')*'(?:, ?)?)+)\)?$/.exec(condition) ?? [];
  const values = [...list.matchAll(/'((?:[^']|'')*)'/g)].map(([, value = '']) => value.replaceAll("''", "'"));

  return column ? { column, values } : undefined;
}

interface Props {
  table: string;
  conditions: Options;
  onChange: (conditions: Options) => void;
}

export function States({ table, conditions, onChange }: Props) {
  const [column, setColumn] = useState(listedValues(conditions.paid)?.column ?? '');
  const profile = useRoute('table_profile', { table_name: table });
  const columns = profile.data?.rows.filter(({ category }) => 'SEBN'.includes(category)) ?? [];
  const meanings = new Map(
    CONDITIONS.flatMap((key) => listedValues(conditions[key])?.values.map((value) => [value, key] as const) ?? []),
  );
  const values = new Set([...(columns.find(({ name }) => name === column)?.values ?? []), ...meanings.keys()]);

  return (
    <>
      <Field
        label="Status column"
        hint="The last state before your application calls its provider is “Paid”, and the provider’s answer “Paid already”. Without a column, every row is paid"
      >
        <Select
          value={column}
          options={[['', 'None'], ...columns.map(({ name }) => name)]}
          onChange={(name) => {
            setColumn(name);
            onChange(toConditions(name, proposeMeanings(columns.find((c) => c.name === name)?.values ?? [])));
          }}
        />
      </Field>
      {profile.error && <Failure error={profile.error} />}
      {column && (
        <div className="fields options">
          {[...values].map((value) => (
            <Field key={value} label={`“${value}” means`}>
              <Select
                value={meanings.get(value) ?? ''}
                options={MEANINGS}
                onChange={(meaning) => onChange(toConditions(column, new Map(meanings).set(value, meaning)))}
              />
            </Field>
          ))}
        </div>
      )}
    </>
  );
}
