// Amounts of money for display, and numbers as people type them.

import { count, NONE } from './format';

const decimalsOf = (currency: string) =>
  /^[A-Z]{3}$/.test(currency)
    ? new Intl.NumberFormat('en', { style: 'currency', currency }).resolvedOptions().minimumFractionDigits
    : 2;

/** Formats an amount in whole units, with all its digits and at least those of its currency. */
export function moneyText(value: string | number | null | undefined, currency?: string | null): string {
  const code = currency?.length === 3 ? currency.toUpperCase() : (currency ?? '');
  const digits = { minimumFractionDigits: decimalsOf(code), maximumFractionDigits: 100 };

  if (value == null) return NONE;
  return `${new Intl.NumberFormat('en', digits).format(value as number)} ${code}`.trim();
}

/** Rounds a total to two decimals, or to those of its currency, unless nothing would be left of it. */
export function totalText(value: string | number | null | undefined, currency?: string | null): string {
  const options = {
    maximumFractionDigits: Math.max(2, decimalsOf(currency?.toUpperCase() ?? '') ?? 2),
    useGrouping: false,
  };
  const text = value == null ? null : new Intl.NumberFormat('en', options).format(value as number);

  return moneyText(Number(text) === 0 && Number(value) !== 0 ? Number(value).toPrecision(3) : text, currency);
}

const CODES = Intl.supportedValuesOf('currency');
const CURRENCY = new RegExp(`[A-Z]{0,2}\\p{Sc}|(?<![A-Z])(${CODES.join('|')})(?![A-Z])`, 'iu');

/** Is it meant as a number, rather than as an expression? */
export const looksLikeNumber = (text: string) =>
  /^-?[\d\s.,'’]*\d[\s.,%-]*[a-z]*$/i.test(text.replace(CURRENCY, '').trim());

function namesCurrency(sign: string, currency: string): boolean {
  const format = new Intl.NumberFormat('en', { style: 'currency', currency, currencyDisplay: 'narrowSymbol' });
  const symbol = format.formatToParts(1)[0]?.value;

  return [currency, symbol, currency.slice(0, 1) + symbol, currency.slice(0, 2) + symbol].includes(sign.toUpperCase());
}

export type Reading = { value: string; problem?: undefined } | { value?: undefined; problem: string };

/** Reads "1,000", "1.000,50" or "€100".  If the amount's `currency` is given, the text may name no other. */
export function readNumber(text: string, currency?: string | null): Reading {
  const code = currency?.toUpperCase() ?? '';
  const [sign] = CURRENCY.exec(text) ?? [];
  const bare = text.replace(CURRENCY, '').replace('−', '-').trim();

  // The forms are: groups of thousands, groups with points and a decimal comma, and no groups.
  const {
    minus = '',
    whole,
    fraction,
  } = (
    /^(?<minus>-?)(?<whole>[1-9]\d{0,2}([,\s'’])(\d\d\d?\3)*\d{3})((?!\3)[.,](?<fraction>\d+))?$/.exec(bare) ??
    /^(?<minus>-?)(?<whole>[1-9]\d{0,2}(\.\d{3})+)(,(?<fraction>\d+))?$/.exec(bare) ??
    /^(?<minus>-?)(?<whole>\d+|(?=[.,]))([.,](?<fraction>\d+))?$/.exec(bare)
  )?.groups ?? {};
  const digits = whole?.replace(/\D/g, '');

  if (digits === undefined) return { problem: 'Enter a number, such as 1500, 1,500 or 1.500,50.' };
  if ((decimalsOf(code) === 3 ? /^-?[1-9]\d{0,2}[.,]\d{3}$/ : /^-?[1-9]\d{0,2}\.\d{3}$/).test(bare))
    return { problem: `This could be ${count(digits)} or a fraction. Write ${digits}, or ${bare}0 for the fraction.` };
  if (sign && CODES.includes(code) && !namesCurrency(sign, code))
    return { problem: `The amount is in ${code}, not in ${sign}.` };
  return { value: `${minus}${digits || '0'}${fraction ? `.${fraction}` : ''}` };
}
