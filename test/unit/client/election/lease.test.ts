// The time for which a holder may rely on its lease.
import { expect, test } from 'vitest';
import { Lease } from '../../../../src/client/index.ts';
import { ManualClock } from '../../../../src/client/testing/manual-clock.ts';
import { memoryApi } from '../../../../src/client/testing/memory-api.ts';
import { MemoryRegistry } from '../../../../src/client/testing/memory-registry.ts';

test('a lease lasts from the sending of a request, however late the response is', async () => {
  const clock = new ManualClock();
  const api = memoryApi(new MemoryRegistry(clock));
  const delayed = <T>(response: Promise<T>): Promise<T> =>
    response.then((value) => clock.advance(3000).then(() => value));
  const lease = new Lease(
    {
      ...api,
      register: (request) => delayed(api.register(request)),
      heartbeat: (request) => delayed(api.heartbeat(request)),
    },
    { service_name: 'billing', instance_id: 'a', host: '127.0.0.1', port: 1, ttl_ms: 10_000 },
    () => '',
  );
  await lease.acquire({}, undefined, {});
  expect(lease.remainingMs).toBe(7000);
  await lease.renew({});
  expect(lease.remainingMs).toBe(7000);
});
