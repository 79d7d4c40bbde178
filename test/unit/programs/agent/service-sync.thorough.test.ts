// A service whose address may pass to another one is confirmed before each attempt of a call.
import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { hostService } from '../../../../src/programs/agent/host-service.ts';
import { ServiceSync } from '../../../../src/programs/agent/service-sync.ts';
import { clientFor } from '../../../support/client-for.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { startSocketRelay } from '../../../support/socket-relay.ts';

const cluster = disposeAfterAll(await ProcessCluster.start({ nodes: 1 }));

test.for([
  ['renewal', (sync: ServiceSync) => sync.sync('renewal')],
  ['registration', (sync: ServiceSync) => sync.register(sync.prepare(undefined, () => undefined))],
] as const)('a %s is not retried once the address is lost', async ([instance_id, write]) => {
  await using link = await startSocketRelay(cluster.endpoints.join());
  using client = clientFor([link.address], { timeoutMs: 60_000, unreachableMs: 60_000 });
  const instance = { service_name: 'web', instance_id, host: '127.0.0.1', port: 1 };
  const service = hostService(
    { file: 'container', instance, local: [] },
    { address: '127.0.0.1', configDir: '', ttlMs: 6000 },
  );
  let lostAfter = Infinity;
  const sync = new ServiceSync(
    { client, newRequestId: randomUUID, log: () => undefined },
    { resultOf: () => undefined },
    service,
    // The agent learns of the loss only by asking, as after a freeze.
    {
      confirm: () => Promise.resolve(link.accepted() <= lostAfter),
      outdated: new AbortController().signal,
    },
  );
  expect(await sync.register(service.instance)).toBe(true);
  await write(sync);

  lostAfter = link.accepted();
  link.partition();
  link.cut();
  const outcome = write(sync).then(String, String);
  await expect.poll(link.accepted, { timeout: 60_000 }).toBeGreaterThan(lostAfter);
  link.heal();
  expect(await outcome).toMatch('no longer applies');
});
