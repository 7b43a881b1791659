// The last step: raise the alerts of stored rows.  They are delivered like any other, so they are counted first.

import { useState } from 'react';
import { ApiError, type Params } from '../../api/client';
import { QUEUE_ROUTES, refresh, RULE_ROUTES, useRoute, useSlowRoute } from '../../api/queries';
import type { Stream } from '../../api/rows';
import { cannotConfigure, cannotRead, useViewer } from '../../api/viewer';
import { addDays, count, isDay, plural } from '../../lib/format';
import { Link, navigate, url } from '../../lib/router';
import { Button, Field } from '../../ui/controls';
import { Callout } from '../../ui/messages';
import { Panel, Rows, Running, SlowRows } from '../../ui/Panel';
import { toast, toastError, write } from '../../ui/toast';
import { ActivateButton } from './Activate';
import { MissingIndexes } from './notices';

function Rescan({ stream, version }: { stream: Stream; version: string }) {
  const viewer = useViewer();
  const [days, setDays] = useState({ first: addDays(stream.today, -6), last: stream.today });
  const [params, setParams] = useState<Params | null>(null);
  const trial = useSlowRoute('try_rescan', params, version);
  const isPeriod = isDay(days.first) && isDay(days.last) && days.first <= days.last;
  const denied =
    cannotConfigure(viewer) ?? cannotRead(stream) ?? (isPeriod ? undefined : 'Choose a first and a last day.');
  const day = (name: keyof typeof days, label: string) => (
    <Field label={label}>
      <input
        type="date"
        value={days[name]}
        onChange={(event) => {
          setDays({ ...days, [name]: event.target.value });
          setParams(null);
        }}
      />
    </Field>
  );

  function countAlerts() {
    if (params) trial.run();
    else setParams({ stream: stream.stream, from_time: days.first, to_time: addDays(days.last, 1) });
  }

  async function raise() {
    const { rows, notices, sql } = await write('rescan', { ...params, version });

    await refresh(rows[0] ? QUEUE_ROUTES : RULE_ROUTES);
    if (!rows[0]) throw new ApiError(0, { message: 'The rules have changed, so no alert was raised. Count again.' });
    toast({ message: `Raised ${plural(rows[0].raised, 'alert')}.`, notices, sql });
    if (location.pathname === '/setup') navigate(url('/', { stream: stream.stream }));
  }

  return (
    <Panel title="Score stored rows" note="with the active rules" sql={[trial.query]} tools={<Running of={[trial]} />}>
      <div className="row wrap inset inline-form">
        {day('first', 'First day')}
        {day('last', 'Last day')}
        <Button look={params ? undefined : 'primary'} denied={denied} onPress={countAlerts}>
          Count alerts
        </Button>
      </div>
      {params && (
        <SlowRows of={trial} outdated={trial.query.isFetching}>
          {([found]) =>
            found && (
              <div className="row wrap inset">
                <p className="grow" role="status">
                  <strong>
                    {plural(found.scored, 'row')} would raise {plural(found.raised, 'alert')}.
                  </strong>{' '}
                  {found.added !== '0' && `${count(found.added)} more would join an alert. `}
                  {found.known !== '0' && `${count(found.known)} had one already. `}
                  {found.raised === '0' ? 'Try other days, or more rules.' : 'They will be delivered like any other.'}
                </p>
                {(found.raised !== '0' || found.added !== '0') && (
                  <Button look="primary" onPress={() => raise().catch(toastError)}>
                    Raise alerts
                  </Button>
                )}
              </div>
            )
          }
        </SlowRows>
      )}
    </Panel>
  );
}

export function FirstAlerts({ stream }: { stream: Stream }) {
  const rules = useRoute('rules', { stream: stream.stream });
  const active = rules.data?.rows.filter((rule) => rule.status === 'active') ?? [];
  const waiting = useRoute('proposals').data?.rows.find((row) => row.stream === stream.stream && row.status === 'open');

  return (
    <Rows of={rules}>
      {() => (
        <>
          <Callout tone={active[0] ? 'good' : 'info'}>
            <div className="row wrap">
              <p className="grow">
                {active[0]
                  ? `New rows are scored with ${plural(active.length, 'active rule')}.`
                  : 'No rule is active yet.'}{' '}
                {waiting && (
                  <>
                    <Link to={`/approvals/${waiting.proposal_id}`}>Proposal {waiting.proposal_id}</Link> waits for
                    approval.
                  </>
                )}
              </p>
              <ActivateButton stream={stream} next={url('/setup', { stream: stream.stream, step: 'alerts' })} />
            </div>
          </Callout>
          <MissingIndexes stream={stream} />
          {active[0] && <Rescan key={active[0].version} stream={stream} version={active[0].version} />}
        </>
      )}
    </Rows>
  );
}
