// The web console in a browser on the host: it reaches every container, and fails over when the
// node that served the page stops.
import { chromium } from 'playwright-core';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { findBrowser, quiet } from '../../../support/harness/report/browser.ts';
import { confirm, press } from '../../interop/browser/dialogs.ts';
import { sees } from '../../interop/browser/visibility.ts';
import type { Trial } from './trial.ts';

/** Needs a running cluster with the instance `first`, and leaves both as they were. */
export async function failOverConsole({ cluster, print }: Trial): Promise<void> {
  const executablePath = findBrowser();
  if (executablePath === undefined) throw new Error('no browser found: install chromium');
  const node = defined(cluster.nodes[0], 'there is a node');
  await using browser = await chromium.launch({ executablePath, args: quiet });
  const page = await browser.newPage();
  // `localhost` differs from the advertised host, so the origin check must treat both as equal.
  await page.goto(`http://${node.httpAddress.replace('127.0.0.1', 'localhost')}/#/cluster`);
  await sees(page, 'No problems reported by 3 nodes.');
  await node.stop();
  await sees(page, /live from n[23]/);
  await page.goto(new URL('#/instances/first', page.url()).href);
  for (const action of ['Drain', 'Return']) {
    await press(page, action);
    // The instance is the last one of its service.
    if (action === 'Drain') await page.getByLabel(/^Force/).check();
    await confirm(page);
    await page.getByRole('dialog').getByText('Done.').waitFor();
    await press(page, 'Close');
  }
  await page.locator('.title .mark', { hasText: 'healthy' }).waitFor();
  await node.start();
  await cluster.waitForEqualHashes();
  print(`the console reads and writes through another node after ${node.id} stops`);
}
