// The frame of a page, and the choices that several pages share.

import { type ReactNode, useEffect } from 'react';
import type { Stream } from '../api/rows';
import { useViewer } from '../api/viewer';
import { Link, navigate, setParams, url, useParams, usePath, useTitle } from '../lib/router';
import { Select } from './controls';
import { Empty } from './messages';

export function Page({
  title,
  about,
  tools,
  children,
}: {
  title: string;
  about?: ReactNode;
  tools?: ReactNode;
  children: ReactNode;
}) {
  useTitle(title);
  useEffect(() => {
    document.querySelector('main')?.scrollTo(0, 0);
  }, [title]);
  return (
    <div className="page">
      <header className="page-header">
        <div className="grow">
          <h1>{title}</h1>
          {about && <p className="muted">{about}</p>}
        </div>
        <div className="row wrap tools">{tools}</div>
      </header>
      {children}
    </div>
  );
}

/** Shows its children for the stream of the URL, which defaults to the one with the most rules. */
export function WithStream({ title, children }: { title: string; children: (stream: Stream) => ReactNode }) {
  const { streams } = useViewer();
  const name = useParams().stream;
  const stream = name ? streams.find((other) => other.stream === name) : streams[0];

  if (stream) return children(stream);
  return (
    <Page title={title} tools={<StreamSelect value="" />}>
      <Empty icon="search" title={name ? `There is no stream “${name}”` : 'No table is watched yet'}>
        An administrator can <Link to="/setup">set up a stream</Link>.
      </Empty>
    </Page>
  );
}

export function StreamSelect({ value }: { value: string }) {
  const names = useViewer().streams.map((stream) => stream.stream);
  const path = usePath();

  if (names.every((name) => name === value)) return null;
  return (
    <Select
      aria-label="Stream"
      value={value}
      options={value ? names : [['', 'Choose a stream'], ...names]}
      onChange={(stream) => navigate(url(path, { stream }))}
    />
  );
}

const PERIODS = [7, 30, 90];

export function useDays(): number {
  const days = Number(useParams().days);

  return PERIODS.includes(days) ? days : 30;
}

export function DaysSelect() {
  return (
    <Select
      aria-label="Period"
      value={useDays()}
      options={PERIODS.map((days) => [`${days}`, `Last ${days} days`])}
      onChange={(days) => setParams({ days })}
    />
  );
}
