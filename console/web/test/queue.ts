// Working the queue.

import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import {
  button,
  chooseInMenu,
  eventually,
  holdRequest,
  logIn,
  open,
  panel,
  run,
  shownAlert,
  sql,
  submitDialog,
  submitLogin,
} from './harness.ts';

let ann: Page;
let bob: Page;

const listed = (page: Page) =>
  page.locator('[data-alert]').evaluateAll((rows) => rows.map((row) => row.getAttribute('data-alert')));
const openAlerts = () => sql('SELECT alert_id FROM risk_alert.open_alerts').split('\n');
const stateOf = (id: string) =>
  sql(`SELECT concat_ws(' ', status, assignee, outcome, resolved_by) FROM risk_alert.alerts WHERE alert_id = ${id}`);
const outcomeOf = (id: string) => sql(`SELECT outcome, resolved_by FROM risk_alert.alerts WHERE alert_id = ${id}`);

async function choose(page: Page, id: string) {
  await page.locator(`[data-alert="${id}"] a`).click();
  await shownAlert(page, id).waitFor();
}

await run({
  'a wrong password is refused, and the right one leads to the page that was asked for': async () => {
    ann = await open('/?alert=3', { intercept: true });
    await submitLogin(ann, 'ann', 'wrong');
    await ann.getByRole('alert').waitFor();
    await submitLogin(ann, 'ann');
    await shownAlert(ann, '3').waitFor();
  },

  'the queue lists the open alerts in the order of open_alerts': async () => {
    bob = await logIn('bob');
    assert.equal(openAlerts().length, 16);
    await eventually(() => listed(ann), openAlerts());
    await eventually(() => listed(bob), openAlerts());
  },

  'ten alerts take two keys each at most, and a colleague sees each go without reloading': async () => {
    let loads = 0;

    bob.on('load', () => loads++);
    for (const [index, id] of openAlerts().slice(0, 10).entries()) {
      const [key, outcome] = index % 2 ? ['g', 'false_positive'] : ['f', 'true_positive'];

      // The first five are taken with N.  The others are opened by resolving the one before.
      if (index < 5) {
        await ann.keyboard.press('n');
        await shownAlert(ann, id).getByText('assigned to you').waitFor();
        // A live update can show that before N has its answer, which opens the alert once more.
        await eventually(() => button(ann, 'Take next').getAttribute('aria-busy'), 'false');
        await bob.locator(`[data-alert="${id}"]`).getByText('ann', { exact: true }).waitFor();
      }
      await shownAlert(ann, id).waitFor();
      await ann.keyboard.press(key);
      await bob.locator(`[data-alert="${id}"]`).waitFor({ state: 'detached' });
      await shownAlert(ann, id).waitFor({ state: 'detached' });
      assert.equal(outcomeOf(id), `${outcome}|ann`);
    }
    assert.equal(loads, 0);
  },

  'U reopens the last alert and shows it again, and no key resolves another one meanwhile': async () => {
    const before = openAlerts();

    await button(shownAlert(ann, before[0] ?? ''), 'Genuine').waitFor();
    const reopening = await holdRequest(ann, 'reopen', () => ann.keyboard.press('u'));

    await ann.keyboard.press('g');
    await ann.getByText('Undo is still at work').waitFor();
    assert.deepEqual(openAlerts(), before);
    await reopening.continue();
    await button(shownAlert(ann, '10'), 'Fraud').waitFor();
    assert.equal(stateOf('10'), 'open');
    await eventually(() => listed(ann), openAlerts());
  },

  'J and K move through the queue': async () => {
    await ann.keyboard.press('j');
    await shownAlert(ann, '11').waitFor();
    await ann.keyboard.press('k');
    await shownAlert(ann, '10').waitFor();
  },

  'letters in a note are not keys': async () => {
    await ann.keyboard.press('c');
    await ann.keyboard.type('fgs nu\n');
    await panel(ann, 'History').locator('blockquote', { hasText: 'fgs nu' }).waitFor();
    await ann.keyboard.press('Escape');
    assert.equal(stateOf('10'), 'open');
  },

  'S resolves and snoozes, and U undoes both': async () => {
    await ann.keyboard.press('s');
    await submitDialog(ann, 'Resolve and snooze', { Reason: 'company card' });
    assert.equal(outcomeOf('10'), 'false_positive|ann');
    assert.equal(sql('SELECT entity, until::date - current_date IN (29, 30) FROM risk_alert.snoozes'), 'card_id=10|t');
    await ann.keyboard.press('u');
    await button(shownAlert(ann, '10'), 'Fraud').waitFor();
    assert.equal(sql('SELECT count(*) FROM risk_alert.snoozes'), '0');
  },

  "a colleague's alert is resolved only after a question, and undoing that gives it back": async () => {
    await ann.keyboard.press('a');
    await ann.getByRole('dialog').getByLabel('Analyst').selectOption('bob');
    await submitDialog(ann, 'Assign');
    await ann.keyboard.press('f');
    await ann.getByRole('dialog', { name: 'Take over?' }).waitFor();
    assert.equal(stateOf('10'), 'investigating bob');
    await submitDialog(ann, 'Take over and resolve');
    assert.equal(outcomeOf('10'), 'true_positive|ann');
    await ann.keyboard.press('u');
    await shownAlert(ann, '10').getByText('assigned to bob').waitFor();
  },

  'a new alert waits behind a button, and its id and amount keep all digits': async () => {
    const before = openAlerts();

    await eventually(() => listed(ann), before);

    sql(`ALTER TABLE risk_alert.alert ALTER alert_id RESTART 9007199254740993;
         INSERT INTO payments (card_id, shop, amount) VALUES (9007199254740995, 'shop 2', 12345678901234567.89)`);
    await button(ann, '1 new').waitFor();
    assert.deepEqual(await listed(ann), before);
    await ann.keyboard.press('.');
    await eventually(() => listed(ann), ['9007199254740993', ...before]);
    await choose(ann, '9007199254740993');
    await shownAlert(ann, '9007199254740993').getByText('12,345,678,901,234,567.89').waitFor();
    assert.match((await panel(ann, 'Event').locator('details').textContent()) ?? '', /12345678901234567\.89/);
  },

  'filters and search are in the URL, and Show SQL gives the same rows in psql': async () => {
    await ann.getByLabel('Severity').selectOption('medium');
    await button(ann, 'More filters').click();
    await ann.getByLabel('Alert, event or entity').fill('12');
    await ann.keyboard.press('Enter');
    await eventually(() => new URL(ann.url()).searchParams.get('search'), '12');
    await ann.reload();
    await eventually(() => listed(ann), ['12']);
    await chooseInMenu(panel(ann, 'Queue'), 'Show SQL');
    assert.match(sql(await ann.getByRole('dialog').locator('pre').innerText(), 'ann'), /^\|12\|payments\|medium\|/);
    await ann.keyboard.press('Escape');
  },

  'several alerts are resolved at once': async () => {
    for (const id of ['14', '15']) await bob.getByLabel(`Select alert ${id}`).check();
    await button(panel(bob, 'Queue'), 'Inconclusive').click();
    await submitDialog(bob, 'Resolve', { Note: 'one cause' });
    assert.equal(sql("SELECT alert_id FROM risk_alert.alerts WHERE outcome = 'inconclusive' ORDER BY 1"), '14\n15');
  },

  'F, G and I resolve the selection, and the open alert only when there is none': async () => {
    await choose(bob, '11');
    for (const id of ['12', '13']) await bob.getByLabel(`Select alert ${id}`).check();
    for (const [key, name] of Object.entries({ f: 'fraud', i: 'inconclusive', g: 'genuine' })) {
      await bob.keyboard.press(key);
      await bob.getByRole('dialog', { name: `Resolve 2 alerts as ${name}` }).waitFor();
      if (key === 'g') break;
      await bob.keyboard.press('Escape');
      await bob.getByRole('dialog').waitFor({ state: 'hidden' });
    }
    await submitDialog(bob, 'Resolve');
    assert.deepEqual(['11', '12', '13'].map(outcomeOf), ['|', 'false_positive|bob', 'false_positive|bob']);
    await bob.keyboard.press('f');
    await eventually(() => outcomeOf('11'), 'true_positive|bob');
  },

  'an alert that gets another event behind the dialog stays open': async () => {
    const pay = (cards: string, amount: number) =>
      sql(`INSERT INTO payments (card_id, shop, amount) SELECT unnest('{${cards}}'::int[]), 'shop 4', ${amount};
           SELECT risk_alert.drain('3 minutes')`);

    pay('901,902', 300);
    const ids = sql("SELECT alert_id FROM risk_alert.alerts WHERE entity ~ '=90[12]$' ORDER BY entity").split('\n');
    const opened = sql(`SELECT risk_alert.open_case('{${ids[0]}}')`, 'bob');

    await bob.reload();
    for (const id of ids) await bob.getByLabel(`Select alert ${id}`).check();
    await bob.keyboard.press('g');
    await bob.getByRole('dialog', { name: 'Resolve 2 alerts as genuine' }).waitFor();
    await bob.getByText(`The selection has alerts of 1 open case: ${opened}.`).waitFor();
    pay('901', 400);
    await bob.locator(`[data-alert="${ids[0]}"]`, { hasText: '2 events' }).waitFor();
    await submitDialog(bob, 'Resolve');
    await bob.getByText('Left out 1 alert that changed meanwhile.').waitFor();
    assert.deepEqual(ids.map(outcomeOf), ['|', 'false_positive|bob']);
  },

  'a long queue is read page by page': async () => {
    sql(`INSERT INTO payments (card_id, shop, amount) SELECT n, 'shop 3', 300 FROM generate_series(1000, 1119) n;
         SELECT risk_alert.drain('3 minutes')`);
    await bob.reload();
    for (const length of [50, 100]) {
      await eventually(() => listed(bob), openAlerts().slice(0, length));
      await button(bob, 'Show more').click();
    }
    await eventually(() => listed(bob), openAlerts());
  },

  'when the session ends, the login replaces the data': async () => {
    await bob.context().clearCookies();
    await bob.evaluate(() => document.dispatchEvent(new Event('visibilitychange')));
    await bob.getByText('Your session has ended').waitFor();
    assert.deepEqual(await listed(bob), []);
  },
});
