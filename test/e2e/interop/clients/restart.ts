// The wait for the successor of a service's last instance, and the readiness of that successor.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import {
  MAX_RESTART_TIMEOUT_MS,
  RESTART_TIMEOUT_KEY,
} from '../../../../src/shared/model/lifecycle/restart-timeout.ts';
import type { Instance } from '../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import type { Drivers } from './driver.ts';
import { Fixture, type Scenario } from './fixture.ts';
import { echo, provide, type Provider } from './requests.ts';

const POST = { service: 'pay', method: 'POST', path: '/' } as const;
/** Protection rejects this for a last instance, unless it is forced. */
const MAINTENANCE = { maintenance: 'ON', force: true } as const;
const NO_INSTANCE = /no (healthy )?instance of \S*pay/;

const restarting = (ms = MAX_RESTART_TIMEOUT_MS): Instance => ({
  metadata: { [RESTART_TIMEOUT_KEY]: `${ms}` },
});

/** Leaves no pooled connection, on which a POST could be sent. */
const closing: typeof echo = (response, request) =>
  echo(response.setHeader('connection', 'close'), request);

const timesHeld = (clients: Drivers): readonly number[] =>
  clients.all.map(({ program }) => program.count('holding 1'));

const holdNone = (clients: Drivers): Promise<unknown> =>
  clients.each(({ program }) =>
    program.until(
      'no held request',
      () => program.count('holding 0') === program.count('holding 1'),
    ),
  );

/** Sends a POST through each client, and calls `succeed` once all are held. */
async function heldUntil(clients: Drivers, succeed: () => Promise<unknown>): Promise<void> {
  await clients.list([]);
  const before = timesHeld(clients);
  const held = clients.all.map(({ program }, at) =>
    program.prints('holding 1', (before[at] ?? 0) + 1),
  );
  const [responses] = await Promise.all([
    clients.send('call', POST),
    Promise.all(held).then(succeed),
  ]);
  for (const response of responses) assert.deepEqual(response, { status: 200, body: 'POST pay x' });
  await holdNone(clients);
}

export const heldRequests: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  const providers: Provider[] = [];
  await using _ = { [Symbol.asyncDispose]: async () => providers.at(-1)?.[Symbol.asyncDispose]() };
  using clients = fixture.drivers();
  const [first = 0, second = 0] = await freePorts(2);
  const start = async (id: string, port: number): Promise<void> =>
    void providers.push(await provide(fixture, 'pay', id, echo, { port }));
  await clients.watch('pay', []);
  await clients.send('reportHeld');

  await start('a', first);
  for (const [old, id, port] of [
    ['a', 'a', first],
    ['a', 'b', second],
  ] as const) {
    await clients.list([old]);
    // This leaves an idle connection, which must not delay the drain.
    await clients.send('call', POST);
    await fixture.drainWaitsFor(old, 0);
    await providers.pop()?.[Symbol.asyncDispose]();
    await clients.list([]);
    await clients.each((client) =>
      assert.rejects(client.send('call', { ...POST, path: '/cancelled', timeoutMs: 100 })),
    );
    await holdNone(clients);
    await heldUntil(clients, () => start(id, port));
    const counts = ['/', '/cancelled'].map((path) => providers[0]?.count(path));
    assert.deepEqual(counts, [clients.all.length, 0]);
  }

  await fixture.put('pay', 'b', { port: second });
  await fixture.admin.setStatus({ instance_id: 'b', status: 'DRAINING', request_id: randomUUID() });
  await heldUntil(clients, () => fixture.put('pay', 'c', { ...restarting(1000), port: second }));

  const removedAtMs = performance.now();
  await fixture.remove('c');
  await clients.list([]);
  await clients.each(async (client) => {
    await assert.rejects(client.send('call', POST), NO_INSTANCE);
    assert.ok(performance.now() - removedAtMs > 990, `${client.name} failed before the deadline`);
  });
};

const BURST = 200;

/** Has room for 10 connections in its accept queue, and blocks for 1 s on its first request. */
const SLOW_TO_ACCEPT = `
  let isFirst = true;
  require('node:http').createServer((request, response) => {
    if (isFirst) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000);
    isFirst = false;
    request.resume().on('end', () => response.end('done', () => console.log(request.url + ';')));
  }).listen({ host: '127.0.0.1', port: Number(process.argv[1]), backlog: 10 });`;

/** Prints the path of each request that it has served, and a semicolon. */
export const slowSuccessor = (port: number): SpawnedProgram =>
  new SpawnedProgram([process.execPath, '-e', SLOW_TO_ACCEPT, String(port)]);

/** The successor is listed before it listens. */
export const pacedRelease: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  using clients = fixture.drivers();
  const ports = await freePorts(clients.all.length);
  await clients.each(async (client) => {
    const { name: service, program } = client;
    const port = ports[clients.all.indexOf(client)] ?? 0;
    await fixture.put(service, service, restarting());
    await client.send('watch', { service });
    await client.lists([service]);
    // In the Node SDK, this selects the load balancer that `start` uses.
    await client.send('ready', { service });
    await client.send('reportHeld');
    await fixture.remove(service);
    await client.lists([]);
    const paths = Array.from({ length: BURST }, (_, number) => `/${number}`);
    for (const path of paths) await client.send('start', { ...POST, service, path });
    await program.prints(`holding ${BURST}`);
    await fixture.put(service, service, { port });
    await client.lists([service]);
    using successor = slowSuccessor(port);
    await successor.until(`the requests of ${service}`, () => successor.count(';') >= BURST);
    await client.send('start', { ...POST, service, path: '/last' });
    await successor.prints('/last;');
    const received = successor.output.match(/\/\d+(?=;)/g) ?? [];
    assert.deepEqual(received.toSorted(), paths.toSorted(), service);
  });
};

export const unplannedDepartures: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  using clients = fixture.drivers();
  const [port = 0] = await freePorts(1);
  const request = { instance_id: 'a', request_id: randomUUID() };
  const checks = [
    { name: 'db', reported: { ttl_ms: 3_600_000 }, initial_status: 'PASSING' as const },
  ];
  const cases: readonly (readonly [Instance, () => Promise<unknown>])[] = [
    [restarting(0), () => fixture.remove('a')],
    [{ ...restarting(), ttl_ms: 2000 }, () => fixture.hasStatuses('pay', ['STARTING'])],
    [
      { ...restarting(), checks },
      () => fixture.admin.reportCheck({ instance_id: 'a', check: 'db', status: 'CRITICAL' }),
    ],
    [restarting(), () => fixture.admin.setStatus({ ...request, ...MAINTENANCE })],
  ];
  await fixture.put('pay', 'starting', { lifecycle: 'STARTING' });
  await clients.watch('pay', []);
  await clients.send('reportHeld');
  for (const [fields, leave] of cases) {
    await fixture.put('pay', 'a', { ...fields, port });
    await clients.list(['a']);
    await leave();
    await clients.list([]);
    await clients.each((client) => assert.rejects(client.send('call', POST), NO_INSTANCE));
    await fixture.remove('a');
  }
  assert.ok(timesHeld(clients).every((times) => times === 0));
};

export const crashTimeout: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  using clients = fixture.drivers();
  await fixture.put('pay', 'a', restarting());
  await clients.watch('pay', ['a']);
  const crashedAtMs = performance.now();
  const reason = 'crashed: exit code 1';
  await fixture.admin.deregister({ instance_id: 'a', reason, request_id: randomUUID() });
  await clients.list([]);
  await clients.each(async (client) => {
    await assert.rejects(client.send('call', POST), NO_INSTANCE);
    const heldMs = performance.now() - crashedAtMs;
    assert.ok(heldMs > 9990 && heldMs < 20_000, `${client.name} waited for ${heldMs} ms`);
  });
};

export const bridgedRefusals: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  using clients = fixture.drivers();
  const [port = 0] = await freePorts(1);
  const failAfter = (minMs: number): Promise<unknown> =>
    clients.each(async (client) => {
      const startMs = performance.now();
      await assert.rejects(client.send('call', POST), /refused|fetch failed|attempts failed/i);
      assert.ok(performance.now() - startMs >= minMs, `${client.name} failed before the deadline`);
    });
  await fixture.put('pay', 'a', { port });
  await clients.watch('pay', ['a']);
  await clients.send('reportHeld');
  await failAfter(990);
  await failAfter(0);
  {
    await using _ = await provide(fixture, 'pay', 'b', closing, { port });
    await fixture.remove('a');
    await clients.list(['b']);
    await clients.send('call', POST);
  }
  await failAfter(990);
  await holdNone(clients);
  const before = timesHeld(clients);
  await failAfter(0);
  assert.deepEqual(timesHeld(clients), before);
};

export const ownRestartTimeout: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  using clients = fixture.drivers();
  await clients.each(async (client) => {
    const own = { service: client.name, id: client.name };
    const read = async () => (await fixture.instances(client.name))[0];
    for (const ms of [undefined, 0, 10_000]) {
      await client.send('register', { ...own, ...(ms !== undefined && { restartTimeoutMs: ms }) });
      assert.deepEqual((await read())?.metadata, ms === undefined ? {} : restarting(ms).metadata);
      await client.send('deregister');
    }
    const tooLong = { ...own, restartTimeoutMs: MAX_RESTART_TIMEOUT_MS + 1 };
    if (client.name !== 'node') {
      await client.send('register', { ...own, checkHost: 'pay' });
      assert.equal(await client.send('waitHealthy'), true, client.name);
      assert.equal((await read())?.status, 'HEALTHY', client.name);
      await fixture.admin.setStatus({ instance_id: own.id, request_id: own.id, ...MAINTENANCE });
      assert.equal(await client.send('waitHealthy'), false, client.name);
    }
    await assert.rejects(client.send('register', tooLong), /restart.?timeout/i);
  });
};
