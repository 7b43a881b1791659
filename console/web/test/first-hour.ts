// From an empty database to an exported case.  SQL only plays the application's owner, and checks results.

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import type { Page } from 'playwright-core';
import { alertToExportedCase } from './case-steps.ts';
import { button, chooseInMenu, goTo, logIn, panel, run, shownAlert, sql, submitDialog } from './harness.ts';
import { checkBothLooks } from './looks.ts';

let ada: Page;
let ann: Page;

const choice = (name: string) => ada.getByRole('combobox', { name: new RegExp(`^${name}\\b`) });

await run({
  'an empty installation leads to the tables, and names the privileges that are missing': async () => {
    // Forty cards pay a little each day.  Only card 7 spends more than 2,000, once.
    sql(`CREATE ROLE shop;
         CREATE TABLE payments (id serial PRIMARY KEY, card_id int, total numeric, paid_at timestamptz);
         ALTER TABLE payments OWNER TO shop;
         GRANT SELECT ON payments TO ann;
         INSERT INTO payments (card_id, total, paid_at)
         SELECT n % 40, 20 + n % 9, now() - interval '5 days' + n * interval '30 minutes' FROM generate_series(1, 200) n;
         INSERT INTO payments (card_id, total, paid_at) VALUES (7, 2500, now() - interval '1 hour')`);
    ada = await logIn('ada');
    await checkBothLooks(ada);
    await ada.getByRole('link', { name: 'Get started' }).click();
    await choice('Table').selectOption('public.payments');
    await ada.getByText('Ask its owner, shop, to run').waitFor();
    sql(await ada.locator('pre').innerText(), 'shop');
    await button(ada, 'Check again').click();
  },

  'the table is watched with its time, entity and amount': async () => {
    await choice('Unit').selectOption('');
    await choice('Currency').selectOption('EUR');
    await checkBothLooks(ada);
    await button(ada, 'Watch this table').click();
    await ada.getByRole('link', { name: 'card_payments' }).click();
    assert.equal(
      sql('SELECT stream, event_time, entity, amount, owner FROM risk_alert.streams'),
      'payments|paid_at|{card_id}|total|ada',
    );
  },

  'a pack is mapped to these columns, backtested and installed': async () => {
    assert.deepEqual([await choice('card').inputValue(), await choice('amount').inputValue()], ['card_id', 'total']);
    await button(ada, 'Backtest').click();
    await panel(ada, 'Backtest').getByText('cards_high_spend').waitFor();
    await button(ada, 'Install as shadow rules').click();
    await panel(ada, 'Installed').waitFor();
    await checkBothLooks(ada);
  },

  'two of its rules are activated in one version': async () => {
    const next = sql('SELECT version + 1 FROM risk_alert.streams');

    await button(ada, 'Activate rules').click();
    await ada.getByRole('checkbox', { name: /^cards_high_spend .* 0\.20 alerts per day/ }).check();
    await ada.getByRole('checkbox', { name: 'cards_hourly_velocity' }).check();
    await checkBothLooks(ada);
    await submitDialog(ada, 'Activate');
    assert.equal(
      sql("SELECT rule FROM risk_alert.rules WHERE status = 'active' ORDER BY 1"),
      'cards_high_spend\ncards_hourly_velocity',
    );
    assert.equal(sql('SELECT version FROM risk_alert.streams'), next);
  },

  'the missing index is named, and counting the alerts of stored rows raises none': async () => {
    await button(ada, 'Count alerts').click();
    await ada.getByText('201 rows would raise 1 alert.').waitFor();
    assert.equal(
      await ada.locator('pre').innerText(),
      'CREATE INDEX CONCURRENTLY ON public.payments (card_id, paid_at);',
    );
    assert.equal(sql('SELECT count(*) FROM risk_alert.alerts'), '0');
    await checkBothLooks(ada);
  },

  'the first alert is open in the queue, also for an analyst': async () => {
    await button(ada, 'Raise alerts').click();
    await ada.getByRole('heading', { name: 'Queue', exact: true }).waitFor();
    assert.equal(sql('SELECT entity, lead_rule, status FROM risk_alert.alerts'), 'card_id=7|cards_high_spend|open');

    const id = sql('SELECT alert_id FROM risk_alert.alerts');

    await shownAlert(ada, id).waitFor();
    await ada.context().close();
    ann = await logIn('ann');
    await shownAlert(ann, id).waitFor();
  },

  'the analyst reports it as a case, and exports the evidence': async () => {
    assert.match(await alertToExportedCase(ann, 'Stolen card'), /Stolen card.*legal hold.*cards_high_spend.*2500/s);
    assert.equal(sql('SELECT entity, outcome, held FROM risk_alert.cases'), 'card_id=7|reported|t');
  },

  'the export of the audit log has both users, on all its pages': async () => {
    sql("SELECT risk_alert.add_case_note(1, '=' || n) FROM generate_series(1, 1100) n", 'ann');
    await goTo(ann, 'Overview', 'Audit');

    const [file] = await Promise.all([
      ann.waitForEvent('download'),
      chooseInMenu(panel(ann, 'Changes'), 'Export as CSV'),
    ]);
    const text = await readFile(await file.path(), 'utf8');

    assert.equal(text.match(/"'=\d+"/g)?.length, 1100);
    assert.match(text, /"ann".*"closed","reported".*"ada".*"rules","payments"/s);
  },

  'a reference that never matches degrades protection, until its matches are declared rare': async () => {
    sql(`CREATE TABLE blocked (id int PRIMARY KEY);
         INSERT INTO blocked VALUES (0);
         SELECT risk_alert.create_reference('payments', 'b', 'blocked', 'b.id = event.card_id');
         SELECT risk_alert.create_rule('payments', 'blocked', 'b.id IS NOT NULL', 100)`);
    sql('INSERT INTO payments (card_id, total, paid_at) SELECT n, 1, now() FROM generate_series(101, 300) n');
    ada = await logIn('ada');
    await ada.goto('/rules?stream=payments&tab=settings');
    await ada.getByText('Reference b has never found a row.').waitFor();
    await checkBothLooks(ada);
    assert.equal(sql('SELECT state FROM risk_alert.protection'), 'degraded');
    await button(ada, 'Matches are rare').click();
    await button(ada, 'Matches are rare').waitFor({ state: 'detached' });
    assert.equal(sql("SELECT accepted_by FROM risk_alert.protection_causes WHERE name = 'unmatched'"), 'ada');
  },

  'a pack that fires on too much is fitted to the alerts that the team can work on': async () => {
    // A thousand payments a day, in a currency with large amounts
    sql(`CREATE TABLE yen AS
         SELECT n AS id, n % 997 AS card, 1000.0 + n * 7919 % 90001 AS amount, now() - n * interval '86.4 seconds' AS at
         FROM generate_series(1, 10000) n;
         ALTER TABLE yen ADD PRIMARY KEY (id);
         CREATE INDEX ON yen (card, at);
         GRANT SELECT ON yen TO ada;
         SELECT risk_alert.watch('yen', 'at');
         SELECT risk_alert.install_pack('yen', 'card_payments', backtest => '0');
         SELECT risk_alert.create_rule('yen', 'own', 'amount > 90000', decision => 'review')`);
    await ada.goto('/setup?stream=yen');
    await ada.getByRole('link', { name: 'Fit the rules' }).click();
    await ada.getByLabel('How many alerts a day can you work on?').fill('20');
    await button(ada, 'Fit the rules').click();
    await ada.getByText(/the fitted rules raise up to (1\d\.\d\d|20\.00) alerts a day, instead of/).waitFor();
    await checkBothLooks(ada);
    await button(ada, 'Apply').click();
    await submitDialog(ada, 'Apply');
    await button(ada, 'Count alerts').waitFor();

    // The user's own rule was not ticked.
    assert.match(sql("SELECT status, condition FROM risk_alert.rules WHERE rule = 'own'"), /^active.*90000/);
    sql("SELECT risk_alert.drop_rule('yen', 'own')");

    const perDay = sql(`SELECT count(*) / 3 FROM risk_alert.backtest_events('yen', now() - interval '3 days')
                        WHERE decision = 'review'`);

    assert.ok(Number(perDay) >= 10 && Number(perDay) <= 30, `${perDay} a day`);
  },

  'the set-up asks what the values of a status mean, and a payment under review then cannot be paid': async () => {
    sql(`CREATE TABLE payouts (id int PRIMARY KEY, amount numeric, status text, verdict text, at timestamptz DEFAULT now());
         INSERT INTO payouts VALUES (1, 5, 'new'), (2, 5, 'sent'), (3, 5, 'settled'), (4, 5, 'didn''t go');
         GRANT SELECT, TRIGGER ON payouts TO ada`);
    await ada.goto('/setup?table=public.payouts');
    await choice('Unit').selectOption('');
    await choice('Currency').selectOption('EUR');
    await ada.getByLabel("“didn't go” means").selectOption('void');
    await ada.getByLabel('“settled” means').selectOption('forced');
    await checkBothLooks(ada);
    await button(ada, 'Watch this table').click();
    await button(ada, 'Add a limit').waitFor();
    sql(`SELECT risk_alert.alter_screen('payouts', decision_column => 'verdict', timeout => '1 minute');
         SELECT risk_alert.create_rule('payouts', 'large', 'amount > 100', decision => 'review')`);
    sql("INSERT INTO payouts VALUES (5, 500, 'new')");
    assert.throws(() => sql("UPDATE payouts SET status = 'sent' WHERE id = 5"), /waits for a verdict/);
    sql("INSERT INTO payouts VALUES (6, 500, 'settled')");
    sql("UPDATE payouts SET status = 'didn''t go' WHERE id = 5");
    assert.equal(sql("SELECT state FROM risk_alert.reviews WHERE stream = 'payouts'"), 'voided');
  },

  'a corrected unit converts the rules that were meant in whole units': async () => {
    await ada.goto('/rules?stream=payouts&tab=settings');
    await button(ada, 'Change the stream').click();
    await choice('Unit').selectOption('minor');
    await choice('What do the amounts in large mean').selectOption('converts');
    await submitDialog(ada, 'Save');
    assert.equal(
      sql("INSERT INTO payouts VALUES (7, 10000, 'new'), (8, 10001, 'new') RETURNING verdict"),
      'approve\nreview',
    );
  },
});
