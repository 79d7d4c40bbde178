// Takes screenshots of every view in both themes and two widths, for visual review.
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { addIncident, FAILING_ID, WARNING_ID, withFleet } from './fleet.ts';
import { sees } from './visibility.ts';

/** The views of the fleet, each with a text that it shows once it has loaded. */
export const views: Readonly<Record<string, readonly [fragment: string, text: string | RegExp]>> = {
  services: ['#/services', /^\d\d services/],
  search: ['#/services?q=rc1', 'instances found'],
  service: ['#/services/payment', /^its check .* fails/],
  instance: [`#/instances/${FAILING_ID}`, 'Last output'],
  warning: [`#/instances/${WARNING_ID}`, 'a check has a warning'],
  hosts: ['#/hosts', '14 hosts'],
  host: ['#/hosts/127.0.1.12', /^api-gateway|^auth/],
  history: ['#/history', 'scaled down'],
  tokens: ['#/tokens', 'Access control is off'],
  cluster: ['#/cluster', 'No problems reported'],
};
export const WIDTHS = { wide: { width: 1440, height: 800 }, narrow: { width: 390, height: 780 } };

/** Opens each view in turn. */
export async function* eachView(page: Page): AsyncGenerator<string> {
  for (const [name, [fragment, text]] of Object.entries(views)) {
    await page.goto(new URL(fragment, page.url()).href);
    await sees(page, text);
    await page.getByText('Loading').first().waitFor({ state: 'hidden' });
    // Plots need a node's first sample, which takes 10 s, and the next poll.
    if (name === 'cluster') await page.locator('canvas').nth(3).waitFor({ timeout: 30_000 });
    yield name;
  }
}

const DIALOGS = {
  split: ['#/services/payment', 'Change split', 'Resulting traffic'],
  drain: ['#/hosts/127.0.1.12', 'Drain host', 'Clients stop using'],
  retire: ['#/services/invoice', 'Retire', 'resolves its alert'],
} as const;

async function* eachScreen(page: Page): AsyncGenerator<string> {
  yield* eachView(page);
  for (const [name, [fragment, button, text]] of Object.entries(DIALOGS)) {
    await page.goto(new URL(fragment, page.url()).href);
    await page.getByRole('button', { name: button }).click();
    await sees(page, text);
    yield name;
    await page.keyboard.press('Escape');
  }
}

export async function takeScreenshots(folder: string): Promise<number> {
  await mkdir(folder, { recursive: true });
  let count = 0;
  await withFleet(3, async (env) => {
    await addIncident(env);
    for (const colorScheme of ['light', 'dark'] as const) {
      for (const [width, viewport] of Object.entries(WIDTHS)) {
        await using page = await env.open('', { colorScheme, viewport });
        for await (const name of eachScreen(page)) {
          if (name === 'cluster') await page.locator('canvas').last().scrollIntoViewIfNeeded();
          await page.screenshot({ path: join(folder, `${name}-${colorScheme}-${width}.png`) });
          count++;
        }
      }
    }
  });
  return count;
}
