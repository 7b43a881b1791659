// What an installation still lacks.

import { useRoute } from '../../api/queries';
import type { Stream } from '../../api/rows';
import { useViewer } from '../../api/viewer';
import { Link, usePath } from '../../lib/router';
import { Icon } from '../../ui/Icon';
import { Callout } from '../../ui/messages';

/** A banner rather than a redirection, since the queue can have alerts of other nodes and of former streams */
export function SetupBanner() {
  const { streams } = useViewer();

  if (usePath() === '/setup' || streams.length > 0) return null;
  return (
    <section className="protection callout info welcome" aria-label="Setup">
      <Icon name="info" />
      <div>
        <strong>No table is watched yet.</strong> Three steps lead from your table to its first alert.
      </div>
      <Link className="button primary" to="/setup">
        Get started
      </Link>
    </section>
  );
}

export function MissingIndexes({ stream: { stream, version } }: { stream: Stream }) {
  // The route ignores the version, which only makes the cache read it again.
  const rows = useRoute('missing_indexes', { stream, version }, { keep: true }).data?.rows ?? [];

  if (rows.length === 0) return null;
  return (
    <Callout tone="warning">
      <div className="stack">
        <p>
          <strong>Indexes are missing.</strong> Without them, scoring can read the whole table, and a screen makes
          payments wait for that. Ask the table's owner to run:
        </p>
        <pre>{rows.map(({ remediation }) => remediation.replace(/;?$/, ';')).join('\n')}</pre>
        {rows.some(({ remediation }) => !remediation.includes('CONCURRENTLY')) && (
          <p>Without CONCURRENTLY, building an index blocks writes to the table.</p>
        )}
      </div>
    </Callout>
  );
}

export function UnmatchedReferences({ stream: { stream } }: { stream: Stream }) {
  return useRoute('unmatched_references', { stream }, { poll: 15_000 }).data?.rows.map(({ object }) => (
    <Callout key={object} tone="warning">
      <p>
        <strong>Reference {object} has never found a row.</strong> Unless matches are rare, as in a block list, correct
        its match.
      </p>
    </Callout>
  ));
}
