// From a bare table in cents to a refused payout.  SQL only plays the application and its owner, and checks results.

import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { button, goTo, logIn, panel, run, sql, submitDialog } from './harness.ts';
import { checkBothLooks } from './looks.ts';

let ada: Page;

const choice = (name: string) => ada.getByRole('combobox', { name: new RegExp(`^${name}\\b`) });
const pay = (customer: number, cents: number, currency: string) =>
  sql(`INSERT INTO payouts (customer_id, cents, devise) VALUES (${customer}, ${cents}, '${currency}')`);

await run({
  'the set-up proposes what a payment is, and shows rows as it understands them': async () => {
    sql(`CREATE TABLE payouts (id serial PRIMARY KEY, customer_id int, cents bigint, devise text, state text DEFAULT 'pending',
                               is_fraud bool, created_at timestamptz DEFAULT now(), updated_at timestamptz);
         CREATE INDEX ON payouts (customer_id, created_at);
         CREATE INDEX ON payouts (customer_id, upper(devise), created_at);
         GRANT SELECT, TRIGGER ON payouts TO ada;
         INSERT INTO payouts (customer_id, cents, devise, state, is_fraud, created_at)
         SELECT n % 20, 1000 + n * 37, (ARRAY['usd', 'jpy'])[1 + n % 2], (ARRAY['succeeded', 'unsuccessful', 'not_sent'])[1 + n % 3],
                n % 5 = 0, now() - interval '3 days' + n * interval '10 minutes' FROM generate_series(1, 120) n`);
    ada = await logIn('ada', '/setup?table=public.payouts');
    await ada.getByRole('row', { name: /cents 5440, state succeeded 54\.40 USD Paid/ }).waitFor();
    await ada.getByRole('row', { name: /cents 5255, state unsuccessful 5,255 JPY Void/ }).waitFor();
    await checkBothLooks(ada);
    await button(ada, 'Watch this table').click();
    await button(ada, 'Add a limit').waitFor();
    assert.equal(
      sql('SELECT event_time, entity, currency, label FROM risk_alert.streams'),
      'created_at|{customer_id}|devise|is_fraud',
    );
  },

  'a maximum is read as people type it, or the field says what is unclear': async () => {
    await button(ada, 'Add a limit').click();

    const maximum = ada.getByRole('textbox', { name: /^Maximum/ });

    for (const [typed, shown] of [
      ['1,000', 'Read as 1000'],
      ['1 234 567,8', 'Read as 1234567.8'],
      ['1,00,000', 'Read as 100000'],
      ['€100', 'Read as 100'],
      ['0,5 usd', 'Read as 0.5'],
      ['1.000', 'This could be 1,000 or a fraction. Write 1000, or 1.0000 for the fraction.'],
      ['50%', 'Enter a number, such as 1500, 1,500 or 1.500,50.'],
      ['US$100.5', 'Read as 100.5'],
      ['1,00,0', 'Enter a number, such as 1500, 1,500 or 1.500,50.'],
      ['1.000,50', 'Read as 1000.50'],
    ] as const) {
      await maximum.fill(typed);
      await ada.getByText(shown, { exact: true }).waitFor();
    }
  },

  'a limit per calendar day refuses a payout in whole units of its currency': async () => {
    await ada.getByLabel('Name').fill('daily');
    await choice('Period').selectOption('day');
    await choice('Time zone').fill('America/New_York');
    await choice('Refunds').selectOption('true');
    await ada.getByLabel('Warn at').fill('80 %');
    await checkBothLooks(ada);
    await button(ada, 'Try it').click();
    await submitDialog(ada, 'Save');
    await ada.getByText('At most 1,000.50 for each customer_id and devise per day in America/New_York.').waitFor();
    assert.equal(sql('SELECT maximum, refunds, warn_at FROM risk_alert.limits'), '1000.50|t|0.8');
    sql("SELECT risk_alert.alter_screen('payouts', timeout => '1 minute')");
    pay(77, 100050, 'usd');
    assert.throws(() => pay(77, 1, 'USD'), /1000.51 is over the limit of 1000.50/);
    assert.throws(() => pay(78, 1001, 'jpy'), /1001 is over the limit/);
    sql("SELECT risk_alert.drain('3 minutes')");
  },

  'the queue and the page of a party name the currency': async () => {
    sql("SELECT risk_alert.create_rule('payouts', 'new_customer', 'customer_id = 79', decision => 'review')");
    assert.throws(() => pay(79, 999, 'jpy'), /waits for a verdict/);
    await goTo(ada, 'Queue');
    await ada.getByRole('link', { name: /customer_id 79 999 JPY/ }).click();
    await ada.getByRole('group', { name: /^Payment \d+ of 999 JPY/ }).waitFor();
    await ada.goto('/entity?stream=payouts&column=customer_id&value=77');
    await ada.getByRole('row', { name: /0\.01 USD.*Refused/ }).waitFor();
    await ada.getByText('1,000.50 USD used').waitFor();
    await checkBothLooks(ada);
  },

  'the Overview equals plain SQL': async () => {
    const lost = (currency: string, amount: string, format: string) =>
      sql(`SELECT to_char(sum(${amount}), 'FM999,990${format}') FROM payouts
           WHERE is_fraud AND state = 'succeeded' AND devise = '${currency}'`);

    await goTo(ada, 'Overview');
    await ada.getByText(`${lost('usd', 'cents / 100.0', '.00')} USD`, { exact: true }).waitFor();
    await ada.getByText(`${lost('jpy', 'cents', '')} JPY`, { exact: true }).waitFor();
  },

  'Settings shows the same answers, and changes them': async () => {
    sql(`SELECT risk_alert.create_rule('payouts', 'large', amount_sql || ' > 500 AND customer_id = 80', decision => 'deny')
         FROM risk_alert.streams`);
    await ada.goto('/rules?stream=payouts&tab=settings');
    await panel(ada, 'Life cycle').getByText('state is succeeded').waitFor();
    await panel(ada, 'Stream').getByText('Minor units').waitFor();
    await button(ada, 'Change the stream').click();
    await choice('Unit').selectOption('hundredths');
    await ada.getByRole('dialog').getByText('52.55 JPY').waitFor();
    await choice('What do the amounts in daily, large mean').selectOption('converts');
    await checkBothLooks(ada);
    await submitDialog(ada, 'Save');
    assert.equal(sql("SELECT amount FROM risk_alert.payment_fates('payouts', event_keys => '{1}')"), '10.37');
    assert.equal(sql('SELECT l.amount = s.amount_sql FROM risk_alert.limits l, risk_alert.streams s'), 't');
    pay(80, 50000, 'jpy');
    assert.throws(() => pay(80, 50001, 'usd'), /large/);
    await panel(ada, 'Stream').getByText('Hundredths').waitFor();
    await goTo(ada, 'Payments');
    await ada.getByRole('row', { name: /10\.01 JPY/ }).waitFor();
    await ada.goBack();
  },

  'a change of the screen says truly what it has done': async () => {
    await button(ada, 'Change the screen').click();
    await choice('A denied row').selectOption('');
    await submitDialog(ada, 'Save');
    await ada.getByText('This has not changed: “A denied row”.').waitFor();
    await button(ada, 'Change the screen').click();
    await choice('If a rule cannot').selectOption('closed');
    await submitDialog(ada, 'Save');
    await ada.getByText('Saved the screen.').waitFor();

    // A payment waits meanwhile, and must not be warned of.
    assert.doesNotMatch(await ada.locator('.toaster').innerText(), /verdict/);
  },

  'a gate is made from nothing, and takes cents': async () => {
    await ada.goto('/setup');
    await button(ada, 'Create a gate').click();
    await choice('Amounts are sent in').selectOption('minor');
    await checkBothLooks(ada);
    await button(ada, 'Create').click();
    sql(await ada.getByText(/^GRANT CREATE ON SCHEMA/).innerText());
    await submitDialog(ada, 'Create');
    await button(ada, 'Add a limit').click();
    await ada.getByLabel('Name').fill('single');
    await choice('Period').selectOption('payment');
    await ada.getByRole('textbox', { name: /^Maximum/ }).fill('100');
    await choice('Payments').selectOption('Only in EUR');
    await button(ada, 'Try it').click();
    await submitDialog(ada, 'Save');

    const reserve = (cents: number) =>
      sql(
        `SELECT decision FROM risk_alert.reserve('checkout', '${cents}', '{"amount": ${cents}, "currency": "eur", "customer": "c"}')`,
      );

    sql("SELECT risk_alert.alter_screen('checkout', timeout => '1 minute')");
    assert.deepEqual([reserve(10000), reserve(10001)], ['approve', 'deny']);
    assert.equal(sql('SELECT count(*) FROM checkout', 'ann'), '2');
    await ada.getByText('At most 100.00 EUR for each').waitFor();
  },
});
