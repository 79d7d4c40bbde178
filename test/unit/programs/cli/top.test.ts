// `rollcall top`: interactive in a terminal, and a single table on a pipe.
import { stripVTControlCharacters } from 'node:util';
import { beforeAll, describe, expect, test } from 'vitest';
import { runProgram } from '../../../../src/programs/cli/program.ts';
import { systemRuntime } from '../../../../src/programs/server/system-clock.ts';
import { InstanceTracker } from '../../../../src/programs/cli/top/instance-tracker.ts';
import { applyKey, INITIAL_STATE, renderFrame } from '../../../../src/programs/cli/top/render.ts';
import type { Instance__Output } from '../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import type { WatchResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { instance, startFixture } from '../../api/grpc/server-fixture.ts';
import { FakeContext } from '../../../support/cli-context.ts';
import { pollUntil } from '../../../support/poll.ts';

const register = async (id: string, more: object = {}): Promise<void> => {
  const one = instance({ instance_id: id, ...more });
  await rpc(env.registry(), 'register', { instance: one });
};
const env = disposeAfterAll(await startFixture());
beforeAll(async () => {
  await register('p1', { version: '2.0', zone: 'eu-1' });
  await register('p2', { version: '1.9', status: 'STARTING' });
  await register('l1', { service_name: 'ledger', tags: ['money'] });
  const version = '2.15.0-rc1+build.20261224';
  await register('c1', { namespace: 'shop', service_name: 'cart', version });
  await rpc(env.registry(), 'setStatus', {
    namespace: 'shop',
    instance_id: 'c1',
    maintenance: 'ON',
    force: true,
  });
});

/** The watch needs time to advance. */
const contextOf = (isTerminal: boolean): FakeContext =>
  Object.assign(new FakeContext(), { runtime: systemRuntime, isTerminal });

const run = (context: FakeContext, ...args: readonly string[]): Promise<number> =>
  runProgram(['top', '--endpoints', env.address, ...args], context, '1.2.3');

describe('without a terminal', () => {
  test('prints the services once', async () => {
    const context = contextOf(false);
    expect([await run(context), context.err]).toEqual([0, []]);
    expect(
      context.out
        .join('\n')
        .split('\n')
        .map((line) => line.split(/ {2,}/)),
    ).toEqual([
      'NAMESPACE SERVICE HEALTHY STARTING DRAINING MAINTENANCE FAILING VERSIONS ZONES'.split(' '),
      ['default', 'ledger', '1', '0', '0', '0', '0'],
      ['default', 'payment', '1', '1', '0', '0', '0', '1.9,2.0', 'eu-1'],
    ]);
  });

  test('prints them as JSON, even in a terminal', async () => {
    const context = contextOf(true);
    expect(await run(context, '--json')).toBe(0);
    expect(JSON.parse(context.out.join(''))).toMatchObject({
      revision: '5',
      services: [{ service_name: 'ledger' }, { service_name: 'payment', healthy: 1, starting: 1 }],
    });
    expect(context.frames).toEqual([]);
  });

  test('keeps the counts by API status in JSON, next to the displayed ones', async () => {
    const context = contextOf(false);
    await run(context, '--json', '--namespace', 'shop');
    expect(JSON.parse(context.out.join('')).services).toMatchObject([
      { unhealthy: 1, states: { maintenance: 1, failing: 0 } },
    ]);
  });
});

test.for([
  ['shop', 'namespace shop', /^cart +down +0 +0 +1 +0 +2\.15\.0-rc1\S*…$/m],
  ['*', 'all namespaces', /^shop +cart +down +0 +0 +1 +0 +2\.15\S*…$/m],
] as const)(
  'names the namespace %s, counts maintenance and marks cuts',
  async ([name, title, row]) => {
    const context = contextOf(true);
    const ended = run(context, '--namespace', name);
    await pollUntil(() => context.frames.length > 0, { what: 'a frame' });
    context.keys?.key('q', 'q');
    await ended;
    const [lines = []] = context.frames;
    expect(lines[0]).toContain(`rollcall top  ${title}  revision`);
    expect(lines[1]).toMatch(/ 1 maintenance$/);
    expect(stripVTControlCharacters(lines.join('\n'))).toMatch(row);
    expect(Math.max(...lines.map((line) => stripVTControlCharacters(line).length))).toBe(80);
  },
);

test('in a terminal it follows changes and key presses, and q restores the terminal', async () => {
  const context = contextOf(true);
  const ended = run(context);
  const shows = (text: RegExp): Promise<void> =>
    pollUntil(() => text.test(context.frames.at(-1)?.join('\n') ?? ''), {
      what: `the screen to show ${text}`,
      explain: () => context.frames.at(-1)?.join('\n') ?? 'nothing was drawn',
    });
  await shows(/2 services, 3 instances: 2 healthy, 1 starting/);
  for (const key of ['/', 'm', 'o', 'n']) context.keys?.key(key === '/' ? '' : key, key);
  await shows(/1 service, 1 instance: 1 healthy.* filter: mon_/);
  context.keys?.key('escape', '\u001b');
  context.keys?.key('i', 'i');
  await shows(/^payment +p2 +starting +10\.0\.0\.1:8080 +1\.9$/m);
  await register('p3');
  await shows(/payment\/p3 {2}new > healthy/);
  expect(context.frames.every((lines) => lines.length <= 24)).toBe(true);
  context.keys?.key('q', 'q');
  expect([await ended, context.keys, context.out]).toEqual([0, undefined, []]);
});

test('while a filter is being typed, every letter goes to the filter', () => {
  const typing = applyKey(INITIAL_STATE, '', '/', 10);
  const typed = ['q', 's', 'i', 'k', 'space'].reduce(
    (state, key) => state && applyKey(state, key, key === 'space' ? ' ' : key, 10),
    typing,
  );
  expect(typed).toMatchObject({ filter: 'qsik ', isTyping: true, sort: 'trouble' });
  const done = typed && applyKey(typed, 'return', '\r', 10);
  expect(done && applyKey(done, 'q', 'q', 10)).toBeUndefined();
});

test.for([
  [80, 'default'],
  [80, '*'],
  [50, 'default'],
  [50, '*'],
] as const)('%j: failing services come first, and keep their counts', ([columns, namespace]) => {
  const tracker = new InstanceTracker();
  const long = 'recommendation-engine-personalized';
  for (const status of ['HEALTHY', 'STARTING', 'DRAINING', 'UNHEALTHY']) {
    const names = { namespace: 'default', service_name: status === 'UNHEALTHY' ? long : 'cart' };
    tracker.instances.set(status, {
      ...names,
      status,
      version: '1.0',
      zone: '',
    } as Instance__Output);
  }
  const frame = {
    columns,
    namespace,
    rows: 24,
    hasColour: false,
    statusText: '',
    isLive: true,
    nowMs: 0,
  };
  const [, summary, headings, first] = renderFrame(tracker, INITIAL_STATE, frame);
  expect(summary).toContain('1 failing');
  expect(headings).toMatch(/ FAIL(ING)?\b/);
  expect(first).toMatch(/reco\S*… +down +0 +0 +0 +1\b/);
});

test('a service with instances shows its state, which a filter does not change', () => {
  const tracker = new InstanceTracker();
  for (const [instance_id, service_name, status, condition] of [
    ['f1', 'fraud', 'HEALTHY', 'last_resort'],
    ['s1', 'search', 'HEALTHY', ''],
    ['s2', 'search', 'UNHEALTHY', 'failing'],
  ] as const) {
    const one = { ...instance(), namespace: 'default', instance_id, service_name, version: '' };
    tracker.instances.set(instance_id, {
      ...one,
      status,
      condition,
      tags: [],
      metadata: {},
    } as unknown as Instance__Output);
  }
  const frame = {
    columns: 80,
    namespace: 'default',
    rows: 24,
    hasColour: false,
    statusText: '',
    isLive: true,
    nowMs: 0,
  };
  const [, summary, , first, second] = renderFrame(tracker, INITIAL_STATE, frame);
  expect(summary).toBe('2 services (1 down), 3 instances: 2 failing, 1 healthy');
  expect(first).toMatch(/^fraud +down +0 +0 +0 +1\b/);
  expect(second).toMatch(/^search +1 \(degraded\) +0 +0 +0 +1\b/);
  const [, , , filtered] = renderFrame(tracker, { ...INITIAL_STATE, filter: 's2' }, frame);
  expect(filtered).toMatch(/^search +0 \(degraded\) /);
});

describe.for([
  [80, 'default'],
  [80, '*'],
  [50, 'default'],
  [50, '*'],
] as const)('%j: with names that do not fit', ([columns, namespace]) => {
  const tracker = new InstanceTracker();
  tracker.apply(
    { revision: '1', reset: true, more: false, changes: [] } as unknown as WatchResponse__Output,
    0,
  );
  tracker.setEmpty(
    ['eu', 'us'].map((region) => ({
      namespace: 'default',
      service_name: `order-fulfilment-warehouse-sync-${region}-worker`,
    })),
  );
  const frame = {
    columns,
    namespace,
    rows: 24,
    hasColour: false,
    statusText: '',
    isLive: true,
    nowMs: 0,
  };
  const [, summary, , first, second] = renderFrame(tracker, INITIAL_STATE, frame);

  test('a service without instances is shown and counted as down', () => {
    expect(summary).toBe('2 services (2 down), 0 instances: 0 healthy');
    expect(first).toMatch(/ down +0 +0 +0 +0\b/);
  });

  test('an empty service shows when and why its last instance left', () => {
    const last_instance = { instance_id: 'a', removed_at_ms: '0', reason: 'ttl_expired' };
    tracker.setEmpty([{ namespace: 'a', service_name: 'tax', last_instance }]);
    const lines = renderFrame(tracker, INITIAL_STATE, { ...frame, columns: 80, nowMs: 180_000 });
    expect(lines[3]).toMatch(/tax +down +missed heartbeats 3 min ago$/);
  });

  test('similar names keep the part that differs', () => {
    expect(first).toContain('…eu-');
    expect(second).toContain('…us-');
  });

  test('instances keep their status and the end of their id', () => {
    const pods = new InstanceTracker();
    const name = 'checkout-payment-authorize-worker-production';
    const one = { ...instance(), service_name: name, instance_id: `${name}-7d9f8b6c5d-x2k4p` };
    pods.instances.set('pod', {
      ...one,
      namespace: 'default',
      status: 'DRAINING',
    } as Instance__Output);
    const [, , , row] = renderFrame(pods, { ...INITIAL_STATE, mode: 'instances' }, frame);
    expect(row).toMatch(/checkout\S*… +\S*…x2k4p +draining/);
  });
});
