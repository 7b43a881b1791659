// Reading routes that return pages by a cursor.

import { call, type Notice, type Params } from './client';
import type { Rows } from './rows';

export type PagedRoute = 'queue' | 'find_events' | 'snoozes';

export interface AllRows<Row> {
  rows: Row[];
  notices: Notice[];
  complete: boolean;
}

const PAGE = 5_000;
const PAGE_BY_TIME = 1_000;
const MAX_PAGES = 20;

/** Is this the row with which find_events() says how far it has searched? */
export const isUnsearched = (row: object | undefined) => row && 'source' in row && row.source === 'unsearched';

export function nextCursor(rows: { cursor: string }[], pageSize: number): string | undefined {
  return rows.length === pageSize || isUnsearched(rows.at(-1)) ? rows.at(-1)?.cursor : undefined;
}

/** Reads all pages, or as many as a browser can hold. */
export async function readAll<R extends PagedRoute>(route: R, params: Params): Promise<AllRows<Rows[R]>> {
  const rows: Rows[R][] = [];
  const notices: Notice[] = [];
  let after: string | undefined;

  for (let pages = 0; pages === 0 || (after && pages < MAX_PAGES); pages++) {
    const page = await call(route, { ...params, after, max_rows: PAGE });

    rows.push(...page.rows.filter((row) => !isUnsearched(row)));
    notices.push(...page.notices);
    after = nextCursor(page.rows, PAGE);
  }
  return { rows, notices, complete: !after && notices.length === 0 };
}

/** Like readAll(), for routes whose next page begins `before` the time of the last row. */
export async function readAllByTime<R extends 'audit_log' | 'cases'>(
  route: R,
  params: Params,
  timeOf: (row: Rows[R]) => string,
): Promise<AllRows<Rows[R]>> {
  const rows: Rows[R][] = [];
  const notices: Notice[] = [];

  while (rows.length < PAGE * MAX_PAGES) {
    const last = rows.at(-1);
    const page = await call(route, { ...params, ...(last && { before: timeOf(last) }), max_rows: PAGE_BY_TIME });

    rows.push(...page.rows);
    notices.push(...page.notices);
    if (page.rows.length < PAGE_BY_TIME) return { rows, notices, complete: notices.length === 0 };
  }
  return { rows, notices, complete: false };
}
