// The page of sanctions, and clearing the many hits of a common name.  All listed names are made up.

import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { button, eventually, literal, logIn, panel, run, shownAlert, sql, submitDialog } from './harness.ts';
import { checkBothLooks } from './looks.ts';

const TAG = '<img src=x class=injected onerror=alert(1)>';

// More entries are called Maria Garcia than an alert shows.
const SETUP = `
CREATE TABLE transfers (id int PRIMARY KEY, customer int, payee text, iban text, amount numeric DEFAULT 20, decision text,
                        at timestamptz DEFAULT clock_timestamp());
CREATE TABLE wires (LIKE transfers INCLUDING ALL);
CREATE TABLE legacy (LIKE transfers INCLUDING ALL);
GRANT SELECT ON transfers, wires, legacy TO ann, bob, ada, adam, rita;
GRANT TRIGGER ON transfers, wires, legacy TO ada, adam;
SELECT risk_alert.watch(t::regclass, 'at', entity => 'customer', amount => 'amount') FROM unnest('{transfers,wires,legacy}'::text[]) t;
SELECT risk_alert.add_screen(t, decision_column => 'decision', on_failure => 'closed'),
       risk_alert.alter_stream(t, reads_decision => true, review_within => '1 day') FROM unnest('{transfers,legacy}'::text[]) t;
SELECT risk_alert.add_screen('wires', on_deny => 'skip');
SELECT risk_alert.create_rule('transfers', 'large', 'amount > 500', points => 10);
SELECT risk_alert.create_list('embargoed'), risk_alert.list_add('embargoed', 'AQ');`;

const LOAD = `
BEGIN;
SELECT risk_alert.add_sanctions_file('targets.simple.csv', convert_to('id,schema,name,aliases,birth_date,countries,identifiers
v1,Person,"VELDANOV, Timur Ilyich",,1961-05-17,ru,
x1,Company,Quillfeather Zorbatrix ${TAG},,,pa,
' || string_agg(format('g%s,Person,"GARCIA, Maria",,%s-01-02,es,', n, 1920 + n), E'\\n'), 'UTF8')) FROM generate_series(1, 55) n;
SELECT risk_alert.load_sanctions('opensanctions_sample');
COMMIT;`;

let ada: Page;
let ann: Page;

const pay = (table: string, id: number, customer: number, payee: string, amount = 20) =>
  sql(`INSERT INTO ${table} (id, customer, payee, amount) VALUES (${id}, ${customer}, ${literal(payee)}, ${amount})
       RETURNING decision; SELECT FROM risk_alert.drain('3 minutes')`);
const alertOf = (key: number) => sql(`SELECT alert_id FROM risk_alert.alert_events WHERE event_key = '${key}'`);
const states = (stream: string) =>
  sql(`SELECT state, count(*) FROM risk_alert.clearances WHERE stream = '${stream}' GROUP BY 1 ORDER BY 1`);
const tab = (page: Page, name: string) =>
  page.getByRole('navigation', { name: 'Sanctions' }).getByRole('link', { name }).click();
const isDenied = async (within: Parameters<typeof button>[0], name: string) =>
  (await button(within, name).first().getAttribute('aria-disabled')) === 'true';
const search = (name: string) => ann.getByRole('main').getByRole('searchbox').fill(name);

await run({
  'without a list, the search says so': async () => {
    sql(SETUP);
    ann = await logIn('ann', '/sanctions?tab=search&name=Timur+Veldanov');
    await ann.getByText('No sanctions list is loaded').waitFor();
  },

  'the lists have their age and their loads': async () => {
    sql(LOAD, 'ada');
    await ann.goto('/sanctions');
    await ann.getByRole('row', { name: 'opensanctions_sample Fresh 57 57 just now' }).waitFor();
    await panel(ann, 'Latest loads').getByRole('row', { name: 'opensanctions_sample ada Loaded, 57 names' }).waitFor();
    sql("UPDATE risk_alert.sanctions_list SET loaded_at = now() - interval '5 days'");
    await ann.reload();
    await ann.getByText('Not loaded for more than 4 days').waitFor();
    await checkBothLooks(ann);
    sql(LOAD, 'ada');
  },

  'a search grades what it finds, and says when finding nothing means nothing': async () => {
    await tab(ann, 'Search');
    await search('Timur Ilyich Veldanov');
    await ann.getByRole('row', { name: /Certain 1.000 VELDANOV, Timur Ilyich.*1961-05-17 RU/ }).waitFor();
    await search('Maria Garcia');
    await eventually(() => ann.getByRole('row', { name: /^Possible/ }).count(), 55);
    await search('Wilhelmina Oakenshaw');
    await ann.getByText('No listed name is like this one').waitFor();
    await search('تيمور فيلدانوف');
    await ann.getByText('Finding nothing means nothing').waitFor();
    assert.equal(await ann.getByText('No listed name is like this one').count(), 0);
    await search(`Quillfeather Zorbatrix ${TAG}`);
    await ann.getByRole('row').getByText(TAG).waitFor();
    await checkBothLooks(ann);
  },

  'an administrator sets a stream up, and the page says what is denied and what waits': async () => {
    await tab(ann, 'Set-up');
    assert.ok(await isDenied(ann, 'Add a check'));
    ada = await logIn('ada', '/sanctions?tab=setup');
    await button(panel(ada, 'transfers'), 'Add a check').click();
    await ada.getByRole('combobox', { name: 'Name', exact: true }).fill('payee');
    await ada.getByText('More options').click();
    await ada.getByRole('combobox', { name: 'Embargo' }).selectOption('embargoed');
    await checkBothLooks(ada);
    await submitDialog(ada, 'Set up', { 'Only these lists': 'opensanctions_sample', IBAN: 'iban' });

    const check = panel(ada, 'transfers');

    await check.getByText('payee is compared with the names on opensanctions_sample, from a score of 0.7.').waitFor();
    for (const name of [
      /A certain hit.* Denied/,
      /Any other similar name Waits/,
      /under embargo.*column iban, list embargoed. Denied/,
    ])
      await check.getByRole('row', { name }).waitFor();
    assert.equal(await button(check, 'Upgrade').count(), 0);
  },

  'the notice of a stream that cannot hold a payment is shown': async () => {
    await button(panel(ada, 'wires'), 'Add a check').click();
    await ada.getByRole('combobox', { name: 'Name', exact: true }).fill('payee');
    await submitDialog(ada, 'Set up');
    await ada.getByText('"wires" cannot hold a payment').waitFor();
    await panel(ada, 'wires').getByRole('row', { name: 'Any similar name Refused' }).waitFor();
    await button(ada, 'Dismiss').click();
  },

  'one approval clears all hits of a common name, and resolves the alert': async () => {
    assert.equal(pay('transfers', 1, 7, 'Maria Garcia', 900), 'review');
    await ann.goto(`/alerts/${alertOf(1)}`);
    await panel(ann, 'Hits').getByText('matches at least 50 listed entries').waitFor();
    await panel(ann, 'Hits').locator('summary').first().click();
    await checkBothLooks(ann);
    await button(ann, 'Approve').click();
    await ann.getByRole('dialog', { name: 'Approve payment 1 of 900.00' }).waitFor();
    await checkBothLooks(ann);
    await submitDialog(ann, 'Approve', { Reason: `born in 1999 ${TAG}` });
    await panel(ann, 'History').getByText('cleared 51 hits').waitFor();
    assert.equal(states('transfers'), 'active|51');
    assert.equal(sql('SELECT decision FROM transfers'), 'approve');
    assert.equal(pay('transfers', 2, 7, 'MARIA GARCÍA'), 'approve');
  },

  'an alert with hits is a true hit or not a hit, wherever it is shown': async () => {
    await panel(ann, 'History').getByText('resolved it as not a hit').waitFor();
    assert.equal(pay('transfers', 3, 8, 'Timur Ilyich Veldanov'), 'deny');
    await ann.goto('/');
    await ann.getByLabel(`Select alert ${alertOf(3)}`).check();
    await eventually(() => button(ann, 'True hit').count(), 2);
    await ann.goto(`/alerts/${alertOf(3)}`);
    await button(ann, 'True hit').click();
    await shownAlert(ann, alertOf(3)).getByText('resolved it as true hit').waitFor();
    for (const path of ['/?queue=resolved', '/audit', '/entity?stream=transfers&column=customer&value=8']) {
      await ann.goto(path);
      await ann
        .getByText(/true hit/i)
        .first()
        .waitFor();
      await eventually(
        () =>
          ann
            .getByText(/^(Resolved as )?(fraud|genuine)$/i)
            .and(ann.locator(':not([data-title=Fate] *)'))
            .count(),
        0,
      );
    }
  },

  'the clearances are listed as text, and a reader can change nothing': async () => {
    const rita = await logIn('rita', '/sanctions?tab=clearances');

    await eventually(() => rita.getByRole('row').getByText(TAG).count(), 50);
    await checkBothLooks(rita);
    assert.ok(await isDenied(rita, 'Withdraw'));
    await rita.getByRole('link', { name: 'Older' }).click();
    await eventually(() => rita.getByRole('row').getByText(TAG).count(), 1);
    await tab(rita, 'Set-up');
    await panel(rita, 'transfers').getByText('Waits for an analyst').first().waitFor();
    assert.ok(await isDenied(rita, 'Add a check'));
    await rita.context().close();
  },

  'an administrator withdraws one clearance, and an analyst all the others': async () => {
    await tab(ada, 'Clearances');
    await ada.getByRole('main').getByRole('searchbox').fill('further names');
    await eventually(() => button(ada, 'Withdraw').count(), 1);
    await button(ada, 'Withdraw').click();
    await submitDialog(ada, 'Withdraw', { Reason: 'not checked' });
    assert.equal(states('transfers'), 'active|50\nwithdrawn|1');
    await ann.goto(`/alerts/${alertOf(1)}`);
    await button(ann, 'Withdraw all').click();
    await submitDialog(ann, 'Withdraw', { Reason: 'a forged passport' });
    assert.equal(states('transfers'), 'withdrawn|51');
  },

  'under approval, an upgrade is proposed': async () => {
    sql(`SELECT risk_alert.import_rules('legacy',
                  '{"features": [], "rules": [], "sanctions": [{"party": "payee", "version": "0.4"}],
                    "reads_decision": true, "review_within": "1 day", "screen": {"decision_column": "decision"}}');
         ALTER SYSTEM SET risk_alert.require_approval = on; SELECT pg_reload_conf()`);
    await eventually(() => sql('SHOW risk_alert.require_approval'), 'on');
    await ada.goto('/sanctions?tab=setup');
    await panel(ada, 'legacy').getByText('uses the former name score').waitFor();
    await checkBothLooks(ada);
    await button(ada, 'Upgrade').click();
    await submitDialog(ada, 'Propose', { Why: 'fewer false hits' });
    await ada.waitForURL(/\/approvals\/\d+$/);
    sql('SELECT risk_alert.approve_changes(max(proposal_id)) FROM risk_alert.proposals', 'adam');
    await ada.goto('/sanctions?tab=setup');
    await panel(ada, 'legacy')
      .getByRole('row', { name: /Any other similar name Waits/ })
      .waitFor();
    assert.equal(await button(ada, 'Upgrade').count(), 0);
  },

  'and so is a new check': async () => {
    await button(panel(ada, 'legacy'), 'Add a check').click();
    await ada.getByText('More options').click();
    await submitDialog(ada, 'Propose', { 'Free text': 'iban', 'Names of the rules': 'memo', Why: 'a new duty' });
    await ada.waitForURL(/\/approvals\/\d+$/);
    sql('SELECT risk_alert.approve_changes(max(proposal_id)) FROM risk_alert.proposals', 'adam');
    await ada.goto('/sanctions?tab=setup');
    await panel(ada, 'legacy').getByText('iban is searched for the names on all loaded lists').waitFor();
  },

  'two analysts clear all hits of a refused payment, with one dialog each': async () => {
    assert.equal(pay('wires', 11, 9, 'Maria Garcia'), '');
    await eventually(() => sql('SELECT count(*) FROM risk_alert.refused_events'), '1');

    const path = `/events/one?stream=wires&refused=${sql('SELECT refused_id FROM risk_alert.refused_events')}`;

    await ann.goto(path);
    await button(ann, 'Clear all hits').click();
    await submitDialog(ann, 'Clear', { Reason: 'born in 1999' });
    assert.ok(await isDenied(ann, 'Approve all clearances'));

    const bob = await logIn('bob', path);

    await button(bob, 'Approve all clearances').click();
    await submitDialog(bob, 'Approve', { Reason: 'seen the passport' });
    assert.match(states('wires'), /^active\|\d+$/);
    pay('wires', 12, 9, 'Maria Garcia');
    assert.equal(sql('SELECT id FROM wires'), '12');
  },
});
