// What is shown in place of content or beside it: errors, warnings and empty states.

import type { ReactNode } from 'react';
import { ApiError, type Notice } from '../api/client';
import { Icon, type IconName } from './Icon';

export function Callout({ tone, children }: { tone: 'error' | 'warning' | 'info' | 'good'; children: ReactNode }) {
  return (
    <div className={`callout ${tone}`} role={tone === 'error' ? 'alert' : undefined}>
      <Icon name={tone === 'good' ? 'check' : tone === 'info' ? 'info' : 'warning'} />
      <div>{children}</div>
    </div>
  );
}

/** Some hints suggest a function for which the console has buttons or a page. */
const HINTS = [
  ['correct the file to match this', 'Change “For each” or “What counts”, or limit only some “Payments”.'],
  ['risk_alert.deny_event(', 'Decide it at the top of the queue.'],
  ['risk_alert.unblock_party(', 'Deny it, or unblock the party on its page.'],
  ['approve_action()', 'A colleague finds it under Rules, Approvals.'],
  ['risk_alert.clear_hits(', 'Clear them in the alert, under Hits.'],
  ['risk_alert.withdraw_clearance(clearance_id', 'Withdraw the clearances in the alert, under Hits.'],
  ['risk_alert.override_limit(', 'Raise the limit on the customer’s page.'],
  ['risk_alert.claim_review(', 'Open the payment again, and look at it.'],
  ['risk_alert.rule_set_diff(', 'Look at the latest changes under Rules, Versions, and try again.'],
  ['risk_alert.grant_list(', 'Ask an administrator to grant you the list.'],
  ['risk_alert.create_list(', 'Create the list under Rules, Lists.'],
  ['risk_alert.add_screen(', 'Add a screen under Rules, Settings.'],
  ['risk_alert.publish_cluster(', 'Publish the rules under Rules.'],
  ['risk_alert.check_setup()', 'The page System says what is wrong.'],
] as const;

const STATEMENT = /\b(SELECT|INSERT INTO|DELETE FROM|(CREATE|ALTER|DROP|SET|REVOKE|GRANT) [A-Z]+|GRANT \w+ TO)\b/;
const MENTIONS_SQL = /risk_alert\.\w|\w\(\)|\w => /;

/** Hints are written for psql.  Their SQL is folded away, except for indexes and grants, which only an owner can make. */
export function Hint({ text }: { text: string }) {
  const words = HINTS.find(([sql]) => text.includes(sql))?.[1];
  const sentences = text.split(/(?<=\.) +(?=[A-Z])/);
  const first = sentences.findIndex((sentence) => STATEMENT.test(sentence) || MENTIONS_SQL.test(sentence));

  if (first < 0 || /\b(CREATE (UNIQUE )?INDEX|GRANT) /.test(text)) return <p className="more">{words ?? text}</p>;
  return (
    <>
      {(words ?? first > 0) && <p className="more">{words ?? sentences.slice(0, first).join(' ')}</p>}
      <details className="folded">
        <summary>What to do in SQL</summary>
        <code>{sentences.slice(first).join(' ')}</code>
      </details>
    </>
  );
}

export function NoticeText({ notice }: { notice: Notice }) {
  return (
    <>
      <p>{notice.message}</p>
      {notice.detail && <p className="more">{notice.detail}</p>}
      {notice.hint && <Hint text={notice.hint} />}
    </>
  );
}

/** Several notices are folded into one line. */
export function Notices({ notices, unfolded }: { notices: Notice[]; unfolded?: boolean }) {
  const distinct = [...new Map(notices.map((notice) => [JSON.stringify(notice), notice]))];
  const toneOf = (some: Notice[]) => (some.some(({ severity }) => severity === 'WARNING') ? 'warning' : 'info');
  const lead = notices.find(({ severity }) => severity === 'WARNING') ?? notices[0];

  if (unfolded || distinct.length < 2) {
    return distinct.map(([key, notice]) => (
      <Callout key={key} tone={toneOf([notice])}>
        <NoticeText notice={notice} />
      </Callout>
    ));
  }
  return (
    <Callout tone={toneOf(notices)}>
      <details>
        <summary>
          {lead?.message}, and {distinct.length - 1} more
        </summary>
        {distinct.map(([key, notice]) => (
          <NoticeText key={key} notice={notice} />
        ))}
      </details>
    </Callout>
  );
}

export function Failure({ error, retry }: { error: unknown; retry?: () => unknown }) {
  const report = error instanceof ApiError ? error.report : { message: String(error), sqlstate: null };

  if (report.sqlstate === '42501' && retry) {
    return <Denied reason={`${report.message}. ${report.detail ?? ''}`} hint={report.hint} />;
  }
  return (
    <Callout tone="error">
      <NoticeText notice={report} />
      {retry && (
        <button type="button" className="link" onClick={() => void retry()}>
          Try again
        </button>
      )}
    </Callout>
  );
}

export function Denied({ reason, hint }: { reason: string; hint?: string | null }) {
  return (
    <div className="denied">
      <Icon name="lock" />
      <div>
        <p>{reason}</p>
        {hint && <Hint text={hint} />}
      </div>
    </div>
  );
}

export function Empty({ icon, title, children }: { icon?: IconName; title?: string; children?: ReactNode }) {
  return (
    <div className={title ? 'empty large' : 'empty'}>
      {icon && (
        <span className="emblem">
          <Icon name={icon} />
        </span>
      )}
      {title && <strong>{title}</strong>}
      {children && <p>{children}</p>}
    </div>
  );
}

export function Loading() {
  return (
    <div className="loading" role="status" aria-label="Loading">
      <i />
      <i />
      <i />
    </div>
  );
}
