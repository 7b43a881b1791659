// From a table to its first alert.  Progress is in the database and the URL, so a colleague can carry on.

import { useStream } from '../../api/viewer';
import { Link, url, useParams } from '../../lib/router';
import { Page } from '../../ui/Page';
import { Packs } from '../rules/Packs';
import { FirstAlerts } from './FirstAlerts';
import { Fit } from './Fit';
import { LifeCycle } from './Settings';
import { Watch } from './Watch';

export function SetupPage() {
  const params = useParams();
  const stream = useStream(params.stream);
  const current = !stream ? 0 : ({ states: 1, fit: 3, alerts: 4 }[params.step ?? ''] ?? 2);
  const rules = url('/setup', { stream: stream?.stream });
  const alerts = url('/setup', { stream: stream?.stream, step: 'alerts' });
  const steps = [
    ['Choose a table', url('/setup', { table: stream?.table_name })],
    ['Say what is paid', url('/setup', { stream: stream?.stream, step: 'states' })],
    ['Add rules', rules],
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
      ) : current === 4 ? (
        <FirstAlerts key={stream.stream} stream={stream} />
      ) : current === 3 ? (
        <Fit key={stream.stream} stream={stream} next={alerts} />
      ) : current === 1 ? (
        <>
          <LifeCycle stream={stream} />
          <div className="row wrap">
            <Link className="button" to={rules}>
              Go on to the rules
            </Link>
            <p className="muted">
              Without a life cycle, rules still raise their alerts. You can add one under Settings.
            </p>
          </div>
        </>
      ) : (
        <>
          <p className="muted">
            Start with a pack, or{' '}
            <Link to={url('/workbench', { stream: stream.stream })}>build a rule of your own</Link>.
          </p>
          <Packs key={stream.stream} stream={stream} next={alerts} />
        </>
      )}
    </Page>
  );
}
