// Refreshes the queue as soon as the server's event stream reports a change.  All else is polled; see queries.ts.

import { useEffect, useState } from 'react';
import { refreshSession } from './client';
import { cache, QUEUE_ROUTES, refresh } from './queries';

const PAUSE_MS = { change: 150, resync: 1_000, alert: 1_500 };
const RECONNECT_MS = 3_000;

/**
 * Returns a function that asks for a refresh.  One runs at a time, followed by a pause, however many events come.
 * The slower the database answers, the longer the pause.
 */
function throttledRefresh(pause: number): () => void {
  let wanted = false;
  let running = false;

  async function run() {
    running = true;
    while (wanted) {
      const start = performance.now();

      wanted = false;

      // A query's first request may have been sent before the event, and a refresh would only join it.
      wanted ||= QUEUE_ROUTES.some((route) => cache.isFetching({ queryKey: [route], predicate: (q) => !q.state.data }));
      await refresh(QUEUE_ROUTES);
      await new Promise((wake) => setTimeout(wake, Math.max(pause, 2 * (performance.now() - start))));
    }
    running = false;
  }

  return () => {
    wanted = true;
    if (!running) void run();
  };
}

/**
 * Listens while the tab is visible, and returns whether it is connected.  Hidden tabs disconnect, because a browser
 * opens only six connections to a server.
 */
export function useLiveUpdates(): boolean {
  const [connected, setConnected] = useState(false);

  useEffect(() => {
    const listeners = Object.entries(PAUSE_MS).map(([event, pause]) => [event, throttledRefresh(pause)] as const);

    let source: EventSource | undefined;
    let timer: number | undefined;

    function disconnect() {
      clearTimeout(timer);
      source?.close();
    }

    function connect() {
      disconnect();
      if (document.hidden) return;
      void refreshSession();
      source = new EventSource('/api/events');
      for (const [event, listener] of listeners) source.addEventListener(event, listener);
      // The stream begins with a resync, which covers the time without a connection.
      source.onopen = () => setConnected(true);
      source.onerror = () => {
        setConnected(false);
        disconnect();
        void refreshSession();
        timer = window.setTimeout(connect, RECONNECT_MS);
      };
    }

    connect();
    document.addEventListener('visibilitychange', connect);
    return () => {
      document.removeEventListener('visibilitychange', connect);
      disconnect();
    };
  }, []);

  return connected;
}
