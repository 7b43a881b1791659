// The console does only what the analyst has meant, and shows values as they are.

import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { button, eventually, holdRequest, logIn, panel, run, shownAlert, sql, submitDialog } from './harness.ts';

let ann: Page;

const outcomeOf = (id: string) => sql(`SELECT outcome FROM risk_alert.alerts WHERE alert_id = ${id}`);

/** Does something, and lets five payments join a card's alert while the request for a route is on its way. */
async function overtake(route: string, card: number, action: () => Promise<void>) {
  const request = await holdRequest(ann, route, action);

  sql(`INSERT INTO payments (card_id, shop, amount) SELECT ${card}, 'shop 1', 900 FROM generate_series(1, 5);
       SELECT risk_alert.drain('3 minutes')`);
  await request.continue();
}

await run({
  'an alert that has grown is resolved only after it was shown again': async () => {
    ann = await logIn('ann', '/alerts/1', { intercept: true });
    await shownAlert(ann, '1').waitFor();
    await overtake('resolve', 1, () => ann.keyboard.press('g'));
    await ann.getByText('It has 6 events now, not 1.').waitFor();
    await ann.locator('.heading').getByText('4,711.00').waitFor();
    assert.equal(outcomeOf('1'), '');
    await ann.keyboard.press('f');
    await eventually(() => outcomeOf('1'), 'true_positive');
  },

  'so is one of a selection': async () => {
    await ann.getByRole('link', { name: 'Queue' }).first().click();
    for (const id of ['2', '3']) await ann.getByLabel(`Select alert ${id}`, { exact: true }).check();
    await ann.keyboard.press('g');
    await overtake('resolve_alerts', 2, () => button(ann.getByRole('dialog'), 'Resolve').click());
    await ann.getByText('alert 2 has grown').waitFor();
    assert.deepEqual(['2', '3'].map(outcomeOf), ['', '']);
    await ann.locator('[data-alert="2"]', { hasText: '6 events' }).waitFor();
    await submitDialog(ann, 'Resolve');
    assert.deepEqual(['2', '3'].map(outcomeOf), ['', 'false_positive']);
  },

  "a draft is neither applied nor proposed over a colleague's change of that rule, also after a reload": async () => {
    const condition = () => sql("SELECT condition FROM risk_alert.rules WHERE rule = 'large'");

    sql('ALTER SYSTEM RESET risk_alert.require_approval; SELECT pg_reload_conf()');
    await eventually(() => sql('SHOW risk_alert.require_approval'), 'off');

    const ada = await logIn('ada', '/workbench?rule=large&condition=amount+%3E+250');
    const dialog = ada.getByRole('dialog');

    await ada.waitForURL(/base=/);
    sql("SELECT risk_alert.alter_rule('payments', 'large', condition => 'amount > 200 AND card_id <> 99')");
    await button(ada, 'Apply now').click();
    await button(dialog, 'Apply').click();
    await dialog.getByText('rule "large" has changed since').waitFor();
    await ann.goto(ada.url());
    await button(ann, 'Propose').click();
    await ann.getByLabel('Why').fill('fewer alerts');
    await ann.keyboard.press('Enter');
    await ann.getByRole('dialog').getByText('rule "large" has changed since').waitFor();
    assert.match(condition(), /card_id/);

    await button(dialog, 'Cancel').click();
    await ada.locator('.callout', { hasText: /Its condition is now.*card_id <> 99/ }).waitFor();
    await button(ada, 'Keep my draft').click();
    sql("SELECT risk_alert.alter_rule('payments', 'huge', points => 91)");
    await button(ada, 'Apply now').click();
    await submitDialog(ada, 'Apply');
    assert.match(condition(), /250/);
    await ada.context().close();
  },

  'a note has several lines, and what is typed after it stays text': async () => {
    await ann.goto('/alerts/4');
    await shownAlert(ann, '4').waitFor();
    await ann.keyboard.press('c');
    await ann.keyboard.type('Called.');
    await ann.keyboard.press('Shift+Enter');
    await ann.keyboard.type('Fine.\nGo on');
    await eventually(() => ann.getByLabel('Note').inputValue(), 'Go on');
    assert.equal(sql("SELECT note FROM risk_alert.alert_history WHERE action = 'noted'"), 'Called.\nFine.');
    assert.equal(outcomeOf('4'), '');
  },

  'an unsent note survives another page and a reload, and goes along with a snooze': async () => {
    await ann.locator('.heading h2 a').click();
    await panel(ann, 'Timeline').waitFor();
    await ann.goBack();
    await ann.reload();
    assert.equal(await ann.getByLabel('Note').inputValue(), 'Go on');
    await ann.keyboard.press('s');
    await submitDialog(ann, 'Resolve and snooze', { Reason: 'known' });
    assert.equal(
      sql("SELECT note FROM risk_alert.alert_history WHERE alert_id = 4 AND action = 'resolved'"),
      'known\nGo on',
    );
    assert.equal(await ann.getByLabel('Note').inputValue(), '');
  },

  'typing goes on when its field is gone, and keys work in a Cyrillic layout': async () => {
    await ann.goto('/alerts/5');
    await ann.getByLabel('Note').waitFor();

    // The events are made at once, so that no pause lies between them.
    const handled = await ann.evaluate(() =>
      [
        { key: 'o', code: 'KeyO', on: 'textarea' },
        { key: 'f', code: 'KeyF', on: 'body' },
        { key: 'Escape', code: 'Escape', on: 'body' },
        { key: '\u00e8', code: 'KeyF', on: 'body' },
        { key: '\u043f', code: 'KeyG', on: 'body' },
      ]
        .map(({ on, ...key }) => ({
          on,
          event: new KeyboardEvent('keydown', { ...key, bubbles: true, cancelable: true }),
        }))
        .map(({ on, event }) => !document.querySelector(on)?.dispatchEvent(event)),
    );

    assert.deepEqual(handled, [false, false, false, false, true]);
    await eventually(() => outcomeOf('5'), 'false_positive');
  },

  "no list is chosen beforehand, and the value is that of the list's column": async () => {
    const dialog = ann.getByRole('dialog');
    const value = () => dialog.getByLabel('Value').inputValue();

    sql(`SELECT risk_alert.create_list(l), risk_alert.grant_list(l, 'ann') FROM unnest('{cards,shops,lowered}'::text[]) l;
         SELECT risk_alert.create_rule('payments', 'listed',
           $$in_list('cards', card_id) OR in_list('shops', shop) OR in_list('lowered', lower(shop))$$)`);
    await ann.goto('/alerts/6');
    await panel(ann, 'Event').getByRole('link', { name: 'shop 1' }).waitFor();
    await ann.keyboard.press('l');
    assert.deepEqual([await dialog.locator('[name=list]').inputValue(), await value()], ['', '']);
    for (const [list, offered] of Object.entries({ shops: 'shop 1', lowered: '', blocked: '', cards: '6' })) {
      await dialog.locator('[name=list]').selectOption(list);
      await eventually(value, offered);
    }
  },

  'a value is checked and trimmed': async () => {
    await ann.getByRole('dialog').getByLabel('Value').fill('shop 1');
    await ann.keyboard.press('Enter');
    await ann.getByText('value "shop 1" cannot be put on list "cards"').waitFor();
    await ann.getByRole('dialog').locator('[name=list]').selectOption('shops');
    await submitDialog(ann, 'Add', { Value: ' a,b\u00a0 ' });
    assert.equal(sql("SELECT '[' || value || ']' FROM risk_alert.list_entries"), '[a,b]');
  },

  "but an event's own value is listed as it is stored": async () => {
    sql(`UPDATE payments SET shop = ' padded ' WHERE card_id = 6`);
    await ann.goto('/alerts/6');
    await panel(ann, 'Event').getByRole('link', { name: 'padded' }).waitFor();
    await ann.keyboard.press('l');
    await ann.getByRole('dialog').locator('[name=list]').selectOption('shops');
    await eventually(() => ann.getByRole('dialog').getByLabel('Value').inputValue(), ' padded ');
    await submitDialog(ann, 'Add', {});
    assert.equal(sql("SELECT risk_alert.in_list('shops', ' padded '::text)"), 't');
  },

  'an upload adds unless told to replace, shortens no entry, and is refused if it is too large': async () => {
    const choose = (buffer: Buffer) =>
      ann.locator('[type=file]').setInputFiles({ name: 'cards.txt', mimeType: 'text/plain', buffer });

    sql(`SELECT risk_alert.list_add('cards', '1'), risk_alert.list_add('cards', '2'),
                risk_alert.list_add('cards', '3', expires => now())`);
    await ann.goto('/lists?list=cards');
    await button(ann, 'Upload a file').click();
    await choose(Buffer.alloc(6_000_001, '1\n'));
    await ann.getByText('The file is larger than 6 MB.').waitFor();
    await choose(Buffer.from('2\n3\n4\n'));
    await ann.getByLabel('Delimiter').selectOption('None: one value per line');
    await ann.getByLabel('First value').selectOption('Row 1: 2');
    await ann.getByText('1 value would be added, and none removed.').waitFor();
    await ann.getByLabel('Expires after').selectOption('7 days');
    await submitDialog(ann, 'Add');
    assert.equal(
      sql("SELECT value, expires > now() FROM risk_alert.list_entries WHERE list = 'cards' ORDER BY 1"),
      '1|\n2|\n3|t\n4|t',
    );
  },

  'a search in a list shows the first matches, and says that it has not ended': async () => {
    const values = () => panel(ann, 'Values').locator('strong.value').allInnerTexts();

    sql("SELECT risk_alert.list_add('cards', '13')");
    const search = await holdRequest(ann, 'list_entries', () => ann.goto('/lists?list=cards&search=3%20'));

    await button(ann, 'Remove 3').waitFor();
    await ann.getByText('Searching the whole list').waitFor();
    assert.deepEqual(await values(), ['3']);
    await search.continue();
    await ann.getByText('Searching the whole list').waitFor({ state: 'detached' });
    assert.deepEqual(await values(), ['13', '3']);
  },

  'west of Greenwich, a date stays its day, a time has seconds and its zone, and an amount all digits': async () => {
    const devtools = await ann.context().newCDPSession(ann);
    const cells = () => panel(ann, 'Payments').locator('td').allInnerTexts();

    await devtools.send('Emulation.setTimezoneOverride', { timezoneId: 'America/Los_Angeles' });
    sql(`CREATE TABLE bookings (id int PRIMARY KEY, account int, amount numeric, day date);
         GRANT SELECT ON bookings TO ann;
         INSERT INTO bookings VALUES (1, 1, 1234.56700, '2020-03-01');
         SELECT risk_alert.watch('bookings', 'day', entity => 'account', amount => 'amount');
         INSERT INTO payments (card_id, shop, amount, paid_at) VALUES (70, 's', -0.123456789012345678901, '2020-03-01 00:00:07Z')`);
    await ann.goto('/entity?stream=bookings&column=account&value=1');
    await eventually(cells, ['1 Mar 2020', 'bookings', '', '1,234.567', 'Paid', '']);
    await ann.goto('/entity?stream=payments&column=card_id&value=70');
    await ann.getByRole('cell', { name: '-0.123456789012345678901' }).waitFor();
    assert.match((await cells())[0] ?? '', /^29 Feb 2020, 16:00:07 (GMT-8|PST)$/);
  },

  "a refused payment is on its card's page": async () => {
    sql("SELECT risk_alert.add_screen('payments', on_deny => 'error')");
    assert.throws(() => sql("INSERT INTO payments (card_id, shop, amount) VALUES (71, 'shop 1', 8765)"));
    await eventually(() => sql('SELECT count(*) FROM risk_alert.refused_events'), '1');
    await ann.goto('/entity?stream=payments&column=card_id&value=71');
    await panel(ann, 'Payments')
      .getByRole('row', { name: /8,765\.00 Refused/ })
      .waitFor();
  },

  'the tab Features shows every option': async () => {
    const options = {
      late: ["'card_id', 'count(*)', '30 days', delay => '7 days'", /Within 30 days, delayed by 7 days\s+Stored\s+No$/],
      today: ["'card_id', 'count(*)', since => 'day in UTC'", /Since day in UTC.*Yes$/s],
      few: ["'lower(shop)', 'sum(amount)', '1 day', last => 3", /lower\(.*shop.*\)\s+Last 3, within 1 day.*Yes$/s],
      denied: ["'card_id', 'count(*)', '1 day', counts => 'refused'", /Refused\s+No$/],
      other: ["'card_id', 'count(*)', '1 day', lookup => 'payment_id'", /looked up by payment_id.*If it matches$/s],
      previous: ["'card_id', 'lag(amount)', '1 day'", /No$/],
    } as const;

    for (const [name, [call]] of Object.entries(options))
      sql(`SELECT risk_alert.create_feature('payments', '${name}', ${call})`);
    await ann.goto('/rules?stream=payments&tab=features');
    for (const [name, [, shown]] of Object.entries(options)) {
      const row = await ann.getByRole('row', { name: new RegExp(`^${name} `) }).innerText();

      assert.match(row.replace(/\s*Change\s+Drop\s*$/, ''), shown);
    }
  },
});
