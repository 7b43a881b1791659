// What the tests in a browser share.  test/tap/lib/Browser.pm starts them, and reads one line for each step.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { inspect } from 'node:util';
import { type Browser, chromium, type Locator, type Page, type Route } from 'playwright-core';

const { CONSOLE_URL = '', CHROMIUM, PASSWORD_SUFFIX = '', TIMEOUT_SECONDS = '180' } = process.env;
const TIMEOUT_MS = 1000 * Number(TIMEOUT_SECONDS);

let browser: Browser;

/** What no page may ever do: violate its policy, ask another host, throw, or open a dialog of the browser. */
const offences: string[] = [];

/** Runs statements as a superuser, and returns their output as psql -At prints it. */
export function sql(statements: string, user?: string): string {
  const input = user ? `SET SESSION AUTHORIZATION ${user};\n${statements}` : statements;

  return execFileSync('psql', ['-XAtq', '-v', 'ON_ERROR_STOP=1'], { input, encoding: 'utf8' }).trim();
}

export const literal = (text: string) => `'${text.replaceAll("'", "''")}'`;

/** Waits until a value is as expected. */
export async function eventually<T>(actual: () => T | Promise<T>, expected: T): Promise<void> {
  for (const end = Date.now() + TIMEOUT_MS; ;) {
    try {
      return assert.deepEqual(await actual(), expected);
    } catch (error) {
      if (Date.now() > end) throw error;
    }
    await new Promise((wake) => setTimeout(wake, 50));
  }
}

export async function submitLogin(page: Page, user: string, password = user + PASSWORD_SUFFIX): Promise<void> {
  await page.getByLabel('User').fill(user);
  await page.getByLabel('Password').fill(password);
  await page.keyboard.press('Enter');
}

interface PageOptions {
  /** Required for page.route() and holdRequest().  It disables the browser's cache. */
  intercept?: boolean;
}

/** Opens a path in a browser without cookies. */
export async function open(path: string, { intercept }: PageOptions = {}): Promise<Page> {
  const context = await browser.newContext({ baseURL: CONSOLE_URL, viewport: { width: 1440, height: 900 } });
  const page = await context.newPage();

  context.setDefaultTimeout(TIMEOUT_MS);
  await context.exposeFunction('reportViolation', (what: string) => offences.push(`policy violated: ${what}`));
  await context.addInitScript(`addEventListener('securitypolicyviolation',
    (event) => reportViolation(event.violatedDirective + ' ' + event.blockedURI + ' in ' + event.sourceFile))`);
  context.on('request', (request) => {
    if (!request.url().startsWith(`${CONSOLE_URL}/`)) offences.push(`request for ${request.url()}`);
  });
  page.on('pageerror', (error) => offences.push(`exception: ${error.stack}`));
  page.on('dialog', (dialog) => {
    offences.push(`dialog: ${dialog.message()}`);
    void dialog.dismiss();
  });

  // Chromium can miss a request while interception is being switched on.  An unused route keeps it on from the start.
  if (intercept) await context.route('/unused', (route) => route.abort());
  await page.goto(path);
  return page;
}

export async function logIn(user: string, path = '/', options: PageOptions = {}): Promise<Page> {
  const page = await open(path, options);

  await submitLogin(page, user);
  await page.getByText('Live', { exact: true }).waitFor();
  return page;
}

/** Runs an action and holds the request that it sends to /api/ROUTE, until the caller continues it. */
export async function holdRequest(page: Page, route: string, action: () => Promise<unknown>): Promise<Route> {
  let held: Route | undefined;

  await page.route(`**/api/${route}`, (request) => (held = request), { times: 1 });
  await action();
  await eventually(() => held !== undefined, true);
  assert.ok(held);
  return held;
}

export const button = (within: Page | Locator, name: string) => within.getByRole('button', { name, exact: true });
export const panel = (page: Page, name: string) => page.getByRole('region', { name, exact: true });
export const shownAlert = (page: Page, id: string) => page.getByRole('article', { name: `Alert ${id}`, exact: true });

/** Clicks an entry in the menu of a panel. */
export async function chooseInMenu(within: Locator, entry: 'Show SQL' | 'Export as CSV'): Promise<void> {
  await button(within, 'SQL and CSV').click();
  await button(within, entry).click();
}

/** Opens a section of the top bar, and then one of its pages. */
export async function goTo(page: Page, section: string, name?: string): Promise<void> {
  await page.getByLabel('Sections').getByRole('link', { name: section }).click();
  if (name) await page.getByLabel(`Pages of ${section}`).getByRole('link', { name }).click();
}

/** Fills in the open dialog, submits it, and waits until it is gone. */
export async function submitDialog(page: Page, submit: string, fields: Record<string, string> = {}): Promise<void> {
  const dialog = page.getByRole('dialog');

  for (const [label, value] of Object.entries(fields)) await dialog.getByLabel(label).fill(value);
  await button(dialog, submit).click();
  await dialog.waitFor({ state: 'hidden' });
}

/** Runs the steps in order, each named by its claim.  They build on each other, so the first failure ends the run. */
export async function run(steps: Record<string, () => Promise<void> | void>): Promise<void> {
  browser = await chromium.launch({
    executablePath: CHROMIUM,
    args: ['--disable-gpu', '--disable-quic', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'],
    timeout: TIMEOUT_MS,
  });
  steps['no page has violated its policy, asked another host or thrown'] = () => assert.deepEqual(offences, []);

  for (const [claim, step] of Object.entries(steps)) {
    try {
      await step();
      console.log(JSON.stringify({ claim }));
    } catch (error) {
      const pages = browser.contexts().flatMap((context) => context.pages());
      const texts = await Promise.all(
        pages.map(async (page) => `${page.url()}\n${(await page.innerText('body')).replace(/\n+/g, ' | ')}`),
      );

      console.log(JSON.stringify({ claim, error: [inspect(error), ...offences, ...texts].join('\n\n') }));
      process.exitCode = 1;
      break;
    }
  }
  await browser.close();
}
