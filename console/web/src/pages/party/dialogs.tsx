// The dialogs of actions about a party or one of its payments.  Each asks for a reason.

import type { ReactNode } from 'react';
import type { Params } from '../../api/client';
import type { Party, PartyAction, PartyLimit } from '../../api/partyRows';
import { PARTY_ROUTES } from '../../api/queries';
import { cannotWork, useViewer } from '../../api/viewer';
import { partText } from '../../lib/format';
import { Button, Field, type Option, Select } from '../../ui/controls';
import { FormDialog, openDialog } from '../../ui/Dialog';
import { NumberInput } from '../../ui/NumberInput';
import { perform } from '../../ui/toast';

const DURATIONS = ['1 hour', '1 day', '7 days', '30 days', '1 year'];
const OR_FOR_GOOD: Option[] = [...DURATIONS, ['', 'No expiry']];

interface Props {
  title: string;
  submit: string;
  route: 'override_limit' | 'block_party' | 'trust_party' | 'unblock_party' | 'pass_once';
  params: (field: (name: string) => string | null) => Params;
  /** The message once it has taken effect */
  done: string;
  /** The default, if the action expires; empty for one that does not by default */
  duration?: string;
  children: ReactNode;
}

function ActionDialog({ title, submit, route, params, done, duration, children }: Props) {
  return (
    <FormDialog
      title={title}
      submit={submit}
      danger={route === 'block_party'}
      onSubmit={(field) =>
        perform(route, { duration: field('duration'), note: field('note'), ...params(field) }, PARTY_ROUTES, (row) =>
          row?.state === 'pending' ? 'Nothing has changed yet: it needs approval.' : done,
        )
      }
    >
      {children}
      <Field label="Reason">
        <input name="note" required />
      </Field>
      {duration !== undefined && (
        <Field label="Lasts">
          <Select
            name="duration"
            defaultValue={duration}
            options={route === 'pass_once' ? DURATIONS.slice(0, 3) : OR_FOR_GOOD}
          />
        </Field>
      )}
    </FormDialog>
  );
}

interface OverrideProps {
  limit: PartyLimit;
  /** The present maximum, formatted */
  present: string;
  currency?: string | null;
}

export function OverrideLimit({ limit: { stream, name, entity, overridden }, present, currency }: OverrideProps) {
  const whose = Object.entries(entity)
    .map(([part, value]) => `${partText(part)} ${value}`)
    .join(', ');

  return (
    <ActionDialog
      title={`Change limit ${name} of ${whose}`}
      submit="Change"
      route="override_limit"
      params={(field) => {
        const typed = field('maximum');

        return { stream, name, entity, ...(typed ? { maximum: typed } : { duration: null }) };
      }}
      done="The limit is changed."
      duration="1 day"
    >
      <Field label="Maximum" hint={`It is ${present} now.${overridden ? ' Leave it empty for the usual one.' : ''}`}>
        <NumberInput name="maximum" currency={currency} required={!overridden} />
      </Field>
    </ActionDialog>
  );
}

export function StandingButtons({
  party,
  standing,
  pending,
}: {
  party: Party;
  standing?: PartyAction;
  pending: PartyAction[];
}) {
  const denied = cannotWork(useViewer());
  const name = `${party.kind} ${party.value}`;
  const requested = (route: Props['route']) =>
    pending
      .filter(({ action }) => route === `${action}_party`)
      .map(({ made_by }) => `${made_by} has requested this already. It waits under Rules, Approvals.`)[0];
  const button = (submit: string, effect: string, action: Pick<Props, 'route' | 'done' | 'duration'>) => (
    <Button
      look={action.route === 'block_party' ? 'danger' : undefined}
      denied={denied ?? requested(action.route)}
      onPress={() =>
        openDialog(
          <ActionDialog title={`${submit} ${name}`} submit={submit} params={() => party} {...action}>
            <p className="muted">{effect}</p>
          </ActionDialog>,
        )
      }
    >
      {submit}
    </Button>
  );

  return (
    <>
      {standing?.action !== 'block' &&
        button('Block', 'Its payments are denied in all streams.', {
          route: 'block_party',
          done: `Blocked ${name}.`,
          duration: '',
        })}
      {standing
        ? button(standing.action === 'block' ? 'Unblock' : 'Stop trusting', 'The usual rules apply again.', {
            route: 'unblock_party',
            done: `The usual rules apply to ${name}.`,
          })
        : button(
            'Trust',
            'Ordinary rules no longer hold its payments for review. Denials, limits and sanctions hits still apply.',
            { route: 'trust_party', done: `Trusted ${name}.`, duration: '30 days' },
          )}
    </>
  );
}

type PaymentKey = Record<'stream' | 'event_key', string>;

export function PassOnce({ payment }: { payment: PaymentKey }) {
  return (
    <ActionDialog
      title={`Let payment ${payment.event_key} pass`}
      submit="Let it pass"
      route="pass_once"
      params={() => payment}
      done="The payment passes once if it is tried again."
      duration="1 day"
    >
      <p className="muted">
        It passes once if it is tried again with the same values. Limits, blocks and sanctions hits still apply.
      </p>
    </ActionDialog>
  );
}

export function ReportFraud({ payment, withdraw }: { payment: PaymentKey; withdraw: boolean }) {
  return (
    <FormDialog
      title={
        withdraw
          ? `Withdraw the report of payment ${payment.event_key}`
          : `Report payment ${payment.event_key} as a fraud`
      }
      submit={withdraw ? 'Withdraw' : 'Report'}
      onSubmit={(field) =>
        perform('report_fraud', { ...payment, withdraw, note: field('note') }, PARTY_ROUTES, () =>
          withdraw ? 'The report is withdrawn.' : 'The payment counts as a confirmed fraud.',
        )
      }
    >
      <Field label="Reason">
        <input name="note" required />
      </Field>
    </FormDialog>
  );
}
