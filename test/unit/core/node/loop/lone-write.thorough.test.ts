// A lone write waits for nothing, keeps its deadlines, and does not prevent batching (docs/design/watches-and-drains.md).
import { expect, test } from 'vitest';
import { electedCluster } from '../../../../support/elected-cluster.ts';
import { registration } from '../../../../support/memory-cluster.ts';

/** An idle cluster whose log writes never complete. */
async function withStalledDisks() {
  let stall: Promise<void> | undefined;
  const env = await electedCluster({ log: () => ({ beforeDurable: async () => stall }) });
  await env.cluster.clock.advance(5000);
  stall = Promise.withResolvers<void>().promise;
  return env;
}

test('two writes are appended before further I/O, and the next ones wait for each other', async () => {
  const { cluster, leader } = await withStalledDisks();
  const { lastIndex } = cluster.node(leader).status();
  const appended = (): number => cluster.node(leader).status().lastIndex - lastIndex;
  for (const [at, expected] of [1, 2, 2, 2].entries()) {
    void cluster.write(leader, registration(`i${at}`));
    await Promise.resolve();
    expect(appended()).toBe(expected);
  }
  await cluster.clock.settle();
  expect(appended()).toBe(4);
});

test.for([25, 130, 777])('a deadline of %i ms ends the sleep of any node', async (ms) => {
  for (const role of ['leader', 'follower'] as const) {
    const { cluster, [role]: id } = await withStalledDisks();
    const options = { requestId: '', actor: '', from: '', deadline: cluster.clock.now() + ms };
    const outcome = await cluster.outcome(
      cluster.node(id).writes.execute(registration('a'), options),
    );
    expect(outcome).toMatchObject({ error: { code: 'outcomeUnknown' } });
    expect(outcome.afterMs - ms).toBeLessThanOrEqual(20);
  }
});
