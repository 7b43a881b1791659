// Every screen with hostile values, and what each role may do there.

import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import {
  button,
  eventually,
  goTo,
  literal,
  logIn,
  open,
  panel,
  run,
  shownAlert,
  sql,
  submitDialog,
  submitLogin,
} from './harness.ts';
import { checkAccessibility, checkLooks, settled } from './looks.ts';

const TAG = '<img src=x class=injected onerror=alert(1)>';
const MARKUP = `${TAG}"'&amp; %25 #?=`;
const TEXT = literal(MARKUP);
const ALERT = '17';

let ann: Page;

/** Goes to a path as the history does, which is much cheaper than loading the pages again. */
async function visit(page: Page, path: string) {
  await page.evaluate((to) => {
    history.pushState(null, '', to);
    dispatchEvent(new PopStateEvent('popstate'));
  }, path);
}

/** Checks a screen that shows the markup somewhere: wide and light, then narrow and dark. */
async function checkScreen(path: string) {
  await ann.setViewportSize({ width: 1440, height: 900 });
  await ann.emulateMedia({ colorScheme: 'light' });
  await visit(ann, path);
  await checkShown(ann);
}

/** Checks what a wide and light page shows now, and leaves it narrow and dark. */
async function checkShown(page: Page) {
  await page.getByRole('main').getByText(TAG).filter({ visible: true }).first().waitFor();
  await checkLooks(page);
}

const isDenied = async (page: Page, name: string) =>
  (await button(page, name).getAttribute('aria-disabled')) === 'true';
const query = (values: Record<string, string>) => new URLSearchParams(values).toString();

const SCREENS = {
  queue: `/?alert=${ALERT}&since=2020-01-01`,
  entity: `/entity?${query({ stream: 'payments', column: 'shop', value: MARKUP })}`,
  events: '/events?value=77&since=2020-01-01',
  event: '/events/one?key=977',
  search: `/search?${query({ words: MARKUP })}`,
  snoozes: '/snoozes',
  alert: `/alerts/${ALERT}`,
  rules: '/rules',
  workbench: `/workbench?rule=marked&alert=${ALERT}`,
  versions: '/rules?tab=versions',
  approvals: '/approvals/1',
  lists: '/lists?list=blocked',
  overview: `/overview?${query({ stream: MARKUP })}`,
  system: '/system',
};

await run({
  'the login is accessible, and a role without access is told what to ask for': async () => {
    const page = await open('/');

    await page.getByLabel('User').waitFor();
    await checkAccessibility(page);
    await submitLogin(page, 'nobody');
    await page.getByText('GRANT risk_alert_analyst TO nobody').waitFor();
    await page.context().close();
  },

  "markup is stored in a row, a rule, a note, a list, a proposal, a receiver's error and the name of a stream":
    async () => {
      sql(`SELECT risk_alert.create_rule('payments', 'marked', ${literal(`shop_count_1h >= 1 AND shop = ${TEXT}`)},
                                       points => 70, severity => 'high', reason => 'paid at {shop}');
         INSERT INTO payments (card_id, shop, amount) VALUES (77, ${TEXT}, 5);
         CREATE TABLE other (id int PRIMARY KEY, at timestamptz NOT NULL);
         SELECT risk_alert.watch('other', event_time => 'at', name => ${TEXT});
         SELECT risk_alert.drain('3 minutes');
         SELECT risk_alert.set_rule_alarm('payments', 'marked', factor => 5);
         INSERT INTO risk_alert.destination (name, kind, urgent, group_wait, group_interval, retry_wait, retry_for,
                                             feed_cursor, disabled, last_error)
         VALUES ('cases', 'webhook', '{}', '0', '0', '5 s', '3 days', risk_alert.alerts_cursor(), true, ${TEXT});
         SET SESSION AUTHORIZATION ann;
         SELECT risk_alert.add_note(${ALERT}, ${TEXT}), risk_alert.snooze(${ALERT}, now() + '1 day', ${TEXT});
         SELECT risk_alert.propose_changes('payments',
                  format('SELECT risk_alert.alter_rule(%L, %L, reason => %L)', 'payments', 'large', ${TEXT}),
                  ${TEXT})`);
      ann = await logIn('ann', `/alerts/${ALERT}`);
      await panel(ann, 'Activity').waitFor();
      await ann.keyboard.press('l');
      await ann.getByRole('dialog').locator('[name=list]').selectOption('blocked');
      await submitDialog(ann, 'Add', { Value: MARKUP });
      assert.equal(sql('SELECT value, added_by FROM risk_alert.list_entries'), `${MARKUP}|ann`);
    },

  'a link carries such a value to its entity unchanged': async () => {
    await panel(ann, 'Event').getByRole('link', { name: MARKUP }).click();
    await panel(ann, 'Timeline').getByText('latest 1 event').waitFor();
    await panel(ann, 'Lists with this value').getByRole('link', { name: 'blocked' }).waitFor();
    await ann.getByRole('link', { name: 'Overview' }).click();
  },

  ...Object.fromEntries(
    Object.entries(SCREENS).map(([name, path]) => [
      `${name}: markup stays text, axe-core finds nothing serious, and it fits 390 pixels`,
      () => checkScreen(path),
    ]),
  ),

  'hits: both names are side by side with the facts of the entry, as text, in both widths and themes': async () => {
    sql(`CREATE TABLE wires (id serial PRIMARY KEY, customer int, payee text, at timestamptz DEFAULT now());
         GRANT SELECT ON wires, risk_alert.sanctioned_names TO ann;
         INSERT INTO risk_alert.sanctioned_names (list, entry, name, kind, birth_dates, countries, programmes)
         VALUES ('ofac', '101', 'VELDANOV, Timur', 'person', '{1961-03-04,1962}', '{RU,KZ}', '{CYBER2}'),
                ('un', 'QDi.7', 'Timur Ilyich Veldanov', 'person', '{}', '{UZ}', ARRAY[${TEXT}]);
         SELECT risk_alert.watch('wires', event_time => 'at', entity => 'customer');
         SELECT risk_alert.create_reference('wires', 'hit', table_name => 'risk_alert.sanctioned_names',
                  match => 'name_score(event.payee, hit.name) >= 0.7');
         SELECT risk_alert.create_rule('wires', 'sanctioned', 'hit.name IS NOT NULL', decision => 'review');
         INSERT INTO wires (customer, payee) VALUES (7, 'Timur Weldanow');
         SELECT risk_alert.drain('3 minutes')`);
    await checkScreen(`/alerts/${sql('SELECT max(alert_id) FROM risk_alert.hits')}`);

    const sides = panel(ann, 'Hits').locator('.pair > div');
    const [own, listed] = await sides.all();
    // Measure both in one step, since a banner may appear above them at any moment
    const tops = await sides.evaluateAll((all) => all.map((side) => side.getBoundingClientRect().top));

    assert.match((await own?.innerText()) ?? '', /Timur Weldanow/);
    assert.match((await listed?.innerText()) ?? '', /VELDANOV, Timur.*1961-03-04, 1962.*RU, KZ.*CYBER2/s);
    assert.equal(tops[0], tops[1]);
  },

  'an analyst clears one hit with a reason, another approves, and the first withdraws that': async () => {
    const recorded = 'SELECT entry, entity, state, reason, cleared_by, withdrawn_for FROM risk_alert.clearances';

    await button(panel(ann, 'Hits'), 'Clear').first().click();
    await checkAccessibility(ann);
    await submitDialog(ann, 'Clear', { Reason: 'born in 1999' });
    await panel(ann, 'Hits').getByText('born in 1999').waitFor();
    assert.equal(sql(recorded), '101|customer=7|pending|born in 1999|ann|');
    assert.ok(await isDenied(ann, 'Approve'));

    const bob = await logIn('bob', new URL(ann.url()).pathname);

    await button(bob, 'Approve').click();
    await submitDialog(bob, 'Approve', { Reason: 'seen the passport' });
    await bob.context().close();
    await panel(ann, 'Hits').getByText('Cleared', { exact: true }).waitFor();
    assert.equal(sql(recorded), '101|customer=7|active|born in 1999|ann|');
    await button(ann, 'Withdraw').click();
    await submitDialog(ann, 'Withdraw', { Reason: 'a forged passport' });
    assert.equal(sql(recorded), '101|customer=7|withdrawn|born in 1999|ann|a forged passport');
    sql("DELETE FROM risk_alert.alert WHERE stream = 'wires'; SELECT risk_alert.unwatch('wires')");
    await ann.setViewportSize({ width: 1440, height: 900 });
  },

  "an analyst uploads a spreadsheet's column to a granted list, and removes a value": async () => {
    await ann.goto('/lists?list=blocked');
    await button(ann, 'Upload a file').click();
    await ann
      .getByRole('dialog')
      .locator('[type=file]')
      .setInputFiles({
        name: 'shops.csv',
        mimeType: 'text/csv',
        buffer: Buffer.from('Fraud in March;;\r\n;;\r\nLoss;Trader;Note\r\n1,50;café;"a;b"\r\n7;bar;<b>\r\n', 'latin1'),
      });
    await ann.getByText('row 4 of the file is not text in encoding "UTF-8"').waitFor();
    await ann.getByLabel('Encoding').selectOption('WINDOWS-1252');
    await ann.getByRole('cell', { name: 'Loss;Trader;Note' }).waitFor();
    await ann.getByLabel('Delimiter').selectOption('Semicolon');
    await ann.getByRole('cell', { name: 'Trader', exact: true }).waitFor();
    await ann.locator('[name=column_number]').selectOption('2');

    // The form cannot be sent before the user has said where the values begin
    assert.equal(await ann.getByLabel('First value').and(ann.locator(':invalid')).count(), 1);
    await ann.getByLabel('First value').selectOption('Row 4: café');
    assert.deepEqual(await ann.locator('td.marked').allInnerTexts(), ['café', 'bar']);
    await checkAccessibility(ann);
    await ann.getByLabel('Action').selectOption('replace');
    await ann.getByText('2 values would be added, and 1 removed.').waitFor();

    // A value that a colleague adds meanwhile is not removed unseen
    sql("SELECT risk_alert.list_add(list, 'new') FROM risk_alert.list_entries");
    await ann.getByRole('dialog').getByRole('button', { name: 'Replace', exact: true }).click();
    await ann.getByText('would lose more values than expected').waitFor();
    await ann.getByText('2 values would be added, and 2 removed.').waitFor();
    await submitDialog(ann, 'Replace');
    await button(ann, 'Remove bar').click();
    await submitDialog(ann, 'Remove');
    assert.equal(sql("SELECT value = U&'caf\\00e9' FROM risk_alert.list_entries"), 't');
    await ann.context().close();
  },

  'a reader sees every screen without an error, and is told why a key does nothing': async () => {
    const rita = await logIn('rita');

    for (const path of Object.values(SCREENS).reverse()) {
      await visit(rita, path);
      await rita.locator('.panel').first().waitFor();
      await settled(rita);
      assert.deepEqual(
        await rita
          .locator('[role=alert], .denied')
          .filter({ hasNotText: /public\.other|Trying a change/ })
          .allInnerTexts(),
        [],
      );
    }
    await rita.keyboard.press('f');
    await rita.getByText('Working on alerts needs the role risk_alert_analyst.').waitFor();
    assert.equal(sql("SELECT count(*) FROM risk_alert.alerts WHERE status = 'resolved'"), '0');
    await rita.context().close();
  },

  'an administrator who is no analyst cannot resolve, but can create and grant a list, and retry deliveries':
    async () => {
      const ada = await logIn('ada', '/alerts/1');

      assert.deepEqual([await isDenied(ada, 'Fraud'), await isDenied(ada, 'Tune this rule')], [true, false]);
      await goTo(ada, 'Rules', 'Lists');
      await button(ada, 'New list').click();
      await submitDialog(ada, 'Create', { Name: 'trusted' });
      await ada.getByRole('link', { name: 'Access' }).click();
      await button(ada, 'Grant').click();
      await submitDialog(ada, 'Grant', { Role: 'bob' });
      assert.equal(sql("SELECT role FROM risk_alert.list_grants WHERE list = 'trusted'"), 'bob');
      await button(ada, 'Revoke').click();
      await eventually(() => sql("SELECT count(*) FROM risk_alert.list_grants WHERE list = 'trusted'"), '0');
      await goTo(ada, 'Overview', 'System');
      await button(ada, 'Retry').click();
      await eventually(() => sql('SELECT state FROM risk_alert.stat_deliveries'), 'ok');
      await ada.context().close();
    },

  'an administrator maps, backtests and installs a pack while approval is on, and a reader cannot': async () => {
    sql(`CREATE TABLE charges (id int PRIMARY KEY, "${TAG}" int, cents int, merchant text, at timestamptz);
         INSERT INTO charges
         SELECT n, n, 300000, 'shop', now() - n * interval '24 hours' FROM generate_series(1, 10) n;
         GRANT SELECT ON charges TO ada, rita;
         SELECT risk_alert.watch('charges', event_time => 'at')`);

    const ada = await logIn('ada', '/rules?stream=charges');
    const choice = (column: string) => ada.getByRole('combobox', { name: new RegExp(`^${column}\\b`) });
    const row = (rule: string) => ada.getByRole('row').filter({ hasText: rule }).innerText();
    const installed = () => sql("SELECT DISTINCT status FROM risk_alert.rules WHERE stream = 'charges'");

    await ada.getByRole('link', { name: 'Choose a pack' }).click();
    await ada.getByRole('link', { name: 'card_payments' }).click();
    assert.equal(await choice('merchant').inputValue(), 'merchant');
    assert.equal(await isDenied(ada, 'Backtest'), true);
    await choice('card').selectOption(`"${TAG}"`);
    await choice('amount').selectOption({ label: 'SQL expression…' });
    await ada.getByLabel('Expression for amount').fill('merchant');
    await ada.keyboard.press('Enter');
    assert.match(await ada.getByRole('alert').innerText(), /cannot be mapped.*needs a number.*It is mapped to/s);
    assert.equal(await button(ada, 'Install as shadow rules').count(), 0);

    await ada.getByLabel('Expression for amount').fill('cents * 0.01');
    await ada.keyboard.press('Enter');
    assert.match(await row('cards_wrong_cvc'), /Left out\s+It needs cvc_failed/);
    assert.equal(installed(), '');
    await button(ada, 'Install as shadow rules').click();
    await panel(ada, 'Installed').locator('.callout summary').first().click();
    await panel(ada, 'Installed').getByText('CREATE INDEX').filter({ hasText: TAG }).waitFor();
    assert.match(await row('cards_high_spend'), /Shadow.*more than 2,000.*Source: Adyen.*1\.00\s+1\.00/s);
    assert.equal(installed(), 'shadow');
    await checkShown(ada);

    await button(ada, 'Log out').click();
    await submitLogin(ada, 'rita');
    await button(ada, 'Backtest').press('Enter');
    await ada.getByText('This needs the role risk_alert_admin.').waitFor();
    await ada.context().close();
  },

  'an address leads to its page, which has its network and the snooze of a pair': async () => {
    sql(`CREATE TABLE logins (id int PRIMARY KEY, login text, ip inet, at timestamp(0) NOT NULL);
         GRANT SELECT ON logins TO bob;
         ALTER SYSTEM RESET risk_alert.require_approval;
         SELECT pg_reload_conf()`);
    await eventually(() => sql('SHOW risk_alert.require_approval'), 'off');
    sql(`SELECT risk_alert.watch('logins', event_time => 'at', entity => 'login, ip');
         SELECT risk_alert.create_rule('logins', 'any', 'id > 0', points => 60);
         SELECT risk_alert.list_add('trusted', '198.51.100.0/24');
         INSERT INTO logins VALUES (1, 'kim', '198.51.100.7', timezone('UTC', now()));
         SELECT risk_alert.drain('3 minutes')`);

    const id = sql("SELECT alert_id FROM risk_alert.alerts WHERE stream = 'logins'");

    sql(`SELECT risk_alert.snooze(${id}, now() + '1 day', 'office')`);

    const bob = await logIn('bob', `/alerts/${id}`);

    await panel(bob, 'Event').getByText(sql("SELECT to_char(at, ', HH24:MI:SS') || ' UTC' FROM logins")).waitFor();
    await panel(bob, 'Event').getByRole('link', { name: '198.51.100.7', exact: true }).click();
    await panel(bob, 'Lists with this value').getByText('198.51.100.0/24').waitFor();
    await panel(bob, 'Snoozes').getByText('snoozed any for login=kim, ip=198.51.100.7').waitFor();
    await bob.context().close();
  },

  'a proposal that its author takes back is shown as withdrawn': async () => {
    ann = await logIn('ann', '/approvals/1');
    await button(ann, 'Withdraw').click();
    await submitDialog(ann, 'Withdraw', { Reason: 'a mistake' });
    await panel(ann, 'Proposals').getByText('Withdrawn').waitFor();
    await ann.getByText('ann withdrew it').waitFor();
    await ann.context().close();
  },

  'a banner says that protection is lost, and a rule that cannot run is not shown as active': async () => {
    sql(`CREATE TABLE offices (ip inet PRIMARY KEY);
         SELECT risk_alert.create_reference('logins', 'office', 'offices', 'office.ip = event.ip');
         SELECT risk_alert.create_rule('logins', 'elsewhere', 'office.ip IS NULL');
         SET client_min_messages = error;
         DROP TABLE offices CASCADE`);

    const bob = await logIn('bob', '/rules?stream=logins');
    const banner = panel(bob, 'Protection');
    const badges = () => panel(bob, 'Rules').locator('.badge').allInnerTexts();

    await banner.getByText(/Protection of logins is degraded. A reference cannot be read \(office\)/).waitFor();
    await eventually(badges, ['Active', 'Failing']);

    sql('ALTER TABLE logins DISABLE TRIGGER risk_alert_capture');
    await banner.getByText('Protection of logins is off.').waitFor();
    await eventually(badges, ['Stream is off', 'Failing']);
    await checkAccessibility(bob);
    await banner.getByRole('link', { name: 'See 3 causes' }).click();
    await panel(bob, 'Health').getByText('ALTER TABLE public.logins ENABLE TRIGGER risk_alert_capture').waitFor();

    sql(`ALTER TABLE logins ENABLE TRIGGER risk_alert_capture;
         SELECT risk_alert.drop_rule('logins', 'elsewhere'), risk_alert.drop_reference('logins', 'office')`);
    await banner.waitFor({ state: 'hidden' });
    await bob.context().close();
  },

  'an analyst without SELECT on the table can resolve, and is told what else needs it': async () => {
    const guest = await logIn('guest', '/alerts/1');

    await panel(guest, 'Event').getByText('This needs SELECT on the table public.payments').waitFor();
    await settled(guest);
    assert.deepEqual(await guest.getByRole('alert').allInnerTexts(), []);
    assert.equal(await isDenied(guest, 'Tune this rule'), true);
    await guest.keyboard.press('g');
    await shownAlert(guest, '1').getByText('resolved by guest').waitFor();
  },
});
