import { type ReactNode, useContext, useRef } from 'react';
import { createPortal } from 'react-dom';
import { ExportButton, exportShown } from './Export';
import { ExportPlace } from './Panel';

export interface Column<Row> {
  title: string;
  cell: (row: Row) => ReactNode;
  /** number: aligned right; wide: takes the spare room and wraps; action: the title is not shown */
  kind?: 'number' | 'wide' | 'action';
  /** Left out on a narrow screen */
  minor?: boolean;
}

interface Props<Row> {
  label: string;
  rows: Row[];
  /** A column that is false is left out. */
  columns: (Column<Row> | false)[];
  marked?: (row: Row) => boolean;
  /** Exports all pages.  Without it, the export has the rows that are shown. */
  exportAll?: () => Promise<void>;
}

export function Table<Row>({ label, rows, columns, marked, exportAll }: Props<Row>) {
  const shown = columns.filter((column) => column !== false);
  const table = useRef<HTMLTableElement>(null);
  const place = useContext(ExportPlace);
  const button = rows.length > 0 && (
    <ExportButton
      title={`${label}: export ${exportAll ? 'all pages' : 'the rows shown'}`}
      onPress={exportAll ?? (() => exportShown(label, table.current as HTMLTableElement))}
    />
  );

  return (
    <div className="table" tabIndex={0} role="group" aria-label={label}>
      <table ref={table}>
        <thead>
          <tr>
            {shown.map((c, at) => (
              <th key={at} scope="col" className={c.kind} data-minor={c.minor}>
                <span>{c.title}</span>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row, index) => (
            <tr key={index} className={marked?.(row) ? 'marked' : undefined}>
              {shown.map((c, at) => (
                <td key={at} className={c.kind} data-title={c.title} data-minor={c.minor}>
                  {c.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {place ? createPortal(button, place) : button}
    </div>
  );
}
