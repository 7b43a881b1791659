// Which columns hold which kind of party.

import type { Party } from '../../api/partyRows';
import type { Stream } from '../../api/rows';
import { entityUrl } from '../../lib/router';

export const kindOf = (stream: Stream, column: string) => stream.parties[column] ?? column;

/** Returns the URL of a party's page.  A kind that only a referenced table has gets none. */
export function partyUrl(streams: Stream[], { kind, value }: Party): string | undefined {
  return streams.flatMap((stream) =>
    stream.entity_columns
      .filter((column) => column === kind || kindOf(stream, column) === kind)
      .map((column) => entityUrl(stream.stream, column, value)),
  )[0];
}
