// Console scenarios with 10,000 instances: updates are cheap and the visible row does not move.
import type { Page } from 'playwright-core';
import { assert, defined } from '../../../../../src/shared/lib/assert.ts';
import type { ConsoleFixture } from '../console-fixture.ts';
import { sees } from '../visibility.ts';
import type { UseCase } from '../use-case.ts';

const INSTANCES = 10_000;
const SERVICES = 500;
const CHANGES = 20;
const MAX_MS = 50;

interface TraceEvent {
  readonly name: string;
  readonly pid: number;
  readonly tid: number;
  readonly args: { readonly name?: string };
  /** CPU time in microseconds, which a busy host does not inflate. */
  readonly tdur?: number;
}

/** The duration of the longest task on the page's main thread. */
async function longestTaskMs(page: Page, act: () => Promise<void>): Promise<number> {
  const browser = defined(page.context().browser() ?? undefined, 'a page has a browser');
  await browser.startTracing(page, { categories: ['toplevel', '__metadata'] });
  await act();
  const { traceEvents } = JSON.parse(String(await browser.stopTracing())) as {
    readonly traceEvents: readonly TraceEvent[];
  };
  const threads = new Set(
    traceEvents
      .filter(({ name, args }) => name === 'thread_name' && args.name === 'CrRendererMain')
      .map(({ pid, tid }) => `${pid} ${tid}`),
  );
  const tasks = traceEvents
    .filter(({ pid, tid, tdur }) => tdur !== undefined && threads.has(`${pid} ${tid}`))
    .map(({ tdur = 0 }) => tdur / 1000);
  assert(tasks.length > CHANGES, `the trace has tasks of the page: ${tasks.length}`);
  return Math.max(...tasks);
}

/** The views that are measured, each with a text that it shows once loaded. */
const VIEWS = [
  ['services', '#/services', /10,\d\d\d instances/],
  ['search', '#/services?q=crowd', /services found/],
  ['services by version', '#/services?sort=-version', /10,\d\d\d instances/],
  ['hosts', '#/hosts', /10,\d\d\d instances/],
  ['hosts by service', '#/hosts?sort=-service', /10,\d\d\d instances/],
  ['hosts search', '#/hosts?q=crowd', /instances found/],
  ['service', '#/services/crowd-0', /xDS target/],
  ['service by address', '#/services/crowd-0?sort=-address', /xDS target/],
  ['host', '#/hosts/127.0.0.1', /healthy/],
  ['history search', '#/history?q=registered', /registered at/],
] as const;

async function changes(env: ConsoleFixture, page: Page, name: string): Promise<void> {
  const counter = page.locator('.filter .healthy b');
  const isCounted = (await counter.count()) > 0;
  for (let change = 1; change <= CHANGES; change++) {
    const before = isCounted ? await counter.innerText() : '';
    const id = `new-${name.replaceAll(' ', '-')}-${change}`;
    // In a list of hosts, a new host is the most expensive change.
    const host = name.startsWith('hosts') ? `${id}.localhost` : '127.0.0.1';
    await env.register([{ service_name: 'crowd-0', instance_id: id, host }]);
    if (isCounted) await counter.filter({ hasNotText: before }).waitFor();
    else if (change === CHANGES) await page.getByText(id, { exact: true }).waitFor();
  }
}

async function underLoad(env: ConsoleFixture): Promise<string> {
  // Half of the instances are in one service, and each has a host of its own, as pods do.
  await env.register(
    Array.from({ length: INSTANCES }, (_, position) => ({
      service_name: `crowd-${position < INSTANCES / 2 ? position % SERVICES : 0}`,
      instance_id: `crowded-${position}`,
      host: `127.${1 + (position >> 12)}.${(position >> 4) & 255}.${position & 15}`,
      version: `2.${position % 20}.0-rc1`,
      tags: ['crowd'],
      metadata: { number: String(position) },
    })),
  );
  await using page = await env.open('#/services');
  const results: (readonly [name: string, ms: number])[] = [];
  for (const [name, fragment, text] of VIEWS) {
    await page.goto(new URL(fragment, page.url()).href);
    await page.locator('main', { hasText: text }).waitFor();
    results.push([name, await longestTaskMs(page, () => changes(env, page, name))]);
  }
  const timings = results.map(([name, ms]) => `${name} ${ms.toFixed(1)} ms`).join(', ');
  assert(
    results.every(([, ms]) => ms < MAX_MS),
    `a change takes: ${timings}; limit ${MAX_MS} ms`,
  );
  await rowStays(env, page);
  return `of ${INSTANCES} instances a change takes at most: ${timings}; the hovered row stays`;
}

async function rowStays(env: ConsoleFixture, page: Page): Promise<void> {
  await page.goto(new URL('#/services', page.url()).href);
  await sees(page, / services, /);
  const row = page.locator('tr[data-key="default/crowd-250"]');
  const scroller = page.getByRole('region', { name: 'Services' });
  await scroller.evaluate((box: { scrollTop: number }) => {
    box.scrollTop = 250 * 32;
  });
  await row.hover();
  const before = await row.boundingBox();
  await env.register([
    { service_name: 'aaa', instance_id: 'aaa-1' },
    { service_name: 'aab', instance_id: 'aab-1' },
  ]);
  await sees(page, 'aab-1');
  const after = await row.boundingBox();
  assert(before?.y === after?.y, `the row moved from ${before?.y} to ${after?.y}`);
  const below = page.locator('tr[data-key="default/crowd-251"]');
  const belowBefore = await below.boundingBox();
  await env.call('PUT', '/instances/crowded-250/status', { status: 'draining' });
  await row.waitFor({ state: 'detached' });
  const belowAfter = await below.boundingBox();
  assert(belowBefore?.y === belowAfter?.y, 'the list does not follow a row that moves to the top');
}

export const manyInstances: readonly UseCase[] = [
  { name: 'ten thousand instances', run: underLoad },
];
