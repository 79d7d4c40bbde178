// Load balancing and request tracking in Spring's clients, against servers of the test.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { createServer, type ServerResponse } from 'node:http';
import { freePorts, listenLocally } from '../../../support/free-ports.ts';
import { startBackend } from '../consul/cluster.ts';
import { eventually } from '../eventually.ts';
import { post } from './application.ts';
import type { Deployment, Scenario } from './deployment.ts';

type Ending = 'response' | 'status' | 'reset' | 'cancellation';

/** Longer than the reservation of an instance for which no request was reported. */
const HOLD_MS = 1500;

async function expectCompletion(deployment: Deployment, type: string, how: Ending): Promise<void> {
  const url = deployment.routes.get(type) ?? '';
  let held: ServerResponse | undefined;
  const server = createServer((_, response) => {
    // A retry fails too.
    if (held === undefined) held = response;
    else response.destroy();
  });
  const port = await listenLocally(server);
  const removal = { instance_id: `${port}`, request_id: randomUUID() };
  const pending = async (ms: number): Promise<number> =>
    (await deployment.admin.deregister({ ...removal, drain: { timeout_ms: ms } })).watchers_pending;
  try {
    await deployment.put(port);
    await deployment.lists({ port });
    const abort = new AbortController();
    const result = post(`${url}/held`, abort.signal).catch(() => 'failed');
    await eventually(`a request of ${type}`, () => held !== undefined, true, deployment.callers[0]);
    await deployment.admin.deregister(removal);
    await deployment.lists();
    if (how === 'response')
      await eventually(`the watchers that wait for ${type}`, () => pending(HOLD_MS), 1);
    if (how === 'response') held?.end('done');
    else if (how === 'status') held?.writeHead(500).end();
    else if (how === 'reset') held?.destroy();
    else if (type === 'Gateway') abort.abort();
    else await eventually('a cancellation', () => post(new URL('/cancel', url).href), 'true');
    assert.equal(await result, how === 'response' ? 'done' : 'failed', `${type}, ${how}`);
    await eventually(`the pending watchers after ${type}, ${how}`, () => pending(1000), 0);
  } finally {
    server.close().closeAllConnections();
  }
}

export const completions: Scenario = async (deployment) => {
  for (const type of deployment.routes.keys()) {
    for (const ending of ['response', 'status', 'reset'] as const)
      await expectCompletion(deployment, type, ending);
    if (/WebClient|Gateway/.test(type)) await expectCompletion(deployment, type, 'cancellation');
  }
  return [...deployment.routes.keys()].join(', ');
};

export const split: Scenario = async (deployment) => {
  using stable = await startBackend('v1');
  using canary = await startBackend('v2');
  await deployment.put(stable.port, { version: 'v1' });
  await deployment.put(canary.port, { version: 'v2' });
  await deployment.lists(stable, canary);
  await deployment.cluster.rollcall('split pay v2=0');
  await deployment.lists(stable);
  await deployment.cluster.rollcall('split pay v2=10');
  await deployment.lists(stable, canary);
  let [sent, count] = [0, 0];
  const send = async (url: string): Promise<void> => {
    while (sent++ < 2000) if ((await post(`${url}/split`)) === 'v2') count++;
  };
  await Promise.all([...deployment.routes.values()].map(send));
  await deployment.cluster.rollcall('split pay --off');
  const summary = `the canary got ${count} of 2000 requests`;
  assert.ok(count >= 160 && count <= 240, summary);
  return summary;
};

export const discoveredRoutes: Scenario = async (deployment) => {
  using ledger = await startBackend('ledger');
  using audit = await startBackend('audit');
  const call = (service: string) => (): Promise<string> =>
    post(new URL(`/${service}/entries`, deployment.routes.get('Gateway')).href);
  await deployment.put(ledger.port, { service_name: 'ledger', lifecycle: 'STARTING' });
  await deployment.put(audit.port, { service_name: 'audit' });
  await eventually('the response of the new route', call('audit'), 'audit');
  await assert.rejects(call('ledger'), /: 404/);
  await deployment.admin.setStatus({
    instance_id: `${ledger.port}`,
    status: 'HEALTHY',
    request_id: randomUUID(),
  });
  const startMs = performance.now();
  await eventually('the response of the later route', call('ledger'), 'ledger');
  return `a route ${Math.round(performance.now() - startMs)} ms after the service became healthy`;
};

export const zonePreference: Scenario = async (deployment) => {
  using near = await startBackend('a');
  using far = await startBackend('b');
  await deployment.put(near.port, { zone: 'a' });
  await deployment.put(far.port, { zone: 'b' });
  const { url } = await deployment.provider(
    'rollcall.register=false',
    'spring.cloud.loadbalancer.configurations=zone-preference',
    'spring.cloud.loadbalancer.zone=a',
  );
  const call = (): Promise<string> => post(`${url}/call/RestTemplate/zone`);
  for (let sent = 0; sent < 20; sent++) assert.equal(await call(), 'a');
  await deployment.admin.deregister({ instance_id: `${near.port}`, request_id: 'zone', drain: {} });
  assert.equal(await call(), 'b');
  const [closed = 0] = await freePorts(1);
  await deployment.put(closed, { zone: 'a' });
  await eventually(
    'the closed port',
    async () => (await post(`${url}/ports`)).includes(`${closed}`),
    true,
  );
  assert.equal(await call(), 'b');
  return 'the first request after a drain or a refusal went to the other zone';
};
