// Events and their decisions, the queue's filters, acting on all matches, exports and snoozes.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import type { Locator, Page } from 'playwright-core';
import { button, chooseInMenu, eventually, literal, logIn, panel, run, sql, submitDialog } from './harness.ts';

const SHOPS = ['=1+1', ' @SUM(1)', '-2+3', 'a;=b', 'x\n+y', 'say "hi", Zoë'];
const DEFUSED = ["'=1+1", " '@SUM(1)", "'-2+3", "a;'=b", "x\n'+y", 'say "hi", Zoë'];

let ann: Page;

const listed = () => ann.locator('[data-alert]').count();
const decisions = () => panel(ann, 'payments').locator('td:nth-child(3)').allInnerTexts();

async function filter(label: string, text: string) {
  await ann.getByLabel(label, { exact: true }).fill(text);
  await ann.keyboard.press('Enter');
}

/** Has PostgreSQL read an export into the table `file`, and returns the file's name. */
async function load(within: Locator): Promise<string> {
  const [download] = await Promise.all([ann.waitForEvent('download'), chooseInMenu(within, 'Export as CSV')]);
  const text = readFileSync(await download.path(), 'utf8').slice(1);
  const columns = text.slice(0, text.indexOf('\r')).replaceAll(',', ' text,');

  sql(`SET client_min_messages = warning; DROP TABLE IF EXISTS file; CREATE TABLE file (${columns} text);
       COPY file FROM STDIN (FORMAT csv, HEADER);\n${text}`);
  return download.suggestedFilename();
}

await run({
  'without a screen, only an event with an alert has a decision': async () => {
    ann = await logIn('ann', '/events');
    await filter('Value', '3');
    await eventually(decisions, ['Review in its alert', ...Array<string>(20).fill('None visible')]);
    await ann.getByRole('combobox', { name: 'Decision' }).selectOption('approve');
    await ann.getByText('No event that you may see matches').waitFor();
  },

  'an export has all pages, no formula, and negative amounts as numbers': async () => {
    sql(`INSERT INTO payments (card_id, shop, amount) SELECT 80, unnest(ARRAY[${SHOPS.map(literal).join()}]), -1234.5`);
    await ann.goto('/events');
    await button(ann, 'Show more').click();
    await eventually(async () => (await decisions()).length, 100);
    assert.equal(await load(panel(ann, 'payments')), 'events-payments.csv');
    assert.equal(
      sql('SELECT count(*), sum("event.amount"::numeric) FROM file'),
      sql('SELECT count(*), sum(amount) FROM payments'),
    );
    assert.deepEqual(
      JSON.parse(sql(`SELECT json_agg("event.shop" ORDER BY event_key) FROM file WHERE "event.card_id" = '80'`)),
      DEFUSED,
    );
  },

  'any other table exports what it shows, and says so': async () => {
    await ann.goto('/entity?stream=payments&column=card_id&value=80');
    assert.equal(await load(panel(ann, 'Payments')), 'payments-6-rows-shown.csv');
    assert.equal(
      sql(
        `SELECT count(*) FROM file WHERE ("Time"::timestamptz, "Amount"::numeric) IN (SELECT paid_at, amount FROM payments)`,
      ),
      '6',
    );
  },

  'the queue filters by text, assignee and date': async () => {
    sql(`INSERT INTO payments (card_id, shop, amount) SELECT n, 'Night Market', 300 FROM generate_series(1001, 1250) n;
         SELECT risk_alert.drain('3 minutes');
         SELECT risk_alert.assign(alert_id, 'bob') FROM risk_alert.alerts WHERE entity IN ('card_id=1', 'card_id=1001');
         UPDATE risk_alert.alert SET raised_at = '2020-03-01 12:00Z' WHERE alert_id <= 3`);
    await ann.goto('/');
    await button(ann, 'More filters').click();
    await ann.getByLabel('Raised before', { exact: true }).pressSequentially('03032020');
    await eventually(listed, 3);
    await ann.getByLabel('Raised before', { exact: true }).fill('');
    await ann.getByLabel('Assignee').selectOption('bob');
    await eventually(listed, 2);
    await filter('Text', 'night m');
    await eventually(listed, 1);
    await ann.getByLabel('Assignee').selectOption('');
    await eventually(listed, 50);
    await load(panel(ann, 'Queue'));
    assert.equal(sql('SELECT count(DISTINCT alert_id) FROM file'), '250');
  },

  "acting on all matches leaves out a colleague's alerts, and those that came or changed since": async () => {
    await button(ann, 'Act on all…').click();
    await ann.getByRole('dialog', { name: '250 matching alerts' }).getByLabel('Action').selectOption('false_positive');
    sql(`INSERT INTO payments (card_id, shop, amount) VALUES (1002, 'Night Market', 400), (2000, 'Night Market', 300);
         SELECT risk_alert.drain('3 minutes');
         SELECT risk_alert.assign(alert_id, 'bob') FROM risk_alert.alerts WHERE entity = 'card_id=1250';
         SELECT risk_alert.add_note(alert_id, 'wait') FROM risk_alert.alerts WHERE entity = 'card_id=1100'`);
    await submitDialog(ann, 'Apply to 249 alerts', { Note: 'a fair' });
    await ann.getByText('Left out 3 alerts').waitFor();
    assert.equal(
      sql(
        "SELECT string_agg(substr(entity, 9), ' ' ORDER BY entity) FROM risk_alert.open_alerts WHERE reason ~ 'Night'",
      ),
      '1001 1002 1100 1250 2000',
    );
    assert.equal(sql("SELECT count(*) FROM risk_alert.alert_history WHERE note = 'a fair'"), '246');
  },

  'all matches can be assigned, and given back': async () => {
    const dialog = ann.getByRole('dialog');

    for (const [action, assigned] of [
      ['assign', '5'],
      ['unassign', '0'],
    ] as const) {
      await button(ann, 'Act on all…').click();
      await dialog.getByLabel('Action').selectOption(action);
      if (action === 'assign') await dialog.getByLabel('Analyst').selectOption('guest');
      await dialog.getByRole('checkbox').check();
      await submitDialog(ann, 'Apply to 5 alerts');
      assert.equal(sql("SELECT count(*) FROM risk_alert.open_alerts WHERE assignee = 'guest'"), assigned);
    }
  },

  'a search that was cut short says so, and can go on': async () => {
    sql(`INSERT INTO payments (card_id, shop, amount)
         SELECT n, 'stall ' || n, CASE WHEN n < 5100 THEN 300 ELSE 1 END FROM generate_series(3000, 8100) n;
         SELECT risk_alert.drain('3 minutes')`);
    await ann.goto('/');
    await ann.getByRole('link', { name: /^Open\s*2K\+/ }).waitFor();
    await ann.goto('/?containing=night');
    await button(ann, 'Search all alerts').click();
    await eventually(listed, 5);

    sql(`ALTER TABLE payments ADD risk jsonb;
         SELECT risk_alert.add_screen('payments', result_column => 'risk', on_deny => 'skip')`);
    await ann.goto('/events?decision=deny');
    await button(ann, 'Search further').click();
    await ann.getByText('No event that you may see matches').waitFor();
  },

  'snoozes are listed, and can be ended': async () => {
    sql("SELECT risk_alert.snooze(5, now() + '1 day', 'on holiday')", 'bob');
    await ann.goto('/');
    await ann.getByRole('link', { name: 'Snoozes' }).click();
    await button(ann.getByRole('row', { name: /card_id 5.*on holiday/ }), 'End snooze').click();
    await ann.getByText('No rule is snoozed').waitFor();
  },

  'a refused payment shows the rule as it was, and its hit can be cleared': async () => {
    const pay = () => sql("INSERT INTO payments (card_id, shop, amount) VALUES (90, 'Ivan Petrov', 20)");

    sql(`CREATE TABLE watchlist (entry int PRIMARY KEY, name text);
         INSERT INTO watchlist VALUES (1, 'PETROV, Ivan');
         SELECT risk_alert.create_reference('payments', 'hit', 'watchlist', 'name_score(event.shop, hit.name, 2) >= 0.7');
         SELECT risk_alert.create_rule('payments', 'listed', 'hit.name IS NOT NULL AND amount > 11', decision => 'deny')`);
    pay();
    await eventually(() => sql('SELECT count(*) FROM risk_alert.refused_events'), '1');
    sql("SELECT risk_alert.alter_rule('payments', 'listed', condition => 'hit.name IS NOT NULL')");
    await ann.goto('/events?fate=refused');
    await ann
      .getByRole('row', { name: /Refused.*listed/ })
      .locator('time')
      .click();
    await panel(ann, 'Decision').getByText('amount > 11').waitFor();
    assert.match(await panel(ann, 'Decision').innerText(), /decides deny.*amount was 20/s);
    await button(ann, 'Clear').click();
    await submitDialog(ann, 'Clear', { Reason: 'passport checked' });
    await ann.getByText('Awaits approval').waitFor();
    sql(
      "SELECT risk_alert.clear_hits(refused_id => refused_id, reason => 'agreed') FROM risk_alert.refused_events",
      'bob',
    );
    pay();
    await ann.goto('/events?value=90');
    await eventually(decisions, ['Approve', 'Not stored']);
    await ann
      .getByRole('row', { name: /Approve/ })
      .locator('time')
      .click();
    await button(ann, 'Evaluate').click();
    await ann.getByText('20; would hold at').first().waitFor();
  },

  'an alert shows the refused attempts of its entity': async () => {
    sql("INSERT INTO payments (card_id, shop, amount) VALUES (90, 'kiosk', 300); SELECT risk_alert.drain('3 minutes')");
    await ann.goto(`/alerts/${sql("SELECT max(alert_id) FROM risk_alert.alerts WHERE entity = 'card_id=90'")}`);
    await panel(ann, 'Attempts of this card_id that were not stored')
      .getByRole('row', { name: /listed/ })
      .waitFor();
  },

  "an entity's page has its other streams and its referenced row": async () => {
    sql(`CREATE TABLE cards (id bigint PRIMARY KEY, holder text);
         CREATE TABLE logins (id int PRIMARY KEY, card_id int, at timestamptz DEFAULT now());
         GRANT SELECT ON cards, logins TO ann;
         INSERT INTO cards VALUES (90, 'Mia Berg');
         INSERT INTO logins VALUES (4711, 90), (4712, 91);
         SELECT risk_alert.watch('logins', 'at');
         SELECT risk_alert.create_reference('payments', 'card', 'cards', 'card.id = event.card_id')`);
    await ann.goto('/entity?stream=payments&column=card_id&value=90');
    await panel(ann, 'card').getByText('Mia Berg').waitFor();
    await eventually(() => panel(ann, 'Payments').getByRole('cell', { name: 'logins' }).count(), 1);
  },
});
