// Pages tell the present truth, and no key surprises the analyst.

import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { button, eventually, goTo, holdRequest, logIn, panel, run, shownAlert, sql, submitDialog } from './harness.ts';

// Payments 1 to 3 wait, and 11 to 16 have alerts.  Each has its own card.
const SETUP = `
CREATE TABLE holders (card int PRIMARY KEY, customer text, since timestamptz DEFAULT '2020-03-04 12:00Z');
CREATE TABLE charges (id int PRIMARY KEY, card int, shop text DEFAULT 'grocer', amount numeric, decision text,
                      due timestamp(3) DEFAULT '2020-05-06 07:08', at timestamptz(3) DEFAULT clock_timestamp());
CREATE INDEX ON charges (card, at);
CREATE INDEX ON charges (shop, at);
GRANT SELECT ON holders, charges TO ann, bob;
INSERT INTO holders VALUES (2, 'mia');
SELECT risk_alert.watch('charges', 'at', entity => 'card', amount => 'amount');
SELECT risk_alert.create_reference('charges', 'holder', 'holders', 'holder.card = event.card');
SELECT risk_alert.alter_stream('charges', parties => '{"card": "card", "holder.customer": "customer"}');
SELECT risk_alert.create_rule('charges', 'large', 'amount > 100', points => 50);
INSERT INTO charges (id, card, amount) SELECT n, n, 100 + n FROM generate_series(11, 16) n;
SELECT risk_alert.drain('3 minutes');
SELECT risk_alert.add_screen('charges', decision_column => 'decision', on_deny => 'skip');
SELECT risk_alert.alter_stream('charges', reads_decision => true, review_within => '4 hours');
INSERT INTO charges (id, card, amount) VALUES (1, 1, 501);
INSERT INTO charges (id, card, amount) VALUES (2, 2, 502);
INSERT INTO charges (id, card, amount) VALUES (3, 3, 503);
INSERT INTO charges (id, card, amount, at) VALUES (21, 21, 5, now() - interval '40 days');
SELECT risk_alert.drain('3 minutes');`;

let ann: Page;

const alertOf = (key: number) => sql(`SELECT alert_id FROM risk_alert.alert_events WHERE event_key = '${key}'`);
const claims = () => sql("SELECT event_key FROM risk_alert.reviews WHERE claimed_by = 'ann'");
const opened = (key: number) =>
  ann
    .getByRole('group', { name: `Payment ${key} of` })
    .getByRole('button', { name: 'Approve', disabled: false })
    .waitFor();
const drawn = () => ann.evaluate<string[]>('drawn');
const recordDrawing = () =>
  ann.evaluate('window.drawn = []; CanvasRenderingContext2D.prototype.fillText = (text) => drawn.push(text); 0');

await run({
  'J and K go through waiting payments and alerts, and only the open payment is claimed': async () => {
    sql(SETUP);
    ann = await logIn('ann', '/', { intercept: true });
    await ann.setViewportSize({ width: 1280, height: 800 });
    await opened(1);
    for (const key of 'jjj') await ann.keyboard.press(key);
    await shownAlert(ann, (await ann.locator('[data-alert]').first().getAttribute('data-alert')) ?? '').waitFor();
    await eventually(claims, '');
    await ann.keyboard.press('k');
    await opened(3);
    await eventually(claims, '3');
  },

  'the number of selected alerts has one line, and times are not raw': async () => {
    await ann.getByLabel('Select all listed alerts').check();
    assert.ok(((await ann.getByText('6 selected').boundingBox())?.height ?? 99) < 25);
    await ann.getByLabel('Select all listed alerts').uncheck();
    await panel(ann, 'Event').getByText('6 May 2020').waitFor();
    assert.doesNotMatch(await ann.innerText('main'), /\d{4}-\d\d-\d\d/);
  },

  'a waiting payment tells of a blocked party, and of a case of fraud, before it can be approved': async () => {
    sql(
      `SET client_min_messages = error;
       SELECT risk_alert.block_party('customer', 'mia'::text, note => 'stolen');
       SELECT risk_alert.close_case(risk_alert.open_case('{${alertOf(1)}}', 'Mules'), 'true_positive', 'so it is')`,
      'ann',
    );
    for (const [key, text] of [
      [2, /is blocked/],
      [1, /Mules”, was closed as fraud/],
    ] as const) {
      await ann.keyboard.press('k');
      await opened(key);
      assert.match(await ann.locator('.record > header').innerText(), text);
    }
  },

  'U after a verdict does not reopen the alert that was resolved before it': async () => {
    await ann.locator(`[data-alert="${alertOf(11)}"] a`).click();
    await button(shownAlert(ann, alertOf(11)), 'Genuine').click();
    await ann.getByText('is resolved as genuine').waitFor();
    await panel(ann, 'Waiting payments').getByText('Payment 3').click();
    await opened(3);

    const request = await holdRequest(ann, 'settle_review', () => ann.keyboard.press('y'));

    await ann.keyboard.press('u');
    await ann.getByText('A verdict cannot be undone.').waitFor();
    await request.continue();
    await opened(1);
    assert.equal(sql(`SELECT outcome FROM risk_alert.alerts WHERE alert_id = ${alertOf(11)}`), 'false_positive');
  },

  'the dates of the Overview are those of its figures': async () => {
    const [first, last] = [ann.getByLabel('First day'), ann.getByLabel('Last day')];
    const payments = panel(ann, 'Payments').locator('.totals > div', { hasText: /^Payments/ });
    const agree = async () => {
      const days = `'${await first.inputValue()}' AND '${await last.inputValue()}'`;

      await eventually(
        () => payments.locator('strong').innerText(),
        sql(`SELECT count(*) FROM charges WHERE at::date BETWEEN ${days}`),
      );
    };

    await goTo(ann, 'Overview');
    await last.fill(sql('SELECT current_date - 40'));
    await agree();
    await goTo(ann, 'Overview', 'Figures');
    await agree();
    await first.fill(sql('SELECT current_date + 2'));
    await agree();
  },

  'the timeline of one event has its day on the axis': async () => {
    await ann.getByRole('searchbox', { name: 'Search', exact: true }).fill('21');
    await ann.keyboard.press('Enter');

    const day = sql("SELECT to_char(at, 'FMDD Mon') FROM charges WHERE id = 21");
    await recordDrawing();
    await ann.getByRole('link', { name: 'card 21' }).click();
    await eventually(async () => (await drawn()).some((text) => text.startsWith(day)), true);
  },

  "a block is requested once, and the party's page shows its approval and new payments by itself": async () => {
    sql('ALTER SYSTEM SET risk_alert.require_approval = on; SELECT pg_reload_conf()');
    await eventually(() => sql('SHOW risk_alert.require_approval'), 'on');
    await button(ann, 'Block').click();
    await submitDialog(ann, 'Block', { Reason: 'lost' });
    await ann.getByText('Block awaits approval').waitFor();
    assert.ok(await button(ann, 'Block').isDisabled());
    sql('INSERT INTO charges (id, card, amount) VALUES (22, 21, 77.25)');
    sql("SELECT risk_alert.approve_action(action_id) FROM risk_alert.party_actions WHERE state = 'pending'", 'bob');
    await ann.getByText('Blocked for good: lost').waitFor();
    await ann.getByRole('row', { name: '77.25' }).waitFor();
    assert.equal(await button(ann, 'Block').count(), 0);
  },

  'each linked entity has room for its label, so none is left out': async () => {
    sql(`INSERT INTO charges (id, card, shop, amount)
         SELECT 100 + n, 424200 + n % 14, 'market ' || n % 11, 5 FROM generate_series(1, 60) n`);
    await ann.goto('/entity?column=card&value=424203&show=all');
    await recordDrawing();
    await ann.getByRole('link', { name: 'Linked entities' }).click();
    await ann.getByRole('img', { name: 'linked entities' }).waitFor();

    const names = await ann.getByRole('group', { name: 'Entities' }).getByRole('link').allInnerTexts();

    assert.ok(names.length > 15);

    // The timeline of the first tab may have been drawn too
    await eventually(async () => new Set((await drawn()).filter((text) => names.includes(text))), new Set(names));
  },
});
