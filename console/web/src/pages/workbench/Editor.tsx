// The editor of conditions.  It is loaded when the workbench opens.

import { autocompletion, closeBrackets, type CompletionContext, completionKeymap } from '@codemirror/autocomplete';
import { defaultKeymap, history, historyKeymap } from '@codemirror/commands';
import { PostgreSQL } from '@codemirror/lang-sql';
import { syntaxHighlighting } from '@codemirror/language';
import { setDiagnostics } from '@codemirror/lint';
import { EditorState } from '@codemirror/state';
import { EditorView, keymap, placeholder } from '@codemirror/view';
import { tagHighlighter, tags } from '@lezer/highlight';
import { useEffect, useLayoutEffect, useRef } from 'react';
import type { Word } from '../../api/rows';
import { tokenize } from '../../lib/condition';
import { useLatest } from '../../lib/hooks';
import { meaningOf } from './draft';

export interface Mistake {
  message: string;
  /** Counted in characters from 1, as PostgreSQL does */
  position: number | null;
}

interface Props {
  value: string;
  onChange: (value: string) => void;
  words: Word[];
  mistake?: Mistake;
}

const FUNCTIONS = ['in_list', 'distance_km', 'speed_kmh', 'abs', 'coalesce', 'greatest', 'least', 'lower', 'now'];
const KEYWORDS = ['AND', 'OR', 'NOT', 'BETWEEN', 'IN', 'IS NULL', 'IS NOT NULL', 'LIKE'];

function complete(context: CompletionContext, words: Word[]) {
  const list = context.matchBefore(/in_list\(\s*'[^']*/);
  const name = context.matchBefore(/[\p{L}_"][\p{L}\d_."]*/u);

  if (list) {
    return {
      from: list.from + list.text.indexOf("'") + 1,
      options: words
        .filter((word) => word.kind === 'list')
        .map((word) => ({ label: word.name, apply: word.name.replaceAll("'", "''"), detail: 'list' })),
    };
  }
  if (!name && !context.explicit) return null;
  if (tokenize(context.state.sliceDoc(0, context.pos)).at(-1)?.kind === 'string') return null;
  return {
    from: name?.from ?? context.pos,
    options: [
      ...words
        .filter((word) => word.kind !== 'list')
        .map((word) => ({
          label: word.name,
          detail: `${word.kind}, ${word.type}`,
          info: word.about ? meaningOf(word) : undefined,
          boost: 1,
        })),
      ...FUNCTIONS.map((label) => ({ label, detail: 'function' })),
      ...KEYWORDS.map((label) => ({ label })),
    ],
  };
}

/** Returns the token at a mistake's position, or the whole text if it has none. */
function rangeOf(text: string, { position }: Mistake) {
  if (position === null) return { from: 0, to: text.length };

  const offset = [...text].slice(0, position - 1).join('').length;
  const token = tokenize(text).findLast(({ start, kind }) => start <= offset && kind !== 'space');

  return { from: token?.start ?? 0, to: (token?.start ?? 0) + (token?.text.length ?? 0) };
}

export default function Editor({ value, onChange, words, mistake }: Props) {
  const parent = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView>(null);
  const latest = useLatest({ value, onChange, words });

  useLayoutEffect(() => {
    const made = new EditorView({
      parent: parent.current ?? undefined,
      doc: latest.current.value,
      extensions: [
        EditorView.cspNonce.of(document.querySelector<HTMLElement>('meta[property=csp-nonce]')?.nonce ?? ''),
        EditorView.contentAttributes.of({ 'aria-label': 'Condition' }),
        EditorView.lineWrapping,
        EditorState.lineSeparator.of('\n'), // a carriage return in a string stays one
        EditorView.updateListener.of(({ docChanged, state }) => {
          if (docChanged) latest.current.onChange(state.doc.toString());
        }),
        PostgreSQL.language,
        syntaxHighlighting(
          tagHighlighter([
            { tag: tags.keyword, class: 'keyword' },
            { tag: tags.number, class: 'number' },
            { tag: tags.string, class: 'string' },
          ]),
        ),
        history(),
        closeBrackets(),
        autocompletion({ icons: false, override: [(context) => complete(context, latest.current.words)] }),
        keymap.of([...completionKeymap, ...defaultKeymap, ...historyKeymap]),
        placeholder('An SQL condition over columns, features and lists'),
      ],
    });

    view.current = made;
    return () => made.destroy();
  }, [latest]);

  useLayoutEffect(() => {
    const text = view.current?.state.doc.toString() ?? '';

    if (text !== value) view.current?.dispatch({ changes: { from: 0, to: text.length, insert: value } });
  }, [value]);

  useEffect(() => {
    const { current } = view;

    current?.dispatch(
      setDiagnostics(
        current.state,
        mistake
          ? [{ ...rangeOf(current.state.doc.toString(), mistake), severity: 'error', message: mistake.message }]
          : [],
      ),
    );
  }, [mistake]);

  return <div ref={parent} className="editor sql" />;
}
