// Which TTLs lease rule 4 extends, and how the leader reports it.
import { expect, test } from 'vitest';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { electedCluster, unprotect } from '../../../../support/elected-cluster.ts';
import { itemOf, register, report, reportedCheck } from '../../registry/fixtures.ts';
import { beatOf } from './lease-host.ts';

const checked = (instanceId: string) => ({
  instanceId,
  ttlMs: 0,
  checks: [reportedCheck('up', 10_000, { initialStatus: 'healthy' })],
});

test('reported checks that reach a new leader slowly do not fail, unless they stop (G9)', async () => {
  const { cluster, leader, follower } = await electedCluster();
  await unprotect(cluster);
  const running = Array.from({ length: 600 }, (_, at) => `running-${at}`);
  const ids = [...running, 'stops-later'];
  const items = ids.map((id) => itemOf(checked(id)));
  await cluster.finish(cluster.write(leader, { kind: 'registerBatch', items }));
  await cluster.crash(leader);
  await cluster.settled();
  const pass = (id: string) => cluster.write(follower, report(id, 'up', 'healthy'));
  await cluster.finish(pass('stops-later'));
  const node = cluster.node(defined(cluster.leader(), 'a leader'));
  const failedAfter: Record<string, number> = {};
  const problems: string[] = [];
  for (let second = 1; second <= 22; second++) {
    // Thirty more connect each second, and then report every five seconds.
    const connected = running.slice(0, 30 * second);
    const due = connected.filter((_, at) => (second - Math.floor(at / 30)) % 5 === 1);
    await cluster.finish(Promise.all(due.map(pass)));
    await cluster.clock.advance(1000);
    for (const id of ids)
      if (node.registry.get('default', id)?.status !== 'healthy') failedAfter[id] ??= second;
    problems[second] = node.status().problems.join();
  }
  expect(failedAfter).toEqual({ 'stops-later': expect.toBeOneOf([10, 11]) as unknown });
  expect(problems[15]).toMatch(/still reconnecting.*\(150\)/);
  expect(problems[22]).not.toContain('reconnecting');
});

test.for([
  ['another member', ['other'], false],
  ['the leader', ['leader'], false],
  ['the overloaded member', ['slow'], true],
  ['changing members', ['leader', 'other'], true],
  ['another member for a while', ['slow', ...Array<'other'>(9).fill('other')], false],
  ['a member that has stopped', ['other', 'crash'], true],
] as const)('overload and TTLs that were renewed at %s (G8, G9)', async ([, steps, isExtended]) => {
  const { cluster, leader } = await electedCluster();
  await unprotect(cluster);
  const [slow = '', other = ''] = cluster.followers();
  await cluster.register(leader, 'leased', { ttlMs: 10_000 });
  await cluster.finish(cluster.write(leader, register(checked('job'))));
  for (const step of steps) {
    if (step === 'crash') {
      await cluster.crash(other);
      continue;
    }
    const member = { leader, slow, other }[step];
    await cluster.finish(cluster.node(member).heartbeat([beatOf('leased')], {}));
    await cluster.finish(cluster.write(member, report('job', 'up', 'healthy')));
  }
  for (let elapsedMs = 0; elapsedMs < 11_000; elapsedMs += 100) {
    cluster.node(slow).slicer.postpone(2000);
    await cluster.clock.advance(100);
  }
  const node = cluster.node(leader);
  const isHealthy = (id: string) => node.registry.get('default', id)?.status === 'healthy';
  expect(['leased', 'job'].map(isHealthy)).toEqual([isExtended, isExtended]);
  expect(node.status().problems.join()).toContain(`${slow} is or was overloaded`);
  await cluster.clock.advance(10_000);
  expect(['leased', 'job'].map(isHealthy)).toEqual([false, false]);
  expect(node.status().problems.join()).not.toContain('overloaded');
});
