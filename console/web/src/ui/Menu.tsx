// The menu of a panel or list, with the SQL behind it and its exports.

import { type ReactNode, type Ref, useState } from 'react';
import { Button } from './controls';
import { showSql } from './Sql';

export interface Source {
  data?: { sql: string };
  error?: { sql?: string } | null;
}

interface Props {
  sql?: Source[];
  /** Gets the element that holds the entries */
  ref?: Ref<HTMLDivElement>;
  children?: ReactNode;
}

export function Menu({ sql, ref, children }: Props) {
  const [open, setOpen] = useState(false);

  // Entries that come through a portal are no children for React, so the listener is the browser's own.
  const closeOnClick = (element: HTMLDivElement | null) => {
    const close = () => setTimeout(() => setOpen(false));

    element?.lastElementChild?.addEventListener('click', close);
    return () => element?.lastElementChild?.removeEventListener('click', close);
  };

  return (
    <div
      ref={closeOnClick}
      className="menu"
      onBlur={({ currentTarget, relatedTarget }) => currentTarget.contains(relatedTarget) || setOpen(false)}
      onKeyDown={({ key }) => key === 'Escape' && setOpen(false)}
    >
      <Button look="quiet" icon="more" aria-label="SQL and CSV" aria-expanded={open} onPress={() => setOpen(!open)} />
      <div ref={ref} hidden={!open} tabIndex={-1}>
        {sql && (
          <Button look="quiet" onPress={() => showSql(sql.map((query) => query.error?.sql ?? query.data?.sql))}>
            Show SQL
          </Button>
        )}
        {children}
      </div>
    </div>
  );
}
