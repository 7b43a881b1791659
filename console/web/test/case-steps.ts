// Steps with cases, for several tests.

import { readFile } from 'node:fs/promises';
import type { Page } from 'playwright-core';
import { button, submitDialog } from './harness.ts';

/** Exports the case that the page shows, and returns the file's text. */
export async function exportCase(page: Page): Promise<string> {
  const [file] = await Promise.all([page.waitForEvent('download'), button(page, 'Export evidence').click()]);

  return readFile(await file.path(), 'utf8');
}

/** From a page that shows an analyst an alert to a reported case.  Returns its exported evidence. */
export async function alertToExportedCase(page: Page, title: string): Promise<string> {
  await button(page, 'Add to a case').click();
  await submitDialog(page, 'Open case', { Title: title });
  await button(page, 'Close case').click();
  await page.getByRole('dialog').getByLabel('Outcome').selectOption('reported');
  await submitDialog(page, 'Close case');
  await page.getByText('Legal hold', { exact: true }).waitFor();
  return exportCase(page);
}
