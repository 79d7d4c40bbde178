// A service with more instances than an assignment holds.
import { expect, test } from 'vitest';
import { MAX_XDS_INSTANCES } from '../../../../src/shared/model/routing/endpoint.ts';
import { AdsClient } from '../../../support/ads-client.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { instance, startFixture } from '../../api/grpc/server-fixture.ts';

const BATCH = 1000;

const instanceAt = (at: number) =>
  instance({
    service_name: 'web',
    instance_id: `i-${100_000 + at}`,
    port: 1 + at,
    ttl_ms: 600_000,
  });

test('instances that were not loaded replace those that leave', async () => {
  await using env = await startFixture();
  const registry = env.registry();
  const register = (from: number, fields: object = {}) =>
    rpc(registry, 'registerBatch', {
      instances: Array.from({ length: BATCH }, (_, at) => ({
        ...instanceAt(from + at),
        ...fields,
      })),
    });
  for (let from = 0; from < MAX_XDS_INSTANCES + BATCH; from += BATCH) await register(from);
  using client = new AdsClient(env.address);
  client.subscribe('eds', ['web']);
  async function nextPorts(): Promise<readonly number[]> {
    const { endpoints } = await client.accept('eds');
    const ports = (endpoints['web'] ?? []).map((one) => Number(one.split(' ')[1]));
    return [ports.length, Math.min(...ports), Math.max(...ports)];
  }
  expect(await nextPorts()).toEqual([MAX_XDS_INSTANCES, 1, MAX_XDS_INSTANCES]);
  await register(0, { lifecycle: 'DRAINING' });
  expect(await nextPorts()).toEqual([MAX_XDS_INSTANCES, 1 + BATCH, MAX_XDS_INSTANCES + BATCH]);
});
