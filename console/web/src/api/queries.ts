// Cached results of routes, for components.

import {
  type Query as Cached,
  keepPreviousData,
  QueryClient,
  useQuery,
  type UseQueryResult,
} from '@tanstack/react-query';
import { useState } from 'react';
import { type ApiError, call, callSlow, type Params, type Result } from './client';
import type { Route, Rows } from './rows';

declare module '@tanstack/react-query' {
  interface Register {
    defaultError: ApiError;
  }
}

export type Query<Row = unknown> = UseQueryResult<Result<Row>>;

const LIVE_MS = 5_000;

/** These routes are not read again by themselves: they serve a form, or answer a question that the user has asked. */
const SNAPSHOTS =
  /^(slow,(?!figures)|explain_|pack|table|(list|version|proposal)_diff|check_condition|currencies|minor_units|preview_stream|file_rows|linked_entities|list_entries|search|stream_rules|vocabulary)/;

const startedAt = new WeakMap<object, number>();

/**
 * Returns when to read a result again while it is in view.  Most changes send no notification, such as a payment, a
 * block, or anything on another node.  A slow statement is repeated less often, and a list of several pages not at all.
 */
function liveInterval(query: Pick<Cached, 'queryKey'> & { state: { data: unknown; dataUpdatedAt: number } }) {
  const data = query.state.data as { pages?: unknown[] } | undefined;

  if (!data || (data.pages?.length ?? 1) > 1 || SNAPSHOTS.test(query.queryKey.slice(0, 2).join())) return false;
  return Math.max(LIVE_MS, 10 * (query.state.dataUpdatedAt - (startedAt.get(query) ?? Infinity)));
}

export const cache = new QueryClient({
  // A database on the same machine is reachable even if the browser believes that it is offline.
  defaultOptions: { queries: { retry: false, staleTime: 5_000, networkMode: 'always', refetchInterval: liveInterval } },
});

cache.getQueryCache().subscribe((event) => {
  if (event.type === 'updated' && event.action.type === 'fetch') startedAt.set(event.query, Date.now());
});

interface Options {
  /** Milliseconds between refreshes, in place of liveInterval() */
  poll?: number;
  /** Show the previous result while the one for new parameters loads */
  keep?: boolean;
  /** Read it again when it comes into view, however recent the cached result is */
  fresh?: boolean;
}

/** Reads a route; with null for the parameters, it does nothing yet. */
export function useRoute<R extends Route>(route: R, params: Params | null = {}, options: Options = {}): Query<Rows[R]> {
  return useQuery({
    queryKey: [route, params],
    queryFn: ({ signal }) => call(route, params ?? {}, signal),
    enabled: params !== null,
    refetchInterval: options.poll ?? liveInterval,
    ...(options.fresh && { staleTime: 0 }),
    placeholderData: options.keep ? keepPreviousData : undefined,
  });
}

/** The reasons why streams are not fully protected, kept up to date. */
export function useProtectionCauses(): Rows['protection_causes'][] {
  return useRoute('protection_causes', {}, { poll: 5_000 }).data?.rows ?? [];
}

export function prefetch(route: Route, params: Params): void {
  void cache.prefetchQuery({ queryKey: [route, params], queryFn: () => call(route, params) });
}

/** Reads the given routes again.  Slow routes are cached apart, and are not affected. */
export async function refresh(routes: Route[]): Promise<void> {
  await Promise.all(routes.map((route) => cache.invalidateQueries({ queryKey: [route] })));
}

export const QUEUE_ROUTES: Route[] = ['queue', 'queue_counts', 'alert', 'related_alerts', 'waiting_payments'];
export const ALERT_ROUTES: Route[] = [
  ...QUEUE_ROUTES,
  'alert_item',
  'clearances',
  'entity_alerts',
  'entity_events',
  'entity_snoozes',
  'linked_entities',
  'party_payments',
  'payment_fate',
  'alert_row',
  'refused_event',
  'snoozes',
];
export const PARTY_ROUTES: Route[] = [
  'party_payments',
  'party_limits',
  'party_actions',
  'payment_actions',
  'payment_fate',
  'pending_actions',
  'open_proposals',
];
export const RULE_ROUTES: Route[] = [
  'streams',
  'rules',
  'features',
  'stream_rules',
  'tables',
  'vocabulary',
  'versions',
  'proposals',
  'proposal',
  'open_proposals',
  'protection_causes',
  'sanctions_checks',
];
export const LIST_ROUTES: Route[] = [
  'lists',
  'list_sizes',
  'list_entries',
  'list_page',
  'list_history',
  'latest_list_changes',
  'list_grants',
  'entity_lists',
  'vocabulary',
];

export interface SlowQuery<Row = unknown> {
  query: Query<Row>;
  cancelled: boolean;
  cancel: () => void;
  run: () => void;
}

/**
 * Runs a slow route once for each set of parameters and each `version` of what it depends on.  The statement is
 * cancelled in the server when the parameters change or the component goes away, and its result is forgotten then.
 */
export function useSlowRoute<R extends Route>(route: R, params: Params | null, version = ''): SlowQuery<Rows[R]> {
  const queryKey = ['slow', route, params, version];
  const id = JSON.stringify(queryKey);
  const [cancelledId, setCancelledId] = useState('');
  const cancelled = cancelledId === id;
  const query = useQuery({
    queryKey,
    queryFn: ({ signal }) => callSlow(route, params ?? {}, signal),
    enabled: params !== null && !cancelled,
    staleTime: 60_000,
    gcTime: 0,
    refetchOnWindowFocus: false,
    refetchOnReconnect: false,
    placeholderData: params === null ? undefined : keepPreviousData,
  });

  return {
    query,
    cancelled,
    cancel: () => {
      setCancelledId(id);
      void cache.cancelQueries({ queryKey });
    },
    run: () => {
      setCancelledId('');
      void query.refetch();
    },
  };
}
