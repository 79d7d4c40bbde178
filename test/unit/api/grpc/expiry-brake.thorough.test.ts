// The expiry brake as clients see it: no unhealthy instances are returned, and Status names the
// affected services.
import { expect, test } from 'vitest';
import type { ListInstancesResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/ListInstancesResponse.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { until } from '../../../support/poll.ts';
import { instance, startFixture, unprotect } from './server-fixture.ts';

test('a service whose instances all miss heartbeats is all_unhealthy and named in Status', async () => {
  await using fixture = await startFixture();
  await unprotect(fixture.node);
  const client = fixture.registry();
  const service = 'payment';
  const instances = Array.from({ length: 12 }, (_, at) =>
    instance({ service_name: service, instance_id: `p${at}`, ttl_ms: 2000 }),
  );
  await rpc(client, 'registerBatch', { instances });
  const selector = { services: [service], healthy_only: true };
  const list = (): Promise<ListInstancesResponse__Output> =>
    rpc(client, 'listInstances', { selector });
  expect(await list()).toMatchObject({ all_unhealthy: false });
  await until('the brake', () => fixture.node.status().held !== undefined);
  expect(await list()).toMatchObject({ instances: [], all_unhealthy: true });
  const cluster = fixture.cluster();
  const { held } = await rpc(cluster, 'status', {});
  expect(held?.count).toBeGreaterThan(0);
  expect(held?.services).toEqual([
    { namespace: 'default', service_name: service, count: held?.count },
  ]);
  expect(held?.more_services).toBe(0);
  expect(Number(held?.until_ms) - Date.now()).toBeLessThan(8000);
  const logLine = () => fixture.logged.find(({ event }) => event === 'expiry_brake_holds');
  // Logged at the next lease check.
  await until('a line in the log', () => logLine() !== undefined);
  expect(logLine()).toMatchObject({ services: { [`default/${service}`]: expect.any(Number) } });
});
