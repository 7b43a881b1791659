// Exports as CSV.  A file's name says so if it may lack rows.

import type { AllRows } from '../api/pages';
import { type Line, saveCsv } from '../lib/csv';
import { NONE, plural } from '../lib/format';
import { Button } from './controls';
import { toast, toastError } from './toast';

export function ExportButton({ title, onPress }: { title: string; onPress: () => Promise<void> | void }) {
  return (
    <Button look="quiet" title={title} onPress={() => onPress()?.catch(toastError)}>
      Export as CSV
    </Button>
  );
}

export function exportAll<Row>(
  name: string,
  { rows, notices, complete }: AllRows<Row>,
  lines: (rows: Row[]) => Line[],
) {
  saveCsv(complete ? name : `${name} incomplete`, lines(rows));
  toast({
    message: `Exported ${plural(rows.length, 'row')}.`,
    notices: complete
      ? []
      : [{ severity: 'WARNING', message: 'The file is incomplete: more rows may match.' }, ...notices],
  });
}

function textOf(node: Node): string {
  if (node instanceof HTMLTimeElement) return node.dateTime;
  if (!(node instanceof HTMLElement)) return node.textContent ?? '';
  if (node.matches('.button')) return '';

  const text = [...node.childNodes].map(textOf).join('');

  return getComputedStyle(node).display === 'inline' ? text : `${text} `;
}

/** Returns a cell's text, with times in ISO 8601 and numbers without decoration. */
function valueOf(cell: HTMLTableCellElement): string {
  const text = textOf(cell).trimEnd();

  if (text === NONE) return '';
  return cell.matches('.number') && /^[-+−]?[\d,.]+%?$/.test(text) ? text.replace(/[+,]/g, '').replace('−', '-') : text;
}

export function exportShown(name: string, table: HTMLTableElement): void {
  const lines = [...table.rows].map((row) => [...row.cells].filter((cell) => !cell.matches('.action')).map(valueOf));
  const rows = plural(lines.length - 1, 'row');

  saveCsv(`${name} ${rows} shown`, lines);
  toast({ message: `Exported the ${rows} shown here.` });
}
