// The room that a party has under each limit.

import type { Party, PartyLimit } from '../../api/partyRows';
import type { Query } from '../../api/queries';
import { cannotWork, useStream, useViewer } from '../../api/viewer';
import { partText, ratio } from '../../lib/format';
import { Button } from '../../ui/controls';
import { openDialog } from '../../ui/Dialog';
import { OptionalPanel } from '../../ui/Panel';
import { Time } from '../../ui/values';
import { useLimitFormat } from '../rules/Limits';
import { OverrideLimit } from './dialogs';

function Room({ limit, party }: { limit: PartyLimit; party: Party }) {
  const viewer = useViewer();
  const { stream, name, entity, maximum, used, left, frees_at, overridden, until } = limit;
  const { currency: column, currency_code } = useStream(stream) ?? {};
  const currency = currency_code ?? Object.entries(entity).find(([part]) => partText(part) === column)?.[1];
  const format = useLimitFormat(stream, name);

  // A limit can be for the party's owner, or for the party in one currency.
  const scope = Object.entries(entity)
    .filter(([, value]) => value !== party.value)
    .map(([part, value]) => `${partText(part)} ${value}`);

  return (
    <div className="room">
      <div className="row">
        <h3 className="grow">
          {name} <span className="muted">{[...scope, ...(viewer.streams.length > 1 ? [stream] : [])].join(', ')}</span>
        </h3>
        <Button
          aria-label={`Change limit ${name}`}
          denied={cannotWork(viewer)}
          onPress={() =>
            openDialog(<OverrideLimit limit={limit} present={format(maximum, currency)} currency={currency} />)
          }
        >
          Change
        </Button>
      </div>
      <div className="track">
        <div className="points" style={{ width: `${Math.min(100, 100 * (ratio(used, maximum) ?? 1))}%` }} />
      </div>
      <p>
        {format(used, currency)} used, <strong>{format(left, currency)} left</strong> of {format(maximum, currency)}
      </p>
      {overridden && (
        <p className="muted small">
          This maximum is its own{' '}
          {until ? (
            <>
              until <Time at={until} />
            </>
          ) : (
            'for good'
          )}
          .
        </p>
      )}
      {frees_at && (
        <p className="muted small">
          More is free from <Time at={frees_at} />.
        </p>
      )}
    </div>
  );
}

export function Limits({ of, party }: { of: Query<PartyLimit>; party: Party }) {
  return (
    <OptionalPanel title="Limits" of={of}>
      {(rows) => rows.map((limit, at) => <Room key={at} limit={limit} party={party} />)}
    </OptionalPanel>
  );
}
