// The readable form of conditions, with PostgreSQL's parser as the judge.

import assert from 'node:assert/strict';
import { candidates, readable, thresholds } from '../src/lib/condition.ts';
import { literal, sql } from './harness.ts';

/** Written as the console should show them */
const PLAIN = [
  'n > 220',
  'n < -100',
  'i <= -3 OR n > -0.5 * m',
  'i >= 5 AND n > 3 * m',
  'i >= 2 AND i > 0.3 * b',
  "(t = 'a)(b' AND n < 1) OR (NOT (f > 2) AND (i IS NULL))",
  'n - (m - 1) > (n + m) * 2',
  "risk_alert.in_list('blocked', i)",
];

/** Casts and parentheses that carry meaning */
const TRICKY = [
  'i::numeric / b > 0.5',
  '3::numeric / i > 1',
  '1::numeric / 3::numeric > n',
  'i::numeric * b::numeric > 10',
  'f::numeric > 1.5',
  "in_list('blocked', i::text) OR in_list('blocked', v) OR in_list('blocked', t)",
  't::numeric > 2',
  'i / 2 * 2 = i',
  'n / (m * 2) > -1',
  "i / '-2'::numeric > -2 ^ m AND f < -1.5 AND n - -1 > (-1.5)::int AND i IN (-1, -2) AND b > -3000000000",
  '-(n + m) < -(n * m)',
  '(n > 1) = (m > 2)',
  "t || 'x' = '(1)::numeric'",
  "v = 'a' AND t IN ('b', 'c') AND i NOT IN (1, 2)",
  "CASE WHEN n > 1 THEN m ELSE 2 END > 3 AND at > now() - interval '1 day'",
  'round(n * 2, 1) BETWEEN 1 AND 2 ^ m',
  'f > 3 AND r * 2 > i AND "a ( b" > 1',
];

export function checkConditions(): void {
  const conditions = [...PLAIN, ...TRICKY];
  const store = (prefix: string, texts: string[]) =>
    sql(
      texts
        .map(
          (text, index) => `SELECT risk_alert.create_rule('kinds', '${prefix}${100 + index}', ${literal(text)},
                                                              status => 'draft');`,
        )
        .join('') +
        `SELECT condition FROM risk_alert.rules WHERE stream = 'kinds' AND rule LIKE '${prefix}%' ORDER BY rule`,
    ).split('\n');

  sql(`CREATE TABLE kinds (id int PRIMARY KEY, at timestamptz NOT NULL, i int, b bigint, n numeric, m numeric,
                           f float8, r real, t text, v varchar(9), "a ( b" numeric);
       SELECT risk_alert.watch('kinds', event_time => 'at')`);

  const stored = store('a', conditions);
  const shown = stored.map((condition) => readable(condition, new Set(['i', 'b'])));

  assert.equal(stored.length, conditions.length);
  assert.deepEqual(store('b', shown), stored);
  assert.deepEqual(shown.slice(0, PLAIN.length), PLAIN);
  assert.deepEqual(
    thresholds("n_30d > 3 * m AND i IN (7, 8) AND t = '> 9' AND round(n, 2) <= 0.5").map((t) => t.value),
    ['3', '0.5'],
  );
  assert.deepEqual(
    thresholds('n < -100 AND m -1 > i AND n BETWEEN -2.5 AND 4').map((t) => t.value),
    ['-100', '1', '-2.5', '4'],
  );
  assert.deepEqual(candidates({ value: '-2', whole: true }).join(' '), '-10 -9 -8 -7 -6 -5 -4 -3 -2 -1');
}
