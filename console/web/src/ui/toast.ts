// Short messages about actions, and the record of their statements.

import { ApiError, call, type Notice, type Params, type Result } from '../api/client';
import { refresh } from '../api/queries';
import type { Route, Rows } from '../api/rows';
import { Store } from '../lib/store';

export interface Toast extends Notice {
  failed?: boolean;
  notices?: Notice[];
  sql?: string;
  undo?: () => Promise<void>;
}

export const currentToast = new Store<Toast | null>(null);

/** The statements of the latest actions, oldest first */
export const actionLog = new Store<string[]>([]);

/** What the key U does, the latest action last.  An action that cannot be undone ends what came before it. */
export const undoStack = new Store<(() => Promise<void>)[]>([]);

/** How many undos are under way.  The page still shows the next alert then, not the one that comes back. */
export const pendingUndos = new Store(0);

export function toast(message: Toast): void {
  currentToast.set(message);
  if (message.undo) undoStack.set([...undoStack.get().slice(-9), message.undo]);
}

export function toastError(error: unknown): void {
  if (error instanceof ApiError) toast({ ...error.report, failed: true, sql: error.sql });
  else toast({ message: String(error), failed: true });
}

/** Calls a route that changes something, and records its statement. */
export async function write<R extends Route>(route: R, params: Params): Promise<Result<Rows[R]>> {
  const result = await call(route, params);

  actionLog.set([...actionLog.get().slice(-49), result.sql]);
  return result;
}

/** Performs an action, reports it with its warnings, and reads the affected routes again.  Errors are thrown. */
export async function perform<R extends Route>(
  route: R,
  params: Params,
  affected: Route[],
  describe: (row: Rows[R] | undefined) => string,
): Promise<Rows[R] | undefined> {
  undoStack.set([]);
  try {
    const { rows, notices, sql } = await write(route, params);

    toast({ message: describe(rows[0]), notices, sql });
    return rows[0];
  } finally {
    await refresh(affected);
  }
}
