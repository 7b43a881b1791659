// CSV files as in RFC 4180, which are safe to open in a spreadsheet.

import type { Json } from '../api/rows';
import { download } from './download';
import { jsonText } from './format';

export type Line = (Json | undefined)[];

const NUMBER = /^-?\d+(\.\d+)?(e[-+]?\d+)?%?$/;

/**
 * Where a formula could begin.  A spreadsheet that expects semicolons or tabs ignores our quotes, so a cell can also
 * begin inside a field.
 */
const FORMULA = /(^|[;\t\r\n])([\s"\p{Cc}]*)(?=([-=+@－＝＋＠])?)/gu;

function field(value: Json | undefined): string {
  const text = value == null ? '' : Array.isArray(value) ? value.map(jsonText).join(', ') : jsonText(value);
  const defuse = (all: string, separator: string, blanks: string, sign?: string) =>
    sign ? `${separator}${blanks}'` : all;

  return text === '' || NUMBER.test(text) ? text : `"${text.replace(FORMULA, defuse).replaceAll('"', '""')}"`;
}

export function saveCsv(name: string, lines: Line[]): void {
  const text = lines.map((line) => `${line.map(field).join(',')}\r\n`).join('');

  // Without the byte order mark, Excel does not read UTF-8.
  download(`${name.toLowerCase().replace(/[^\p{L}\p{N}]+/gu, '-')}.csv`, 'text/csv', `\uFEFF${text}`);
}

/** Returns a heading, and these fields of each row. */
export function linesOf<Name extends string>(rows: Record<NoInfer<Name>, Json>[], names: Name[]): Line[] {
  return [names, ...rows.map((row) => names.map((name) => row[name]))];
}
