// The dialog that loads a list from a column of a file.

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { ApiError, call } from '../../api/client';
import { LIST_ROUTES } from '../../api/queries';
import type { List } from '../../api/rows';
import { count, plural } from '../../lib/format';
import { Field, type Option, Select } from '../../ui/controls';
import { FormDialog } from '../../ui/Dialog';
import { Callout } from '../../ui/messages';
import { Rows } from '../../ui/Panel';
import { perform } from '../../ui/toast';
import { ExpiryAndNote } from './dialogs';

/** In base64, this is just below the server's limit for a request. */
const MAX_FILE_BYTES = 6_000_000;

const DELIMITERS: Option[] = [
  [',', 'Comma'],
  [';', 'Semicolon'],
  ['\t', 'Tab'],
  ['|', 'Vertical bar'],
  ['', 'None: one value per line'],
];
const ENCODINGS = 'UTF-8 UTF-16 WINDOWS-1252 WINDOWS-1250 WINDOWS-1251 MACINTOSH GB18030 CP932'.split(' ');

/** The file is sent as bytes, and the database decodes it. */
async function base64(file: File | undefined): Promise<string> {
  if (!file || file.size > MAX_FILE_BYTES) {
    throw new ApiError(0, { message: 'The file is larger than 6 MB.', hint: 'Load it in psql, with replace_list().' });
  }
  return new Promise((resolve, reject) => {
    const reader = new FileReader();

    reader.onload = () => resolve((reader.result as string).split(',')[1] ?? '');
    reader.onerror = () => reject(new Error('The file could not be read.'));
    reader.readAsDataURL(file);
  });
}

interface Place {
  column_number: string;
  /** Empty until the user has chosen.  With a default, a header could be loaded as a value. */
  first_row: string;
}

const UNCHOSEN: Place = { column_number: '1', first_row: '' };

/** Shows the first rows of a file, and lets the user choose the cell where the values begin. */
function FirstRows({ rows, place, onChange }: { rows: string[][]; place: Place; onChange: (place: Place) => void }) {
  const columns = Array.from({ length: Math.max(1, ...rows.map((cells) => cells.length)) }, (_, at) => String(at + 1));
  const values = rows.flatMap((cells, at): Option[] => {
    const cell = cells[Number(place.column_number) - 1]?.trim();

    return cell ? [[String(at + 1), `Row ${at + 1}: ${cell.slice(0, 60)}`]] : [];
  });
  const isValue = (row: number, column: string) =>
    column === place.column_number && place.first_row !== '' && row >= Number(place.first_row);

  return (
    <>
      <div className="table short" tabIndex={0} role="group" aria-label="First rows">
        <table>
          <thead>
            <tr>
              <th scope="col">Row</th>
              {columns.map((column) => (
                <th key={column} scope="col">
                  Column {column}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {rows.map((cells, at) => (
              <tr key={at}>
                <td className="muted">{at + 1}</td>
                {columns.map((column, index) => (
                  <td key={column} className={isValue(at + 1, column) ? 'marked' : undefined}>
                    {cells[index]}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      <div className="fields">
        <Field label="Column">
          <Select
            name="column_number"
            value={place.column_number}
            options={columns}
            onChange={(column_number) => onChange({ column_number, first_row: '' })}
          />
        </Field>
        <Field label="First value" hint="Titles and headers above it are left out.">
          <Select
            required
            value={place.first_row}
            options={[['', 'Choose a row'], ...values]}
            onChange={(first_row) => onChange({ ...place, first_row })}
          />
        </Field>
      </div>
    </>
  );
}

export function Upload({ list: { list } }: { list: List }) {
  const [{ file, ...format }, setSource] = useState({
    file: undefined as File | undefined,
    turn: 0,
    delimiter: ',',
    encoding: 'UTF-8',
  });
  const [place, setPlace] = useState(UNCHOSEN);
  const [mode, setMode] = useState('add');
  const replaces = mode === 'replace';
  const reread = (change: { file?: File; delimiter?: string; encoding?: string }) => {
    setSource({ file, ...format, ...change, turn: format.turn + 1 });
    setPlace(UNCHOSEN);
  };
  const top = useQuery({
    queryKey: ['file_rows', list, format.turn],
    queryFn: async ({ signal }) => {
      const source = { file: await base64(file), delimiter: format.delimiter, encoding: format.encoding };

      return { ...(await call('file_rows', source, signal)), source };
    },
    enabled: file !== undefined,
    gcTime: 0,
  });
  const chosen = { list, ...top.data?.source, ...place };
  const diff = useQuery({
    queryKey: ['list_diff', list, format.turn, place],
    queryFn: ({ signal }) => call('list_diff', chosen, signal),
    enabled: place.first_row !== '',
    gcTime: 0,
  });

  return (
    <FormDialog
      title={`Upload a file to ${list}`}
      submit={replaces ? 'Replace' : 'Add'}
      danger={replaces}
      onSubmit={async (field) => {
        if (!diff.data) throw new ApiError(0, { message: 'Nothing was changed: the file has not passed its check.' });
        await perform(
          'replace_list',
          {
            ...chosen,
            duration: field('duration'),
            note: field('note'),
            only_add: !replaces,
            max_removed: diff.data.rows[0]?.removed,
          },
          LIST_ROUTES,
          (row) => `Added ${plural(row?.added, 'value')}, and removed ${count(row?.removed)}.`,
        ).catch(async (error: unknown) => {
          await diff.refetch();
          throw error;
        });
      }}
    >
      <Field label="File" hint="A spreadsheet saved as CSV, or a text file.">
        <input
          type="file"
          required
          accept=".txt,.csv,.tsv,text/plain,text/csv"
          onChange={(event) => reread({ file: event.target.files?.[0] })}
        />
      </Field>
      <div className="fields">
        <Field label="Delimiter">
          <Select value={format.delimiter} options={DELIMITERS} onChange={(delimiter) => reread({ delimiter })} />
        </Field>
        <Field label="Encoding">
          <Select value={format.encoding} options={ENCODINGS} onChange={(encoding) => reread({ encoding })} />
        </Field>
      </div>
      {file && (
        <Rows of={top} empty="The file is empty.">
          {(rows) => <FirstRows rows={rows.map((row) => row.cells)} place={place} onChange={setPlace} />}
        </Rows>
      )}
      <Field label="Action">
        <Select
          value={mode}
          options={[
            ['add', 'Add to the list'],
            ['replace', 'Replace the list'],
          ]}
          onChange={setMode}
        />
      </Field>
      {place.first_row && (
        <Rows of={diff}>
          {([row]) => (
            <Callout tone={replaces && row?.removed !== '0' ? 'warning' : 'info'}>
              {plural(row?.added, 'value')} would be added, and {replaces ? count(row?.removed) : 'none'} removed.
            </Callout>
          )}
        </Rows>
      )}
      <p className="muted">
        {replaces
          ? 'Values that stay get this expiry and note too.'
          : 'Values that are there already get this expiry if theirs is earlier, even if they have expired.'}
      </p>
      <ExpiryAndNote />
    </FormDialog>
  );
}
