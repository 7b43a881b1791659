// One event, and why it was decided as it was.

import { type ReactNode, useState } from 'react';
import type { FoundEvent, Refusal } from '../../api/eventRows';
import { type Query, useRoute } from '../../api/queries';
import type { Stream } from '../../api/rows';
import { cannotWork, useViewer } from '../../api/viewer';
import { valueText } from '../../lib/format';
import { alertUrl, Link, url, useParams } from '../../lib/router';
import { Button } from '../../ui/controls';
import { openDialog } from '../../ui/Dialog';
import { Callout, Empty } from '../../ui/messages';
import { Page, WithStream } from '../../ui/Page';
import { Panel, Rows } from '../../ui/Panel';
import { Condition } from '../../ui/Sql';
import { Badge, Time } from '../../ui/values';
import { Hits } from '../alert/Hits';
import { Parts, useGeneratedText, useIsBuiltIn } from '../alert/Why';
import { AddToCase } from '../cases/OfAlert';
import { describeAction } from '../party/actions';
import { PassOnce, ReportFraud } from '../party/dialogs';
import { NoScreen } from '../setup/refusals';
import { Decision, FateBadge, Values, Verdict } from './values';

const ORIGINS = {
  screen: 'The screen wrote this decision into the row.',
  alert: 'This is the decision in its alert. It does not show whether the event was stopped.',
  none: 'Neither a column that you may read nor an alert on this server has a decision for it. It may have passed, been snoozed, or not been scored.',
};

/** The words and quoted identifiers of a condition; a string is one token, which matches no name. */
const namesIn = (condition: string) =>
  [...condition.matchAll(/'[^']*'|"([^"]*)"|[\p{L}\d_.]+/gu)].map(([token, quoted]) => quoted ?? token);

function Reasons({
  stream,
  event,
  source,
  children,
}: {
  stream: string;
  event: FoundEvent | Refusal;
  source: Query;
  children: ReactNode;
}) {
  const version = event.rule_set_version;
  const rules = useRoute('rules_of_version', version ? { stream, version } : null);
  const generatedText = useGeneratedText(stream);
  const ruleOf = (name: string) => rules.data?.rows.find((other) => other.name === name);
  const isByPoints =
    !rules.isLoading && !event.rules?.some((name) => name === 'blocked_party' || ruleOf(name)?.decision);
  const thresholds = isByPoints && rules.data?.rows[0];
  const values = 'features' in event ? Object.entries({ ...event.event, ...event.features }) : [];

  return (
    <Panel title="Decision" note={version && `rules of version ${version}`} sql={[source, rules]}>
      <div className="inset stack">
        <p>
          <Decision of={event} /> {isByPoints && event.score !== null && <strong>Score {event.score}</strong>}
          {thresholds && ` (review from ${thresholds.review_at}, deny from ${thresholds.deny_at})`}
        </p>
        <Verdict of={event} />
        <p className="muted">{children}</p>
        {event.error && <Callout tone="warning">{event.error}</Callout>}
      </div>
      {event.rules?.map((name) => {
        const reason = event.reasons?.find((other) => other.rule === name);
        const rule = reason && ruleOf(name);
        const words = generatedText(name, rule?.condition ?? '');
        const condition = !words && rule?.condition;
        const read = values.filter(([key]) => condition && namesIn(condition).includes(key));

        return (
          <div key={name} className="fired">
            <h3>
              {name}
              {rule?.decision && (
                <Badge>
                  {rule.decision === 'review' || rule.decision === 'challenge' ? 'at least' : 'decides'} {rule.decision}
                </Badge>
              )}
              <span className="end">
                {reason ? isByPoints && `${reason.points ?? 0} points` : <small className="muted">in its alert</small>}
              </span>
            </h3>
            {reason?.text !== name && <p>{reason?.text}</p>}
            {words && <p className="muted">{words}</p>}
            {condition && <Condition stream={stream} text={condition} />}
            {read.length > 0 && (
              <p className="muted">{read.map(([key, value]) => `${key} was ${valueText(value)}`).join(', ')}</p>
            )}
            {condition && rule?.former_condition && (
              <p className="muted">
                Outside its rollout: <Condition stream={stream} text={rule.former_condition} />
              </p>
            )}
          </div>
        );
      })}
    </Panel>
  );
}

/** What has become of a payment, and what an analyst can do about it */
function Fate({ stream, event }: { stream: Stream; event: FoundEvent | Refusal }) {
  const denied = cannotWork(useViewer());
  const payment = { stream: stream.stream, event_key: event.event_key ?? '' };
  const [fate] = useRoute('payment_fate', stream.readable && event.event_key ? payment : null).data?.rows ?? [];
  const actions = useRoute('payment_actions', payment).data?.rows ?? [];
  const isReported = actions.some(({ action, state }) => action === 'fraud' && state === 'active');
  const isBuiltIn = useIsBuiltIn(stream.stream);
  const isBound = event.rules?.some((name) => name !== 'trusted_party' && isBuiltIn(name));
  const isStopped = fate ? ['refused', 'denied', 'expired'].includes(fate.fate ?? '') : event.source === 'refused';

  if (event.event_key === null) return null;
  return (
    <>
      <div className="row wrap">
        <p className="fate">
          {fate && (
            <>
              {event.source === 'refused' && fate.refused_id !== event.refused_id && 'A later attempt: '}
              <FateBadge of={fate} />
            </>
          )}
        </p>
        {fate?.fate === 'waiting' && (
          <Link className="button primary" to={url('/', { of: stream.stream, payment: event.event_key })}>
            Decide it
          </Link>
        )}
        {isStopped && !isBound && (
          <Button denied={denied} onPress={() => openDialog(<PassOnce payment={payment} />)}>
            Let a retry pass
          </Button>
        )}
        {event.source === 'stored' && (isReported || !fate?.is_fraud) && (
          <Button denied={denied} onPress={() => openDialog(<ReportFraud payment={payment} withdraw={isReported} />)}>
            {isReported ? 'Withdraw the report' : 'Report fraud'}
          </Button>
        )}
        <Button
          denied={denied}
          onPress={() => openDialog(<AddToCase subjects={[payment]} title={`Payment ${event.event_key}`} />)}
        >
          Add to a case
        </Button>
      </div>
      {actions.map((action) => (
        <Callout key={action.action_id} tone="info">
          <strong>{action.made_by}</strong>, <Time at={action.made_at} />: {describeAction(action)}. “{action.note}”
        </Callout>
      ))}
    </>
  );
}

function Refused({ stream, id }: { stream: Stream; id: string }) {
  const query = useRoute('refused_event', { stream: stream.stream, refused_id: id });

  return (
    <Rows of={query} empty="This server has no such refused event. It may have been deleted.">
      {([event]) =>
        event && (
          <>
            <Fate stream={stream} event={event} />
            {event.hits && <Hits alert={{ refused_id: id }} hits={event.hits} source={query} />}
            <div className="columns">
              <Reasons stream={stream.stream} event={event} source={query}>
                The screen stopped it on <Time at={event.refused_at} seconds />, so it is not in the table.
                {event.role &&
                  ` It came from role ${event.role}${event.application_name ? ` (${event.application_name})` : ''}.`}{' '}
                {event.alert_id && <Link to={alertUrl(event.alert_id)}>Alert {event.alert_id}</Link>}
              </Reasons>
              <div className="stack">
                <Panel title="Event" note="the columns that rules and features use">
                  <Values of={event.event} stream={stream} />
                </Panel>
                {Object.keys(event.features ?? {}).length > 0 && (
                  <Panel title="Features" note="as the screen saw them">
                    <Values of={event.features} />
                  </Panel>
                )}
              </div>
            </div>
          </>
        )
      }
    </Rows>
  );
}

/** Runs only on request, since it computes the event's features. */
function PresentRules({ stream, eventKey }: { stream: string; eventKey: string }) {
  const [asked, setAsked] = useState(false);
  const query = useRoute('explain_stored', asked ? { stream, event_key: eventKey } : null);

  return (
    <Panel title="Under the present rules" note="not what was decided" sql={asked ? [query] : undefined}>
      {asked ? (
        <Rows of={query} empty="The stream has no rules.">
          {(parts) =>
            [...new Set(parts.map((part) => part.rule))].map((rule) => (
              <div key={rule} className="fired">
                <h3>{rule}</h3>
                <Parts stream={stream} eventKey={eventKey} parts={parts.filter((part) => part.rule === rule)} />
              </div>
            ))
          }
        </Rows>
      ) : (
        <div className="inset">
          <Button onPress={() => setAsked(true)}>Evaluate</Button>
        </div>
      )}
    </Panel>
  );
}

function Stored({ stream, eventKey }: { stream: Stream; eventKey: string }) {
  const query = useRoute('find_events', { stream: stream.stream, event_key: eventKey, max_rows: 1000 });
  const event = query.data?.rows.find((row) => row.source === 'stored');
  const refusal = query.data?.rows.find((row) => row.refused_id)?.refused_id;

  if (!event && refusal) return <Refused stream={stream} id={refusal} />;
  return (
    <Rows of={query}>
      {() =>
        event ? (
          <>
            <Fate stream={stream} event={event} />
            <div className="columns">
              <div className="stack">
                {event.decision === 'deny' && event.recorded_by === 'alert' && <NoScreen stream={stream} />}
                <Reasons stream={stream.stream} event={event} source={query}>
                  {!event.verdict && ORIGINS[event.recorded_by ?? 'none']}{' '}
                  {event.alert_id && <Link to={alertUrl(event.alert_id)}>Alert {event.alert_id}</Link>}
                </Reasons>
                <PresentRules stream={stream.stream} eventKey={eventKey} />
              </div>
              <Panel title="Event" note="as it is now">
                <Values of={event.event} stream={stream} />
              </Panel>
            </div>
          </>
        ) : (
          <Empty>This server has no such row that you may see.</Empty>
        )
      }
    </Rows>
  );
}

export function EventPage() {
  const { key = '', refused } = useParams();

  return (
    <WithStream title="Payment">
      {(stream) => (
        <Page
          title={refused ? 'Attempted payment' : `Payment ${key}`}
          about={<Link to={url('/events', { stream: stream.stream })}>Stream {stream.stream}</Link>}
        >
          {refused ? <Refused stream={stream} id={refused} /> : <Stored key={key} stream={stream} eventKey={key} />}
        </Page>
      )}
    </WithStream>
  );
}
