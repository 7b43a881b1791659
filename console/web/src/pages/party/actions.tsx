// What analysts have done about a party or payment, and what still needs approval.

import type { Party, PartyAction, PartyLimit } from '../../api/partyRows';
import { PARTY_ROUTES, useRoute } from '../../api/queries';
import { useViewer } from '../../api/viewer';
import { rounded, timeText } from '../../lib/format';
import { Link } from '../../lib/router';
import { Button } from '../../ui/controls';
import { Failure } from '../../ui/messages';
import { perform, toastError, write } from '../../ui/toast';
import { Ago } from '../../ui/values';
import { HistoryPanel } from '../alert/History';
import { useNote } from '../alert/note';
import { eventUrl } from '../events/values';
import { partyUrl } from './kinds';

const STATES = {
  pending: 'awaits approval',
  rejected: 'rejected',
  replaced: 'ended',
  expired: 'expired',
  used: 'used',
};

/** Says what an action does, as in "block until 5 Jan". */
function effectOf({ action, name, maximum, until }: PartyAction): string {
  const effects = {
    block: 'block',
    trust: 'trust',
    unblock: 'end of block or trust',
    note: 'note',
    limit: `limit ${name} at ${maximum === null ? 'its usual maximum' : rounded(maximum)}`,
    pass: 'pass for a retry',
    fraud: 'report of fraud',
    'no fraud': 'report withdrawn',
  };

  return effects[action] + (until ? ` until ${timeText(until)}` : '');
}

export const describeAction = (action: PartyAction) =>
  effectOf(action) + (action.state === 'active' ? '' : ` (${STATES[action.state]})`);

export function PartyHistory({ party, limits }: { party: Party; limits: PartyLimit[] }) {
  const { analyst } = useViewer();
  const note = useNote(`party ${party.kind} ${party.value}`);
  const actions = useRoute('party_actions', {
    ...party,
    limits: limits.map(({ stream, name, entity }) => ({ stream, name, parts: Object.values(entity) })),
  });
  const rows = actions.data?.rows.toReversed() ?? [];

  if (actions.error) return <Failure error={actions.error} retry={actions.refetch} />;
  return (
    (analyst || rows.length > 0) && (
      <HistoryPanel
        changes={rows.map((row) => ({ ...row, changed_at: row.made_at, changed_by: row.made_by }))}
        describe={(row) => `· ${describeAction(row)}`}
        source={actions}
        note={note}
        save={(text) => write('add_party_note', { ...party, note: text })}
        affected={PARTY_ROUTES}
      />
    )
  );
}

function Pending({ of }: { of: PartyAction }) {
  const { analyst, admin, user, streams } = useViewer();
  const { action_id, stream, name, value } = of;
  const own = of.made_by === user;
  const denied = analyst || admin ? undefined : 'Deciding needs the role risk_alert_analyst or risk_alert_admin.';
  const title = stream === null ? `${name} ${value}` : `${name === null ? 'Payment ' : ''}${value} in ${stream}`;
  const to =
    stream === null
      ? partyUrl(streams, { kind: name ?? '', value })
      : name === null && eventUrl(stream, { event_key: value });
  const decide = (route: 'approve_action' | 'reject_action', done: string) =>
    perform(route, { action_id }, PARTY_ROUTES, () => done).catch(toastError);

  return (
    <li className="room">
      <p>
        <strong>{to ? <Link to={to}>{title}</Link> : title}</strong>: {effectOf(of)}
      </p>
      <p className="muted">
        {of.made_by}, <Ago at={of.made_at} />: {of.note}
      </p>
      <div className="row">
        <Button
          look="good"
          denied={own ? 'Somebody else must approve it.' : denied}
          onPress={() => decide('approve_action', 'It is in effect.')}
        >
          Approve
        </Button>
        <Button denied={denied} onPress={() => decide('reject_action', 'It will not take effect.')}>
          {own ? 'Withdraw' : 'Reject'}
        </Button>
      </div>
    </li>
  );
}

export function PendingActions() {
  const pending = useRoute('pending_actions');

  if (pending.error) return <Failure error={pending.error} retry={pending.refetch} />;
  return (
    Boolean(pending.data?.rows.length) && (
      <section className="waiting" aria-label="Actions about parties">
        <h2 className="line">Actions about parties</h2>
        <ul>
          {pending.data?.rows.map((row) => (
            <Pending key={row.action_id} of={row} />
          ))}
        </ul>
        <h2 className="line">Changes of rules</h2>
      </section>
    )
  );
}
