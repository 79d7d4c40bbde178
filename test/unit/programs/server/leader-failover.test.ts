// The test of real server processes that `npm test` runs: a cluster of three loses its leader.
import { expect, test } from 'vitest';
import { watch } from '../../../../src/client/index.ts';
import { clientFor } from '../../../support/client-for.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';

test('G1, G5: a watch on the leader misses no write when the leader is killed', async () => {
  await using cluster = await ProcessCluster.start();
  const leader = await cluster.waitForLeader();
  const followers = cluster.nodes.filter((node) => node !== leader);
  const endpoints = [leader, ...followers].map(({ clientAddress }) => clientAddress);
  using client = clientFor(endpoints, { timeoutMs: 60_000 });
  const register = (id: string) => {
    const instance = { service_name: 'pay', instance_id: id, host: '127.0.0.1', port: 1 };
    return client.register({ instance: { ...instance, ttl_ms: 600_000 }, request_id: id });
  };
  const options = { selector: {}, resumeToken: '', retryForever: true, signal: client.closed };
  const messages = watch(client, options)[Symbol.asyncIterator]();
  async function nextChange() {
    for (;;) {
      const { value, done } = await messages.next();
      if (done) throw new Error('the watch has ended');
      if (value.changes.length > 0) return value;
    }
  }

  await register('before');
  expect(await nextChange()).toMatchObject({ changes: [{ instance: { instance_id: 'before' } }] });
  await leader.kill('SIGKILL');
  await register('after');
  expect(await nextChange()).toMatchObject({
    reset: false,
    changes: [{ instance: { instance_id: 'after' } }],
  });
  const { instances } = await client.listInstances({});
  expect(instances.map(({ instance_id: id }) => id).toSorted()).toEqual(['after', 'before']);
  await cluster.waitForEqualHashes(followers);
});
