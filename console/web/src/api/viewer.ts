// Who uses the console, and what they may do.  The database decides; the pages only explain it beforehand.

import { createContext, useContext } from 'react';
import type { Rights, Stream } from './rows';

export interface Viewer extends Rights {
  user: string;
  database: string;
  cluster: boolean;
  streams: Stream[];
}

export const ViewerContext = createContext<Viewer | null>(null);

export function useViewer(): Viewer {
  const viewer = useContext(ViewerContext);

  if (!viewer) throw new Error('nobody is logged in');
  return viewer;
}

/** Returns the stream of that name, which is missing if it was dropped. */
export function useStream(name: string | undefined): Stream | undefined {
  return useViewer().streams.find((stream) => stream.stream === name);
}

// Each of these returns why the viewer may not do something, or undefined if nothing prevents it.

export function cannotWork(viewer: Viewer): string | undefined {
  return viewer.analyst ? undefined : 'Working on alerts needs the role risk_alert_analyst.';
}

export function cannotConfigure(viewer: Viewer): string | undefined {
  return viewer.admin ? undefined : 'This needs the role risk_alert_admin.';
}

export function cannotPropose(viewer: Viewer): string | undefined {
  return viewer.admin || viewer.analyst
    ? undefined
    : 'Proposing needs the role risk_alert_analyst or risk_alert_admin.';
}

export function cannotRead(stream: Stream | undefined): string | undefined {
  if (!stream) return 'The table is no longer watched.';
  return stream.readable ? undefined : `This needs SELECT on the table ${stream.table_name}. Ask its owner.`;
}
