// A field for a number.  It says how it has read the text, or what is unclear; its form cannot be sent until it is clear.

import { type ComponentProps, useState } from 'react';
import { looksLikeNumber, moneyText, readNumber } from '../lib/money';

interface Props extends Omit<ComponentProps<'input'>, 'value' | 'onChange'> {
  initial?: string;
  currency?: string | null;
  isPercentage?: boolean;
  /** Takes a text that is no number as it is */
  allowsSql?: boolean;
  /** Gets the number in plain digits, or an empty text while there is none */
  onChange?: (value: string) => void;
}

export function NumberInput({ initial = '', currency, isPercentage, allowsSql, name, onChange, ...rest }: Props) {
  const [saved] = useState(initial);
  const [typed, setTyped] = useState(initial);
  const read = (text: string) =>
    !text.trim() || text === saved || (allowsSql && !looksLikeNumber(text))
      ? { value: text.trim(), problem: undefined }
      : readNumber(isPercentage ? text.replace('%', '') : text, currency);
  const { value = '', problem } = read(typed);

  return (
    <>
      <input
        {...rest}
        ref={(input) => input?.setCustomValidity(problem ?? '')}
        value={typed}
        aria-invalid={!!problem}
        onChange={(event) => {
          setTyped(event.target.value);
          onChange?.(read(event.target.value).value ?? '');
        }}
      />
      {name && <input type="hidden" name={name} value={value} />}
      {problem ? (
        <small className="late">{problem}</small>
      ) : (
        value !== typed.trim() && <small>Read as {currency ? moneyText(value, currency) : value}</small>
      )}
    </>
  );
}
