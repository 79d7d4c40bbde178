// `runActive` on the in-memory registry, whose clock the tests advance.
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { type ActiveOptions, type ActiveWork, fixed } from '../../../../src/client/sdk.ts';
import { type TestRegistry, testRegistry } from '../../../../src/client/testing/test-registry.ts';

const LEASE = 'billing:active';
const untilAborted: ActiveWork = ({ signal }) => once(signal, 'abort');

function election() {
  const registry = testRegistry();
  /** The ports of the candidates whose work is running. */
  const working = new Set<number>();
  const tokens: number[] = [];
  const warnings: string[] = [];
  async function start(port: number, work = untilAborted, options: ActiveOptions = {}) {
    const stop = new AbortController();
    const client = registry.client({ logger: { info() {}, warn: (line) => warnings.push(line) } });
    const tracked: ActiveWork = (lease) => {
      tokens.push(Number(lease.token));
      working.add(port);
      return work(lease).finally(() => working.delete(port));
    };
    const ended = client
      .runActive('billing', { host: '127.0.0.1', port }, tracked, {
        signals: false,
        signal: stop.signal,
        ...options,
      })
      .catch((error: unknown) => error);
    onTestFinished(() => stop.abort());
    await registry.advance(0);
    return { client, ended, stop: () => stop.abort() };
  }
  async function after(ms: number): Promise<readonly number[]> {
    await registry.advance(ms);
    return [...working];
  }
  return { registry, tokens, warnings, start, after };
}

test('the oldest standby takes over once the work has ended, with a greater token', async () => {
  const { registry, tokens, start, after } = election();
  const finish = new AbortController();
  const first = await start(1, () => once(finish.signal, 'abort'), { stopTimeoutMs: 90_000 });
  const second = await start(2);
  await start(3);
  const service = registry.client().service('billing');
  const listed = (): number[] => service.instances.map(({ port }) => port);
  expect([await after(60_000), listed()]).toEqual([[1], [1]]);
  first.stop();
  expect([await after(60_000), listed()]).toEqual([[1], []]);
  finish.abort();
  expect([await after(0), listed(), await first.ended]).toEqual([[2], [2], undefined]);
  const closed = second.client.close();
  expect([await after(0), await closed]).toEqual([[3], undefined]);
  expect(tokens).toEqual([...new Set(tokens)].toSorted((one, other) => one - other));
  expect(registry.instances.map(({ id }) => id)).toEqual([LEASE]);
});

test('a short outage changes nothing, and a long one stops the holder until it ends', async () => {
  const { registry, tokens, start, after } = election();
  await start(1);
  registry.goAway();
  await after(5000);
  registry.comeBack();
  expect([await after(10_000), tokens.length]).toEqual([[1], 1]);
  registry.goAway();
  expect([await after(6600), await after(100), await after(60_000)]).toEqual([[1], [], []]);
  registry.comeBack();
  expect([await after(3000), tokens.length]).toEqual([[1], 2]);
});

test('work that outlasts its lease rejects', async () => {
  const { registry, start, after } = election();
  const { ended } = await start(1, () => new Promise(() => undefined));
  registry.goAway();
  await after(9000);
  expect(String(await Promise.race([ended, after(0)]))).toContain(
    'did not stop before the end of its lease',
  );
});

test.each([
  ['a failing check', (registry: TestRegistry) => registry.fail(LEASE)],
  ['a shutdown', (_: TestRegistry, stop: () => void) => stop()],
])('hung work rejects 30 s after %s, and a standby follows one TTL later', async (_, cause) => {
  const { registry, start, after } = election();
  const first = await start(1, () => new Promise(() => undefined), { check: '/healthz' });
  await start(2);
  cause(registry, first.stop);
  expect(await Promise.race([first.ended, after(29_999)])).toEqual([1]);
  expect(String(await Promise.race([first.ended, after(1)]))).toContain(
    'did not stop within stopTimeoutMs (30000 ms)',
  );
  expect([await after(9999), await after(1)]).toEqual([[1], [1, 2]]);
});

test('an ordinary instance beside the holder is reported once', async () => {
  const { registry, warnings, start, after } = election();
  await start(1);
  registry.put('billing', { id: 'plain', host: '127.0.0.1', port: 9, status: 'starting' });
  await after(0);
  expect(warnings).toEqual([]);
  for (const weight of [1, 2]) {
    registry.put('billing', { id: 'plain', host: '127.0.0.1', port: 9, weight });
    await after(0);
  }
  expect(warnings).toEqual([
    expect.stringContaining('plain on 127.0.0.1 runs outside the election'),
  ]);
});

test('without a logger, each problem becomes one process warning', async () => {
  const messages: string[] = [];
  const collect = ({ message }: Error): number => messages.push(message);
  process.on('warning', collect);
  onTestFinished(() => void process.off('warning', collect));
  const registry = testRegistry();
  await using client = registry.client();
  registry.put('jobs', { host: '127.0.0.1', port: 9 });
  void client.runActive('jobs', undefined, async () => {}, { host: '127.0.0.1', signals: false });
  await registry.advance(30_000);
  expect(messages.filter((one) => one.startsWith('rollcall: jobs:')).toSorted()).toEqual([
    expect.stringContaining('runs outside the election'),
    expect.stringContaining('returned before its signal was aborted'),
  ]);
});

test("after a deregistration, the holder's TTL passes, also for a candidate that starts later", async () => {
  const { registry, start, after } = election();
  const first = await start(1, untilAborted, { ttlMs: 20_000 });
  const second = await start(2);
  registry.remove(LEASE);
  expect(await after(0)).toEqual([]);
  // The second has not completed its delay, so its release must not end that of the third.
  for (const one of [first, second]) one.stop();
  await after(0);
  await start(3);
  expect([await after(19_999), await after(1)]).toEqual([[], [3]]);
});

test('a failing check hands over, and the former holder does not return', async () => {
  const { registry, start, after } = election();
  for (const port of [1, 2, 3]) await start(port, untilAborted, { check: '/healthz' });
  for (const next of [2, 3, 1]) {
    registry.fail(LEASE);
    expect([await after(0), await after(60_000)]).toEqual([[next], [next]]);
  }
});

test('work that returns is restarted with backoff, and work that throws rejects', async () => {
  const { registry, tokens, warnings, start, after } = election();
  const first = await start(1, () => Promise.resolve());
  await after(30_000);
  expect(tokens).toHaveLength(5);
  expect(warnings[0]).toContain('keep its promise pending until signal is aborted');
  first.stop();
  const { ended } = await start(2, () => Promise.reject(new Error('no database')));
  await after(1000);
  const outcome = String(await Promise.race([ended, after(0)]));
  expect([outcome, registry.instances]).toEqual(['Error: no database', []]);
});

test('a worker has no port, and a fixed list elects nothing', async () => {
  const registry = testRegistry();
  await using client = registry.client();
  void client.runActive('jobs', undefined, untilAborted, { host: '127.0.0.1', signals: false });
  await registry.advance(0);
  expect(registry.instances).toMatchObject([{ id: 'jobs:active', port: 0, status: 'healthy' }]);
  await expect(fixed({}).runActive('jobs', undefined, untilAborted)).rejects.toThrow(
    'testRegistry',
  );
});
