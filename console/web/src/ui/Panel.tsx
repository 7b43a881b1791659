// Panels: a title, the result of a query in whatever state it is, and the SQL behind it.

import { createContext, type ReactNode, useId, useState } from 'react';
import type { Query, SlowQuery } from '../api/queries';
import { Button } from './controls';
import { Menu, type Source } from './Menu';
import { Empty, Failure, Loading, Notices } from './messages';

/** The place in a panel's menu where its tables put their export buttons */
export const ExportPlace = createContext<HTMLElement | null>(null);

interface PanelProps {
  title: string;
  note?: ReactNode;
  tools?: ReactNode;
  sql?: Source[];
  className?: string;
  children: ReactNode;
}

export function Panel({ title, note, tools, sql, className = '', children }: PanelProps) {
  const id = useId();
  const [place, setPlace] = useState<HTMLElement | null>(null);

  return (
    <section className={`panel ${className}`} aria-labelledby={id}>
      <header>
        <h2 id={id}>{title}</h2>
        <span className="note">{note}</span>
        {tools}
        <Menu ref={setPlace} sql={sql} />
      </header>
      <ExportPlace value={place}>{children}</ExportPlace>
    </section>
  );
}

interface RowsProps<Row> {
  /** What to say if there are no rows; without it, the children get the empty array */
  empty?: ReactNode;
  children: (rows: Row[]) => ReactNode;
}

/** Shows a query's rows and the database's warnings, or that it is loading or has failed. */
export function Rows<Row>({ of, empty, children }: RowsProps<Row> & { of: Query<Row> }) {
  return (
    <>
      {of.error && <Failure error={of.error} retry={of.refetch} />}
      {of.data && <Notices notices={of.data.notices} />}
      {of.data && (empty && of.data.rows.length === 0 ? <Empty>{empty}</Empty> : children(of.data.rows))}
      {of.isPending && <Loading />}
    </>
  );
}

/** A panel for a query that is shown only if there are rows, or something to report. */
export function OptionalPanel<Row>({
  of,
  children,
  ...panel
}: Omit<PanelProps, 'children' | 'sql'> & Pick<RowsProps<Row>, 'children'> & { of: Query<Row> }) {
  if (!of.error && !of.data?.rows.length && !of.data?.notices.length) return null;
  return (
    <Panel sql={[of]} {...panel}>
      <Rows of={of}>{(rows) => rows.length > 0 && children(rows)}</Rows>
    </Panel>
  );
}

/** Like Rows, for a query that can be cancelled.  The previous result stays in view, marked as out of date. */
export function SlowRows<Row>({ of, outdated, ...rest }: RowsProps<Row> & { of: SlowQuery<Row>; outdated?: boolean }) {
  const stale = outdated === true || of.query.isPlaceholderData;

  if (of.cancelled) {
    return (
      <Empty>
        Cancelled.{' '}
        <button type="button" className="link" onClick={of.run}>
          Run again
        </button>
      </Empty>
    );
  }
  return (
    <div className={stale ? 'stale' : undefined} inert={stale}>
      <Rows of={of.query} {...rest} />
    </div>
  );
}

/** The tools of a panel while its slow queries run */
export function Running({ of }: { of: SlowQuery[] }) {
  const running = of.filter((slow) => slow.query.isFetching);

  if (running.length === 0) return null;
  return (
    <span className="running">
      <i className="spinner" />
      <Button look="quiet" onPress={() => running.forEach((slow) => slow.cancel())}>
        Cancel
      </Button>
    </span>
  );
}
