// Call policies and the zone preference, changed while the clients run.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:http2';
import { text } from 'node:stream/consumers';
import { setInterval } from 'node:timers/promises';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { eventually } from '../eventually.ts';
import { Clients, sample } from './clients.ts';
import { Cluster } from './cluster.ts';
import { assertShares, Backends, type Fixture } from './discovery.ts';
import { CALL_TIMEOUT_MS } from './grpc-caller.ts';
import type { Scenario } from './scenario.ts';

const CALLS = 300;
const FLAKY = 'flaky.default.svc.cluster.local:50051';
const RESILIENT = '--max-attempts 5 --ejection-failures 1';

const assertOnly = (clients: Clients, target: string, ...names: readonly string[]): Promise<void> =>
  clients.each(async (client) => {
    const counts = [...(await sample(client, target, CALLS))];
    assert.deepEqual(
      counts.filter(([outcome]) => !names.includes(outcome)),
      [],
    );
  });

async function failingInstance({ cluster, clients, backends }: Fixture): Promise<void> {
  const failing = await backends.serve('flaky', 'a');
  await backends.serve('flaky', 'b');
  await clients.reach(FLAKY, 'a', 'b');
  await cluster.rollcall(`policy flaky ${RESILIENT}`);
  // The drain outlasts the delivery of the policy.
  await cluster.rollcall('deregister b --drain-ms 30000');
  for (const name of ['b', 'c']) await backends.serve('flaky', name);
  await clients.reach(FLAKY, 'a', 'b', 'c');
  failing.mode = 'failing';
  await assertOnly(clients, FLAKY, 'b', 'c');
}

/** An ejection would last until the scenario ends, so the last check sees any. */
async function ordinaryErrors({ cluster, clients, backends }: Fixture): Promise<void> {
  await cluster.rollcall('policy lookup --max-attempts 5 --ejection-failures 2 --ejection-ms 5m');
  const names = ['x', 'y', 'z'] as const;
  const all = await Promise.all(names.map((name) => backends.serve('lookup', name)));
  await clients.reach('lookup', ...names);
  // One client at a time, so that each sees three NOT_FOUND in every ten calls of an instance.
  for (const client of clients.all) {
    for (const backend of all) {
      let calls = 0;
      backend.grpcStatus = () => (calls++ % 10 < 3 ? 5 : 0);
    }
    let remaining = 200;
    for await (const _ of setInterval(25)) {
      await client.call('lookup');
      if (--remaining === 0) break;
    }
  }
  for (const backend of all) backend.grpcStatus = () => 0;
  await clients.reach('lookup', ...names);
  // INTERNAL and 500 are not retried, so only an ejection ends these errors.
  const broken = defined(all[0], 'a backend');
  broken.grpcStatus = () => 13;
  broken.statusOf = () => 500;
  await clients.reach('lookup', 'y', 'z');
}

async function onlyInstance({ cluster, clients, backends }: Fixture): Promise<void> {
  await cluster.rollcall(
    'policy single --ejection-failures 1 --ejection-ms 5m --call-timeout-ms 1s',
  );
  const backend = await backends.serve('single', 'only');
  await backends.serve('single', 'other');
  await clients.reach('single', 'only', 'other');
  await cluster.rollcall('deregister other --drain-ms 30000');
  backend.mode = 'holding';
  await assertStreamEnds(clients);
  // Without the policy's timeout, the calls would then succeed.
  const timer = setTimeout(() => backend.release(), CALL_TIMEOUT_MS - 2000);
  for (let round = 0; round < 2; round++) {
    await clients.each(async (client) => {
      const startMs = performance.now();
      assert.match(await client.call('single'), /^error (4|14|504) /);
      assert.ok(performance.now() - startMs > 900, 'the timeout ended the call early');
    });
  }
  clearTimeout(timer);
  backend.release();
  await clients.reach('single', 'only');
}

/** Envoy's route timeout starts only when the request ends. */
async function assertStreamEnds(clients: Clients): Promise<void> {
  const envoy = defined(clients.envoys[0], 'Envoy');
  const session = connect(`http://127.0.0.1:${envoy.portOf('single')}`);
  const headers = { ':method': 'POST', 'content-type': 'application/grpc', te: 'trailers' };
  const stream = session.request(headers);
  const signal = AbortSignal.timeout(CALL_TIMEOUT_MS);
  const [response] = await once(stream, 'response', { signal }).finally(() => session.destroy());
  assert.equal(response['grpc-status'], '4');
}

async function protocol({ cluster, clients }: Fixture): Promise<void> {
  const envoy = defined(clients.envoys[0], 'Envoy');
  await cluster.rollcall('policy single --protocol http');
  const session = connect(`http://127.0.0.1:${envoy.portOf('single')}`);
  await once(session, 'connect');
  // Over HTTP/2, the backend would respond with a gRPC frame.
  const { program } = defined(envoy.clients[0], 'a client');
  await eventually('the response', () => text(session.request()), 'only', program).finally(() =>
    session.destroy(),
  );
}

async function zones({ cluster, clients, backends }: Fixture): Promise<void> {
  await cluster.rollcall(`policy zoned ${RESILIENT}`);
  await backends.serve('zoned', 'far', { zone: 'west' });
  await clients.reach('zoned', 'far');
  const near = await backends.serve('zoned', 'near', { zone: 'east' });
  await clients.reach('zoned', 'near');
  await cluster.rollcall('split zoned v2=30 --force');
  await backends.serve('zoned', 'canary', { zone: 'west', version: 'v2' });
  await clients.reach('zoned', 'canary', 'far', 'near');
  await assertShares(clients, 'zoned', { canary: 0.3, far: 0.35, near: 0.35 });
  await cluster.rollcall('deregister canary --drain-ms 30000');
  await assertOnly(clients, 'zoned', 'near');
  near.mode = 'failing';
  await assertOnly(clients, 'zoned', 'far');
}

export const callPolicy: Scenario = async ({ grpcServer, installation }) => {
  await using cluster = await Cluster.start(grpcServer);
  using backends = new Backends(cluster);
  using clients = new Clients(cluster, {
    targets: [FLAKY, 'lookup', 'single', 'zoned'],
    flags: ['--zone', 'east'],
    withCallPolicy: true,
  });
  await clients.start(installation);
  for (const step of [failingInstance, ordinaryErrors, onlyInstance, protocol, zones]) {
    await step({ cluster, clients, backends }).catch((error: unknown) =>
      assert.fail(`${step.name}: ${String(error)}`),
    );
  }
  await cluster.assertNoNacks();
  return `${clients.names}: 0 of ${CALLS} calls failed with one failing instance of three`;
};
