// A last resort keeps its rank through a mirror.
import { expect, test } from 'vitest';
import { runAt } from '../../programs/cli/live-cli.ts';
import { record, startMirror, startSite } from './mirror-fixture.ts';

test('failover prefers a healthy spare to the last resort of another datacenter', async () => {
  await using west = await startSite();
  await using east = await startSite();
  await using _ = startMirror(west, east);
  await west.put(record('a'));
  await east.put(record('s', { service_name: 'spare', port: 8081 }));
  await runAt(east.address, 'failover payment payment-west spare');
  await east.shows('west:a@payment HEALTHY', 'payment');

  await west.putOwn(record('a', { ttl_ms: 500 }));
  await east.shows('s@payment HEALTHY', 'payment');
  expect(await east.list('payment-west')).toMatchObject([{ condition: 'last_resort' }]);
  expect((await runAt(east.address, 'explain payment-west')).out).toContain(
    'only as a last resort: it has failed in its source cluster',
  );
  const { out, err } = await runAt(east.address, 'status');
  expect(out + err).toMatch(/payment-west.*last resort/);

  await west.put(record('a'));
  await east.shows('west:a@payment HEALTHY', 'payment');
});
