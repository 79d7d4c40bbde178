// A stored record may have a restart timeout that the registry rejects in a request.
import { expect, test } from 'vitest';
import { RESTART_TIMEOUT_KEY } from '../../../../src/shared/model/lifecycle/restart-timeout.ts';
import { itemOf } from '../../core/registry/fixtures.ts';
import { record, startMirror, startSite } from './mirror-fixture.ts';

test('a mirror copies a valid restart timeout, and omits an invalid one', async () => {
  await using west = await startSite();
  await using east = await startSite();
  const metadata = new Map([[RESTART_TIMEOUT_KEY, '10s']]);
  const items = [itemOf({ serviceName: 'payment', instanceId: 'a', ttlMs: 600_000, metadata })];
  await west.node.writes.execute(
    { kind: 'registerBatch', items },
    { requestId: '', actor: '', from: '' },
  );
  await west.put(record('b', { metadata: { [RESTART_TIMEOUT_KEY]: '0' } }));
  await using _ = startMirror(west, east);
  await east.shows('west:a HEALTHY, west:b HEALTHY');
  const copies = await east.list('payment-west');
  expect(copies.map((copy) => copy.metadata[RESTART_TIMEOUT_KEY])).toEqual([undefined, '0']);
});
