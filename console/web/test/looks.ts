// Checks of accessibility and layout.

import axe from 'axe-core';
import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import { eventually } from './harness.ts';

export async function settled(page: Page) {
  await eventually(() => page.locator('.loading, .spinner, .chart:not(:has(canvas))').count(), 0);
}

export async function checkAccessibility(page: Page, rules?: string[]) {
  if (!(await page.evaluate("'axe' in window"))) await page.evaluate(axe.source);

  const { violations } = await page.evaluate<axe.AxeResults>(
    `axe.run(${JSON.stringify({ preload: false, resultTypes: ['violations'], runOnly: rules })})`,
  );

  assert.deepEqual(
    violations
      .filter(({ impact }) => impact === 'serious' || impact === 'critical')
      .flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html} ${node.failureSummary}`)),
    [],
  );
}

/** Checks what a wide and light page shows now, and leaves it narrow and dark. */
export async function checkLooks(page: Page) {
  await settled(page);
  assert.equal(await page.locator('.injected').count(), 0);
  assert.deepEqual(await page.getByRole('alert').allInnerTexts(), []);
  await checkAccessibility(page);

  await page.setViewportSize({ width: 390, height: 800 });
  await page.emulateMedia({ colorScheme: 'dark' });
  await page.locator('html[data-theme=dark]').waitFor();
  await checkAccessibility(page, ['color-contrast']);
  await eventually(
    () =>
      page
        .locator('html, main, .detail, dialog')
        .evaluateAll((boxes) => boxes.filter((box) => box.scrollWidth > box.clientWidth).map((box) => box.tagName)),
    [],
  );
}

/** The same, for a test that goes on with the wide page */
export async function checkBothLooks(page: Page) {
  await checkLooks(page);
  await page.setViewportSize({ width: 1440, height: 900 });
  await page.emulateMedia({ colorScheme: 'light' });
}
