// Cases and the audit log.

import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { alertToExportedCase, exportCase } from './case-steps.ts';
import { button, eventually, goTo, literal, logIn, panel, run, sql, submitDialog } from './harness.ts';
import { checkAccessibility, checkBothLooks } from './looks.ts';

const MARKUP = `<img src=x class=injected onerror=alert(1)>"'&amp; Zoë`;

let ann: Page;

const lines = (page: Page, name: string) => panel(page, name).locator('tbody tr');

await run({
  'an alert becomes a reported and exported case': async () => {
    ann = await logIn('ann', '/alerts/1');
    assert.match(await alertToExportedCase(ann, 'First'), /Case 1: First.*legal hold.*211 at shop 1/s);
    assert.equal(
      sql('SELECT alert_id, outcome FROM risk_alert.legal_holds JOIN risk_alert.alerts USING (alert_id)'),
      '1|true_positive',
    );
  },

  "an alert is added to a colleague's case, and links to it": async () => {
    sql(`SELECT risk_alert.open_case('{2,4}', ${literal(MARKUP)})`, 'bob');
    await ann.goto('/?alert=3');
    await button(ann, 'Add to a case').click();
    await ann.getByRole('dialog').getByRole('combobox').selectOption('2');
    await checkAccessibility(ann);
    await submitDialog(ann, 'Add');
    await button(ann, 'Genuine').click();
    await ann.getByRole('dialog').getByText('in case 2, which is assigned to "bob"').waitFor();
    await button(ann.getByRole('dialog'), 'Cancel').click();
    await panel(ann, 'Cases').getByRole('link', { name: MARKUP }).click();
    await button(ann, 'Remove alert 4').click();
    await submitDialog(ann, 'Remove');
    await eventually(() => lines(ann, 'Alerts').getByRole('link').allInnerTexts(), ['2', '3']);
  },

  'editing keeps what a colleague has changed meanwhile': async () => {
    await button(ann, 'Edit').click();
    await ann.getByRole('dialog').waitFor();
    sql("SELECT risk_alert.alter_case(2, assignee => 'guest')", 'bob');
    await submitDialog(ann, 'Save', { 'External id': 'T-1' });
    assert.equal(sql('SELECT assignee, external_id FROM risk_alert.cases WHERE case_id = 2'), 'guest|T-1');
    await ann.getByLabel('Note').fill(`${MARKUP}\nsecond line`);
    await button(ann, 'Add').click();
    await ann.locator('blockquote', { hasText: 'second line' }).waitFor();
    await checkBothLooks(ann);
  },

  'closing is refused if the case has grown behind the dialog, and the note is kept': async () => {
    const dialog = ann.getByRole('dialog');

    await button(ann, 'Close case').click();
    await dialog.getByLabel('Outcome').selectOption('false_positive');
    await dialog.getByLabel('Note').fill('my reasons');
    await checkBothLooks(ann);
    sql(
      `INSERT INTO payments (card_id, shop, amount) VALUES (2, ${literal(MARKUP)}, 45000); SELECT risk_alert.drain('3 minutes')`,
    );
    await button(dialog, 'Take over and close').click();
    await dialog.getByText('has changed since it was shown').waitFor();
    await button(dialog, 'Cancel').click();
    await ann.getByText('amount 45,425').waitFor();
    await button(ann, 'Close case').click();
    await dialog.getByLabel('Outcome').selectOption('true_positive');
    await submitDialog(ann, 'Take over and close');
    await ann.locator('blockquote', { hasText: 'my reasons' }).waitFor();
  },

  'the evidence shows markup as text': async () => {
    const html = await exportCase(ann);
    const file = await ann.context().newPage();

    await file.setContent(html);
    assert.equal(await file.locator('h1').innerText(), `Case 2: ${MARKUP}`);
    assert.equal(await file.locator('img, script').count(), 0);
    await checkAccessibility(file);
    await file.close();
  },

  'cases are listed by state, and searched': async () => {
    await goTo(ann, 'Cases');
    await ann.getByRole('link', { name: 'Closed' }).click();
    await eventually(() => lines(ann, 'Cases').count(), 2);
    await checkBothLooks(ann);
    await ann.getByRole('main').getByRole('searchbox').fill('t-1');
    await eventually(() => lines(ann, 'Cases').getByRole('link').allInnerTexts(), [MARKUP]);
  },

  'an administrator lifts the hold, and the audit log shows it': async () => {
    const ada = await logIn('ada', '/cases/1');

    await button(ada, 'Lift hold').click();
    await submitDialog(ada, 'Lift hold', { Reason: 'withdrawn' });
    await ada.context().close();
    await goTo(ann, 'Overview', 'Audit');
    assert.match(await lines(ann, 'Changes').first().innerText(), /ada\s+Case 1\s+Lifted hold.*withdrawn/s);
    await checkBothLooks(ann);
  },

  'the audit log is filtered and paged': async () => {
    sql("SELECT risk_alert.add_note(9, 'note ' || n) FROM generate_series(1, 52) n", 'guest');
    await ann.getByRole('main').getByRole('searchbox').fill('guest');
    await ann.waitForURL(/role=guest/);
    await ann.getByRole('link', { name: 'Older' }).click();
    await eventually(() => lines(ann, 'Changes').getByText('“note').allInnerTexts(), ['“note 2”', '“note 1”']);
    await ann.getByLabel('Until').fill('2020-01-01');
    await ann.getByText('There is no such change').waitFor();
    await ann.goto('/audit?from=2999-01-01');
    await ann.getByText('There is no such change').waitFor();
  },

  'all sections are in view at any width': async () => {
    for (const width of [1440, 920, 390]) {
      await ann.setViewportSize({ width, height: 800 });
      await eventually(
        () =>
          ann
            .locator('.top-bar, .top-bar nav')
            .evaluateAll((boxes) => boxes.map((box) => box.scrollWidth - box.clientWidth)),
        [0, 0],
      );
    }
  },
});
