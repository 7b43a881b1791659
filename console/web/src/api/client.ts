// Requests to the console's server.

import { Store } from '../lib/store';
import type { Num, Route, Rows } from './rows';

export interface Session {
  user: string;
  database: string;
  csrf: string;
}
export interface Notice {
  severity?: string;
  message: string;
  detail?: string | null;
  hint?: string | null;
}
export interface Result<Row = unknown> {
  rows: Row[];
  notices: Notice[];
  sql: string;
}
export type Params = Record<string, unknown>;

interface Report extends Notice {
  sqlstate?: string | null;
  internal_position?: Num | null;
  internal_query?: string | null;
}

export class ApiError extends Error {
  constructor(
    readonly status: number,
    readonly report: Report,
    readonly sql?: string,
  ) {
    super(report.message);
  }
}

/** The session, or why there is none. */
export const session = new Store<Session | 'unknown' | 'none' | 'ended'>('unknown');

/** Set if a proxy signs users on, in which case there are no passwords. */
export const signOn = new Store<{ error?: unknown } | null>(null);

// Requests that no input has caused must not keep an abandoned session alive.
const ACTIVE_MS = 10_000;
let lastInput = Date.now();

for (const type of ['keydown', 'pointerdown', 'wheel']) {
  addEventListener(
    type,
    () => {
      lastInput = Date.now();
    },
    { capture: true, passive: true },
  );
}

/** Parses JSON but keeps every number as its text, since a row's jsonb can hold numbers of any length. */
function parseExactly(json: string): unknown {
  const token = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

  return JSON.parse(json.replace(token, (text) => (text.startsWith('"') ? text : `"${text}"`)));
}

async function request<T>(name: string, params?: Params, init: RequestInit = {}): Promise<T> {
  const current = session.get();
  const headers = new Headers(init.headers);
  let response: Response;
  let body: { error?: Report; sql?: string };

  if (params) headers.set('Content-Type', 'application/json');
  if (typeof current === 'object') headers.set('X-CSRF-Token', current.csrf);
  if (Date.now() - lastInput > ACTIVE_MS) headers.set('X-Background', '1');

  try {
    response = await fetch(`/api/${name}`, {
      ...init,
      method: params ? 'POST' : 'GET',
      headers,
      body: JSON.stringify(params),
    });

    const text = await response.text();

    // A proxy whose own login has expired answers with a page of its own.
    if (response.status === 401 && signOn.get() && !response.headers.has('X-Sign-On'))
      body = { error: { message: 'Your session has ended.', hint: 'Sign on again.' } };
    else body = parseExactly(text || '{}') as typeof body;
  } catch {
    throw new ApiError(0, { message: 'The console does not answer.', hint: 'Check your connection, and try again.' });
  }
  if (response.headers.has('X-Sign-On') && !signOn.get()) signOn.set({});
  if (response.status === 401 && typeof current === 'object' && session.get() === current) session.set('ended');
  // The token is refused if another tab has logged in again.
  if (response.status === 403 && params && name !== 'login') void refreshSession();
  if (!response.ok) {
    throw new ApiError(response.status, body.error ?? { message: `HTTP status ${response.status}` }, body.sql);
  }
  return body as T;
}

/** Calls a route.  The signal drops the request, upon which the server cancels a read. */
export function call<R extends Route>(route: R, params: Params = {}, signal?: AbortSignal): Promise<Result<Rows[R]>> {
  return request(route, params, { signal });
}

let slowCalls: Promise<unknown> = Promise.resolve();

/**
 * Calls a slow route.  The server runs one at a time for each session, so the calls wait here, where they take none of
 * the browser's connections.  The signal skips a call that waits, and cancels one that was sent.
 */
export function callSlow<R extends Route>(route: R, params: Params, signal: AbortSignal): Promise<Result<Rows[R]>> {
  const result = slowCalls.then(async () => {
    signal.throwIfAborted();

    const named = { headers: { 'X-Call': String(1 + Math.floor(Math.random() * 2 ** 31)) } };
    const running = request<Result<Rows[R]>>(route, params, named);
    const ended = running.then(
      () => 'ended',
      () => 'ended',
    );
    let state = await Promise.race([ended, new Promise((wake) => signal.addEventListener('abort', wake))]);

    // The server remembers only the latest request to cancel, which may be another tab's, so it is repeated.
    while (state !== 'ended') {
      await request('cancel', {}, named).catch(() => undefined);
      state = await Promise.race([ended, new Promise((wake) => setTimeout(wake, 500))]);
    }
    return running;
  });

  slowCalls = result.catch(() => undefined);
  return result;
}

/** Asks the server who is logged in.  That can change in another tab. */
export async function refreshSession(): Promise<void> {
  try {
    const found = await request<Session>('session');
    const known = session.get();

    if (typeof known !== 'object' || known.csrf !== found.csrf) session.set(found);
  } catch (failure) {
    if (session.get() !== 'unknown') return;

    // After any other failure the session may be alive in another tab, and a login would end it.
    if (signOn.get() && !(failure instanceof ApiError && failure.status === 401)) {
      signOn.set({ error: failure });
      session.set('none');
      return;
    }

    // Only a page that has just been loaded signs on, or else an abandoned one would never be logged out.
    try {
      session.set(signOn.get() ? await request<Session>('login', {}) : 'none');
    } catch (error) {
      signOn.set({ error });
      session.set('none');
    }
  }
}

export async function logIn(user: string, password: string): Promise<void> {
  session.set(await request<Session>('login', { user, password }));
}

export async function logOut(): Promise<void> {
  await request('logout', {});
  session.set('none');
}
