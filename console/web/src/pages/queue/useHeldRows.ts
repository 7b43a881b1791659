import { useState } from 'react';
import type { QueueRow } from '../../api/rows';

/** In a storm, waiting rows would only hide the queue's real top. */
const MAX_HELD = 100;

/**
 * Keeps a live list from jumping under the pointer.  New rows that would push others down are held until `release`
 * is called; those that sort below all known rows are shown at once.  Another `listId` starts afresh.
 */
export function useHeldRows(listId: string, rows: QueueRow[]) {
  const [state, setState] = useState({ listId, known: new Set<string>() });
  const known = state.listId === listId ? state.known : new Set<string>();
  const lastKnown = rows.findLastIndex((row) => known.has(row.alert_id));
  const newcomers = rows.filter((row, index) => index < lastKnown && !known.has(row.alert_id));
  const held = new Set(newcomers.length > MAX_HELD ? [] : newcomers);
  const shown = rows.filter((row) => !held.has(row));
  const admit = (ids: string[]) =>
    setState((old) => ({ listId, known: new Set([...(old.listId === listId ? old.known : []), ...ids]) }));

  if (state.listId !== listId || shown.some((row) => !known.has(row.alert_id))) admit(shown.map((row) => row.alert_id));
  return { shown, held: held.size, admit, release: () => admit(rows.map((row) => row.alert_id)) };
}
