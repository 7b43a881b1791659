// A fraud team's day: waiting payments, a customer who calls, and the figures for the boss.

import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { button, eventually, goTo, holdRequest, logIn, panel, run, sql, submitDialog } from './harness.ts';
import { checkBothLooks } from './looks.ts';

const SETUP = `
CREATE TABLE holders (card int PRIMARY KEY, full_name text);
CREATE TABLE charges (id int PRIMARY KEY, card int, shop text DEFAULT 'grocer', amount numeric, currency text DEFAULT 'EUR',
                      decision text, chargeback bool DEFAULT false, at timestamptz DEFAULT clock_timestamp());
CREATE INDEX ON charges (card, at);
GRANT SELECT ON holders, charges TO ann, bob, ada, rita;
INSERT INTO holders VALUES (4242, 'Mia Berg');
SELECT risk_alert.watch('charges', 'at', entity => 'card', amount => 'amount', label => 'chargeback');
SELECT risk_alert.create_reference('charges', 'holder', 'holders', 'holder.card = event.card');
SELECT risk_alert.add_screen('charges', decision_column => 'decision', on_deny => 'skip');
SELECT risk_alert.create_limit('charges', 'daily', 'card', 'amount', '1 day', 1000);
SELECT risk_alert.create_rule('charges', 'jewels', $$shop = 'jeweller'$$, decision => 'review');
SELECT risk_alert.create_rule('charges', 'casino', $$shop = 'casino'$$, decision => 'deny', reason => 'paid at a casino');
SELECT risk_alert.alter_stream('charges', reads_decision => true, review_within => '4 hours');`;

let ann: Page;
let bob: Page;

const pay = (id: number, amount: number, shop = 'grocer') =>
  sql(`INSERT INTO charges (id, card, amount, shop) VALUES (${id}, 4242, ${amount}, '${shop}') RETURNING decision`) ||
  'refused';
const hold = (first: number, last: number) =>
  sql(`INSERT INTO charges (id, card, amount, shop) SELECT n, n, n, 'jeweller' FROM generate_series(${first}, ${last}) n;
       SELECT risk_alert.drain('3 minutes')`);
const opened = (page: Page, key: number) =>
  page
    .getByRole('group', { name: `Payment ${key} of` })
    .getByRole('button', { name: 'Deny', disabled: false })
    .waitFor();
const refusals = (expected: number) =>
  eventually(() => sql('SELECT count(*) FROM risk_alert.refused_events'), `${expected}`);

async function search(words: string) {
  await ann.getByRole('searchbox', { name: 'Search', exact: true }).click();
  await ann.getByRole('searchbox', { name: 'Search', exact: true }).fill(words);
  await ann.keyboard.press('Enter');
}

await run({
  '20 waiting payments take 20 keys': async () => {
    sql(SETUP);
    for (let key = 1; key <= 20; key++) hold(key, key);
    ann = await logIn('ann', '/', { intercept: true });
    for (let key = 1; key < 20; key++) {
      await opened(ann, key);
      await ann.keyboard.press(key % 4 ? 'y' : 'd');
    }
    await opened(ann, 20);

    // Until the list of alerts is read again, it has that of the last payment, which must not be opened.
    const alerts = Promise.withResolvers<undefined>();

    await ann.route('**/api/queue', (request) => alerts.promise.then(() => request.continue()));
    await ann.keyboard.press('d');
    await panel(ann, 'Waiting payments').waitFor({ state: 'hidden' });
    alerts.resolve(undefined);
    await ann.getByText('No open alerts').waitFor();
    await ann.getByText('No alert is chosen').waitFor();
    assert.equal(
      sql("SELECT count(*) FROM charges WHERE decision = CASE id % 4 WHEN 0 THEN 'deny' ELSE 'approve' END"),
      '20',
    );
    assert.equal(
      sql(
        "SELECT count(*), count(*) FILTER (WHERE outcome = 'true_positive') FROM risk_alert.alerts WHERE resolved_by = 'ann'",
      ),
      '20|5',
    );
  },

  'two analysts never get the same payment, and a skipped one goes to the other': async () => {
    for (const key of [21, 22, 23]) hold(key, key);
    await opened(ann, 21);
    bob = await logIn('bob');
    await opened(bob, 22);
    await ann.keyboard.press('s');
    await opened(ann, 23);
    await bob.keyboard.press('y');
    await opened(bob, 21);
  },

  "a colleague's payment is decided only after a question": async () => {
    await panel(ann, 'Waiting payments').getByText('Payment 21').click();
    await ann.getByText('bob is working on it').waitFor();
    await opened(ann, 21);
    await ann.keyboard.press('d');
    await submitDialog(ann, 'Take over and deny');
    assert.equal(sql("SELECT state, decided_by FROM risk_alert.reviews WHERE event_key = '21'"), 'denied|ann');
    await goTo(bob, 'Cases');
  },

  "from a caller's card to a raised limit takes four clicks": async () => {
    assert.deepEqual([pay(101, 600), pay(102, 900)], ['approve', 'refused']);
    await refusals(1);
    await search('4242');
    await ann.getByRole('link', { name: 'card 4242' }).click();
    await ann.getByRole('row', { name: /900.00 EUR Refused 1500 is over the limit of 1000/ }).waitFor();
    await panel(ann, 'Limits').getByText('600.00 used, 400.00 left of 1,000.00').waitFor();
    await button(ann, 'Change limit daily').click();
    await submitDialog(ann, 'Change', { Maximum: '3,000', Reason: 'a new kitchen' });
    await panel(ann, 'Limits').getByText('600.00 used, 2,400.00 left of 3,000.00').waitFor();
    await panel(ann, 'History').getByText('a new kitchen').waitFor();
    assert.equal(pay(102, 900), 'approve');
    await checkBothLooks(ann);
  },

  'the search finds a name and a refused payment, whose retry passes once': async () => {
    assert.equal(pay(103, 50, 'casino'), 'refused');
    await refusals(2);
    await search('mia b');
    await ann.getByRole('row', { name: 'card 4242 Mia Berg' }).waitFor();
    await checkBothLooks(ann);
    await search('103');
    await ann.getByRole('link', { name: 'Payment 103' }).click();
    await panel(ann, 'Decision').getByText('paid at a casino').waitFor();
    await button(ann, 'Let a retry pass').click();
    await submitDialog(ann, 'Let it pass', { Reason: 'she has called' });
    await checkBothLooks(ann);
    assert.deepEqual([pay(103, 50, 'casino'), pay(104, 50, 'casino')], ['approve', 'refused']);
  },

  'a fraud without an alert is reported, and goes into a case': async () => {
    await ann.goto('/events/one?key=101');
    await button(ann, 'Report fraud').click();
    await submitDialog(ann, 'Report', { Reason: 'not hers' });
    await ann.getByText('Fraud', { exact: true }).waitFor();
    await button(ann, 'Add to a case').click();
    await submitDialog(ann, 'Open case');
    await panel(ann, 'Parties and payments').getByRole('link', { name: 'payment 101' }).waitFor();
    await checkBothLooks(ann);
  },

  'under approval, a block takes effect once a colleague agrees': async () => {
    sql('ALTER SYSTEM SET risk_alert.require_approval = on; SELECT pg_reload_conf()');
    await eventually(() => sql('SHOW risk_alert.require_approval'), 'on');
    await ann.goto('/entity?column=card&value=4242');
    await button(ann, 'Block').click();
    await submitDialog(ann, 'Block', { Reason: 'stolen' });
    await panel(ann, 'History').getByText('block (awaits approval)').waitFor();
    assert.equal(pay(105, 5), 'approve');
    await goTo(bob, 'Rules', 'Approvals');
    await checkBothLooks(bob);
    await button(panel(bob, 'Actions about parties'), 'Approve').click();
    await bob.getByText('It is in effect.').waitFor();
    assert.equal(pay(106, 5), 'refused');
    await ann.getByText('Blocked for good: stolen').waitFor();
  },

  'every figure of the Overview is what the payments above add up to': async () => {
    sql(`INSERT INTO charges (id, card, amount, currency, chargeback) VALUES (201, 77, 70, 'USD', true);
         SELECT risk_alert.alter_stream('charges', review_within => '1 ms')`);
    hold(24, 24);
    await eventually(() => sql('SELECT decision FROM charges WHERE id = 24'), 'deny');
    await refusals(4);

    // Analysts have denied 4, 8, 12, 16, 20 and 21.  The screen has refused 104, and 106 of the blocked card.
    const expected = sql(`
      SELECT json_build_object(
        'Money lost, EUR', to_char(sum(amount) FILTER (WHERE id = 101), 'FM990.00 "EUR"'),
        'Money stopped, EUR', to_char(sum(amount) FILTER (WHERE decision = 'deny' AND id <> 24), 'FM990.00 "EUR"'),
        'Money lost, USD', to_char(sum(amount) FILTER (WHERE chargeback), 'FM990.00 "USD"'), 'Money stopped, USD', '0.00 USD',
        'Honest customers stopped', '2',
        'Decline rate', round(100.0 * (count(*) FILTER (WHERE decision = 'deny') + 2) / (count(*) + 2)) || '%',
        'Fraud rate', round(200.0 / count(*) FILTER (WHERE decision = 'approve'), 1) || '%',
        'Payments', (count(*) + 2)::text, 'Paid', (count(*) FILTER (WHERE decision = 'approve'))::text, 'Refused', '2',
        'Denied by a person', '6', 'Denied at the deadline', '1', 'Deadlines missed', '1')
      FROM charges`);
    const shown = () =>
      panel(ann, 'Payments')
        .locator('.totals > div')
        .evaluateAll((all) =>
          Object.fromEntries(
            all.map((one) => [one.firstChild?.textContent ?? '', one.querySelector('strong')?.textContent]),
          ),
        );

    await goTo(ann, 'Overview');
    await eventually(shown, JSON.parse(expected) as Record<string, string>);
    await panel(ann, 'Work by analyst')
      .getByRole('row', { name: /^ann 15 6 21 6/ })
      .waitFor();
    await checkBothLooks(ann);
  },

  'a payment that changes while it is in view is not approved': async () => {
    sql("SELECT risk_alert.alter_stream('charges', review_within => '4 hours')");
    hold(25, 25);
    await ann.goto('/');

    // Payment 23 has only been looked at, and its deadline is earlier.
    await opened(ann, 23);
    await ann.keyboard.press('y');
    await opened(ann, 25);

    const request = await holdRequest(ann, 'settle_review', () => ann.keyboard.press('y'));

    sql('UPDATE charges SET amount = 950 WHERE id = 25');
    await request.continue();
    await ann.getByText('has changed since it was shown').waitFor();
    assert.equal(sql('SELECT decision FROM charges WHERE id = 25'), 'review');
  },
});
