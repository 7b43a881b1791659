// Amounts of money for display, and numbers as people type them.

import { count, NONE } from './format';

const decimalsOf = (currency: string) =>
  /^[A-Z]{3}$/.test(currency)
    ? new Intl.NumberFormat('en', { style: 'currency', currency }).resolvedOptions().minimumFractionDigits
    : 2;

/** Formats an amount in whole units, with all its digits and at least those of its currency. */
export function moneyText(value: string | number | null | undefined, currency?: string | null): string {
  const code = currency?.length === 3 ? currency.toUpperCase() : (currency ?? '');
  const digits = { minimumFractionDigits: decimalsOf(code), maximumFractionDigits: 20 };

  if (value == null) return NONE;
  return `${new Intl.NumberFormat('en', digits).format(value as number)} ${code}`.trim();
}

/** Rounds a total to the decimals of its currency, unless nothing would be left of it. */
export function totalText(value: string | number | null | undefined, currency?: string | null): string {
  const options = { maximumFractionDigits: decimalsOf(currency?.toUpperCase() ?? ''), useGrouping: false };
  const text = value == null ? null : new Intl.NumberFormat('en', options).format(value as number);

  return moneyText(Number(text) === 0 && Number(value) !== 0 ? Number(value).toPrecision(3) : text, currency);
}

const CURRENCY = /[A-Z]{0,2}\p{Sc}|\b[A-Z]{3}(?![A-Z])|(?<=\d)[A-Z]{3}\b|%/iu;

/** Is it meant as a number, rather than as an expression? */
export const looksLikeNumber = (text: string) => /^-?[\d\s.,'’]*\d[.,-]*$/.test(text.replace(CURRENCY, '').trim());

function namesCurrency(sign: string, currency: string): boolean {
  const symbol = (currencyDisplay: 'symbol' | 'narrowSymbol') =>
    new Intl.NumberFormat('en', { style: 'currency', currency, currencyDisplay }).formatToParts(1)[0]?.value;

  return [currency, symbol('symbol'), symbol('narrowSymbol')].includes(sign.toUpperCase());
}

export type Reading = { value: string; problem?: undefined } | { value?: undefined; problem: string };

/** Reads "1,000", "1.000,50" or "€100".  If the amount's `currency` is given, the text may name no other. */
export function readNumber(text: string, currency?: string | null): Reading {
  const [sign] = CURRENCY.exec(text) ?? [];
  const bare = text.replace(CURRENCY, '').replace('−', '-').trim();
  const [, minus, whole, , , fraction] =
    /^(-?)([1-9]\d{0,2}(?:([,\s'’])(?:\d\d\d?\3)*\d{3}))(?:(?!\3)([.,])(\d+))?$/.exec(bare) ??
    /^(-?)([1-9]\d{0,2}(?:(\.)\d{3})+)(?:(,)(\d+))?$/.exec(bare) ??
    /^(-?)(\d+|(?=[.,]))()(?:([.,])(\d+))?$/.exec(bare) ??
    [];
  const digits = whole?.replace(/\D/g, '');

  if (
    digits === undefined ||
    (sign && /^[a-z]{3}$/i.test(sign) && !Intl.supportedValuesOf('currency').includes(sign.toUpperCase()))
  )
    return { problem: 'Enter a number, such as 1500, 1,500 or 1.500,50.' };
  if (/^-?[1-9]\d{0,2}\.\d{3}$/.test(bare))
    return { problem: `This could be ${count(digits)} or a fraction. Write ${digits}, or ${bare}0 for the fraction.` };
  if (sign && currency && /^[a-z]{3}$/i.test(currency) && !namesCurrency(sign, currency.toUpperCase()))
    return { problem: `The amount is in ${currency.toUpperCase()}, not in ${sign}.` };
  return { value: `${minus}${digits || '0'}${fraction ? `.${fraction}` : ''}` };
}
