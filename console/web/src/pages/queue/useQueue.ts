import { useInfiniteQuery } from '@tanstack/react-query';
import { useEffect, useState } from 'react';
import { call } from '../../api/client';
import { useHeldRows } from './useHeldRows';

const PAGE = 50;

/** The warning of alert_queue() about max_scan */
const CUT_SHORT = 'not all alerts were searched';

/** The filters, as the URL and the routes name them */
export const FILTERS = ['stream', 'severity', 'rule', 'search', 'assigned_to', 'since', 'until', 'containing'] as const;

export type Filters = Partial<Record<(typeof FILTERS)[number] | 'queue' | 'max_scan', string>>;

/** Reads the queue page by page, and keeps it up to date. */
export function useQueue(filters: Filters, poll: number) {
  const listId = JSON.stringify(filters);
  const [length, setLength] = useState({ listId, rows: PAGE });
  const wanted = length.listId === listId ? length.rows : PAGE;
  const query = useInfiniteQuery({
    queryKey: ['queue', filters],
    queryFn: ({ pageParam }) => call('queue', { ...filters, after: pageParam, max_rows: PAGE }),
    initialPageParam: null as string | null,
    getNextPageParam: ({ rows }) => (rows.length === PAGE ? rows.at(-1)?.cursor : undefined),
    refetchInterval: poll,
    gcTime: 0,
  });
  const pages = query.data?.pages ?? [];

  // An alert that is escalated between two requests can be on two pages.
  const rows = [...new Map(pages.flatMap((page) => page.rows).map((row) => [row.alert_id, row])).values()];
  const { shown, ...holding } = useHeldRows(listId, rows);
  const notices = pages.flatMap((page) => page.notices);
  const { fetchNextPage } = query;
  const isShort = shown.length < wanted && query.hasNextPage && !query.isFetching && !query.isError;

  useEffect(() => {
    if (isShort) void fetchNextPage();
  }, [isShort, fetchNextPage]);

  return {
    ...holding,
    query,
    rows: shown.slice(0, wanted),
    notices: notices.filter(({ message }) => message !== CUT_SHORT),
    isCutShort: notices.some(({ message }) => message === CUT_SHORT),
    sql: { data: pages[0], error: query.error },
    hasMore: shown.length > wanted || query.hasNextPage,
    showMore: () => setLength({ listId, rows: wanted + PAGE }),
  };
}
