// Console scenarios for finding instances: visually, by keyboard, by screen reader, and with
// unusual service names.
import { createRequire } from 'node:module';
import type { AxeResults } from 'axe-core';
import { assert } from '../../../../../src/shared/lib/assert.ts';
import type { ConsoleFixture } from '../console-fixture.ts';
import { sees } from '../visibility.ts';
import { withFleet } from '../fleet.ts';
import { eachView, views } from '../screenshots.ts';
import type { UseCase } from '../use-case.ts';

async function accessible(env: ConsoleFixture): Promise<string> {
  const axe = createRequire(import.meta.url).resolve('axe-core/axe.min.js');
  let checks = 0;
  for (const colorScheme of ['light', 'dark'] as const) {
    await using page = await env.open('', { colorScheme, bypassCSP: true });
    await page.addScriptTag({ path: axe });
    for await (const name of eachView(page)) {
      const { violations, passes } = await page.evaluate<AxeResults>('axe.run()');
      const details = violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html}`).join('\n');
      assert(violations.length === 0, `${name}, ${colorScheme}: ${details}`);
      checks += passes.length;
    }
  }
  return `${checks} axe rules passed in ${Object.keys(views).length} views, light and dark`;
}

const MARKUP = '<img src=x onerror="document.title=1"><b>bold</b>';
const SCRIPT = 'javascript:document.title=1';

async function namesAreText(env: ConsoleFixture): Promise<string> {
  await env.register([
    {
      service_name: 'markup',
      instance_id: 'markup-1',
      version: MARKUP,
      region: MARKUP,
      zone: SCRIPT,
      tags: [MARKUP, SCRIPT],
      metadata: { [MARKUP]: MARKUP, url: SCRIPT },
    },
  ]);
  await using page = await env.open('#/services?q=onerror');
  await sees(page, 'live from');
  await env.call('PUT', '/instances/markup-1/status', { status: 'draining', reason: MARKUP });
  const fragments = [
    '#/services/markup',
    '#/instances/markup-1',
    '#/history',
    '#/hosts/10.0.0.1',
    '#/services',
  ];
  for (const fragment of ['#/services?q=onerror', ...fragments]) {
    await page.goto(new URL(fragment, page.url()).href);
    await sees(page, 'markup');
    if (fragment !== '#/services') await sees(page, MARKUP);
    const injected = await page
      .locator('img, main b:text-is("bold"), a[href^="javascript"]')
      .count();
    assert(injected === 0, `${fragment}: instance data was rendered as HTML`);
    assert((await page.title()) !== '1', `${fragment}: instance data was run as script`);
  }
  await env.call('DELETE', '/instances/markup-1');
  return 'markup and javascript: URLs are shown as text in every field';
}

/** A reason with bidirectional control characters must not displace the actor shown after it. */
async function bidiIsolated(env: ConsoleFixture): Promise<string> {
  await env.register([{ service_name: 'turned', instance_id: 'turned-1' }]);
  const reason = 'abc \u202e123';
  await env.call('PUT', '/instances/turned-1/status', { status: 'draining', reason });
  await using page = await env.open('#/instances/turned-1');
  await sees(page, 'abc \u{fffd}123');
  const spans = page.locator('.events li', { hasText: 'abc' }).locator('.muted > span');
  await spans.nth(1).waitFor();
  const [first, second] = [await spans.nth(0).boundingBox(), await spans.nth(1).boundingBox()];
  const isAfter = second !== null && first !== null && second.x >= first.x + first.width;
  assert(isAfter, 'the actor is shown after the reason');
  await env.call('DELETE', '/instances/turned-1');
  return 'bidi control characters in a reason affect no other text';
}

export const browsing: readonly UseCase[] = [
  { name: 'reasons from right to left', run: bidiIsolated },
  {
    name: 'a registration appears by itself',
    async run(env) {
      await using page = await env.open('#/services');
      await sees(page, 'live from');
      await env.register([{ service_name: 'newcomer', instance_id: 'newcomer-1' }]);
      await sees(page, 'newcomer-1');
      return 'shown in the service list and under "Recent changes"';
    },
  },
  {
    name: 'search by keyboard',
    async run(env) {
      await using page = await env.open('#/services');
      await sees(page, 'live from');
      await page.keyboard.press('/');
      await page.keyboard.type('10.0.6.12');
      await sees(page, '1 service, 1 instance found');
      await page.keyboard.press('ArrowDown');
      await page.keyboard.press('ArrowDown');
      await page.keyboard.press('Enter');
      await page.getByRole('heading', { name: 'payment-3' }).waitFor();
      await page.goBack();
      const found = await page.getByRole('searchbox').inputValue();
      assert(found === '10.0.6.12', `Back should restore the search, but shows "${found}"`);
      return 'an address search opens the instance, and Back restores the search';
    },
  },
  { name: 'names are text', run: namesAreText },
  { name: 'screen readers', run: () => withFleet(1, accessible) },
];
