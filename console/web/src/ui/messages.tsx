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

export function NoticeText({ notice }: { notice: Notice }) {
  return (
    <>
      <p>{notice.message}</p>
      {notice.detail && <p className="more">{notice.detail}</p>}
      {notice.hint && <p className="more">{notice.hint}</p>}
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
    return <Denied reason={[`${report.message}.`, report.detail, report.hint].filter(Boolean).join(' ')} />;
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

export function Denied({ reason }: { reason: string }) {
  return (
    <div className="denied">
      <Icon name="lock" />
      <p>{reason}</p>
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
