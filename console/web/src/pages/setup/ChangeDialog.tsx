// A dialog whose changes are applied or proposed.  The database decides which of them need approval.

import { type ReactNode, useState } from 'react';
import { ApiError, callSlow, type Notice } from '../../api/client';
import { refresh, RULE_ROUTES } from '../../api/queries';
import { useViewer } from '../../api/viewer';
import { navigate } from '../../lib/router';
import { Field } from '../../ui/controls';
import { FormDialog, STAY_OPEN } from '../../ui/Dialog';
import { Notices } from '../../ui/messages';
import { perform, toast, write } from '../../ui/toast';
import { type Change, editedDocument, readObjects } from './document';
import { FIELDS } from './options';

interface Props {
  stream: string;
  title: string;
  submit: string;
  changes: Change[];
  /** Why the changes cannot be sent yet */
  problem?: string;
  /** The message after they were applied */
  done: string;
  /** Where to go afterwards.  By default a proposal is opened. */
  next?: string;
  onApplied?: () => void;
  children: ReactNode;
}

/** Does it activate a rule, or concern a limit that is active?  A new limit is active by default. */
const takesEffect = ({ kind, expect, set }: Change) =>
  set?.status === 'active' || (kind === 'limit' && (expect?.status ?? set?.status ?? 'active') === 'active');

/** Returns the labels of the edited options that have their old values still, as when the new one means the same. */
async function keptOptions(stream: string, [change]: Change[]): Promise<string[]> {
  if (!change?.expect || !change.set || change.kind === 'rule') return [];

  const { kind, name, expect, set } = change;
  const now = (await readObjects(stream)).find((object) => object.kind === kind && object.name === name)?.options;

  return FIELDS[kind].flatMap(({ key, label }) => (key in set && now?.[key] === expect[key] ? `“${label}”` : []));
}

/** The choice between applying and proposing, and the field `note` of a proposal */
export function ApprovalFields({
  propose,
  forced,
  onChange,
}: {
  propose: boolean;
  forced: boolean;
  onChange: (propose: boolean) => void;
}) {
  return (
    <>
      <label className="row">
        <input
          type="checkbox"
          checked={propose}
          disabled={forced}
          onChange={(event) => onChange(event.target.checked)}
        />
        Ask another administrator for approval
      </label>
      {propose && (
        <Field label="Why">
          <input name="note" required />
        </Field>
      )}
    </>
  );
}

export function ChangeDialog({ stream, title, submit, changes, problem, done, next, onApplied, children }: Props) {
  const { admin, approval } = useViewer();
  const [wanted, setWanted] = useState(false);
  const drops = changes.some(({ drop }) => drop);
  const canPropose = !changes.some(({ kind, drop }) => kind === 'deadlines' || (kind === 'stream' && drop));
  const mustPropose = !admin || (approval && changes.some(takesEffect));
  const propose = canPropose && (wanted || mustPropose);

  // A new limit is tried before it goes live.  A proposal has a backtest instead.
  const [trial, setTrial] = useState<{ of: string; notices: Notice[] }>();
  const isTried = trial?.of === JSON.stringify(changes);
  const mustTry = !propose && !isTried && changes.some((c) => c.kind === 'limit' && !c.expect && takesEffect(c));

  async function tryLimit() {
    const shadows = changes.map((change) => ({ ...change, set: { ...change.set, status: 'shadow' } }));
    const rules = await editedDocument(stream, shadows);
    const { notices } = await callSlow('try_limit', { stream, rules }, new AbortController().signal);

    setTrial({
      of: JSON.stringify(changes),
      notices: notices.length > 0 ? notices : [{ message: 'The table has no rows to try it on.' }],
    });
    return STAY_OPEN;
  }

  async function apply(rules: string) {
    const [first] = changes;

    if (first?.kind === 'deadlines') await perform('set_deadlines', { deadlines: first.set }, RULE_ROUTES, () => done);
    else if (first?.kind === 'stream' && first.drop) await perform('unwatch', { stream }, RULE_ROUTES, () => done);
    else {
      const { notices, sql } = await write('import_rules', { stream, rules }).finally(() => refresh(RULE_ROUTES));
      const kept = await keptOptions(stream, changes);

      toast({ message: kept.length === 0 ? done : `This has not changed: ${kept.join('; ')}.`, notices, sql });
    }
    onApplied?.();
  }

  async function send(note: string | null) {
    if (problem) throw new ApiError(0, { message: problem });
    if (mustTry) return tryLimit();
    try {
      const rules = await editedDocument(stream, changes);
      const made = propose
        ? await perform(
            'propose_rules',
            { stream, rules, note },
            RULE_ROUTES,
            (row) => `Proposal ${row?.proposal_id} waits for approval.`,
          )
        : undefined;

      if (!propose) await apply(rules);
      if (next ?? propose) navigate(next ?? `/approvals/${made?.proposal_id}`);
    } catch (error) {
      if (!(error instanceof ApiError && error.report.detail?.includes('risk_alert.require_approval'))) throw error;
      setWanted(true);
      throw new ApiError(error.status, {
        message: error.message,
        hint: canPropose ? 'Nothing was changed. Say why, and propose it.' : 'Have its active rules retired first.',
      });
    }
  }

  return (
    <FormDialog
      title={title}
      submit={propose ? 'Propose' : mustTry ? 'Try it' : submit}
      danger={drops}
      onSubmit={(field) => send(field('note'))}
    >
      {children}
      {isTried && <Notices notices={trial.notices} unfolded />}
      {canPropose && <ApprovalFields propose={propose} forced={mustPropose} onChange={setWanted} />}
    </FormDialog>
  );
}
