// Console scenarios for the history: a retirement, and more changes than one response holds.
import type { Page } from 'playwright-core';
import { expect } from 'vitest';
import { ConsoleFixture } from '../console-fixture.ts';
import type { UseCase } from '../use-case.ts';
import { sees } from '../visibility.ts';

const idOf = (at: number): string => `pod-${String(at).padStart(4, '0')}`;
const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });

export const history: readonly UseCase[] = [
  {
    name: 'the history of a retirement',
    async run(env) {
      await env.register([{ service_name: 'legacy', instance_id: 'legacy-1' }]);
      await env.call('DELETE', '/instances/legacy-1');
      await using page = await env.open('#/history?service=legacy');
      await sees(page, /^removed/);
      await env.call('DELETE', '/empty-services/legacy');
      const item = page.getByRole('listitem').filter({ hasText: 'service retired' });
      await item.getByText('from 127.0.0.1').waitFor();
      await item.locator('time').waitFor();
      return 'shows the client and the time';
    },
  },
  {
    name: 'the history of 3,000 registrations',
    async run() {
      await using env = await ConsoleFixture.start(1);
      await env.register(
        Array.from({ length: 3000 }, (_, at) => ({
          service_name: `app-${at % 30}`,
          instance_id: idOf(at),
          host: '127.0.0.1',
        })),
      );
      await using page = await env.open(`#/history?q=${idOf(2000)}`);
      const items = page.locator('.events li');
      await items.getByText(idOf(2000)).waitFor();
      await sees(page, 'Only the newest 1,000 changes were searched.');
      await page.getByRole('searchbox').fill(idOf(0));
      await sees(page, 'No matches.');
      await button(page, 'Older').click();
      await sees(page, 'Only the newest 2,000 changes were searched.');
      await button(page, 'Older').click();
      await items.getByText(idOf(0)).waitFor();
      expect(await page.getByText('were searched').count()).toBe(0);

      await page.getByRole('searchbox').fill('');
      for (let rows = 50; rows < 1250; rows += 200) {
        await items.nth(rows - 1).waitFor();
        await button(page, 'Older').click();
      }
      await items.nth(1249).waitFor();
      const ids = await items.locator('.subject > a').allTextContents();
      expect(ids).toEqual(Array.from({ length: 1250 }, (_, at) => idOf(2999 - at)));
      await env.register([{ service_name: 'late', instance_id: 'late-1', host: '127.0.0.1' }]);
      await button(page, 'Show newest').click();
      await items.getByText('late-1').waitFor();
      return 'the search and Older continue without a gap, and the count is true';
    },
  },
];
