// Console scenarios during an incident: finding outages, retiring, rolling back and draining.
import type { Page } from 'playwright-core';
import { expect } from 'vitest';
import type { ConsoleFixture } from '../console-fixture.ts';
import {
  addIncident,
  FAILING_ID,
  FAILURE_BODY,
  LONG_VERSION,
  RUNBOOK,
  withFleet,
} from '../fleet.ts';
import { confirm, press } from '../dialogs.ts';
import { WIDTHS } from '../screenshots.ts';
import type { UseCase } from '../use-case.ts';
import { names, reads, sees } from '../visibility.ts';

const visit = (page: Page, fragment: string): Promise<unknown> =>
  page.goto(new URL(fragment, page.url()).href);

async function outages(env: ConsoleFixture): Promise<void> {
  await using page = await env.open('#/services', { viewport: WIDTHS.wide });
  await reads(names(page), /^fraud \| invoice \| postgres \| payment \| files/);
  await reads(
    page.locator('td[colspan]'),
    /^down .* invoice-1 missed heartbeats \d+ s ago \| stopped .* files-1 deregistered/,
  );
  expect((await page.locator('th.by-tags').boundingBox())?.width).toBeGreaterThan(180);
  await visit(page, '#/services/files');
  await press(page, 'Retire');
  await sees(page, 'resolves its alert');
  await env.call('PUT', '/definitions/files', { protect: 'on' });
  await confirm(page);
  await sees(page, /its definition .* is deleted/);
  await confirm(page);
  await sees(page, 'The service is retired.');
  await press(page, 'Close');
  await visit(page, '#/services');
  await reads(names(page), /^fraud \| invoice \| postgres \| payment \| catalogue/);
  const metrics = await (await fetch(`http://${env.addresses[0]}/metrics`)).text();
  expect(['files', 'invoice'].map((name) => metrics.includes(`service="${name}"`))).toEqual([
    false,
    true,
  ]);
  await visit(page, `#/instances/${FAILING_ID}`);
  await sees(page, FAILURE_BODY);
  expect(await page.locator('.plain a').getAttribute('href')).toBe(RUNBOOK);
  await page.setViewportSize(WIDTHS.narrow);
  await visit(page, '#/services/payment');
  await sees(page, /^10% version/);
  expect((await names(page).first().boundingBox())?.y).toBeLessThan(420);
}

async function rollback(env: ConsoleFixture): Promise<void> {
  const stored = (): Promise<unknown> => env.call('GET', '/definitions/payment');
  await using page = await env.open('#/services/payment');
  const rollBack = async (): Promise<void> => {
    await press(page, 'Change split');
    await press(page, `Set to 0: version ${LONG_VERSION}`);
    await sees(page, '100% on 8 instances');
  };
  await rollBack();
  const other = {
    split: [{ selector: { version: LONG_VERSION }, percent: 20 }],
    failover: ['spare'],
  };
  await env.call('PUT', '/definitions/payment', other);
  await confirm(page);
  await sees(page, 'was changed meanwhile');
  expect(await stored()).toMatchObject({ definition: other });
  await press(page, 'Cancel');
  await rollBack();
  await confirm(page);
  await sees(page, 'The split is changed.');
  await press(page, 'Close');
  expect(await stored()).toMatchObject({
    definition: { ...other, split: [{ percent: 0 }] },
    healthy: 8,
  });
  await press(page, 'Change split');
  await press(page, 'Set to 0: version 2.14.0');
  await sees(page, 'no instance will be left for payment');
  await confirm(page);
  await page.getByLabel(/^Force/).check();
  expect(await stored()).toMatchObject({ healthy: 8 });
  await confirm(page);
  await press(page, 'Close');
  expect(await stored()).toMatchObject({ healthy: 0 });
  await visit(page, '#/services/auth');
  for (const [percent, outcome] of [
    ['100', 'changed'],
    ['', 'removed'],
  ] as const) {
    await press(page, 'Change split');
    await page.getByRole('textbox').fill('1.5');
    await sees(page, 'use a whole percentage');
    await page.getByRole('textbox').fill(percent);
    await sees(page, percent === '' ? 'Without a split' : 'Resulting traffic');
    await confirm(page);
    await sees(page, `The split is ${outcome}.`);
    await press(page, 'Close');
  }
  await expect(env.call('GET', '/definitions/auth')).rejects.toThrow('has no definition');
}

async function hostMaintenance(env: ConsoleFixture): Promise<void> {
  const host = '127.0.9.1';
  const add = (name: string): Promise<void> =>
    env.register([{ service_name: name, instance_id: name, host }]);
  const modes = (): Promise<readonly boolean[]> =>
    Promise.all(
      ['auth', 'basket', 'tax'].map(async (id) =>
        JSON.stringify(await env.call('GET', `/instances/${id}`)).includes('"maintenance":true'),
      ),
    );
  await add('auth');
  await add('basket');
  await env.call('PUT', '/instances/basket/status', { maintenance: 'on' });
  await using page = await env.open(`#/hosts/${host}`);
  await press(page, 'Drain host');
  await sees(page, 'Clients stop using 2 instances');
  await add('tax');
  await reads(names(page), /tax/);
  await confirm(page);
  await sees(page, 'no instance will be left for default/tax');
  expect(await modes()).toEqual([false, true, false]);
  await page.getByLabel(/^Force/).check();
  await confirm(page);
  await sees(page, 'Drained 3 instances');
  expect(await modes()).toEqual([true, true, true]);
  // As during a reboot.
  await env.call('DELETE', '/instances/auth');
  await press(page, 'Undo: Return host');
  await sees(page, 'default/basket stays in maintenance: set separately');
  await confirm(page);
  await sees(page, 'Returned the host, except for 1 instance.');
  await add('auth');
  expect(await modes()).toEqual([false, true, false]);
}

export const onCall: readonly UseCase[] = [
  {
    name: 'on call',
    run: () =>
      withFleet(1, async (env) => {
        await addIncident(env);
        for (const steps of [outages, rollback, hostMaintenance]) await steps(env);
        return 'outages lead; retirement, rollback and host drain notice concurrent changes';
      }),
  },
];
