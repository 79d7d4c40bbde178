// Assertions on a page's visible content.
import type { Locator, Page } from 'playwright-core';
import { pollUntil } from '../../../support/poll.ts';

/** Waits for the text. On timeout, fails with the page's actual text. */
export async function sees(page: Page, text: string | RegExp): Promise<void> {
  const found = page.getByText(text).filter({ visible: true }).first();
  await found.waitFor().catch(async () => {
    const shown = (await page.locator('body').innerText()).slice(0, 1500);
    throw new Error(`${text} not found on the page:\n${shown}`);
  });
}

/** Waits until the texts of the elements, joined with ` | `, match. */
export async function reads(elements: Locator, wanted: RegExp): Promise<void> {
  let text = '';
  const matches = async (): Promise<boolean> => {
    text = (await elements.allTextContents()).join(' | ');
    return wanted.test(text);
  };
  await pollUntil(matches, { what: String(wanted), timeoutMs: 15_000, explain: () => text });
}

export const names = (page: Page): Locator => page.locator('.rows td:first-child a');

/** Fails if the page shows the text now. */
export async function lacks(page: Page, text: RegExp): Promise<void> {
  const shown = await page.locator('body').innerText();
  if (text.test(shown)) throw new Error(`${text} is on the page:\n${shown.slice(0, 1500)}`);
}
