// A provider is killed: it leaves the watches at once, and callers wait for its restart.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { registryClient } from '../../../support/grpc-client.ts';
import { isQuick } from '../../../support/scenario.ts';
import { startSocketRelay } from '../../../support/socket-relay.ts';
import type { SpawnedProgram } from '../../../support/spawned-program.ts';
import type { WatchResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { Driver } from './driver.ts';
import { Fixture, type Scenario } from './fixture.ts';

const LIMIT_MS = 1000;
/** No regular heartbeat links an instance to its new connection. */
const TTL_MS = 600_000;

/** Kills a provider of pay. Resolves with the time until a watch of the node reported its crash. */
export async function killAndWatch(
  address: string,
  provider: SpawnedProgram,
  id: string,
): Promise<number> {
  using client = registryClient(address);
  const messages: (WatchResponse__Output & { readonly atMs: number })[] = [];
  const watch = client.watch();
  using _ = { [Symbol.dispose]: () => watch.cancel() };
  watch.on('error', () => undefined);
  watch.on('data', (one: WatchResponse__Output) =>
    messages.push({ ...one, atMs: performance.now() }),
  );
  watch.write({ selector: { services: ['pay'] } });
  const changeIn = ({ changes }: WatchResponse__Output) =>
    changes.find(({ instance }) => instance?.instance_id === id);
  const next = async (): Promise<(typeof messages)[number] | undefined> => {
    await provider.until(`a change of ${id}`, () => messages.some(changeIn), 20_000);
    return messages.splice(0).find(changeIn);
  };

  const state = await next();
  assert.equal(state && changeIn(state)?.instance?.status, 'HEALTHY', id);
  const killedAtMs = performance.now();
  provider.kill('SIGKILL');
  const message = await next();
  const { reason, instance } = (message && changeIn(message)) ?? {};
  assert.deepEqual([id, reason, instance?.status], [id, 'crashed', 'UNHEALTHY']);
  const elapsedMs = Math.round((message?.atMs ?? Number.NaN) - killedAtMs);
  // The gate's host is too busy for a time limit. The reason shows that no expiry was awaited.
  assert.ok(isQuick() || elapsedMs < LIMIT_MS, `${id} left after ${elapsedMs} ms`);
  return elapsedMs;
}

export const killedProviders: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  const address = fixture.first.clientAddress;
  await using relay = await startSocketRelay(address);
  using direct = fixture.drivers();
  using cut = fixture.drivers({ ROLLCALL_ENDPOINTS: relay.address });
  const providers = [
    ...direct.all.map((client) => ({ client, id: client.name })),
    ...cut.all.map((client) => ({ client, id: `${client.name}-cut` })),
  ];
  await Promise.all(
    providers.map(({ client, id }) =>
      client.send('register', { service: 'pay', id, ttlMs: TTL_MS }),
    ),
  );
  relay.cut();
  // Time for the clients to reconnect, and for the node to connect to each port.
  await fixture.outlast(5000);
  for (const { client, id } of providers) await killAndWatch(address, client.program, id);
};

export const restartAfterCrash: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  // The callers are refused before they learn of the crash.
  await using slow = await startSocketRelay(fixture.first.clientAddress, { delayMs: 200 });
  using clients = fixture.drivers({ ROLLCALL_ENDPOINTS: slow.address });
  const command = [join(setup.goModule, 'driver')];
  using first = new Driver('first', command, fixture.env);
  using second = new Driver('second', command, fixture.env);
  const call = (): Promise<unknown> =>
    clients.each(async (client) => {
      const response = await client.send('call', { service: 'pay', method: 'POST', path: '/' });
      assert.deepEqual(response, { status: 200, body: 'go' });
    });
  const restart = async (): Promise<void> => {
    // This outlasts the wait that a refusal alone would start.
    await fixture.outlast(2000);
    await second.send('register', { service: 'pay', id: 'second' });
  };

  await first.send('register', { service: 'pay', id: 'first' });
  await clients.watch('pay', ['first']);
  await call();
  first.program.kill('SIGKILL');
  await first.program.exited();
  await Promise.all([call(), restart()]);
};
