// The forms for a stream's objects, and the rule builder.  Approval is required.

import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { button, eventually, logIn, panel, run, sql, submitDialog } from './harness.ts';
import { checkBothLooks } from './looks.ts';

const ODD = `<b class=injected>"It's"`;

let ada: Page;

const dialog = () => ada.getByRole('dialog');
const choose = (name: string, label: string) => ada.getByRole('combobox', { name }).selectOption({ label });
const screen = () =>
  sql("SELECT substring(pg_get_triggerdef(oid) FROM 'screen[(].*') FROM pg_trigger WHERE tgname ~ 'alert_screen'");
const approve = () =>
  sql("SELECT risk_alert.approve_changes(proposal_id) FROM risk_alert.proposals WHERE status = 'open'");

async function openTab(name: string) {
  await ada.getByRole('navigation', { name: 'Sections' }).getByRole('link', { name: 'Rules' }).click();
  await ada.getByRole('navigation', { name: 'Views' }).getByRole('link', { name }).click();
}

async function refused(submit: string, message: RegExp) {
  await button(dialog(), submit).click();
  await dialog().getByRole('alert').filter({ hasText: message }).waitFor();
}

await run({
  'a feature is added and changed, but not over the change of a colleague': async () => {
    sql('ALTER TABLE payments ADD risk int');
    ada = await logIn('ada', '/rules?tab=features');
    await button(ada, 'Add a feature').click();
    await submitDialog(ada, 'Save', { Name: ODD, Aggregate: 'count(*)', 'For each': 'card_id', Within: '2 days' });
    await button(ada, `Change feature ${ODD}`).click();
    await dialog().getByLabel('Within').fill('1M');
    await refused('Save', /minutes or months/);
    await dialog().getByLabel('Within').fill('3 days');
    sql(`SELECT risk_alert.alter_feature('payments', quote_ident($$${ODD}$$), delay => '1 day')`);
    await refused('Save', /somebody has changed feature.*delay is 1 day/);
    await button(dialog(), 'Cancel').click();
    await button(ada, `Change feature ${ODD}`).click();
    await dialog().getByLabel('Delay').waitFor();
    await checkBothLooks(ada);
    await submitDialog(ada, 'Save', { Within: '3 days' });
    assert.equal(sql(`SELECT within, delay FROM risk_alert.features WHERE feature = $$${ODD}$$`), '3 days|1 day');
  },

  'a rule is put together from comparisons': async () => {
    await button(ada, 'New rule').click();
    await ada.getByLabel('Name', { exact: true }).fill('built');
    await choose('Fires if', 'shop_count_1h');
    await ada.getByRole('textbox', { name: 'Condition' }).waitFor();
    await checkBothLooks(ada);
    await ada.getByPlaceholder('Number').fill('1,5,');
    assert.match((await button(ada, 'Add').getAttribute('title')) ?? '', /Enter a number/);
    await ada.getByPlaceholder('Number').fill('3');
    await button(ada, 'Add').click();
    await choose('And if', 'amount');
    await choose('Comparison', 'is at most');
    await ada.getByPlaceholder('Number').fill('9.5');
    await button(ada, 'Propose').and(ada.getByTitle('Add the comparison of amount')).waitFor();
    await ada.getByPlaceholder('Number').fill('');
    await ada.getByTitle('Add the comparison').first().waitFor({ state: 'detached' });
    await ada.getByPlaceholder('Number').fill('9.5');
    await button(ada, 'Add').click();
    await button(ada, 'Save as shadow').click();
    await submitDialog(ada, 'Save');
    assert.equal(
      sql("SELECT translate(condition, '()', '') FROM risk_alert.rules WHERE rule = 'built'"),
      'shop_count_1h > 3 AND amount <= 9.5',
    );
  },

  'activating several rules is one proposal': async () => {
    const shadows = () => sql("SELECT count(*) FROM risk_alert.rules WHERE status = 'shadow'");

    sql("SELECT risk_alert.create_rule('payments', 'tiny', 'amount < 1', status => 'shadow')");
    await button(ada, 'Activate rules').click();
    await dialog().getByLabel('Select all').check();
    await submitDialog(ada, 'Propose', { Why: 'both' });
    assert.equal(shadows(), '2');
    approve();
    assert.equal(shadows(), '0');
  },

  'deadlines, a reference and a first screen need no approval': async () => {
    sql('CREATE TABLE shops (name text PRIMARY KEY); GRANT SELECT, TRIGGER ON shops TO ada');
    await openTab('Settings');
    await button(ada, 'Change the deadlines').click();
    await submitDialog(ada, 'Save', { High: '4 hours', Medium: '' });
    assert.equal(sql('TABLE risk_alert.deadlines'), 'high|04:00:00');

    await button(ada, 'Add a reference').click();
    await choose('Table', 'public.shops');
    await submitDialog(ada, 'Save', { Name: 'seller', 'Matching row': 'seller.name = event.shop' });
    assert.equal(sql('SELECT reference, table_name FROM risk_alert.stream_references'), 'seller|public.shops');

    await button(ada, 'Add a screen').click();
    await choose('A denied row', 'Is stored with its decision');
    await button(dialog(), 'Save').click();
    await dialog().getByText('would neither refuse nor mark').waitFor();
    await choose('A denied row', 'Fails with an error');
    await eventually(
      () => dialog().getByLabel('Write the score').locator('option').allTextContents(),
      ['None', 'risk'],
    );
    await submitDialog(ada, 'Save', { 'Time limit': '50 ms' });
    assert.equal(screen(), "screen('', '', 'on_deny=error', 'timeout=50ms')");
    await checkBothLooks(ada);

    await button(ada, 'Drop reference seller').click();
    await submitDialog(ada, 'Drop');
    assert.equal(sql('TABLE risk_alert.stream_references'), '');
  },

  'the stream cannot be dropped without approval': async () => {
    await button(ada, 'Drop the stream').click();
    await dialog().getByLabel('Name').fill('payments');
    await refused('Drop', /another role's approval/);
    await button(dialog(), 'Cancel').click();
  },

  'a change of the screen is refused, and the same form proposes it': async () => {
    await button(ada, 'Change the screen').click();
    await choose('If a rule cannot', 'Deny the row');
    await refused('Save', /another role's approval/);
    await submitDialog(ada, 'Propose', { Why: 'stricter' });
    await panel(ada, 'Change').getByText('closed').first().waitFor();
    assert.doesNotMatch(screen(), /closed/);
    assert.equal(await ada.getByText('will no longer be').count(), 0);
    assert.equal(await panel(ada, 'Backtest').count(), 0);
    await ada.context().close();
    approve();
    assert.equal(screen(), "screen('', '', 'on_deny=error', 'timeout=50ms', 'on_failure=closed')");
  },

  'an analyst proposes a threshold': async () => {
    const ann = await logIn('ann', '/rules?tab=settings');

    assert.equal(await button(ann, 'Change the screen').getAttribute('aria-disabled'), 'true');
    await button(ann, 'Change the stream').click();
    await submitDialog(ann, 'Propose', { 'Review at': '40', Why: 'more alerts' });
    approve();
    assert.equal(sql('SELECT review_at, deny_at, label FROM risk_alert.streams'), '40|80|is_fraud');
    await ann.context().close();
  },

  'the approver is told that payments will no longer be refused': async () => {
    ada = await logIn('ada');
    for (const change of ["drop_screen('payments')", "alter_screen('payments', on_deny => 'mark')"]) {
      const id = sql(`SELECT risk_alert.propose_changes('payments', $$SELECT risk_alert.${change}$$)`);

      await ada.goto(`/approvals/${id}`);
      await ada.getByText('Denied rows will no longer be refused.').waitFor();
      await button(ada, 'Approve').click();
      await dialog().getByText('Denied rows will no longer be refused.').waitFor();
      sql(`SELECT risk_alert.reject_changes(${id}, 'no')`);
    }
  },

  'dropping an active rule needs approval, and takes only its own features along': async () => {
    await ada.goto('/rules');
    await button(ada, 'Drop rules').click();
    await dialog().getByLabel('huge').check();
    await dialog().getByLabel('Also drop').check();
    await checkBothLooks(ada);
    await refused('Drop', /another role's approval/);
    await submitDialog(ada, 'Propose', { Why: 'unused' });
    approve();
    assert.equal(sql('SELECT feature FROM risk_alert.features ORDER BY 1'), `${ODD}\nshop_count_1h`);
  },

  'an integer amount needs its unit, and a wrong one can be corrected': async () => {
    const inCents = () => sql("SELECT bool_or(aggregate ~ '0[.]01') FROM risk_alert.features WHERE stream = 'sales'");

    async function install() {
      await button(ada, 'Install as shadow rules').click();
      await panel(ada, 'Installed').waitFor();
    }

    sql(`CREATE TABLE sales (id int PRIMARY KEY, card int, "amountCents" int, at timestamptz);
         GRANT SELECT ON sales TO ada;
         SELECT risk_alert.watch('sales', 'at', amount => '"amountCents"')`);
    await ada.goto('/rules?stream=sales&tab=packs&pack=card_payments');
    assert.match((await button(ada, 'Backtest').getAttribute('title')) ?? '', /cents or whole units/);
    await choose('Unit of amount', 'Whole units: 1999 is 1,999');
    await button(ada, 'Backtest').click();
    await install();
    assert.equal(inCents(), 'f');

    await choose('Unit of amount', 'Cents: 1999 is 19.99');
    await button(ada, 'Backtest').click();
    await button(ada, 'Drop rules').waitFor();
    await checkBothLooks(ada);
    await button(ada, 'Drop rules').click();
    await dialog().getByLabel('Select all').check();
    await dialog().getByLabel('Also drop').check();
    await submitDialog(ada, 'Drop');
    assert.equal(sql("SELECT rules, features FROM risk_alert.streams WHERE stream = 'sales'"), '0|0');
    await install();
    assert.equal(inCents(), 't');
  },

  'a limit is added and lowered, and refuses a payment': async () => {
    const left = () => sql(`SELECT risk_alert.limit_left('tickets', 'daily', '{"card": 1}')`);

    sql(`CREATE TABLE tickets (id int PRIMARY KEY, card int, price int, at timestamptz DEFAULT now());
         CREATE INDEX ON tickets (card, at);
         GRANT SELECT, TRIGGER ON tickets TO ada;
         SELECT risk_alert.watch('tickets', 'at')`);
    await ada.goto('/rules?stream=tickets');
    await button(ada, 'Add a limit').click();
    await ada.getByLabel('What counts').selectOption('price');
    await submitDialog(ada, 'Propose', {
      Name: 'daily',
      'For each': 'card',
      Within: '1 day',
      Maximum: '1000',
      Why: 'policy',
    });
    approve();
    sql('INSERT INTO tickets VALUES (1, 1, 600)');
    assert.equal(left(), '400');

    await ada.goto('/rules?stream=tickets');
    await panel(ada, 'Limits').getByText('At most 1,000 in price for each card within 1 day').waitFor();
    await checkBothLooks(ada);
    await button(ada, 'Change limit daily').click();
    await submitDialog(ada, 'Propose', { Maximum: '700', Why: 'stricter' });
    await eventually(
      () => panel(ada, 'Change').locator('.diff').textContent(),
      'limit dailymaximumBefore: 1000After: 700',
    );
    approve();
    assert.equal(left(), '100');
    assert.throws(() => sql('INSERT INTO tickets VALUES (2, 1, 200)'), /800 is over the limit of 700/);
  },

  'a new limit shows what it would have refused before it goes live': async () => {
    const stored = () => sql("SELECT maximum, status FROM risk_alert.limits WHERE name = 'weekly'");

    sql('ALTER SYSTEM RESET risk_alert.require_approval; SELECT pg_reload_conf()');
    await eventually(() => sql('SHOW risk_alert.require_approval'), 'off');
    sql("INSERT INTO tickets SELECT n, 2, 600, now() - n * interval '25 hours' FROM generate_series(3, 6) n");
    await ada.goto('/rules?stream=tickets');
    await button(ada, 'Add a limit').click();
    for (const [label, value] of Object.entries({
      Name: 'weekly',
      'For each': 'card',
      Within: '7 days',
      Maximum: '1,500',
    }))
      await ada.getByRole('dialog').getByLabel(label).fill(value);
    await ada.getByLabel('What counts').selectOption('price');
    await button(ada, 'Try it').click();
    await ada.getByText('It would have refused 2.').waitFor();
    assert.equal(stored(), '');
    await submitDialog(ada, 'Save');
    assert.equal(stored(), '1500|active');
  },

  'changing a limit keeps its other options': async () => {
    const stored = () => sql("SELECT zone, anchor, refunds, warn_at FROM risk_alert.limits WHERE name = 'billed'");

    sql(`SELECT risk_alert.create_limit('tickets', 'billed', 'card', 'price', maximum => 9000, since => 'month',
           zone => $$'Asia/Tokyo'$$, anchor => $$'2020-01-15Z'::timestamptz$$, refunds => true, warn_at => 0.8)`);

    const before = stored();

    await ada.goto('/rules?stream=tickets');
    await button(ada, 'Change limit billed').click();
    await submitDialog(ada, 'Save', { Maximum: '8000' });
    assert.equal(sql("SELECT maximum FROM risk_alert.limits WHERE name = 'billed'"), '8000');
    assert.equal(stored(), before);
  },
});
