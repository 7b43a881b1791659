// Asks which values of a column mean paid, void and draft, and writes the conditions of the life cycle from that.

import { useState } from 'react';
import { useRoute } from '../../api/queries';
import type { Options } from '../../api/setupRows';
import { Field, Select } from '../../ui/controls';
import { Failure } from '../../ui/messages';

const CONDITIONS = ['paid', 'void', 'draft'];
const MEANINGS = [
  ['', 'Open: not paid yet'],
  ['paid', 'Paid: the money leaves'],
  ['void', 'Void: it never will'],
  ['draft', 'Draft: nothing is promised'],
] as const;

const literal = (value: string) => `'${value.replaceAll("'", "''")}'`;

/** Returns the condition for each meaning; it is empty if no value has that meaning. */
function toConditions(column: string, meanings: Map<string, string>): Options {
  return Object.fromEntries(
    CONDITIONS.map((key) => {
      const values = [...meanings].flatMap(([value, meaning]) => (meaning === key ? literal(value) : []));

      return [key, values.length > 0 ? `${column} IN (${values.join(', ')})` : ''];
    }),
  );
}

export function States({ table, onChange }: { table: string; onChange: (conditions: Options) => void }) {
  const [column, setColumn] = useState('');
  const [meanings, setMeanings] = useState(new Map<string, string>());
  const columns = useRoute('table_columns', { table_name: table }).data?.rows ?? [];
  const values = useRoute('column_values', column ? { table_name: table, column_name: column } : null);

  function choose(value: string, meaning: string) {
    const chosen = new Map(meanings).set(value, meaning);

    setMeanings(chosen);
    onChange(toConditions(column, chosen));
  }

  return (
    <>
      <Field label="Status column" hint="Say what its values mean, or write the conditions below yourself">
        <Select
          value={column}
          options={[
            ['', 'Choose…'],
            ...columns.flatMap(({ name, category }) => ('SEBN'.includes(category) ? name : [])),
          ]}
          onChange={(name) => {
            setColumn(name);
            setMeanings(new Map());
          }}
        />
      </Field>
      {values.error && <Failure error={values.error} />}
      {column && (
        <div className="fields options">
          {values.data?.rows.map(({ value }) => (
            <Field key={value} label={`“${value}” means`}>
              <Select
                value={meanings.get(value) ?? ''}
                options={MEANINGS}
                onChange={(meaning) => choose(value, meaning)}
              />
            </Field>
          ))}
        </div>
      )}
    </>
  );
}
