// One case, with its parties, payments, alerts and its history.

import type { CaseChange, CaseDetails, CaseSubject } from '../../api/caseRows';
import { callSlow } from '../../api/client';
import { resolvedIds, useOutcomeNames } from '../../api/outcomes';
import { type Query, useRoute } from '../../api/queries';
import { cannotConfigure, cannotWork, useViewer } from '../../api/viewer';
import { download } from '../../lib/download';
import { count, entityText, NONE, plural } from '../../lib/format';
import { alertUrl, Link } from '../../lib/router';
import { Button } from '../../ui/controls';
import { openDialog } from '../../ui/Dialog';
import { Money } from '../../ui/Money';
import { Page } from '../../ui/Page';
import { Panel, Rows } from '../../ui/Panel';
import { Table } from '../../ui/Table';
import { perform, toast, toastError, write } from '../../ui/toast';
import { AlertState, Severity, Time } from '../../ui/values';
import { HistoryPanel } from '../alert/History';
import { useNote } from '../alert/note';
import { eventUrl } from '../events/values';
import { partyUrl } from '../party/kinds';
import { CloseCase, EditCase, LiftHold, RemoveAlert } from './dialogs';
import { CASE_OUTCOMES, CASE_ROUTES, CaseState, subjectText, useIsLinkable } from './parts';

function describe({ action, detail }: CaseChange): string {
  if (action === 'closed') return `closed it as ${CASE_OUTCOMES[detail ?? '']?.toLowerCase()}`;
  if (action === 'added alerts' && !detail?.includes(',')) return `added alert ${detail}`;
  if (action === 'assigned') return `assigned it to ${detail}`;
  return action === 'noted' || action.includes(' ') ? `${action} ${detail ?? ''}` : `${action} it`;
}

async function exportEvidence(case_id: string) {
  const { rows, notices, sql } = await callSlow('case_evidence', { case_id }, new AbortController().signal);

  download(`case-${case_id}.html`, 'text/html', rows[0]?.html ?? '');
  toast({ message: 'The evidence is exported. Open the file to print it.', notices, sql });
}

function Actions({ shown }: { shown: CaseDetails }) {
  const viewer = useViewer();
  const denied = cannotWork(viewer);
  const { case_id } = shown;
  const reopen = () => perform('reopen_case', { case_id }, CASE_ROUTES, () => `Case ${case_id} is open again.`);

  return (
    <>
      <Button denied={denied} onPress={() => openDialog(<EditCase shown={shown} />)}>
        Edit
      </Button>
      <Button onPress={() => exportEvidence(case_id).catch(toastError)}>Export evidence</Button>
      {!shown.outcome && (
        <Button look="primary" denied={denied} onPress={() => openDialog(<CloseCase shown={shown} />)}>
          Close case
        </Button>
      )}
      {shown.outcome && !shown.held && (
        <Button denied={denied} onPress={() => reopen().catch(toastError)}>
          Reopen
        </Button>
      )}
      {shown.held && (
        <Button denied={cannotConfigure(viewer)} onPress={() => openDialog(<LiftHold shown={shown} />)}>
          Lift hold
        </Button>
      )}
    </>
  );
}

function Subjects({ shown: { case_id, subjects, outcome }, source }: { shown: CaseDetails; source: Query }) {
  const { analyst, streams } = useViewer();
  const remove = (subject: CaseSubject) =>
    perform(
      'remove_from_case',
      { case_id, subjects: [subject] },
      CASE_ROUTES,
      () => `Removed ${subjectText(subject)}.`,
    ).catch(toastError);

  return (
    <Panel title="Parties and payments" sql={[source]}>
      <ul className="row wrap inset">
        {subjects.map((subject) => {
          const text = subjectText(subject);
          const to = 'kind' in subject ? partyUrl(streams, subject) : eventUrl(subject.stream, subject);

          return (
            <li key={JSON.stringify(subject)} className="row">
              {to ? <Link to={to}>{text}</Link> : text}
              {analyst && !outcome && (
                <Button look="quiet" icon="close" aria-label={`Remove ${text}`} onPress={() => remove(subject)} />
              )}
            </li>
          );
        })}
      </ul>
    </Panel>
  );
}

function Alerts({ shown, source }: { shown: CaseDetails; source: Query }) {
  const { cluster, analyst } = useViewer();
  const isLinkable = useIsLinkable();
  const namesOf = useOutcomeNames(resolvedIds(shown.alerts));

  return (
    <Panel
      title="Alerts"
      className="stacked"
      sql={[source]}
      note={!shown.outcome && shown.entity && `new alerts of ${entityText(shown.entity)} join`}
    >
      <Table
        label="Alerts"
        rows={shown.alerts}
        columns={[
          {
            title: 'Alert',
            cell: ({ alert_id: id, node }) => (isLinkable(id, node) ? <Link to={alertUrl(id)}>{id}</Link> : id),
          },
          { title: 'Severity', cell: (alert) => <Severity is={alert.severity} /> },
          { title: 'Stream', minor: true, cell: (alert) => alert.stream },
          cluster && { title: 'Node', minor: true, cell: (alert) => alert.node },
          { title: 'Entity', minor: true, cell: (alert) => entityText(alert.entity ?? NONE) },
          { title: 'Reason', kind: 'wide', cell: (alert) => alert.reason },
          { title: 'Raised', minor: true, cell: (alert) => <Time at={alert.raised_at} /> },
          { title: 'Events', kind: 'number', minor: true, cell: (alert) => count(alert.events) },
          { title: 'Amount', kind: 'number', cell: (alert) => <Money of={alert} /> },
          { title: 'State', cell: (alert) => <AlertState alert={alert} names={namesOf(alert.alert_id)} /> },
          analyst &&
            !shown.outcome && {
              title: 'Remove',
              kind: 'action',
              cell: ({ alert_id }) => (
                <Button
                  look="quiet"
                  icon="close"
                  aria-label={`Remove alert ${alert_id}`}
                  onPress={() => openDialog(<RemoveAlert case_id={shown.case_id} alert_id={alert_id} />)}
                />
              ),
            },
        ]}
      />
      {shown.missing.length > 0 && (
        <p className="inset muted">Deleted, or on a node that does not answer: {shown.missing.join(', ')}</p>
      )}
    </Panel>
  );
}

export function CasePage({ id }: { id: string }) {
  const query = useRoute('case_details', { case_id: id });
  const shown = query.data?.rows[0]?.details;
  const note = useNote(`case ${id}`);

  return (
    <Page title={shown ? `Case ${id}: ${shown.title}` : `Case ${id}`} tools={shown && <Actions shown={shown} />}>
      <Rows of={query}>
        {() =>
          shown && (
            <>
              <div className="row wrap">
                <CaseState of={shown} />
                <p className="facts">
                  <span>{shown.assignee ? `assigned to ${shown.assignee}` : 'unassigned'}</span>
                  <span>{plural(shown.alerts.length, 'alert')}</span>
                  <span>{plural(shown.events, 'event')}</span>
                  {shown.amount && (
                    <span>
                      amount <Money of={{ ...shown.alerts[0], amount: shown.amount }} />
                    </span>
                  )}
                  {shown.external_id && <span>external id {shown.external_id}</span>}
                </p>
              </div>
              {shown.subjects.length > 0 && <Subjects shown={shown} source={query} />}
              {shown.alerts.length + shown.missing.length > 0 && <Alerts shown={shown} source={query} />}
              <HistoryPanel
                changes={shown.history}
                describe={describe}
                source={query}
                note={note}
                save={(text) => write('add_case_note', { case_id: id, note: text })}
                affected={CASE_ROUTES}
              />
            </>
          )
        }
      </Rows>
    </Page>
  );
}
