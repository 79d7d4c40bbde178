// Instances that fail: the retries, circuit breaker and call policy of each type of client.
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import { freePorts } from '../../../support/free-ports.ts';
import { eventually } from '../eventually.ts';
import { build } from '../install.ts';
import { post } from './application.ts';
import type { Deployment, Scenario } from './deployment.ts';
import {
  exchange,
  type Exchange,
  offer,
  ok,
  POST,
  type Respond,
  serve,
  status,
  typesOf,
} from './exchange.ts';

/** The types of one application share their breakers, so each needs new instances. */
const forEachType =
  (run: (deployment: Deployment, type: string) => Promise<void>): Scenario =>
  async (deployment) => {
    for (const type of typesOf(deployment)) await run(deployment, type);
    return typesOf(deployment).join(', ');
  };

/** Sends enough requests to meet both of two instances, and returns the results other than 200. */
async function failuresOf(
  deployment: Deployment,
  type: string,
  request: Exchange,
  count = 4,
): Promise<string[]> {
  const results: string[] = [];
  while (results.length < count) results.push(await exchange(deployment, type, request));
  return results.filter((one) => !one.startsWith('200 ')).map((one) => `${type}: ${one}`);
}

export const retries = forEachType(async (deployment, type) => {
  let respond = status(503);
  using good = await serve(ok);
  using bad = await serve((response, own) =>
    respond(response.setHeader('connection', 'close'), own),
  );
  await offer(deployment, good, bad);
  while (bad.received.length === 0) assert.deepEqual(await failuresOf(deployment, type, {}, 1), []);
  // It has just responded, so the refusal meets the request itself instead of a probe.
  respond = ok;
  while (bad.received.length === 1) await exchange(deployment, type, POST);
  bad[Symbol.dispose]();
  assert.deepEqual(await failuresOf(deployment, type, POST), []);
  assert.deepEqual([type, ...new Set(good.received)], [type, 'GET 0 1', 'POST 5 1']);
});

export const ownSettings = forEachType(async (deployment, type) => {
  using a = await serve(status(503));
  using b = await serve(status(503));
  await offer(deployment, a, b);
  assert.equal(await exchange(deployment, type, {}), '503 no');
  assert.equal(a.received.length + b.received.length, 1, type);
});

const crash: Respond = (_, backend) => backend[Symbol.dispose]();

const redirectAndStop: Respond = (response, backend) => {
  backend.stopListening();
  response.writeHead(303, { location: '/receipt', connection: 'close' }).end();
};

export const processedRequests = forEachType(async (deployment, type) => {
  const [closed] = await freePorts(1);
  const redirect: Respond = (response) =>
    response.writeHead(303, { location: `http://127.0.0.1:${closed}/` }).end();
  const cases: (readonly [Exchange, Respond])[] = [
    [POST, crash],
    [{ method: 'POST' }, crash],
    [POST, redirect],
    [{ method: 'POST' }, redirect],
    [POST, redirectAndStop],
  ];
  if (type === 'WebClient')
    cases.push([{ method: 'PUT', sizeBytes: 5, mode: 'multipart' }, status(503)]);
  if (/WebClient|Gateway/.test(type))
    cases.push([{ method: 'PUT', sizeBytes: 5, mode: 'streamed' }, status(503)]);
  for (const [request, respond] of cases) {
    using a = await serve(respond);
    using b = await serve(respond);
    await offer(deployment, a, b);
    const result = await exchange(deployment, type, request);
    assert.equal(a.received.length + b.received.length, 1, `${type}, ${respond.name}: ${result}`);
  }
});

export const discardedResponses: Scenario = async (deployment) => {
  let count = 0;
  const allowed = 'access-control-allow-origin';
  const respond: Respond = (response) =>
    count++ % 2 === 0 ? response.writeHead(502, { [allowed]: '*' }).write('x') : response.end('ok');
  using a = await serve(respond);
  using b = await serve(respond);
  await offer(deployment, a, b);
  assert.equal(await exchange(deployment, 'RestTemplate', {}), '200 ok');
  assert.equal(await exchange(deployment, 'WebClient', { method: 'PUT', sizeBytes: 5 }), '200 ok');
  const headers = { origin: 'http://shop.example' };
  const response = await fetch(`${deployment.routes.get('Gateway')}/cors`, { headers });
  assert.deepEqual([await response.text(), response.headers.get(allowed)], ['ok', '*']);
  return 'its endless body delays no retry, and a gateway keeps its own headers';
};

export const ejection = forEachType(async (deployment, type) => {
  for (const respond of [status(500), () => undefined]) {
    using good = await serve(ok);
    using bad = await serve(respond);
    await offer(deployment, good, bad);
    const request: Exchange = { ...POST, mode: 'limited' };
    while (bad.received.length < 3)
      await Promise.all(Array.from({ length: 10 }, () => exchange(deployment, type, request)));
    assert.deepEqual(await failuresOf(deployment, type, request), []);
  }
});

/** Each request starts once the previous one has a response, or has reached the frozen instance. */
export const accumulation = forEachType(async (deployment, type) => {
  const held: ServerResponse[] = [];
  const arrivals = new EventEmitter();
  using good = await serve(ok);
  using frozen = await serve((response) => {
    held.push(response);
    arrivals.emit('request');
  });
  await offer(deployment, good, frozen);
  const calls: Promise<string>[] = [];
  while (calls.length < 30) {
    const arrival = once(arrivals.removeAllListeners(), 'request');
    const call = exchange(deployment, type, POST);
    calls.push(call);
    await Promise.race([call, arrival]);
  }
  for (const response of held) response.end('ok');
  assert.deepEqual([...new Set(await Promise.all(calls))], ['200 ok']);
  // Two, and two more for each response that the caller has yet to read.
  assert.ok(held.length <= 6, `${type}: the frozen instance got ${held.length} of 30 requests`);
});

const jittered: Respond = (response) => setTimeout(() => response.end(), 40 * Math.random());

/** With few requests in flight, chance often makes one instance look overloaded. */
export const weightsUnderLoad: Scenario = async (deployment) => {
  using light = await serve(jittered);
  using heavy = await serve(jittered);
  await deployment.put(light.port, { weight: 100 });
  await deployment.put(heavy.port, { weight: 400 });
  await deployment.lists(light, heavy);
  const send = (): Promise<string[]> => failuresOf(deployment, 'RestTemplate', POST, 125);
  assert.deepEqual((await Promise.all(Array.from({ length: 8 }, send))).flat(), []);
  const summary = `a fifth of the weight got ${light.received.length} of 1000 requests`;
  assert.ok(Math.abs(light.received.length - 200) <= 15, summary);
  return summary;
};

export const noInstance: Scenario = async (deployment) => {
  const caller = await deployment.provider('rollcall.register=false');
  const warning = 'No servers available for service: pay. See rollcall explain --service pay';
  for (const type of ['RestTemplate', 'RestClient', 'RestTemplate'])
    await assert.rejects(post(`${caller.url}/call/${type}/missing`));
  await caller.stop();
  assert.equal(caller.count(warning), 1);
  return warning;
};

const echoContext: Respond = (response) => response.end(response.req.headers['x-context']);

async function assertThreadContext(deployment: Deployment): Promise<void> {
  using a = await serve(echoContext);
  using b = await serve(echoContext);
  await offer(deployment, a, b);
  // WebClient comes first, because a new instance gets a probe.
  for (const type of ['WebClient', 'RestClient'])
    for (const path of ['/first', '/second'])
      assert.equal(await exchange(deployment, type, { path }), `200 ${path} ${path} true`);
}

export const callPolicy: Scenario = async (deployment) => {
  const { cluster } = deployment;
  await cluster.rollcall('policy pay --call-timeout-ms 3s --max-attempts 1');
  try {
    let respond: Respond | undefined = status(503);
    using a = await serve((...args) => respond?.(...args));
    using b = await serve((...args) => respond?.(...args));
    await offer(deployment, a, b);
    const types = typesOf(deployment);
    const sendAll = (request: Exchange): Promise<string[]> =>
      Promise.all(types.map((type) => exchange(deployment, type, request)));
    const attempts = async (): Promise<string[]> => {
      await sendAll({});
      return [...a.received.splice(0), ...b.received.splice(0)];
    };
    await eventually(
      'the attempts',
      attempts,
      types.map(() => 'GET 0 1'),
    );
    respond = undefined;
    const startMs = performance.now();
    for (const result of await sendAll(POST)) assert.match(result, /^error .*(Timeout|504)/);
    const elapsedMs = Math.round(performance.now() - startMs);
    assert.ok(elapsedMs < 30_000);
    await assertThreadContext(deployment);
    return `a timeout of 3 s ended all calls after ${elapsedMs} ms`;
  } finally {
    await cluster.rollcall('policy pay --off');
  }
};

/** Starts five requests per second, alternating between GET and POST. */
async function paced(
  deployment: Deployment,
  type: string,
  count: number,
  request: Exchange,
): Promise<string[]> {
  const calls = Array.from({ length: count }, async (_, at) => {
    await delay(200 * at);
    return failuresOf(deployment, type, { ...(at % 2 === 0 && POST), ...request }, 1);
  });
  return (await Promise.all(calls)).flat();
}

export const lostHost: Scenario = async (deployment) => {
  const summary: string[] = [];
  for (const type of typesOf(deployment)) {
    using good = await serve(ok);
    using lost = await serve(ok);
    await offer(deployment, good, lost);
    const rule = `INPUT -w -p tcp -d 127.0.0.1 --dport ${lost.port} -j DROP`.split(' ');
    await failuresOf(deployment, type, { mode: 'limited' });
    await build('.', ['iptables', '-I', ...rule]);
    try {
      const failures = await paced(deployment, type, 25, { mode: 'limited' });
      // Two start within 250 ms of its last response, and may go to a pooled connection.
      assert.ok(failures.length <= 2, failures.join('\n'));
      summary.push(`${type} ${failures.length}`);
    } finally {
      await build('.', ['iptables', '-D', ...rule]);
    }
  }
  return `failures of 25: ${summary.join(', ')}`;
};
