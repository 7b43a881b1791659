// From a false alert to an approved rule.  The figures are compared with plain queries of the table.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import type { Page } from 'playwright-core';
import { checkConditions } from './conditions.ts';
import { button, eventually, logIn, panel, run, shownAlert, sql, submitDialog } from './harness.ts';

let ann: Page;
let ada: Page;

/** Not the default start of a backtest */
const firstDay = '2001-02-03';

const editor = (page: Page) => page.getByRole('textbox', { name: 'Condition' });
const savedCondition = () => sql("SELECT condition FROM risk_alert.rules WHERE rule = 'large'");

/** The four decisions, events, false alerts, frauds, money, precision and recall of `amount > limit` */
function expectedFor(limit: number, denied = 'false'): string[] {
  return sql(`
    SELECT (SELECT count(*) FROM payments) - count(*), 0,
           count(*) FILTER (WHERE NOT ${denied}), count(*) FILTER (WHERE ${denied}),
           count(*), count(*) FILTER (WHERE NOT is_fraud), count(*) FILTER (WHERE is_fraud),
           to_char(sum(amount) FILTER (WHERE is_fraud), 'FM999,999.00'), round(100 * avg(is_fraud::int), 1) || '%',
           round(100.0 * sum(is_fraud::int) / (SELECT sum(is_fraud::int) FROM payments), 1) || '%'
    FROM payments WHERE amount > ${limit}`).split('|');
}

/** The present and the changed figures, in the same order */
async function figures(page: Page): Promise<string[][]> {
  const rows = (await panel(page, 'Backtest').locator('tbody tr').allInnerTexts()).map((row) => row.split('\t'));

  return [1, 2].map((column) =>
    rows.filter(([name]) => name !== 'Alerting events a day').map((row) => row[column] ?? ''),
  );
}

async function retype(page: Page, condition: string) {
  await editor(page).click();
  await page.keyboard.press('Control+a');
  await page.keyboard.insertText(condition);
}

/** Enters other points, and waits for their backtest.  Typing is debounced, so an earlier try may be answered first. */
async function tryPoints(page: Page, points: string) {
  const answer = page.waitForResponse(
    (response) =>
      response.url().endsWith('/backtest_rule') &&
      (response.request().postDataJSON() as { fields: { points: string } }).fields.points === points,
  );

  await Promise.all([answer, page.getByLabel('Points').fill(points)]);
}

await run({
  'an alert says at which value it would have passed': async () => {
    ann = await logIn('ann', '/?alert=1');
    await shownAlert(ann, '1').getByText('211; would have passed at 200').waitFor();
  },

  'T opens its rule, with the figures of the present rules on both sides': async () => {
    await ann.keyboard.press('t');
    await eventually(() => editor(ann).innerText(), 'amount > 200');
    await eventually(() => figures(ann), [expectedFor(200), expectedFor(200)]);
  },

  'a mistake is underlined and explained, and names are completed': async () => {
    await retype(ann, 'amount > 1 AND card_sum > 3');
    await eventually(() => ann.locator('.cm-lintRange-error').allInnerTexts(), ['card_sum']);
    await ann.getByRole('alert').getByText('card_sum_1h').waitFor();
    assert.equal(await button(ann, 'Propose').getAttribute('aria-disabled'), 'true');
    await retype(ann, 'shop_c');
    await ann.keyboard.press('Control+Space');
    await ann.getByRole('option', { name: /shop_count_1h/ }).click();
    await eventually(() => editor(ann).innerText(), 'shop_count_1h');
    await button(ann, 'Reset').click();
  },

  'the slider changes the condition, and all figures equal plain SQL': async () => {
    const [events, , , , precision, recall] = expectedFor(240).slice(4);
    const lost = sql('SELECT count(*), sum(is_fraud::int) FROM payments WHERE amount > 200 AND amount <= 240').split(
      '|',
    );

    await ann.getByText('Valid', { exact: true }).waitFor();
    for (const limit of [220, 240]) {
      await ann.getByRole('slider').press('ArrowRight');
      await eventually(() => editor(ann).innerText(), `amount > ${limit}`);
    }
    await eventually(() => ann.locator('.readout dd').allInnerTexts(), ['240', events, precision, recall]);
    await eventually(() => figures(ann), [expectedFor(200), expectedFor(240)]);
    await panel(ann, 'No longer alert').getByText(`${lost[0]} events, ${lost[1]} frauds`).waitFor();
    await panel(ann, 'Alert 1').getByText('No longer fires').waitFor();
  },

  'the features were kept once, and the backtest has read them': async () => {
    assert.equal(
      sql('SELECT name, stale, (SELECT max(kept_id) FROM risk_alert.kept_set) FROM risk_alert.kept_features'),
      'workbench of ann||1',
    );
    assert.equal(await ann.getByText('kept features').count(), 0);
  },

  'the draft survives a reload': async () => {
    await ann.reload();
    await eventually(() => figures(ann), [expectedFor(200), expectedFor(240)]);
    await panel(ann, 'Alert 1').getByText('No longer fires').waitFor();
    await eventually(() => button(ann, 'Cancel').count(), 0);
  },

  'Cancel ends the backtest in the server': async () => {
    const blocker = spawn('psql', ['-Xq'], { stdio: ['pipe', 'ignore', 'inherit'] });
    const waiting = () =>
      sql(`SELECT count(*) FROM pg_stat_activity
                               WHERE usename = 'ann' AND wait_event_type = 'Lock' AND query ~ 'backtest_changes'`);

    try {
      blocker.stdin.write('BEGIN; LOCK payments;\n');
      await eventually(
        () =>
          sql(`SELECT count(*) FROM pg_locks
        WHERE relation = 'payments'::regclass AND mode = 'AccessExclusiveLock' AND granted`),
        '1',
      );
      await ann.getByLabel('Points').fill('61');
      await eventually(waiting, '1');
      await button(panel(ann, 'Backtest'), 'Cancel').click();
      await eventually(waiting, '0');
    } finally {
      blocker.stdin.end();
    }
    await button(ann, 'Run again').click();
    await eventually(() => figures(ann), [expectedFor(200), expectedFor(240)]);
  },

  'stale features are reported and refreshed, and a refusal to keep them goes unnoticed': async () => {
    await ann.clock.install();
    await ann.reload();
    await eventually(() => figures(ann), [expectedFor(200), expectedFor(240)]);
    sql('UPDATE payments SET amount = amount WHERE payment_id = 500');
    await ann.getByLabel('Points').fill('62');
    await panel(ann, 'Backtest').getByText('rows have changed').waitFor();
    await eventually(() => figures(ann), [expectedFor(200), expectedFor(240)]);
    await ann.clock.fastForward('01:01');
    // The timer that marks the features as old sets another one, which renders the page.
    await ann.clock.runFor(1);
    await ann.getByLabel('Points').fill('63');
    await eventually(() => sql('SELECT stale IS NULL FROM risk_alert.kept_features'), 't');
    await eventually(() => figures(ann), [expectedFor(200), expectedFor(240)]);
    await eventually(() => ann.getByText('rows have changed').count(), 0);

    sql('REVOKE EXECUTE ON FUNCTION risk_alert.keep_features FROM risk_alert_analyst');
    await ann.reload();
    await tryPoints(ann, '61');
    await eventually(() => figures(ann), [expectedFor(200), expectedFor(240)]);
    assert.equal(await ann.getByText(/kept features|permission denied/).count(), 0);
    sql('GRANT EXECUTE ON FUNCTION risk_alert.keep_features TO risk_alert_analyst');
  },

  'a try that is repeated is computed again, with its curve, and alerts without a label are counted': async () => {
    const readout = () => ann.locator('.readout dd').allInnerTexts();
    const unlabelled = () => ann.getByRole('row', { name: 'without a label' }).locator('td').nth(2).innerText();

    sql(`ALTER TABLE payments ALTER is_fraud DROP NOT NULL;
         UPDATE payments SET is_fraud = NULL WHERE NOT is_fraud`);
    for (const points of ['64', '61']) {
      await tryPoints(ann, points);
      await eventually(unlabelled, sql('SELECT count(*) FROM payments WHERE amount > 240 AND is_fraud IS NULL'));
    }
    await eventually(async () => (await readout())[2], '100.0%');
    sql('UPDATE payments SET is_fraud = false WHERE is_fraud IS NULL');
  },

  'a workbench that is reopened has the newest events, and says where they end': async () => {
    await ann.reload();
    await eventually(() => figures(ann), [expectedFor(200), expectedFor(240)]);
    await ann.getByRole('link', { name: 'Approvals' }).click();
    await ann.getByText('No proposals yet').waitFor();
    sql("INSERT INTO payments (card_id, shop, amount) VALUES (77, 'shop 1', 1); SELECT risk_alert.drain('3 minutes')");
    await ann.goBack();
    await eventually(() => figures(ann), [expectedFor(200), expectedFor(240)]);

    const end = await panel(ann, 'Backtest').locator('header time').getAttribute('datetime');

    assert.equal(sql(`SELECT '${end}' BETWEEN max(paid_at) AND now() FROM payments`), 't');
  },

  'the analyst proposes the change, and cannot approve it': async () => {
    const before = savedCondition();

    await ann.getByLabel('First day of the backtest').fill(firstDay);
    await button(ann, 'Propose').click();
    await submitDialog(ann, 'Propose', { Why: 'too many false alerts' });
    await ann.getByRole('heading', { name: 'too many false alerts' }).waitFor();
    assert.equal(await button(ann, 'Approve').getAttribute('aria-disabled'), 'true');
    assert.equal(savedCondition(), before);
  },

  'an administrator sees the difference and the same period and figures, and approves': async () => {
    ada = await logIn('ada', '/approvals');

    await ada.locator('ins', { hasText: '240' }).waitFor();
    await eventually(() => figures(ada), [expectedFor(200), expectedFor(240)]);
    assert.equal(await ada.getByLabel('First day of the backtest').inputValue(), firstDay);
    await panel(ada, 'Backtest').getByText('on the period that ann chose').waitFor();
  },

  'an approval is refused if the rules have changed since the backtest, which is then computed again': async () => {
    const denyAt = (score: number) => {
      const id = sql(
        `SELECT risk_alert.propose_changes('payments', $$SELECT risk_alert.alter_stream('payments', deny_at => ${score})$$)`,
        'ada',
      );

      sql(`SELECT risk_alert.approve_changes(${id})`);
    };
    const before = Number(sql('SELECT deny_at FROM risk_alert.streams'));
    const dialog = ada.getByRole('dialog');

    await button(ada, 'Approve').click();
    denyAt(60);
    await button(dialog, 'Approve').click();
    await dialog.getByText('have changed since version').waitFor();
    await button(dialog, 'Cancel').click();
    await eventually(() => figures(ada), [expectedFor(200, 'true'), expectedFor(240, 'true')]);
    await button(ada, 'Approve').click();
    await submitDialog(ada, 'Approve');
    denyAt(before);
    assert.match(savedCondition(), /^\(?amount > \(240\)::numeric\)?$/);
    assert.equal(
      sql('SELECT proposed_by, decided_by, status FROM risk_alert.proposals WHERE proposal_id = 1'),
      'ann|ada|approved',
    );
  },

  'going back to an earlier version is proposed too, and can be rejected with a reason': async () => {
    const version = sql("SELECT version - 1 FROM risk_alert.streams WHERE stream = 'payments'");

    await ann.goto(`/rules?tab=versions&version=${version}`);
    await button(ann, 'Restore').click();
    await submitDialog(ann, 'Propose');
    await ada.goto(new URL(ann.url()).pathname);
    await button(ada, 'Reject').click();
    await submitDialog(ada, 'Reject', { Reason: 'wait a week' });
    assert.equal(sql("SELECT reason FROM risk_alert.proposals WHERE status = 'rejected'"), 'wait a week');
    await ada.getByText('ada rejected it').waitFor();
  },

  'a new rule with quotes in its fields is backtested, and saved as a shadow rule': async () => {
    await ada.goto('/workbench');
    await ada.getByRole('textbox', { name: 'Name' }).fill('near_limit');
    await ada.getByLabel('Reason shown').fill("it's \\ '); $$ %s");
    await retype(ada, "amount > 180 AND shop <> 'o''clock'");
    await eventually(() => figures(ada), [expectedFor(240), expectedFor(180, 'amount > 240')]);
    await button(ada, 'Save as shadow').click();
    await submitDialog(ada, 'Save');
    assert.equal(
      sql("SELECT status, reason FROM risk_alert.rules WHERE rule = 'near_limit'"),
      "shadow|it's \\ '); $$ %s",
    );
  },

  'where no approval is required, an administrator applies a change and restores the version before': async () => {
    const points = () => sql("SELECT points FROM risk_alert.rules WHERE rule = 'huge'");
    const version = sql("SELECT version FROM risk_alert.streams WHERE stream = 'payments'");

    assert.equal(sql('SHOW risk_alert.require_approval'), 'on');
    sql('ALTER SYSTEM RESET risk_alert.require_approval; SELECT pg_reload_conf()');
    await eventually(() => sql('SHOW risk_alert.require_approval'), 'off');
    await ada.goto('/workbench?rule=huge&points=95');
    await button(ada, 'Apply now').click();
    await submitDialog(ada, 'Apply');
    assert.equal(points(), '95');
    await ada.getByRole('link', { name: 'Versions' }).click();
    await ada.getByRole('link', { name: `Version ${version}`, exact: true }).click();
    await button(ada, 'Restore').click();
    await ada.getByText('points becomes 90 instead of 95').waitFor();
    await submitDialog(ada, 'Restore');
    assert.equal(points(), '90');
  },

  'the overview has the totals of plain SQL': async () => {
    sql('UPDATE payments SET is_fraud = true WHERE card_id <= 3 AND payment_id > 960');
    await ada.getByRole('link', { name: 'Overview' }).click();
    await eventually(
      async () => (await panel(ada, 'Payments').locator('.totals strong').allInnerTexts()).slice(0, 2),
      [sql("SELECT to_char(sum(amount), 'FM999,990.00') FROM payments WHERE is_fraud"), '0.00'],
    );
  },

  'a failing condition is reported by the curve, the backtest and the approval': async () => {
    const failing = sql('SELECT count(*) FROM payments WHERE card_id = 1');

    await ann.goto(`/workbench?rule=large&condition=${encodeURIComponent('amount / (card_id - 1) > 20')}`);
    await panel(ann, 'Threshold').getByText(`the condition fails for ${failing} events`).waitFor();
    await panel(ann, 'Backtest').getByText(`has failed ${failing} times`).first().waitFor();
    await button(ann, 'Propose').click();
    await submitDialog(ann, 'Propose', { Why: 'divides' });
    await ann.getByRole('article').getByText(`has failed ${failing} times`).first().waitFor();
  },

  'on a busy stream, the period includes the alert that the analyst came from': async () => {
    sql(`INSERT INTO payments (card_id, shop, amount, paid_at)
         SELECT 100 + n, n, 1, now() - interval '1 minute' FROM generate_series(1, 10000) n;
         INSERT INTO payments (card_id, shop, amount) VALUES (99, 'shop 1', 333);
         SELECT risk_alert.drain('3 minutes')`);
    await ann.goto(`/workbench?rule=large&alert=${sql('SELECT max(alert_id) FROM risk_alert.alerts')}`);
    await panel(ann, 'Backtest')
      .getByText(`${sql("SELECT to_char(count(*), 'FM99,999') FROM payments")} events in`)
      .waitFor();
  },

  'a rule that waits has no curve, and the period ends before labels are unknown': async () => {
    const lastLabelled = () => sql('SELECT current_date - 3');
    const atStart = lastLabelled(); // midnight may pass

    sql(`SELECT risk_alert.create_rule('payments', 'alone', 'amount < 9 AND shop_count_1h = 1', wait => '10 minutes');
         SELECT risk_alert.alter_stream('payments', label_delay => '2 days')`);
    await ann.goto('/workbench?rule=alone');
    await ann.getByText('no curve for a rule that waits').waitFor();
    assert.equal(await ann.locator('.readout').count(), 0);
    await eventually(
      async () => [atStart, lastLabelled()].includes(await ann.getByLabel('Last day of the backtest').inputValue()),
      true,
    );
  },

  'the readable form of a condition means what the stored form means': checkConditions,
});
