// The buttons of an alert, and their dialogs.

import { ALERT_ROUTES, useRoute } from '../../api/queries';
import type { Alert, Outcome } from '../../api/rows';
import { cannotRead, cannotWork, useStream, useViewer } from '../../api/viewer';
import { entityText, OUTCOME_KEYS, outcomesOf } from '../../lib/format';
import { navigate, url } from '../../lib/router';
import { Button, Field, Select } from '../../ui/controls';
import { FormDialog, openDialog } from '../../ui/Dialog';
import { Rows } from '../../ui/Panel';
import { perform, toastError } from '../../ui/toast';
import { AddToCase } from '../cases/OfAlert';
import { AddToList, DURATIONS } from '../lists/dialogs';
import { Decision, useOpenPayment, waitingOf } from '../reviews/verdict';
import type { Note } from './note';
import { type Resolution, resolveOne } from './resolve';
import { hasRefusal, type Subject } from './subjects';

export const tuneUrl = (alert: Alert, rule: string) =>
  url('/workbench', { stream: alert.stream, rule, alert: hasRefusal(alert) ? null : alert.alert_id });

function Assign({ alert }: { alert: Alert }) {
  const { user } = useViewer();
  const { alert_id } = alert;
  const analysts = useRoute('analysts');

  return (
    <FormDialog
      key={String(analysts.isPending)}
      title={`Assign alert ${alert_id}`}
      submit="Assign"
      onSubmit={(field) => {
        const assignee = field('assignee');

        return assignee
          ? perform(
              'assign',
              { alert_id, assignee },
              ALERT_ROUTES,
              () => `Alert ${alert_id} is assigned to ${assignee}.`,
            )
          : perform('unassign', { alert_id }, ALERT_ROUTES, () => `Alert ${alert_id} is back in the queue.`);
      }}
    >
      <Rows of={analysts}>
        {(rows) => (
          <Field label="Analyst">
            <Select
              name="assignee"
              defaultValue={alert.assignee === user ? '' : user}
              options={[...(alert.assignee ? [['', 'Nobody'] as const] : []), ...rows.map((row) => row.analyst)]}
            />
          </Field>
        )}
      </Rows>
    </FormDialog>
  );
}

function Snooze({
  alert,
  resolve,
}: {
  alert: Alert;
  resolve: (note: string | null, snooze: string | null) => Promise<void>;
}) {
  const snooze = (reason: string | null, duration: string | null) =>
    perform('snooze', { alert_id: alert.alert_id, duration, reason }, ALERT_ROUTES, () => 'The rules are snoozed.');

  return (
    <FormDialog
      title={`Snooze ${entityText(alert.entity ?? '')}`}
      submit={alert.outcome ? 'Snooze' : 'Resolve and snooze'}
      onSubmit={(field) => (alert.outcome ? snooze : resolve)(field('note'), field('duration'))}
    >
      <p className="muted">
        {!alert.outcome && `The alert is resolved as ${outcomesOf(alert).false_positive.toLowerCase()}. `}
        Its rules raise no alerts for this entity for a while, except about other listed names. Scores and refusals are
        not affected.
      </p>
      <Field label="Reason">
        <input name="note" required={alert.outcome !== null} />
      </Field>
      <Field label="For">
        <Select name="duration" defaultValue="30 days" options={DURATIONS} />
      </Field>
    </FormDialog>
  );
}

function hasHits({ hits = [], event_list }: Alert, key: string): boolean {
  const rules = event_list?.find((event) => event.event_key === key)?.rules;

  return hits.some((hit) => rules?.includes(hit.rule) ?? true);
}

interface Props extends Pick<Resolution, 'events' | 'onResolved' | 'onUndone'> {
  alert: Alert;
  /** The columns of its event, for lists */
  values: Subject[];
  /** What is typed in the note field; a resolution takes it along */
  note: Note;
  /** True while alerts are selected in the queue.  The keys that resolve then belong to the selection. */
  hasSelection?: boolean;
  /** Opens the next waiting payment */
  onNext?: () => Promise<unknown>;
  /** True until the payment's row is in view */
  isLoading: boolean;
}

export function Actions({ alert, events, values, note, hasSelection, onResolved, onUndone, onNext, isLoading }: Props) {
  const payment = useOpenPayment(alert);
  const viewer = useViewer();
  const stream = useStream(alert.stream);
  const denied = cannotWork(viewer);
  const { alert_id, lead_rule } = alert;
  // A snooze would not keep the entity's next payment from being held.
  const canSnooze = alert.entity !== null && !alert.reviews?.length;
  const text = note.text.trim() || null;
  const resolution = { alert, events, user: viewer.user, onResolved, onUndone };
  const resolveAs = (outcome: Outcome) => ({
    hotkey: hasSelection ? undefined : OUTCOME_KEYS[outcome],
    denied,
    onPress: () => resolveOne({ ...resolution, outcome, note: text }).catch(toastError),
  });
  const reopen = () =>
    perform('reopen', { alert_id, note: text }, ALERT_ROUTES, () => `Alert ${alert_id} is open again.`).then(
      note.sent,
      toastError,
    );

  return (
    <div className="row wrap actions">
      {waitingOf(alert).length > 0 ? (
        payment && (
          <Decision
            key={`${payment.revision} ${payment.event_key}`}
            isLoading={isLoading}
            payment={payment}
            note={text}
            hasHits={hasHits(alert, payment.event_key)}
            onDecided={note.sent}
            onNext={onNext}
          />
        )
      ) : alert.outcome ? (
        <Button denied={denied} onPress={reopen}>
          Reopen
        </Button>
      ) : (
        <>
          <Button look="danger" {...resolveAs('true_positive')}>
            {outcomesOf(alert).true_positive}
          </Button>
          <Button look="good" {...resolveAs('false_positive')}>
            {outcomesOf(alert).false_positive}
          </Button>
          <Button {...resolveAs('inconclusive')}>Inconclusive</Button>
        </>
      )}
      {canSnooze && (
        <Button
          hotkey="s"
          denied={denied}
          onPress={() =>
            openDialog(
              <Snooze
                alert={alert}
                resolve={(reason, snooze) =>
                  resolveOne({
                    ...resolution,
                    outcome: 'false_positive',
                    note: [reason, text].filter(Boolean).join('\n') || null,
                    snooze,
                  })
                }
              />,
            )
          }
        >
          Snooze
        </Button>
      )}
      <span className="grow" />
      {!alert.outcome && !payment && (
        <Button hotkey="a" denied={denied} onPress={() => openDialog(<Assign alert={alert} />)}>
          Assign
        </Button>
      )}
      <Button denied={denied} onPress={() => openDialog(<AddToCase alerts={[alert_id]} entity={alert.entity} />)}>
        Add to a case
      </Button>
      <Button
        hotkey="l"
        denied={viewer.admin ? undefined : denied}
        onPress={() => openDialog(<AddToList stream={alert.stream} values={values} note={`alert ${alert_id}`} />)}
      >
        Put on a list
      </Button>
      {lead_rule && alert.event_key && alert.decision !== 'approve' && (
        <Button icon="tune" hotkey="t" denied={cannotRead(stream)} onPress={() => navigate(tuneUrl(alert, lead_rule))}>
          Tune this rule
        </Button>
      )}
    </div>
  );
}
