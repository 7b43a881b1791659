// A panel with the events that match some filters.

import { useInfiniteQuery } from '@tanstack/react-query';
import { useEffect, useState } from 'react';
import { call } from '../../api/client';
import type { FoundEvent } from '../../api/eventRows';
import { isUnsearched, nextCursor, readAll } from '../../api/pages';
import type { Stream } from '../../api/rows';
import { useViewer } from '../../api/viewer';
import type { Line } from '../../lib/csv';
import { NONE } from '../../lib/format';
import { moneyText } from '../../lib/money';
import { alertUrl, Link } from '../../lib/router';
import { Button } from '../../ui/controls';
import { exportAll } from '../../ui/Export';
import { Empty, Failure, Loading, Notices } from '../../ui/messages';
import { Panel } from '../../ui/Panel';
import { type Column, Table } from '../../ui/Table';
import { EventTime } from '../../ui/values';
import { Decision, eventUrl, FateBadge, reasonsText, Value, Verdict } from './values';

const EXPORTED = [
  'event_time',
  'event_key',
  'source',
  'fate',
  'decision',
  'recorded_by',
  'score',
  'rules',
  'error',
  'alert_id',
  'refused_id',
] as const;

function csvLines(rows: FoundEvent[]): Line[] {
  const names = [...new Set(rows.flatMap((row) => Object.keys(row.event ?? {})))].sort();

  return [
    [...EXPORTED, 'reasons', ...names.map((name) => `event.${name}`)],
    ...rows.map((row) => [
      ...EXPORTED.map((name) => row[name]),
      row.reasons?.map((reason) => reason.text).join('; '),
      ...names.map((name) => row.event?.[name]),
    ]),
  ];
}

function columnsOf(stream: Stream, searched: string | undefined): Column<FoundEvent>[] {
  const entities = [...new Set([...(stream.entity ?? []), ...stream.entity_columns])].filter(
    (name) => name !== searched,
  );

  return [
    {
      title: 'Time',
      cell: (row) => (
        <Link to={eventUrl(stream.stream, row)}>
          <EventTime at={row.event_time} stream={stream} />
        </Link>
      ),
    },
    { title: 'Event', minor: true, cell: (row) => <span className="value">{row.event_key ?? NONE}</span> },
    { title: 'Decision', minor: true, cell: (row) => <Decision of={row} /> },
    { title: 'Score', kind: 'number', minor: true, cell: (row) => row.score ?? NONE },
    { title: 'Fate', cell: (row) => <FateBadge of={row} /> },
    {
      title: 'Why',
      kind: 'wide',
      cell: (row) => (
        <>
          {[reasonsText(row), row.error].filter(Boolean).join('; ')}
          <Verdict of={row} />
        </>
      ),
    },
    ...entities
      .slice(0, searched ? 1 : 3)
      .map((name): Column<FoundEvent> => ({
        title: name,
        cell: (row) => <Value stream={stream} name={name} value={row.event?.[name]} />,
      })),
    ...(stream.amount_sql
      ? [
          {
            title: 'Amount',
            kind: 'number',
            cell: (row) => moneyText(row.amount, row.currency),
          } satisfies Column<FoundEvent>,
        ]
      : []),
    { title: 'Alert', cell: ({ alert_id }) => alert_id && <Link to={alertUrl(alert_id)}>{alert_id}</Link> },
  ];
}

interface Props {
  title: string;
  stream: Stream;
  filters: Partial<Record<string, string>>;
  pageSize: number;
  /** Show nothing unless there may be events */
  optional?: boolean;
  /** Show only time, rules and amount */
  brief?: boolean;
}

/** Each request searches a bounded number of events.  Only the button goes on until a page is full. */
export function EventList({ title, stream, filters, pageSize, optional, brief }: Props) {
  const { cluster } = useViewer();
  const params = { ...filters, stream: stream.stream };
  const scanned = filters.fate ? 5 * pageSize : pageSize;
  const matches = (row: FoundEvent) => !isUnsearched(row) && (!filters.fate || row.fate === filters.fate);
  const [wanted, setWanted] = useState(0);
  const query = useInfiniteQuery({
    queryKey: ['find_events', params, pageSize],
    queryFn: ({ pageParam, signal }) => call('find_events', { ...params, after: pageParam, max_rows: scanned }, signal),
    initialPageParam: null as string | null,
    getNextPageParam: ({ rows }) => nextCursor(rows, scanned),
    refetchOnWindowFocus: false,
    gcTime: 0,
  });
  const { fetchNextPage, hasNextPage, isFetching, error } = query;
  const pages = query.data?.pages ?? [];
  const rows = pages.flatMap((page) => page.rows).filter(matches);
  const last = pages.at(-1)?.rows.at(-1);
  const searching = rows.length < wanted && hasNextPage && !error;

  useEffect(() => {
    if (searching && !isFetching) void fetchNextPage();
  }, [searching, isFetching, fetchNextPage, pages.length]);

  if (optional && !error && !pages.some((page) => page.rows.length + page.notices.length > 0)) return null;
  return (
    <Panel title={title} className="stacked" note={cluster && 'on this node only'} sql={[{ data: pages[0], error }]}>
      {error && <Failure error={error} retry={query.refetch} />}
      <Notices notices={pages.flatMap((page) => page.notices)} />
      {query.isPending && <Loading />}
      {rows.length > 0 && (
        <Table
          label={title}
          rows={rows}
          columns={columnsOf(stream, filters.entity_column).filter(
            (column) => !brief || ['Time', 'Why', 'Amount'].includes(column.title),
          )}
          exportAll={async () =>
            exportAll(
              `events ${stream.stream}${cluster ? ' of one node' : ''}`,
              await readAll('find_events', params).then((all) => ({ ...all, rows: all.rows.filter(matches) })),
              csvLines,
            )
          }
        />
      )}
      {query.isSuccess && rows.length === 0 && !hasNextPage && <Empty>No event that you may see matches.</Empty>}
      {hasNextPage && last && (
        <footer className="more-rows">
          <span className="muted">
            Searched back to <EventTime at={last.event_time} stream={stream} />
          </span>
          <Button onPress={() => setWanted(searching ? 0 : rows.length + pageSize)}>
            {searching ? 'Stop' : matches(last) ? 'Show more' : 'Search further'}
          </Button>
        </footer>
      )}
    </Panel>
  );
}
