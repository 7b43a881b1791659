// SQL on the page: conditions, and the statements behind panels and actions.

import { useMemo, useState } from 'react';
import { useRoute } from '../api/queries';
import type { Word } from '../api/rows';
import { readable, tokenize } from '../lib/condition';
import { Button } from './controls';
import { Dialog, openDialog } from './Dialog';

const MAX_SHOWN = 20_000;

export function Code({ text }: { text: string }) {
  return (
    <code className="sql">
      {tokenize(text).map((token) =>
        ['keyword', 'number', 'string'].includes(token.kind) ? (
          <span key={token.start} className={token.kind}>
            {token.text}
          </span>
        ) : (
          token.text
        ),
      )}
    </code>
  );
}

/** Returns the names that stand for an integer.  A name that is both a column and a feature must be one in both. */
export function integerNames(words: Word[]): Set<string> {
  const values = words.filter((word) => word.kind !== 'list');
  const others = new Set(values.filter((word) => !/^(smallint|integer|bigint)$/.test(word.type)).map((w) => w.name));

  return new Set(values.map((word) => word.name).filter((name) => !others.has(name)));
}

/** A conversion from minor units, which is shown without its schema, cast and currency */
const MAJOR_UNITS = /risk_alert\.major_units\(\(?("[^"]+"|\w+)(?:\)::numeric)?, \(?[^()]*(?:\)::text)?\)/g;

/** Returns a function that makes the stored conditions of a stream readable. */
export function useReadable(stream: string): (condition: string) => string {
  const words = useRoute('vocabulary', { stream }).data?.rows;

  return useMemo(() => {
    const integers = integerNames(words ?? []);

    // readable() keeps the casts in a list of numbers, since its result must mean the same.  This one is only shown.
    return (condition) =>
      readable(condition.replace(MAJOR_UNITS, 'major_units($1)'), integers).replace(
        /= ANY \(ARRAY\[((?:\([\d.]+\)::[a-z ]+(?:, )?)+)\]\)/g,
        (_, list: string) => `IN (${list.replace(/[()]|::[a-z ]+/g, '')})`,
      );
  }, [words]);
}

export function Condition({ stream, text }: { stream: string; text: string }) {
  return <Code text={useReadable(stream)(text)} />;
}

function SqlDialog({ statements }: { statements: string[] }) {
  const text = statements.map((statement) => statement.trim().replace(/;?$/, ';')).join('\n\n');
  const [copy, setCopy] = useState('Copy');

  async function copyText() {
    try {
      await navigator.clipboard.writeText(text);
      setCopy('Copied');
    } catch {
      setCopy('Select the text to copy it');
    }
  }

  return (
    <Dialog title="SQL" wide>
      <div className="stack">
        <p className="muted">
          {text ? 'The console ran this as your role. It works the same in psql.' : 'Nothing has run yet.'}
          {text.length > MAX_SHOWN && ' Only the beginning is shown; Copy takes all of it.'}
        </p>
        {text && (
          <pre tabIndex={0}>
            <Code text={text.slice(0, MAX_SHOWN)} />
          </pre>
        )}
        {text && (
          <footer>
            <Button data-first onPress={copyText}>
              {copy}
            </Button>
          </footer>
        )}
      </div>
    </Dialog>
  );
}

export function showSql(statements: (string | undefined)[]): void {
  openDialog(<SqlDialog statements={statements.filter((statement) => statement !== undefined)} />);
}
