// Console scenarios for moving between pages, and for the traffic that those pages report.
import { assert } from '../../../../../src/shared/lib/assert.ts';
import type { ConsoleFixture } from '../console-fixture.ts';
import type { UseCase } from '../use-case.ts';
import { names, reads, sees } from '../visibility.ts';

const QUOTES = { namespace: 'lab', service_name: 'quotes', host: '127.0.3.2' };

async function realShares(env: ConsoleFixture): Promise<string> {
  const versions = ['v1', 'v2', 'v3'];
  await env.register(
    versions.map((version, at) => ({
      ...QUOTES,
      instance_id: `quotes-${version}`,
      port: at + 1,
      version,
    })),
  );
  const split = [9, 10, 0].map((percent, at) => ({ selector: { version: versions[at] }, percent }));
  await env.call('PUT', '/definitions/quotes?namespace=lab&force=true', { split });
  await using page = await env.open('#/services/quotes?namespace=lab');
  await sees(page, '53% (set to 10%) version v2');
  await sees(page, '0% (set to 81%) others');
  await reads(page.locator('.filter button'), /1 at 0% of split \| 0 starting/);
  await page.locator('.path').getByRole('link', { name: 'Services' }).click();
  await page.getByRole('row', { name: /quotes.*1 at 0% of split.*2 healthy/ }).waitFor();
  return 'the page has the shares that callers use, and an instance at 0% is not starting';
}

async function byKeyboard(env: ConsoleFixture): Promise<string> {
  const rates = { namespace: 'desk', service_name: 'rates', host: '127.0.3.3' };
  await env.register([1, 2].map((port) => ({ ...rates, instance_id: `rates-${port}`, port })));
  await env.registerFailing({ ...rates, instance_id: 'rates-3', port: 3 });
  await using page = await env.open('#/services/rates?namespace=desk');
  await reads(names(page), /^rates-3 \| rates-1 \| rates-2$/);
  await page.keyboard.press('/');
  await page.keyboard.type('rates-2');
  await reads(names(page), /^rates-2$/);
  await page.keyboard.press('Escape');
  await reads(names(page), /rates-1/);
  for (const key of ['ArrowDown', 'ArrowDown', 'Enter']) await page.keyboard.press(key);
  await page.getByRole('heading', { name: 'rates-1' }).waitFor();
  await page.goBack();
  await reads(page.locator('.rows a:focus'), /^rates-1$/);
  await page.locator('.path').getByRole('link', { name: 'Services' }).click();
  await reads(names(page), /^rates$/);
  await page.getByRole('link', { name: 'Hosts' }).click();
  await page.getByRole('link', { name: rates.host }).click();
  await page.getByRole('row', { name: /^its check .*disk full/ }).waitFor();
  await page.locator('.path').getByRole('link', { name: 'Hosts' }).click();
  await reads(names(page), /^127\.0\.3\.3$/);
  return '/ searches a service, Back restores the row, and breadcrumbs keep the namespace';
}

async function narrowCluster(env: ConsoleFixture): Promise<string> {
  await using page = await env.open('#/cluster', { viewport: { width: 400, height: 800 } });
  await sees(page, /reported by 3 nodes|^n\d: /);
  const overflow = await page
    .getByRole('region', { name: 'Nodes' })
    .evaluate(
      (box: { scrollWidth: number; clientWidth: number }) => box.scrollWidth - box.clientWidth,
    );
  assert(overflow === 0, `the nodes overflow by ${overflow} px`);
  return 'every column of the nodes fits in 400 px';
}

export const navigating: readonly UseCase[] = [
  { name: 'shares that callers use', run: realShares },
  { name: 'there and back by keyboard', run: byKeyboard },
  { name: 'nodes in a narrow window', run: narrowCluster },
];
