// Draws the fields that options.ts describes.

import { type ReactNode, useId, useState } from 'react';
import { useRoute } from '../../api/queries';
import type { Options } from '../../api/setupRows';
import { useViewer } from '../../api/viewer';
import { Field, Select } from '../../ui/controls';
import { Failure } from '../../ui/messages';
import { NumberInput } from '../../ui/NumberInput';
import { unquoted } from './document';
import { isInterval, type Known, type OptionField } from './options';

interface InputProps {
  field: OptionField;
  known: Known;
  value?: string;
  onChange: (value: string) => void;
}

/** A party keeps its kind, which is at first its column's name. */
function Parties({ field, known, value, onChange }: InputProps) {
  const kinds = JSON.parse(value || '{}') as Record<string, string>;
  const [initial] = useState(kinds);
  const possible = known.columns.flatMap(({ name, category }) => ('SNUI'.includes(category) ? name : []));

  function toggle(name: string) {
    const others = Object.entries(kinds).filter(([other]) => other !== name);
    const chosen = name in kinds ? others : [...others, [name, initial[name] ?? unquoted(name)]];

    onChange(chosen.length > 0 ? JSON.stringify(Object.fromEntries(chosen)) : '');
  }

  return (
    <fieldset className="choices">
      <legend>{field.label}</legend>
      {[...new Set([...possible, ...Object.keys(initial)])].map((name) => (
        <label key={name} className="row">
          <input type="checkbox" checked={name in kinds} onChange={() => toggle(name)} />
          {unquoted(name)}
        </label>
      ))}
      <small>{field.hint}</small>
    </fieldset>
  );
}

function Input({ field, known, value = '', onChange }: InputProps) {
  const list = useId();
  const { choices, among, none = 'None', suggest, type, required } = field;
  const text = {
    value,
    required,
    spellCheck: false,
    onChange: (event: { target: { value: string } }) => onChange(event.target.value),
  };

  if (choices) return <Select value={value || choices[0]?.[0]} options={choices} onChange={onChange} />;
  if (among) {
    // The saved value is shown even if it would not be offered.
    const offered = among(known);
    const options = [...offered, ...(!value || offered.some((o) => [o].flat()[0] === value) ? [] : [value])];

    return (
      <Select
        value={value}
        required={required}
        options={[['', required ? 'Choose…' : none], ...options]}
        onChange={onChange}
      />
    );
  }
  if (type === 'sql') return <textarea className="mono" {...text} />;
  if (type) {
    const currency = type === 'maximum' ? known.stream?.currency_code : null;

    return (
      <NumberInput
        initial={value}
        allowsSql={type === 'maximum'}
        isPercentage={type === 'percentage'}
        {...{ currency, required, onChange }}
      />
    );
  }
  return (
    <>
      <input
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
  /** Shown above “More options”, which then stays closed */
  children?: ReactNode;
}

export function OptionFields({ table, fields, values, onChange, children }: Props) {
  const columns = useRoute('table_columns', { table_name: table });
  const tables = useRoute('tables', fields.some(({ key }) => key === 'table') ? {} : null);
  const { streams } = useViewer();
  const own = streams.find((stream) => stream.table_name === table);
  const known = {
    stream: own,
    inputs: own ? [...own.key, ...own.entity_columns, own.amount] : [],
    columns: columns.data?.rows ?? [],
    tables: tables.data?.rows.map((row) => row.table_name) ?? [],
    streams: streams.flatMap((stream) => (stream === own ? [] : stream.stream)),
  };
  const error = columns.error ?? tables.error;
  const visible = fields.filter(({ when }) => when?.(values) ?? true);
  const rare = visible.filter((field) => field.rare);
  const [usesRare] = useState(
    !children && rare.some(({ key, choices }) => values[key] && values[key] !== choices?.[0]?.[0]),
  );
  const grid = (shown: OptionField[]) => (
    <div className="fields options">
      {shown.map((field) => {
        const props = {
          field,
          known,
          value: values[field.key],
          onChange: (value: string) => onChange(field.key, value),
        };

        return field.type === 'parties' ? (
          <Parties key={field.key} {...props} />
        ) : (
          <Field key={field.key} label={field.label} hint={field.hint}>
            <Input {...props} />
          </Field>
        );
      })}
    </div>
  );

  return (
    <>
      {error && <Failure error={error} />}
      {grid(visible.filter((field) => !field.rare))}
      {children}
      {rare.length > 0 && (
        <details className="more-options" open={usesRare}>
          <summary>More options</summary>
          {grid(rare)}
        </details>
      )}
    </>
  );
}
