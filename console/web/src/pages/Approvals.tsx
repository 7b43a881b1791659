// Proposals on the left, and the chosen one with its difference and backtest on the right.

import { useEffect, useState } from 'react';
import { RULE_ROUTES, useRoute, useSlowRoute } from '../api/queries';
import type { Difference, Num, Proposal, ProposalSummary, Stream } from '../api/rows';
import { cannotRead, useStream, useViewer } from '../api/viewer';
import { useFirstChoice } from '../lib/hooks';
import { Link, navigate, url, useParams, useTitle } from '../lib/router';
import { Button, Field } from '../ui/controls';
import { FormDialog, openDialog } from '../ui/Dialog';
import { Diff } from '../ui/Diff';
import { Icon } from '../ui/Icon';
import { Menu } from '../ui/Menu';
import { Callout, Denied, Empty } from '../ui/messages';
import { Panel, Rows, Running, SlowRows } from '../ui/Panel';
import { Code } from '../ui/Sql';
import { perform } from '../ui/toast';
import { Ago, Status, Time } from '../ui/values';
import { PendingActions } from './party/actions';
import { Examples, Figures, PeriodFields, proposedPeriod, usePeriod } from './workbench/Backtest';

interface BacktestProps {
  proposal: Proposal;
  stream: Stream;
  /** Is told the version of the rules that the figures in view belong to */
  onShow: (version?: Num) => void;
}

function ProposalBacktest({ proposal, stream, onShow }: BacktestProps) {
  const { from, to } = useParams();
  const own = usePeriod(stream);
  const proposed = from || to ? undefined : proposedPeriod(proposal, stream);
  const period = proposed ?? own;
  const denied = cannotRead(stream);
  const backtest = useSlowRoute(
    'backtest_proposal',
    denied ? null : { proposal_id: proposal.proposal_id, ...period.params },
    stream.version,
  );
  const shown = backtest.cancelled ? undefined : backtest.query.data?.rows[0]?.version;

  useEffect(() => onShow(shown), [onShow, shown]);
  return (
    <>
      <Panel
        title="Backtest"
        note={proposed && `on the period that ${proposal.proposed_by} chose`}
        sql={[backtest.query]}
        tools={
          <>
            <Running of={[backtest]} />
            <PeriodFields period={period} />
          </>
        }
      >
        {denied ? (
          <Denied reason={denied} />
        ) : (
          <SlowRows of={backtest}>{(rows) => <Figures rows={rows} stream={stream} period={period} />}</SlowRows>
        )}
      </Panel>
      <Examples stream={stream} backtest={backtest} />
    </>
  );
}

/** The database records a proposal that its author took back as rejected. */
const statusOf = ({ status, proposed_by, decided_by }: ProposalSummary) =>
  status === 'rejected' && decided_by === proposed_by ? 'withdrawn' : status;

/** A backtest counts decisions, so it does not show that they would no longer be enforced. */
function ScreenWarning({ diff = [] }: { diff?: Difference[] }) {
  const changed = (name: string) => diff.find(({ kind, attribute }) => kind === 'screen' && attribute === name);
  const isDropped = changed('concurrency')?.new === null;

  // A trigger that was made by hand is shown as its text.
  const refuses = (side: 'old' | 'new') =>
    /(^|on_deny=)(error|skip)/i.test(changed('trigger')?.[side] ?? changed('on_deny')?.[side] ?? '');

  if (!isDropped && (!refuses('old') || refuses('new'))) return null;
  return (
    <Callout tone="error">
      <strong>Denied rows will no longer be {refuses('old') ? 'refused' : 'marked'}.</strong>{' '}
      {isDropped ? 'This proposal drops the screen.' : 'The screen will store them like all others.'} A backtest does
      not show this: its “Denied” counts decisions, whether or not they stop a payment.
    </Callout>
  );
}

function Decision({ proposal, version, diff }: { proposal: Proposal; version?: Num; diff?: Difference[] }) {
  const { admin, analyst, user } = useViewer();
  const { proposal_id } = proposal;
  const own = proposal.proposed_by === user;
  const notAdmin = admin ? undefined : 'Deciding needs the role risk_alert_admin.';
  const denied = own
    ? 'Somebody else must approve your proposal.'
    : (notAdmin ?? (proposal.conflict ? 'The rules have changed since. It must be proposed again.' : undefined));
  const reject = own ? 'Withdraw' : 'Reject';

  return (
    <div className="row wrap actions">
      <Button
        look="primary"
        icon="check"
        denied={denied}
        onPress={() =>
          openDialog(
            <FormDialog
              title={`Approve proposal ${proposal_id}`}
              submit="Approve"
              onSubmit={() =>
                perform(
                  'approve',
                  { proposal_id, if_version: version },
                  RULE_ROUTES,
                  (row) => `Approved. Version ${row?.version} is in effect.`,
                )
              }
            >
              <ScreenWarning diff={diff} />
              <p className="muted">The change takes effect for the next event of {proposal.stream}.</p>
            </FormDialog>,
          )
        }
      >
        Approve
      </Button>
      <Button
        denied={own && analyst ? undefined : notAdmin}
        onPress={() =>
          openDialog(
            <FormDialog
              title={`${reject} proposal ${proposal_id}`}
              submit={reject}
              danger
              onSubmit={(field) =>
                perform(
                  'reject',
                  { proposal_id, reason: field('reason') },
                  RULE_ROUTES,
                  () => 'The proposal is closed.',
                )
              }
            >
              <Field label="Reason">
                <input name="reason" required />
              </Field>
            </FormDialog>,
          )
        }
      >
        {reject}
      </Button>
      <span className="muted">{denied}</span>
    </div>
  );
}

function Details({ proposal }: { proposal: Proposal }) {
  const { proposal_id, version } = proposal;
  const status = statusOf(proposal);
  const stream = useStream(proposal.stream);
  const [shown, setShown] = useState<Num>();
  const diff = useRoute('proposal_diff', { proposal_id });
  const rules = url('/rules', { stream: proposal.stream, tab: 'versions', version });
  // A backtest would show no difference, and its lock on the table would keep the screen from being changed.
  const onlyScreen = diff.data?.rows.length && diff.data.rows.every(({ kind }) => kind === 'screen');

  return (
    <article className="record" aria-label={`Proposal ${proposal_id}`}>
      <header>
        <div>
          <div className="row wrap">
            <h2>{proposal.note ?? `Proposal ${proposal_id}`}</h2>
            <Status is={status} />
          </div>
          <p className="facts">
            <span>Proposal {proposal_id}</span>
            <span>{proposal.stream}</span>
            <span>by {proposal.proposed_by}</span>
            <Time at={proposal.proposed_at} />
          </p>
        </div>
        {status === 'open' && !diff.isPending && (
          <Decision proposal={proposal} version={shown ?? stream?.version} diff={diff.data?.rows} />
        )}
      </header>
      <div className="body stack">
        {status === 'open' && <ScreenWarning diff={diff.data?.rows} />}
        {status === 'open' && proposal.conflict && (
          <Callout tone="warning">This can no longer be approved: {proposal.conflict}</Callout>
        )}
        {status !== 'open' && (
          <Callout tone={status === 'approved' ? 'good' : 'info'}>
            <strong>{proposal.decided_by}</strong> {status === 'withdrawn' ? 'withdrew' : status} it on{' '}
            <Time at={proposal.decided_at} />
            {proposal.reason && `: ${proposal.reason}`}
            {version && (
              <>
                , as <Link to={rules}>version {version}</Link>
              </>
            )}
            {version && stream?.modified && '. The other nodes get it when you publish the rules.'}
          </Callout>
        )}
        <Panel title="Change" sql={[diff]}>
          <Rows of={diff} empty="No attribute changes.">
            {(rows) => <Diff stream={proposal.stream} rows={rows} />}
          </Rows>
          <details>
            <summary>Proposed statements</summary>
            <p className="inset">
              <Code text={proposal.change} />
            </p>
          </details>
        </Panel>
        {status === 'open' && !proposal.conflict && stream && !diff.isPending && !onlyScreen && (
          <ProposalBacktest proposal={proposal} stream={stream} onShow={setShown} />
        )}
      </div>
    </article>
  );
}

export function ApprovalsPage({ id }: { id?: string }) {
  const proposals = useRoute('proposals');

  const chosen = useRoute('proposal', id ? { proposal_id: id } : null);

  useTitle('Approvals');
  useFirstChoice(id, proposals.data?.rows[0]?.proposal_id, (first) => navigate(`/approvals/${first}`, true));
  return (
    <div className={id ? 'split chosen' : 'split'}>
      <section className="master" aria-label="Proposals">
        <header className="plain">
          <div className="row">
            <h1 className="grow">Approvals</h1>
            <Menu sql={[proposals]} />
          </div>
        </header>
        <div className="scroll">
          <PendingActions />
          <Rows of={proposals}>
            {(rows) =>
              rows.length === 0 ? (
                <Empty icon="check" title="No proposals yet">
                  Change a rule in the <Link to="/workbench">workbench</Link>, and propose it there.
                </Empty>
              ) : (
                <ul className="items">
                  {rows.map((row) => (
                    <li key={row.proposal_id} className={row.proposal_id === id ? 'item current' : 'item'}>
                      <Link to={`/approvals/${row.proposal_id}`} aria-current={row.proposal_id === id || undefined}>
                        <span className="line">
                          <strong className="clip grow">{row.note ?? `Proposal ${row.proposal_id}`}</strong>
                          <Status is={statusOf(row)} />
                        </span>
                        <span className="line muted">
                          <span className="clip grow">
                            {row.proposal_id} · {row.stream} · {row.proposed_by}
                          </span>
                          <Ago at={row.proposed_at} />
                        </span>
                      </Link>
                    </li>
                  ))}
                </ul>
              )
            }
          </Rows>
        </div>
      </section>
      <div className="detail">
        {id && (
          <Link className="back" to="/approvals">
            <Icon name="back" />
            Approvals
          </Link>
        )}
        {id ? (
          <Rows of={chosen} empty={`There is no proposal ${id}.`}>
            {([proposal]) => proposal && <Details key={id} proposal={proposal} />}
          </Rows>
        ) : (
          <Empty icon="search" title="Choose a proposal">
            You see what it changes, and what it would have caught.
          </Empty>
        )}
      </div>
    </div>
  );
}
