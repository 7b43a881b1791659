// From a table to its first alert.  Progress is in the database and the URL, so a colleague can carry on.

import { useStream } from '../../api/viewer';
import { Link, url, useParams } from '../../lib/router';
import { Page } from '../../ui/Page';
import { Limits } from '../rules/Limits';
import { Packs } from '../rules/Packs';
import { FirstAlerts } from './FirstAlerts';
import { Fit } from './Fit';
import { MissingIndexes } from './notices';
import { Watch } from './Watch';

export function SetupPage() {
  const params = useParams();
  const stream = useStream(params.stream);
  const current = !stream ? 0 : ({ fit: 2, alerts: 3 }[params.step ?? ''] ?? 1);
  const rules = url('/setup', { stream: stream?.stream });
  const alerts = url('/setup', { stream: stream?.stream, step: 'alerts' });
  const steps = [
    ['Say what a payment is', url('/rules', { stream: stream?.stream, tab: 'settings' })],
    ['Add limits and rules', rules],
    ['Fit the rules', url('/setup', { stream: stream?.stream, step: 'fit' })],
    ['Get alerts', alerts],
  ] as const;

  return (
    <Page
      key={current}
      title="Set up a stream"
      about={stream?.table_name ?? 'A stream is a table whose new rows are scored.'}
    >
      <ol className="setup-steps" aria-label="Steps">
        {steps.map(([name, to], index) => (
          <li key={name} aria-current={index === current ? 'step' : undefined}>
            {stream && index !== current ? <Link to={to}>{name}</Link> : name}
          </li>
        ))}
      </ol>
      {!stream ? (
        <Watch />
      ) : current === 3 ? (
        <FirstAlerts key={stream.stream} stream={stream} />
      ) : current === 2 ? (
        <Fit key={stream.stream} stream={stream} next={alerts} />
      ) : (
        <>
          <Limits stream={stream} />
          <MissingIndexes stream={stream} />
          <p className="muted">
            For rules, start with a pack, or{' '}
            <Link to={url('/workbench', { stream: stream.stream })}>build a rule of your own</Link>.
          </p>
          <Packs key={stream.stream} stream={stream} next={alerts} />
        </>
      )}
    </Page>
  );
}
