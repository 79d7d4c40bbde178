// Console scenarios: instance changes, both external and through the page's buttons.
import type { Page } from 'playwright-core';
import { assert } from '../../../../../src/shared/lib/assert.ts';
import { sees } from '../visibility.ts';
import type { UseCase } from '../use-case.ts';

/** Presses an instance's button, checks the confirmation text and confirms. */
async function confirm(page: Page, action: string, effect: string | RegExp): Promise<void> {
  await page.getByRole('button', { name: action, exact: true }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByText(effect).waitFor();
  await dialog.getByLabel(/^Reason/).fill(`${action} in a test`);
  await dialog.getByRole('button', { name: action, exact: true }).click();
  await dialog.getByText('Done.').waitFor();
  await dialog.getByRole('button', { name: 'Close' }).click();
}

export const changing: readonly UseCase[] = [
  {
    name: 'an instance that dies silently',
    async run(env) {
      await using page = await env.open('#/services/mortal');
      await sees(page, 'No instances are registered for this service');
      await env.register([{ service_name: 'mortal', instance_id: 'mortal-1', ttl_ms: 2000 }]);
      await page.getByRole('row', { name: /mortal-1.*healthy/ }).waitFor();
      await page.getByRole('row', { name: /mortal-1.*expired/ }).waitFor();
      await page.getByRole('row', { name: 'missed heartbeats (ttl_expired)' }).waitFor();
      return 'stays visible as expired, with the reason';
    },
  },
  {
    name: 'maintenance',
    async run(env) {
      await using page = await env.open('#/instances/payment-1');
      await confirm(page, 'Drain', /^11 healthy instances of payment will remain/);
      await page.locator('.title .mark', { hasText: 'maintenance' }).waitFor();
      await confirm(page, 'Return', /^Clients use 10\.0\.6\.10:8443 again/);
      await page.locator('.title .mark', { hasText: 'healthy' }).waitFor();
      return 'starts and ends, each after a confirmation dialog';
    },
  },
  {
    name: 'a service definition',
    async run(env) {
      const metadata = { app: 'shop' };
      await env.register([
        { service_name: 'shop-pods', instance_id: 'shop-1', version: 'v1', metadata },
        { service_name: 'shop-pods', instance_id: 'shop-2', version: 'v2', metadata },
        { service_name: 'shop-west', instance_id: 'shop-3', version: 'v1' },
      ]);
      await using page = await env.open('#/services/shop');
      await env.call('PUT', '/definitions/shop', {
        selector: { metadata },
        ports: [{ port: 80, target_port: 8080 }],
        split: [{ selector: { version: 'v2' }, percent: 10 }],
        failover: ['shop-west'],
        min_healthy: 2,
      });
      const definition = page.getByRole('region', { name: 'Definition' });
      for (const text of ['app=shop', '80:8080', '10% version v2 (1 healthy)', 'standby']) {
        await definition.getByText(text).waitFor();
      }
      await env.call('DELETE', '/instances/shop-1');
      await definition.getByText('active').waitFor();
      const row = page.getByRole('row', { name: /shop-3@shop.*copy of/ });
      await row.getByRole('link', { name: 'shop-3', exact: true }).click();
      await page.getByRole('button', { name: 'Drain' }).waitFor();
      await page.goBack();
      await definition.waitFor();
      await env.call('DELETE', '/definitions/shop?force=true');
      await definition.waitFor({ state: 'detached' });
      await page.getByText('definition 1 removed').waitFor();
      // This change affects no instance, so the page receives no event for it.
      await env.call('PUT', '/definitions/shop', { ports: [{ port: 81 }] });
      await page.getByText('definition 2: ports 81').waitFor();
      await env.call('DELETE', '/definitions/shop');
      return 'shows the split and the active failover, and links a copy to its original';
    },
  },
  {
    name: 'drain and deregister',
    async run(env) {
      await env.register([{ service_name: 'lonely', instance_id: 'lonely-1' }]);
      await env.call('PUT', '/definitions/lonely', { protect: 'off' });
      await using page = await env.open('#/instances/lonely-1');
      await confirm(
        page,
        'Drain',
        'No healthy instance of lonely will remain: calls to it will fail unless a failover takes over.',
      );
      await page.locator('.title .mark', { hasText: 'maintenance' }).waitFor();
      await confirm(page, 'Deregister', /^lonely-1 is removed/);
      await page.locator('.title .mark', { hasText: 'gone' }).waitFor();
      const buttons = await page.getByRole('button', { name: 'Deregister' }).count();
      assert(buttons === 0, 'a removed instance has no buttons');
      return 'warns about the last healthy instance, and shows both changes';
    },
  },
];
