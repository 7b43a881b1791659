// Amounts with their currency.

import { useQuery } from '@tanstack/react-query';
import { call } from '../api/client';
import { useRoute } from '../api/queries';
import type { Json, Num, Stream } from '../api/rows';
import type { SetupRows } from '../api/setupRows';
import { useStream } from '../api/viewer';
import { jsonText } from '../lib/format';
import { moneyText } from '../lib/money';

/** An amount with the payment that it belongs to, or else the alert */
export interface Owned {
  stream?: string;
  amount: Num | null | undefined;
  event_key?: string | null;
  alert_id?: Num | null;
}

/** For each stream, the request that the amounts of one rendering share */
const batches = new Map<string, { wanted: Owned[]; rows: Promise<SetupRows['currencies'][]> }>();

async function findCurrency(stream: string, of: Owned): Promise<string | null> {
  const wanted = batches.get(stream)?.wanted ?? [];

  async function send() {
    await new Promise((wake) => setTimeout(wake));
    batches.delete(stream);
    return (await call('currencies', { stream, wanted })).rows;
  }

  if (wanted.push(of) === 1) batches.set(stream, { wanted, rows: send() });

  const rows = await batches.get(stream)?.rows;

  return (
    rows?.find((row) => (of.event_key ? row.event_key === of.event_key : row.alert_id === of.alert_id))?.currency ??
    null
  );
}

/** Alerts and reviews do not store a currency, so in a stream with several it is looked up. */
export function useCurrency({ stream: name, amount, event_key, alert_id }: Owned): string | null | undefined {
  const stream = useStream(name);
  const of = event_key ? { amount, event_key } : { amount, alert_id };
  const { data } = useQuery({
    queryKey: ['currencies', name, of],
    queryFn: () => findCurrency(name ?? '', of),
    staleTime: 60_000,
    enabled: !!(stream?.has_currencies && stream.readable && amount && (event_key ?? alert_id)),
  });

  return data ?? stream?.currency_code;
}

export const useMoney = (of: Owned) => moneyText(of.amount, useCurrency(of));
export const Money = ({ of }: { of: Owned }) => useMoney(of);

const ALL_CURRENCIES = { currencies: Intl.supportedValuesOf('currency') };

/** Returns a function that gives the amount of a row of the stream's table in whole units, or null if that is not known. */
export function useRowAmount(
  stream: Stream | undefined,
): (row: Record<string, Json | undefined> | null) => [string, string] | null {
  const units = useRoute('minor_units', stream?.amount && !stream.amount_factor ? ALL_CURRENCIES : null).data?.rows;

  return (row) => {
    const stored = row?.[stream?.amount ?? ''];
    const own = row?.[stream?.currency ?? ''];
    const currency = stream?.currency_code ?? (own == null ? '' : jsonText(own));
    const factor =
      stream?.amount_factor ??
      (units && currency ? (units.find((unit) => unit.currency === currency.toUpperCase())?.factor ?? '0.01') : null);
    const exponent = Math.log10(Number(factor));

    // With an exponent, no digit is lost.
    if (stored == null || !Number.isInteger(exponent)) return null;
    return [exponent === 0 ? jsonText(stored) : `${jsonText(stored)}e${exponent}`, currency];
  };
}
