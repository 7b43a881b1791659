// What can be done with a draft: propose it, save it as a shadow rule, or apply it.

import { RULE_ROUTES, useRoute } from '../../api/queries';
import type { Rule, Stream } from '../../api/rows';
import { cannotConfigure, cannotPropose, useViewer } from '../../api/viewer';
import { navigate, url, useParams } from '../../lib/router';
import { Button, Field } from '../../ui/controls';
import { FormDialog, openDialog } from '../../ui/Dialog';
import { Callout } from '../../ui/messages';
import { Condition } from '../../ui/Sql';
import { perform } from '../../ui/toast';
import { RefusalWarning } from '../setup/refusals';
import { usePeriod } from './Backtest';
import type { Draft } from './draft';

/** Quotes a column's name, as it must be in a list of columns. */
const quoted = (name: string) => `"${name.replaceAll('"', '""')}"`;

interface OvertakenProps {
  stream: string;
  rule: Rule;
  base?: string;
  onKeep: () => void;
  onDiscard: () => void;
}

/** Shows how the saved rule has changed since the draft was begun.  Until that is settled, saving is refused. */
export function Overtaken({ stream, rule, base, onKeep, onDiscard }: OvertakenProps) {
  const diff = useRoute('version_diff', { stream, from_version: base, to_version: rule.version });
  const changes = diff.data?.rows.filter(({ kind, name }) => kind === 'rule' && name === rule.rule) ?? [];

  return (
    changes.length > 0 && (
      <Callout tone="warning">
        <div className="stack">
          <div>
            <strong>{rule.rule} has changed since you began this draft.</strong>
            {changes.map(({ attribute, new: value }) => (
              <p key={attribute}>
                Its {attribute} is now{' '}
                {value && attribute === 'condition' ? <Condition stream={stream} text={value} /> : (value ?? 'unset')}
              </p>
            ))}
          </div>
          <div className="row wrap">
            <Button onPress={onDiscard}>Discard my draft</Button>
            <Button onPress={onKeep}>Keep my draft</Button>
          </div>
        </div>
      </Callout>
    )
  );
}

interface Props {
  stream: Stream;
  /** The saved rule; missing for a new one */
  rule?: Rule;
  draft: Draft;
  /** The arguments of create_rule() or alter_rule() */
  fields: Partial<Draft>;
  /** The version on which the draft of a saved rule is based */
  base?: string;
  /** Why the draft is not ready */
  problem?: string;
}

export function Save({ stream, rule, draft, fields, base, problem }: Props) {
  const viewer = useViewer();
  const { alert } = useParams();
  const period = usePeriod(stream);
  const name = rule?.rule ?? draft.name.trim();
  const unready =
    problem ??
    (!name ? 'Give the rule a name first.' : Object.keys(fields).length === 0 ? 'Change something first.' : undefined);
  const target = { stream: stream.stream, rule: name };
  const change = { ...fields, unchanged_since: base };
  const creation = {
    ...target,
    ...draft,
    reason: draft.reason || null,
    decision: draft.decision || null,
    priority: rule?.priority ?? 0,
    wait: rule?.wait,
    entity: rule?.entity?.map(quoted).join(', '),
  };
  const warning = draft.status === 'active' && (
    <RefusalWarning stream={stream} added={[{ ...draft, rule: name, wait: rule?.wait }]} />
  );
  const showRule = (saved: string | null) => navigate(url('/rules', { stream: stream.stream, rule: saved }));

  const propose = () =>
    openDialog(
      <FormDialog
        title={`Propose ${rule ? 'the change of' : 'the rule'} ${name}`}
        submit="Propose"
        onSubmit={async (field) => {
          const made = await perform(
            'propose_rule',
            { ...target, is_new: !rule, fields: change, note: field('note'), ...period.params },
            RULE_ROUTES,
            (row) => `Proposal ${row?.proposal_id} waits for approval.`,
          );

          navigate(`/approvals/${made?.proposal_id}`);
        }}
      >
        <p className="muted">Nothing changes until another administrator approves it. They see the same backtest.</p>
        {warning}
        <Field label="Why">
          <input name="note" required defaultValue={alert ? `Prompted by alert ${alert}` : ''} />
        </Field>
      </FormDialog>,
    );

  const shadow = () =>
    openDialog(
      <FormDialog
        title="Save as a shadow rule"
        submit="Save"
        onSubmit={async (field) => {
          await perform(
            'create_rule',
            { ...creation, rule: field('name'), status: 'shadow' },
            RULE_ROUTES,
            () => `${field('name')} runs in the shadow.`,
          );
          showRule(field('name'));
        }}
      >
        <p className="muted">
          A shadow rule is counted on live events, but has no effect on scores.{rule && ` ${name} stays as it is.`}
        </p>
        <Field label="Name">
          <input name="name" required defaultValue={rule ? `${name}_trial` : name} />
        </Field>
      </FormDialog>,
    );

  const apply = () =>
    openDialog(
      <FormDialog
        title={`Apply ${name} now`}
        submit="Apply"
        onSubmit={async () => {
          await perform(
            rule ? 'alter_rule' : 'create_rule',
            rule ? { ...target, ...change } : creation,
            RULE_ROUTES,
            () => `${name} is saved.`,
          );
          showRule(name);
        }}
      >
        <p className="muted">
          It takes effect for the next event, without review. The present version can be restored.
        </p>
        {warning}
      </FormDialog>,
    );

  const needsApproval = viewer.approval && (draft.status === 'active' || rule?.status === 'active');
  const notAdmin = cannotConfigure(viewer)?.concat(
    viewer.analyst ? ' You can propose a rule with the status shadow.' : '',
  );

  return (
    <>
      <Button denied={notAdmin ?? problem} onPress={shadow}>
        Save as shadow
      </Button>
      {viewer.admin && !needsApproval && (
        <Button denied={unready} onPress={apply}>
          Apply now
        </Button>
      )}
      <Button look="primary" denied={cannotPropose(viewer) ?? unready} onPress={propose}>
        Propose
      </Button>
    </>
  );
}
