// Single sign-on.  The browser itself adds the headers that the proxy would.

import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { button, open, run } from './harness.ts';

let page: Page;

function nameUser(user: string): Promise<void> {
  return page.setExtraHTTPHeaders({
    Authorization: `Basic ${btoa(`${user}:${process.env.PROXY_SECRET}`)}`,
    'X-Forwarded-Email': user,
  });
}

async function signOn(user: string): Promise<void> {
  await button(page, 'Sign on').click();
  await page.getByText('Live', { exact: true }).waitFor();
  assert.match(await page.getByRole('banner').first().innerText(), new RegExp(`\\b${user}\\b`));
}

await run({
  'without the proxy, the page says so and asks for no password': async () => {
    page = await open('/rules', { intercept: true });
    await page.getByText('does not come from the trusted proxy').waitFor();
    assert.equal(await page.getByLabel('Password').count(), 0);
  },

  'a user without a role is told what is missing': async () => {
    await nameUser('nemo');
    await page.reload();
    await page.getByText('Ask an administrator to create your role').waitFor();
  },

  'the page that was asked for opens without a login': async () => {
    await nameUser('ann');
    await signOn('ann');
    assert.equal(new URL(page.url()).pathname, '/rules');
  },

  'the session ends when the proxy names another user, who can then sign on': async () => {
    await nameUser('bob');
    await page.evaluate("document.dispatchEvent(new Event('visibilitychange'))");
    await page.getByText('Your session has ended.').waitFor();
    await signOn('bob');
  },

  'a refusal by the proxy itself asks to sign on again': async () => {
    await page.route('**/api/session', (route) => route.fulfill({ status: 401, body: '<h1>Unauthorized</h1>' }));
    await page.evaluate("document.dispatchEvent(new Event('visibilitychange'))");
    await page.getByText('Your session has ended.').waitFor();
    await page.unrouteAll({ behavior: 'wait' });
    await signOn('bob');
  },

  'logging out says that single sign-on goes on': async () => {
    await button(page, 'Log out').click();
    await page.getByText('You have left the console.').waitFor();
  },
});
