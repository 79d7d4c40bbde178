// Reads of revisions that a real node's journal no longer retains.
import { expect, test } from 'vitest';
import { rollcall } from '../../../../src/client/sdk.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { instance, newestLevel, startFixture } from '../../api/grpc/server-fixture.ts';

test('a revision older than the journal is rejected with the oldest one available', async () => {
  await using env = await startFixture({ limits: { ringChanges: 30 } });
  await using client = rollcall({ endpoints: env.address });
  await newestLevel(env.node);
  const registry = env.registry();
  const web = instance({ service_name: 'web' });
  await rpc(registry, 'register', { instance: web });
  // More changes than the journal keeps.
  for (let port = 1; port <= 102; port += 1) {
    const instances = Array.from({ length: 1000 }, (_, at) =>
      instance({ instance_id: `p${port % 2}-${at}`, port }),
    );
    await rpc(registry, 'registerBatch', { instances });
  }
  await expect(client.instances('web', { atRevision: 1 })).rejects.toMatchObject({
    name: 'ClientError',
    status: 'FAILED_PRECONDITION',
    message: expect.stringMatching(
      /at_revision: 1 is no longer retained, the oldest readable revision is [34]$/,
    ),
  });
  const past = await client.instances('payment', { atRevision: 50 });
  expect(new Set(past.map(({ port }) => port))).toEqual(new Set([48, 49]));
  expect(past, 'in several pages').toHaveLength(2000);
});
