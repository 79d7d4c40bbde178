// G27 on full nodes: a container is in use only while its agent or its engine confirms its address.
import { expect, onTestFinished, test } from 'vitest';
import { requireKnownServices } from '../../../../../src/api/handlers/known-services.ts';
import type { EngineAnswer } from '../../../../../src/shared/net/sockets/engine-dns.ts';
import { type CommandBody, isLastResort } from '../../../../../src/core/registry/index.ts';
import { ServiceFeed } from '../../../../../src/integrations/dns/service-feed.ts';
import { ServiceCache } from '../../../../../src/integrations/dns/service-cache.ts';
import { Zone } from '../../../../../src/integrations/dns/zone.ts';
import { LIVENESS_CHECK } from '../../../../../src/shared/model/health/condition.ts';
import { MemoryCluster } from '../../../../support/memory-cluster.ts';
import { put } from '../../registry/definitions/definition-fixture.ts';
import { register, report } from '../../registry/fixtures.ts';
import { container, TTL_MS } from '../../registry/protection/protection-fixture.ts';

const WEB = { namespace: 'default', services: ['web'] };
const ALL = (state: string): string[] => [state, state, state];

/** A cluster with the container `web`, whose agent reports only when the test says so. */
async function start(first: EngineAnswer) {
  const engine = { answer: (_node: string): EngineAnswer => first, lookups: 0 };
  const cluster = await MemoryCluster.start({
    engineDns: (id) => async () => {
      engine.lookups++;
      return engine.answer(id);
    },
  });
  onTestFinished(() => cluster.stop());
  await cluster.settled();
  await cluster.clock.advance(1000);
  const write = (body: CommandBody): Promise<unknown> =>
    cluster.finish(cluster.write(cluster.leader() ?? '', body));
  await write(register({ serviceName: 'web', instanceId: 'web', ...container }));
  const stateAt = (id: string): string => {
    const { registry, containers } = cluster.node(id);
    const record = registry.get('default', 'web');
    if (containers.withholds('default', 'web')) return 'withheld';
    return record && isLastResort(record) ? 'last resort' : (record?.status ?? 'removed');
  };
  expect(stateAt(cluster.leader() ?? '')).toBe('healthy');
  await cluster.clock.advance(1000);
  return {
    cluster,
    engine,
    write,
    stateAt,
    agentReports: () => write(report('web', LIVENESS_CHECK, 'healthy')),
    /** The state on each running node, after the engine has given this answer for so long. */
    after: async (ms: number, answer?: EngineAnswer): Promise<string[]> => {
      if (answer !== undefined) engine.answer = () => answer;
      await cluster.clock.advance(ms);
      return cluster.ids.map(stateAt);
    },
    restart: async (ids: readonly string[] = [...cluster.ids]): Promise<void> => {
      for (const id of ids) await cluster.crash(id);
      for (const id of ids) await cluster.startNode(id);
    },
  };
}

test('a container that loses its address leaves within a round, whatever its agent reports', async () => {
  const { after, agentReports } = await start('resolves');
  expect(await after(300, 'absent')).toEqual(ALL('unhealthy'));
  await agentReports();
  expect(await after(50)).toEqual(ALL('unhealthy'));
  expect(await after(500, 'resolves')).toEqual(ALL('healthy'));
});

test('without its agent, a container is a last resort until its name is gone', async () => {
  const { after, engine } = await start('resolves');
  expect(await after(2 * TTL_MS)).toEqual(ALL('last resort'));
  expect(await after(10_000, 'unavailable')).toEqual(ALL('last resort'));
  // A restarted engine learns the names of its containers one by one.
  expect(await after(4000, 'absent')).toEqual(ALL('last resort'));
  expect(await after(1500)).toEqual(ALL('unhealthy'));
  engine.lookups = 0;
  await after(10_000);
  expect(engine.lookups).toBe(0);
});

test.for(['foreign', 'absent'] as const)(
  'only the agent confirms a container whose name has always been %s',
  async (answer) => {
    const { after, agentReports } = await start(answer);
    expect(await after(TTL_MS / 2)).toEqual(ALL('healthy'));
    expect(await after(TTL_MS)).toEqual(ALL('unhealthy'));
    await agentReports();
    expect(await after(100)).toEqual(ALL('healthy'));
  },
);

test.for([
  ['healthy', 0],
  ['a last resort', TTL_MS + 2000],
] as const)('no node serves a container that was %s before a reboot', async ([, ms]) => {
  const { after, restart } = await start('resolves');
  await after(ms);
  await after(0, 'absent');
  await restart();
  const seen = new Set<string>();
  for (let at = 0; at < 1.5 * TTL_MS; at += 50) for (const one of await after(50)) seen.add(one);
  seen.delete('removed');
  expect([...seen]).toEqual(['withheld', 'unhealthy']);
});

test("after a restart, the engine's DNS confirms a container without the agent", async () => {
  const { after, restart } = await start('resolves');
  await restart();
  expect(await after(3000)).toEqual(ALL('healthy'));
});

test('nodes outside the network wait for the agent, or take the word of the leader', async () => {
  const { cluster, after, restart, agentReports, write } = await start('foreign');
  await write(put(cluster.node('n1').registry, { name: 'front', failover: ['web'] }));
  await restart();
  expect(await after(5000)).toEqual(ALL('withheld'));
  // A follower that finds a leader is current before its first round.
  await restart(cluster.followers().slice(0, 1));
  expect(await after(2000)).toEqual(ALL('withheld'));
  const node = cluster.node('n1');
  for (const services of [['web'], ['other', 'front']])
    expect(() => requireKnownServices({ node }, undefined, { ...WEB, services })).toThrow(
      'not confirmed yet',
    );
  await agentReports();
  expect(await after(300)).toEqual(ALL('healthy'));
  await restart(cluster.followers().slice(0, 1));
  expect(await after(3000)).toEqual(ALL('healthy'));
});

test('a leader on another engine keeps a failure until the agent reports', async () => {
  const { cluster, engine, after, restart, agentReports } = await start('resolves');
  const local = cluster.leader() ?? '';
  engine.answer = (node) => (node === local ? 'resolves' : 'absent');
  for (const id of cluster.followers()) {
    await restart([id]);
    expect(await after(3000)).toEqual(ALL('healthy'));
  }
  await after(300, 'absent');
  await cluster.crash(local);
  expect(await after(10_000)).toEqual(['unhealthy', 'unhealthy']);
  await agentReports();
  expect(await after(300)).toEqual(['healthy', 'healthy']);
});

test.for(['web', 'front'])(
  'DNS asks the engine before it answers for %s, without a quorum',
  async (service) => {
    const { cluster, after, write } = await start('resolves');
    await write(put(cluster.node('n1').registry, { name: 'front', failover: ['web'] }));
    await after(1000);
    const { clock } = cluster;
    const [survivor = ''] = cluster.followers();
    for (const id of cluster.ids.filter((one) => one !== survivor)) await cluster.crash(id);
    const cache: ServiceCache = new ServiceCache({
      clock,
      zone: new Zone('cluster.local'),
      send: (message) => message.kind === 'lookup' && feed.lookUp(message.lookups),
    });
    const feed = new ServiceFeed({
      node: cluster.node(survivor),
      clock,
      send: (message) => message.kind === 'updates' && cache.update(message.updates),
    });
    const counts: number[] = [];
    const query = (): void => {
      const entry = cache.find(service, clock.now());
      if (entry !== undefined) counts.push(entry.endpoints.healthy.length);
      else cache.whenReady({ kind: 'service', key: service, namespace: 'default', service }, query);
    };
    for (const answer of ['absent', 'resolves', 'unavailable', 'reassigned', 'resolves'] as const) {
      await after(0, answer);
      query();
      await after(20);
    }
    expect(counts).toEqual([0, 1, 1, 0, 1]);
  },
);

test('more containers than fit in a round are all watched', async () => {
  const { cluster, after, write } = await start('resolves');
  for (let port = 1; port < 250; port++)
    await write(register({ serviceName: 'many', instanceId: `m${port}`, port, ...container }));
  await after(2000);
  await after(1500, 'absent');
  const statuses = Array.from(cluster.node('n1').registry.records(), ({ status }) => status);
  expect(statuses).toEqual(Array(250).fill('unhealthy'));
});
