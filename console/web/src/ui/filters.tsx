// Fields whose values are parameters of the URL.

import { setParams, useParams } from '../lib/router';
import { Field } from './controls';

interface Props {
  label: string;
  name: string;
}

/** Applies its text on Enter, or when it loses the focus. */
export function TextFilter({ label, name, placeholder }: Props & { placeholder?: string }) {
  const value = useParams()[name];

  return (
    <Field label={label}>
      <input
        key={value}
        defaultValue={value}
        placeholder={placeholder}
        onBlur={({ target }) => target.value !== (value ?? '') && setParams({ [name]: target.value.trim() })}
        onKeyDown={(event) => event.key === 'Enter' && event.currentTarget.blur()}
      />
    </Field>
  );
}

/**
 * Chooses a day, and optionally a time, in the browser's zone.  The URL has the moment in UTC, so that it means the same
 * to a colleague.  With `dated`, days are those of UTC, as for event times of type date.
 */
export function TimeFilter({ label, name, dated }: Props & { dated?: boolean }) {
  const moment = new Date(useParams()[name] ?? '');
  const shifted = new Date(moment.getTime() - (dated ? 0 : moment.getTimezoneOffset() * 60_000));
  const [day = '', time = ''] = Number.isNaN(shifted.getTime()) ? [] : shifted.toISOString().slice(0, 16).split('T');
  const set = (newDay: string, newTime: string) =>
    setParams({ [name]: new Date(`${newDay}T${newTime || '00:00'}${dated ? 'Z' : ''}`).toJSON() }, true);

  return (
    <div className="moment">
      <Field label={label}>
        <input type="date" max="9999-12-31" value={day} onChange={(event) => set(event.target.value, time)} />
      </Field>
      {day && !dated && (
        <input
          type="time"
          aria-label={`${label}: time`}
          value={time}
          onChange={(event) => set(day, event.target.value)}
        />
      )}
    </div>
  );
}
