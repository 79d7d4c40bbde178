// The TTL of reported checks, on an in-memory cluster.
import { expect, test } from 'vitest';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { type CommandBody, decodeCommand } from '../../../../../src/core/registry/index.ts';
import { register, report, reportedCheck } from '../../registry/fixtures.ts';
import { type CheckCluster, checkCluster } from '../checks/check-cluster.ts';

const TTL_MS = 5000;
const EXPIRED = 'unhealthy: TTL expired by ';
const passing = { initialStatus: 'healthy' } as const;
const registration = register({ ttlMs: 0, checks: [reportedCheck('up', TTL_MS, passing)] });
const pass = report('a', 'up', 'healthy');

const leaderOf = ({ cluster }: CheckCluster): string => defined(cluster.leader(), 'a leader');

/** The kinds of the commands in the leader's log. */
const loggedKinds = (env: CheckCluster): readonly string[] =>
  env.cluster
    .disk(leaderOf(env))
    .log.entries.filter(({ kind }) => kind === 'command')
    .map(({ payload }) => decodeCommand(payload).body.kind);

/** Sends the command through a follower, which forwards it. */
async function send({ cluster }: CheckCluster, body: CommandBody): Promise<void> {
  await cluster.finish(cluster.write(defined(cluster.followers()[0], 'a follower'), body));
}

test.for([
  ['a report', pass],
  ['an unchanged registration', registration],
] as const)('%s restarts the TTL without a log entry', async ([, body]) => {
  const env = await checkCluster();
  await send(env, registration);
  for (let count = 0; count < 3; count++) {
    await env.cluster.clock.advance(TTL_MS - 500);
    await send(env, body);
  }
  expect(loggedKinds(env).filter((kind) => kind !== 'allocateVirtualAddresses')).toEqual([
    'register',
  ]);
  const tookMs = await env.until('a', EXPIRED);
  expect(tookMs).toBeGreaterThan(TTL_MS - 100);
  expect(tookMs).toBeLessThan(TTL_MS + 500);
});

test('each check has its own timer, and one report restores an expired check', async () => {
  const env = await checkCluster();
  const checks = [reportedCheck('up', TTL_MS, passing), reportedCheck('db', TTL_MS, passing)];
  await send(env, register({ ttlMs: 0, checks }));
  await env.cluster.clock.advance(3000);
  await send(env, report('a', 'db', 'healthy'));
  expect(await env.until('a', EXPIRED)).toBeLessThan(2500);
  expect(env.record('a')?.health?.checks[1]?.result?.status).toBe('healthy');
  await send(env, pass);
  expect(env.status('a')).toBe('healthy');
  await env.cluster.clock.advance(TTL_MS + 500);
  expect(env.status('a')).toBe(EXPIRED);
});

test.for([
  ['a leader change', 1, 0],
  ['a long loss of the quorum', 2, 20_000],
] as const)('a check gets its full TTL after %s', async ([, crashes, downMs]) => {
  const env = await checkCluster();
  const { cluster } = env;
  await send(env, registration);
  await cluster.clock.advance(TTL_MS - 100);
  const down = crashes === 1 ? [leaderOf(env)] : cluster.followers();
  for (const name of down) await cluster.crash(name);
  await cluster.clock.advance(downMs);
  for (const name of down) await cluster.startNode(name);
  await cluster.settled();
  expect(await env.until('a', EXPIRED)).toBeGreaterThan(TTL_MS - 1000);
});

test('a report that arrives while the expiry is being written prevails', async () => {
  const disks = { slow: new Set<string>(), written: Promise.resolve() };
  const env = await checkCluster({
    log: (name) => ({
      beforeDurable: () => (disks.slow.has(name) ? disks.written : Promise.resolve()),
    }),
  });
  const { cluster } = env;
  await send(env, registration);
  const leader = leaderOf(env);
  const { promise, resolve } = Promise.withResolvers<void>();
  await cluster.clock.advance(TTL_MS - 200);
  Object.assign(disks, { slow: new Set(cluster.followers()), written: promise });
  await cluster.clock.until(() => loggedKinds(env).includes('recordChecks'), 'the expiry');
  const reported = cluster.write(leader, pass);
  await cluster.clock.advance(50);
  expect(loggedKinds(env).at(-1)).toBe('reportCheck');
  resolve();
  await cluster.finish(reported);
  await cluster.clock.advance(1000);
  expect(env.status('a')).toBe('healthy');
});
