// Keeps the features of the workbench's period in the database, so that further tries need not compute them.

import { useState } from 'react';
import { type SlowQuery, useSlowRoute } from '../../api/queries';
import type { Stream } from '../../api/rows';
import { useParams } from '../../lib/router';
import type { Period } from './Backtest';

export interface Kept {
  slow: SlowQuery;
  /** The parameters of a backtest.  Null while the features are being kept; without `kept` if that has failed. */
  params: (Period['params'] & { kept?: string }) | null;
  /** Computes them again if the backtest has found them stale, but at most once a minute */
  renew: (backtest: SlowQuery) => void;
}

export function useKept(stream: Stream, period: Period, wanted: boolean): Kept {
  const { alert } = useParams();
  const [renewals, setRenewals] = useState(0);
  const [started, setStarted] = useState(false);

  // A mistake in the condition must not cancel it.
  if (wanted && !started) setStarted(true);

  const slow = useSlowRoute(
    'keep_features',
    started ? { stream: stream.stream, ...period.params, renew: renewals > 0, alert_id: alert } : null,
    `${stream.version} ${renewals}`,
  );
  const { data, isError, isFetching, isPlaceholderData, isStale } = slow.query;
  const row = isPlaceholderData ? undefined : data?.rows[0];

  return {
    slow,
    params: !started || isError ? period.params : row && !isFetching ? { ...period.params, ...row } : null,
    renew: ({ query }) => {
      if (isStale && !isFetching && query.data?.notices.some(({ message }) => message.startsWith('kept features')))
        setRenewals(renewals + 1);
    },
  };
}
