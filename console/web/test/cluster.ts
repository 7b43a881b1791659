// The console of node east, with the alerts of node west.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import type { Page } from 'playwright-core';
import { alertToExportedCase } from './case-steps.ts';
import { button, goTo, literal, logIn, panel, run, shownAlert, sql, submitDialog } from './harness.ts';

let ann: Page;
let id: string;

const onWest = (query: string) => sql(`SELECT * FROM risk_alert.on_node('west', ${literal(query)}) AS t (value text)`);

await run({
  'an alert of another node appears with its node, although no notification tells of it': async () => {
    ann = await logIn('ann', '/?search=777');
    await ann.getByText('No alert matches').waitFor();
    onWest("INSERT INTO public.payments (card_id, shop, amount) VALUES (777, 'shop 1', 250) RETURNING 'done'");
    await ann.locator('[data-alert]').getByText('west').waitFor();
    id = onWest("SELECT alert_id::text FROM risk_alert.alerts WHERE entity = 'card_id=777'");
    await shownAlert(ann, id).getByText('250; would have passed at 200').waitFor();
    await panel(ann, 'Event').getByRole('link', { name: 'shop 1' }).waitFor();
  },

  'it is not resolved if it has more events than were seen': () => {
    assert.throws(() => sql(`SELECT risk_alert.resolve(${id}, 'inconclusive', if_events => 0)`, 'ann'), /has grown/);
  },

  "it is resolved there, and undoing its snooze does not end this node's snooze of the same number": async () => {
    sql("SELECT risk_alert.snooze(1, now() + '1 day', 'local')", 'ann');
    await ann.keyboard.press('s');
    await submitDialog(ann, 'Resolve and snooze');
    assert.equal(onWest(`SELECT resolved_by::text FROM risk_alert.alerts WHERE alert_id = ${id}`), 'ann');
    assert.equal(
      onWest('SELECT snooze_id::text FROM risk_alert.snoozes'),
      sql('SELECT snooze_id FROM risk_alert.snoozes'),
    );
    await ann.keyboard.press('u');
    await ann.getByText('The snooze remains. End it on node west.').waitFor();
    await button(ann, 'Fraud').waitFor();
    assert.equal(sql('SELECT reason FROM risk_alert.snoozes'), 'local');
  },

  'a burst on both nodes is one row, which names the other alert and resolves it too': async () => {
    const visit = "INSERT INTO public.visits (id, shop) VALUES (1, 555) RETURNING 'done'";

    sql(visit);
    onWest(visit);
    sql('SELECT risk_alert.drain()');
    onWest('SELECT risk_alert.drain()::text');
    await ann.goto(new URL('/?search=555', ann.url()).href);
    await panel(ann, 'Also in this item').getByRole('link').waitFor();
    assert.equal(await ann.locator('[data-alert]').count(), 1);
    await button(ann, 'Fraud').click();
    await ann.getByText('is resolved as').waitFor();
    for (const on of [sql, onWest])
      assert.equal(on("SELECT outcome FROM risk_alert.alerts WHERE entity = 'shop=555'"), 'true_positive');
  },

  "a case of the other node's alert has the whole item, and forget() names its hold on both nodes": async () => {
    await ann.goto(`/alerts/${onWest("SELECT alert_id::text FROM risk_alert.alerts WHERE entity = 'shop=555'")}`);
    assert.equal((await alertToExportedCase(ann, 'Burst')).match(/<h2>Alert/g)?.length, 2);
    assert.match(
      sql("SELECT kind FROM risk_alert.forget('visits', 'shop', '555')"),
      /legal hold\n.*hold, on node "west"/s,
    );
  },

  'an administrator publishes changed rules, which then apply on the other node': async () => {
    const points = "SELECT points::text FROM risk_alert.rules WHERE rule = 'odd'";

    sql("SELECT risk_alert.alter_rule('visits', 'odd', points => 65)");
    assert.equal(onWest(points), '60');

    const ada = await logIn('ada', '/rules?stream=visits');

    await button(ada, 'Publish to all nodes').click();
    await ada.getByText('The rules are published to all nodes.').waitFor();
    await button(ada, 'Publish to all nodes').waitFor({ state: 'hidden' });
    assert.equal(onWest(points), '65');
    await ada.close();
  },

  'the system page lists the nodes': async () => {
    await goTo(ann, 'Overview', 'System');
    await panel(ann, 'Nodes').getByText('west').waitFor();
    await panel(ann, 'Streams').getByText('west').first().waitFor();
    await panel(ann, 'Health').locator('.finding').first().waitFor({ state: 'attached' });
  },

  'the queue warns of a node that is down, and goes on with the others': async () => {
    execFileSync('pg_ctl', ['stop', '-s', '-m', 'fast', '-D', onWest("SELECT current_setting('data_directory')")]);
    await ann.getByRole('link', { name: 'Queue' }).click();
    await panel(ann, 'Queue').locator('.callout.warning', { hasText: 'west' }).waitFor();
    assert.equal(await ann.locator('[data-alert]').count(), 16);
  },
});
