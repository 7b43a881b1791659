// What an installation still lacks.

import { useProtectionCauses, useRoute } from '../../api/queries';
import type { Stream } from '../../api/rows';
import { cannotConfigure, useViewer } from '../../api/viewer';
import { Link, usePath } from '../../lib/router';
import { Button } from '../../ui/controls';
import { Icon } from '../../ui/Icon';
import { Callout } from '../../ui/messages';
import { perform, toastError } from '../../ui/toast';

/** A banner rather than a redirection, since the queue can have alerts of other nodes and of former streams */
export function SetupBanner() {
  const { streams } = useViewer();

  if (usePath() === '/setup' || streams.length > 0) return null;
  return (
    <section className="protection callout info welcome" aria-label="Setup">
      <Icon name="info" />
      <div>
        <strong>No table is watched yet.</strong> A few steps lead from your table to its first alert.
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
  const denied = cannotConfigure(useViewer());
  const causes = useProtectionCauses();
  const accept = (object: string | null) =>
    perform(
      'accept_cause',
      { stream, name: 'unmatched', object },
      ['protection_causes'],
      () => 'The reference no longer degrades protection.',
    ).catch(toastError);

  return causes
    .filter((cause) => cause.stream === stream && cause.name === 'unmatched')
    .map(({ object }) => (
      <Callout key={object} tone="warning">
        <div className="row wrap">
          <p>
            <strong>Reference {object} has never found a row.</strong> Correct its match, unless matches are rare, as in
            a block list.
          </p>
          <Button denied={denied} onPress={() => accept(object)}>
            Matches are rare
          </Button>
        </div>
      </Callout>
    ));
}
