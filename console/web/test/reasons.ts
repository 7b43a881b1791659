// Each payment's own reason and verdict, fates, the search, and changes in words.

import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { button, eventually, logIn, panel, run, sql, submitDialog } from './harness.ts';
import { checkBothLooks, settled } from './looks.ts';

const SETUP = `
SET client_min_messages = error;
SET search_path = public, risk_alert;
CREATE TABLE payouts (id int PRIMARY KEY, card_id int, amount numeric, decision text, at timestamptz DEFAULT clock_timestamp());
CREATE INDEX ON payouts (card_id, at);
GRANT SELECT, TRIGGER ON payouts TO ada;
SELECT watch('payouts', 'at', entity => 'card_id', amount => 'amount');
SELECT add_screen('payouts', decision_column => 'decision');
SELECT alter_stream('payouts', reads_decision => true, review_within => '1 day');
SELECT create_limit('payouts', 'daily', 'card_id', amount => 'amount', within => '1 day', maximum => 100, warn_at => 0.9);
SELECT create_rule('payouts', 'odd', 'amount IN (7, 9, 11)', decision => 'review', reason => '{amount} is odd');
SELECT set_deadline('high', '2 days');
INSERT INTO payouts VALUES (230001, 4242, 60);
INSERT INTO payouts VALUES (230002, 4242, 50);
INSERT INTO payouts VALUES (230003, 4242, 70);
INSERT INTO payouts VALUES (230004, 5, 7), (230005, 5, 9), (230006, 5, 11);
SELECT drain();`;

const SQL = /over_limit|near_limit|risk_alert\.|::|BEFORE INSERT|SELECT|\d-\d\dT\d\d:/;

let ada: Page;

const keys = () => panel(ada, 'payouts').locator('td:nth-child(2)').allInnerTexts();
const version = () => sql('SELECT version FROM risk_alert.streams');
const alertOf = (key: number) => sql(`SELECT alert_id FROM risk_alert.alert_events WHERE event_key = '${key}'`);

/** Opens a page, waits for some texts, and checks that it shows no SQL. */
async function shows(path: string, ...texts: (string | RegExp)[]) {
  await ada.goto(path);
  for (const text of texts) await ada.getByText(text).first().waitFor();
  await settled(ada);
  assert.doesNotMatch(await ada.getByRole('main').innerText(), SQL);
}

await run({
  'a payment keeps its reason after others have joined its alert, and shows its verdict': async () => {
    sql(SETUP);
    sql(
      `SELECT risk_alert.approve_event('payouts', '230004', note => 'she called');
       SELECT risk_alert.deny_event('payouts', '230005', note => 'a mule')`,
      'ann',
    );
    assert.equal(alertOf(230002), alertOf(230003));
    ada = await logIn('ada', '/events');
    await shows(
      '/events',
      '110 is over the limit of 100',
      '130 is over the limit of 100',
      '9 is odd',
      'Denied by ann: “a mule”',
    );
    await checkBothLooks(ada);
    await shows('/entity?stream=payouts&column=card_id&value=5', '7 is odd', 'Approved by ann: “she called”');
    await shows('/events/one?stream=payouts&key=230004', '7 is odd', 'Approved by ann: “she called”');
  },

  'the filter finds the payments that have a fate': async () => {
    await ada.goto('/events');
    for (const [fate, label] of [
      ['refused', 'Refused'],
      ['denied', 'Denied by a person'],
      ['waiting', 'Waiting'],
      ['paid', 'Paid'],
    ]) {
      await ada.getByRole('combobox', { name: 'Fate' }).selectOption({ label });
      await eventually(
        keys,
        sql(`SELECT event_key FROM risk_alert.payment_fates('payouts') WHERE fate = '${fate}' ORDER BY 1 DESC`).split(
          '\n',
        ),
      );
    }
  },

  'a limit is shown in words, also after it was dropped': async () => {
    await shows('/rules', 'comes near the maximum');
    sql("SELECT risk_alert.drop_limit('payouts', 'daily')");
    await shows('/events/one?stream=payouts&key=230003', '130 is over', 'would exceed the maximum');
    await shows(`/alerts/${alertOf(230002)}`, /Used with this payment: 110\b.*maximum: 100/);
  },

  'the search finds what the pages print': async () => {
    const id = alertOf(230002);

    sql(`SELECT risk_alert.open_case(ARRAY[${id}]::bigint[], 'Too much')`, 'ann');
    for (const [words, link] of [
      ['Payment 230002', 'a[href*="key=230002"]'],
      ['card_id 4242', 'a[href*="value=4242"]'],
      [`Alert ${id}`, `a[href^="/alerts/${id}"]`],
      ['Case 1', 'a[href^="/cases/1"]'],
    ] as const) {
      await ada.goto(`/search?words=${words}`);
      await ada.getByRole('main').locator(link).first().waitFor();
    }
  },

  'the audit log has the settings in words': async () => {
    await shows(
      '/audit',
      'Removes limit "daily"',
      'review within becomes 1 day',
      'decision column is decision',
      'due within 2 days',
    );
    await checkBothLooks(ada);
  },

  'a restore shows its plan, and is refused if the rules have changed since': async () => {
    const dialog = ada.getByRole('dialog');
    const points = () => sql("SELECT points FROM risk_alert.rules WHERE rule = 'odd'");

    await ada.goto(`/rules?tab=versions&version=${Number(version()) - 1}`);
    await button(ada, 'Restore').click();
    await dialog.getByText('Adds limit "daily"').waitFor();
    await dialog.getByText('Of the latest 6 payments').waitFor();
    await checkBothLooks(ada);
    sql("SELECT risk_alert.alter_rule('payouts', 'odd', points => 13)");
    await button(dialog, 'Restore').click();
    await dialog.getByText('Look at the latest changes').waitFor();
    await dialog.getByText('points becomes 0 instead of 13').waitFor();
    assert.equal(points(), '13');
    assert.doesNotMatch(await dialog.innerText(), SQL);
    await dialog.getByText('What to do in SQL').click();
    await dialog.getByText('rule_set_diff').waitFor();
    await submitDialog(ada, 'Restore');
    assert.equal(points(), '0');
  },
});
