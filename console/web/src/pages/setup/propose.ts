// Proposes what the rows of a table mean, from the names, types and values of its columns.

import type { Options, ProfiledColumn } from '../../api/setupRows';
import { unquoted } from './document';
import { proposeMeanings, toConditions } from './States';

const PARTY =
  /customer|client|user|account|wallet|card|payer|payee|sender|receiver|recipient|beneficiary|party|merchant|seller|iban|mail|device|invoice|payable|order/i;
const NO_PARTY =
  /type|kind|brand|network|country|status|name|fee|amount|_at$|expir|present|storage|secret|token|password|key/i;

export function propose(columns: ProfiledColumn[]): Options {
  const known = new Set(Intl.supportedValuesOf('currency'));
  const of = (categories: string) =>
    columns.filter((c) => categories.includes(c.category)).sort((a, b) => a.name.length - b.name.length);
  const best = (among: ProfiledColumn[], ...names: RegExp[]) =>
    names.map((words) => among.find((c) => words.test(unquoted(c.name)))).find(Boolean);
  const time = best(of('D'), /creat|insert|occur|initiat|request/i, /^(?!.*(updat|modif|delet|expir|due))/i);
  const numbers = of('N').filter((c) => !c.is_link);
  const amount = best(numbers, /^(amount|total)$/i, /amount|amt/i, /total|cents|minor|gross|sum|price|value/i);
  const isCode = (c: ProfiledColumn) => c.values.length > 0 && c.values.every((v) => known.has(v.trim().toUpperCase()));
  const currency = of('SE').find(isCode) ?? best(of('SEN'), /currency|^ccy/i);
  const status = best(of('SEB'), /^(status|state)$/i, /status|state$/i, /^(is_?)?(paid|success|captured)/i);
  const parties = of('SNU').filter((c) => PARTY.test(c.name) && !NO_PARTY.test(c.name));
  const conditions = status && toConditions(status.name, proposeMeanings(status.values));
  const isWhole = (c: ProfiledColumn) =>
    /int/.test(c.type) || (c.type === 'numeric' && c.values.length > 0 && !c.values.join().includes('.'));

  return {
    event_time: time?.name,
    amount: amount?.name,
    unit:
      amount && isWhole(amount)
        ? currency?.category === 'N'
          ? 'hundredths'
          : 'minor'
        : /cents/i.test(amount?.name ?? '')
          ? 'hundredths'
          : '',
    currency: currency?.name,
    entity: best(parties, /customer|client|payer|sender|user/i, /card|account|wallet/i, /./)?.name,
    parties: parties[0] && JSON.stringify(Object.fromEntries(parties.map((c) => [c.name, unquoted(c.name)]))),
    label: best(of('B'), /fraud/i, /chargeback|disput/i)?.name,
    ...(conditions?.paid && conditions),
  };
}
