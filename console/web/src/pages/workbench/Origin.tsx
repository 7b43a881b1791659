import { useRoute, useSlowRoute } from '../../api/queries';
import type { Alert, Stream } from '../../api/rows';
import { entityText, outcomesOf } from '../../lib/format';
import { alertUrl, Link } from '../../lib/router';
import { Failure } from '../../ui/messages';
import { Panel, Rows, Running } from '../../ui/Panel';
import { AlertState, Badge } from '../../ui/values';
import { Parts } from '../alert/Why';

/** Returns the time of the first event that reached the alert's score, unless the list of its events is cut off. */
function timeOfShownEvent({ event_list, events, score }: Alert): string | undefined {
  if (!event_list || event_list.length < Number(events)) return undefined;
  return event_list.findLast((event) => event.score === score)?.event_time;
}

/** The alert that the analyst came from, and whether the edited condition would still fire for its event */
export function Origin({
  id,
  stream,
  rule,
  condition,
  waits,
}: {
  id: string;
  stream: Stream;
  rule: string;
  condition: string | null;
  waits: boolean;
}) {
  const details = useRoute('alert', { alert_id: id });
  const explanation = useRoute('explain_alert', { alert_id: id });
  const alert = details.data?.rows[0]?.alert;
  const time = alert ? timeOfShownEvent(alert) : undefined;
  const test = useSlowRoute(
    'test_moment',
    time && condition && !waits ? { stream: stream.stream, condition, event_time: time } : null,
    stream.version,
  );
  const result = test.query.isPlaceholderData ? undefined : test.query.data?.rows[0];

  // Other events can have the same time, so only "none" and "all" say something about this one.
  const verdict =
    !result || result.events === '0' ? null : result.fired === '0' ? (
      <Badge tone="good">No longer fires</Badge>
    ) : result.fired === result.events ? (
      <Badge tone="warn">Still fires</Badge>
    ) : null;

  return (
    <Panel
      title={`Alert ${id}`}
      sql={[explanation, test.query]}
      tools={
        <>
          <Running of={[test]} />
          {verdict}
        </>
      }
      note={
        alert && (
          <>
            <Link to={alertUrl(id)}>{entityText(alert.entity ?? 'Open')}</Link>{' '}
            <AlertState alert={alert} names={outcomesOf(alert)} />
          </>
        )
      }
    >
      {test.query.error && <Failure error={test.query.error} retry={test.run} />}
      <Rows of={explanation}>
        {(parts) => (
          <div className="fired">
            <Parts stream={stream.stream} parts={parts.filter((part) => part.rule === rule)} />
          </div>
        )}
      </Rows>
    </Panel>
  );
}
