// Draws the fields that options.ts describes.

import { useId, useState } from 'react';
import { useRoute } from '../../api/queries';
import type { Options } from '../../api/setupRows';
import { useViewer } from '../../api/viewer';
import { Field, Select } from '../../ui/controls';
import { Failure } from '../../ui/messages';
import { isInterval, type Known, type OptionField } from './options';

interface InputProps {
  field: OptionField;
  known: Known;
  value?: string;
  onChange: (value: string) => void;
}

function Input({ field, known, value = '', onChange }: InputProps) {
  const list = useId();
  const { choices, among, suggest, type, required } = field;
  const text = {
    value,
    required,
    spellCheck: false,
    onChange: (event: { target: { value: string } }) => onChange(event.target.value),
  };

  if (choices) return <Select value={value || choices[0]?.[0]} options={choices} onChange={onChange} />;
  if (among) {
    // The saved value is shown even if it would not be offered.
    const options = new Set([...among(known), value].filter(Boolean));

    return (
      <Select
        value={value}
        required={required}
        options={[['', required ? 'Choose…' : 'None'], ...options]}
        onChange={onChange}
      />
    );
  }
  if (type === 'sql') return <textarea className="mono" {...text} />;
  return (
    <>
      <input
        type={type}
        list={suggest && list}
        {...text}
        {...(isInterval(field) && { pattern: '0|.*[a-zA-Z:].*', title: 'A length of time with its unit' })}
      />
      {suggest && (
        <datalist id={list}>
          {suggest(known).map((choice) => (
            <option key={choice} value={choice} />
          ))}
        </datalist>
      )}
    </>
  );
}

interface Props {
  table: string;
  fields: OptionField[];
  values: Options;
  onChange: (key: string, value: string) => void;
}

export function OptionFields({ table, fields, values, onChange }: Props) {
  const columns = useRoute('table_columns', { table_name: table });
  const tables = useRoute('tables', fields.some(({ key }) => key === 'table') ? {} : null);
  const { streams } = useViewer();
  const own = streams.find((stream) => stream.table_name === table);
  const known = {
    inputs: own ? [...own.key, ...own.entity_columns, own.amount] : [],
    columns: columns.data?.rows ?? [],
    tables: tables.data?.rows.map((row) => row.table_name) ?? [],
    streams: streams.flatMap((stream) => (stream === own ? [] : stream.stream)),
  };
  const error = columns.error ?? tables.error;
  const rare = fields.filter((field) => field.rare);
  const [usesRare] = useState(rare.some(({ key, choices }) => values[key] && values[key] !== choices?.[0]?.[0]));
  const grid = (shown: OptionField[]) => (
    <div className="fields options">
      {shown.map((field) => (
        <Field key={field.key} label={field.label} hint={field.hint}>
          <Input
            field={field}
            known={known}
            value={values[field.key]}
            onChange={(value) => onChange(field.key, value)}
          />
        </Field>
      ))}
    </div>
  );

  return (
    <>
      {error && <Failure error={error} />}
      {grid(fields.filter((field) => !field.rare))}
      {rare.length > 0 && (
        <details className="more-options" open={usesRare}>
          <summary>More options</summary>
          {grid(rare)}
        </details>
      )}
    </>
  );
}
