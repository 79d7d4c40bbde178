// HTTP requests through each library: retries, circuit breakers and call policies.
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import { text } from 'node:stream/consumers';
import type { Instance } from '../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import { freePorts, listenLocally } from '../../../support/free-ports.ts';
import { print } from '../../../support/print.ts';
import { TIMEOUT_MS } from '../eventually.ts';
import type { Driver } from './driver.ts';
import { Fixture, type Scenario } from './fixture.ts';

export interface Provider extends AsyncDisposable {
  /** The number of requests for this path. */
  count(path: string): number;
}

type Respond = (response: ServerResponse, request: string) => void;

export const echo: Respond = (response, request) => response.end(request);
const unavailable: Respond = (response) => response.writeHead(503).end();
const reset: Respond = (response) => response.destroy();

/** Starts and registers an instance. `respond` gets the request's method, Host header and body. */
export async function provide(
  fixture: Fixture,
  service: string,
  id: string,
  respond: Respond,
  fields: Instance = {},
): Promise<Provider> {
  const paths: unknown[] = [];
  const server = createServer((request, response) => {
    const { method, url, headers } = request;
    paths.push(url);
    text(request).then(
      (body) => respond(response, `${method} ${headers.host} ${body}`),
      () => response.destroy(),
    );
  });
  // A reserved port, which no other program takes once it is closed.
  const [port = 0] = fields.port === undefined ? await freePorts(1) : [fields.port];
  await fixture.put(service, id, { ...fields, port: await listenLocally(server, port) });
  return {
    count: (path) => paths.filter((one) => one === path).length,
    async [Symbol.asyncDispose]() {
      server.close().closeAllConnections();
      await once(server, 'close');
    },
  };
}

/** Sends GET requests for /NAME-OF-CLIENT, and returns the number that did not get a 200. */
async function failuresOf(client: Driver, service: string, count: number): Promise<number> {
  let failures = 0;
  for (let sent = 0; sent < count; sent++) {
    const { status } = await client.send('call', {
      service,
      method: 'GET',
      path: `/${client.name}`,
    });
    if (status !== 200) failures++;
  }
  return failures;
}

export const refusedConnections: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  using clients = fixture.drivers();
  await using live = await provide(fixture, 'pay', 'live', echo);
  {
    await using killed = await provide(fixture, 'pay', 'killed', echo);
    await clients.watch('pay', ['killed', 'live']);
    await clients.each(async (client) => {
      assert.equal(await failuresOf(client, 'pay', 40), 0, client.name);
      assert.ok(killed.count(`/${client.name}`) > 0, client.name);
    });
  }
  await clients.each(async (one) => assert.equal(await failuresOf(one, 'pay', 40), 0, one.name));
  // A POST is the first request to meet this instance.
  const [port = 0] = await freePorts(1);
  await fixture.put('pay', 'closed', { port });
  await clients.list(['closed', 'killed', 'live']);
  for (let sent = 0; sent < 40; sent++) {
    for (const response of await clients.send('call', {
      service: 'pay',
      method: 'POST',
      path: '/',
    }))
      assert.deepEqual(response, { status: 200, body: 'POST pay x' });
  }
  assert.equal(live.count('/'), 40 * clients.all.length);
};

export const sentRequests: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  using clients = fixture.drivers();
  for (const [service, respond] of Object.entries({ unavailable, reset })) {
    await using a = await provide(fixture, service, `${service}-a`, respond);
    await using b = await provide(fixture, service, `${service}-b`, respond);
    await clients.watch(service, [`${service}-a`, `${service}-b`]);
    await clients.each(async (client) => {
      const attemptsOf = async (method: 'GET' | 'POST'): Promise<number[]> => {
        const path = `/${client.name}/${method}`;
        const call = client.send('call', { service, method, path });
        if (respond === reset) await assert.rejects(call);
        else assert.equal((await call).status, 503, path);
        return [a.count(path), b.count(path)].toSorted((left, right) => left - right);
      };
      assert.deepEqual(await attemptsOf('GET'), [1, 1], `${client.name}: GET, ${service}`);
      assert.deepEqual(await attemptsOf('POST'), [0, 1], `${client.name}: POST, ${service}`);
    });
  }
};

/** Each request starts once the previous one has reached an instance. */
export const accumulation: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  using clients = fixture.drivers();
  const arrivals = new EventEmitter();
  await using _ = await provide(fixture, 'pay', 'good', (response) =>
    response.end(() => arrivals.emit(response.req.url ?? '')),
  );
  await using frozen = await provide(fixture, 'pay', 'frozen', (response) =>
    arrivals.emit(response.req.url ?? ''),
  );
  await clients.watch('pay', ['frozen', 'good']);
  const counts = await clients.each(async (client) => {
    const path = `/${client.name}`;
    for (let sent = 0; sent < 80; sent++) {
      const arrival = once(arrivals, path, { signal: AbortSignal.timeout(TIMEOUT_MS) });
      await Promise.all([arrival, client.send('start', { service: 'pay', method: 'POST', path })]);
    }
    return [client.name, frozen.count(path)] as const;
  });
  const summary = `of 80 requests, the frozen instance got: ${counts.map((one) => one.join(' ')).join(', ')}`;
  print(summary);
  // Two, and two more for each response that a client has yet to read.
  assert.ok(
    counts.every(([, count]) => count <= 20),
    summary,
  );
};

/** Each instance responds after a random number of later requests, so loads differ by chance. */
export const weightsUnderLoad: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  using clients = fixture.drivers();
  const arrivals = new EventEmitter();
  const held: ServerResponse[] = [];
  const respond: Respond = (response) => {
    held.push(response);
    if (held.length > 6) held.splice(randomInt(held.length), 1)[0]?.end();
    arrivals.emit('request');
  };
  await using light = await provide(fixture, 'pay', 'light', respond, { weight: 100 });
  await using _ = await provide(fixture, 'pay', 'heavy', respond, { weight: 400 });
  await clients.watch('pay', ['heavy', 'light']);
  for (const client of clients.all) {
    const path = `/${client.name}`;
    for (let sent = 0; sent < 2000; sent++) {
      const arrival = once(arrivals, 'request', { signal: AbortSignal.timeout(TIMEOUT_MS) });
      await Promise.all([arrival, client.send('start', { service: 'pay', method: 'POST', path })]);
    }
    const summary = `${client.name}: a fifth of the weight got ${light.count(path)} of 2000 requests`;
    print(summary);
    // More than four standard deviations.
    assert.ok(Math.abs(light.count(path) - 400) < 80, summary);
  }
};

export const callPolicy: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  using clients = fixture.drivers();
  for (const [service, attempts, failures] of [
    ['retried', 3, 0],
    ['single', 1, 2],
  ] as const) {
    await using good = await provide(fixture, service, `${service}-good`, echo);
    await using bad = await provide(fixture, service, `${service}-bad`, unavailable);
    await fixture.rollcall(
      `policy ${service} --max-attempts ${attempts} --ejection-failures 2 --ejection-ms 5m`,
    );
    await clients.watch(service, [`${service}-good`, `${service}-bad`]);
    await clients.each(async (client) => {
      const path = `/${client.name}`;
      assert.equal(await failuresOf(client, service, 60), failures, `${client.name}: ${service}`);
      assert.deepEqual([good.count(path), bad.count(path)], [60 - failures, 2], client.name);
    });
  }
  await using frozen = await provide(fixture, 'slow', 'frozen', () => undefined);
  await fixture.rollcall('policy slow --call-timeout-ms 3s');
  await clients.watch('slow', ['frozen']);
  await clients.each(async (client) => {
    await assert.rejects(
      failuresOf(client, 'slow', 1),
      /: call: .*(?:timeout|timed out|deadline)/i,
    );
    assert.equal(frozen.count(`/${client.name}`), 1, client.name);
  });
};
