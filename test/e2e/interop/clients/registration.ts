// Re-registration, fencing, request ids and graceful shutdown.
import assert from 'node:assert/strict';
import { status } from '@grpc/grpc-js';
import { until } from '../../../support/poll.ts';
import { ScriptedRegistry } from '../../../support/scripted-registry.ts';
import { Driver, Drivers } from './driver.ts';
import { Fixture, type Scenario } from './fixture.ts';

export const lostRegistration: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  using clients = fixture.drivers();
  const returnsAs = async (expected: string): Promise<void> => {
    await clients.each(({ name }) => fixture.remove(name));
    await fixture.hasStatuses(
      'pay',
      clients.names.map(() => expected),
    );
  };
  await clients.register('pay', 6000);
  await returnsAs('HEALTHY');
  await clients.send('setDraining');
  await returnsAs('DRAINING');
  await clients.each(({ name }) =>
    fixture.admin.setStatus({ instance_id: name, status: 'STARTING', request_id: name }),
  );
  await returnsAs('STARTING');
  await clients.send('close');
  await fixture.hasStatuses('pay', []);
};

export const fencing: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  using clients = fixture.drivers();
  // With the long TTL, a client deregisters before a heartbeat has reported the takeover.
  for (const ttlMs of [600_000, 6000]) {
    await clients.register('pay', ttlMs);
    await clients.each(({ name }) => fixture.put('pay', name));
    const successors = await fixture.instances('pay');
    if (ttlMs === 6000) {
      await until('fencing', async () => (await clients.send('state')).every((one) => one.fenced));
      await clients.each((client) => assert.rejects(client.send('setDraining')));
    }
    await clients.send('deregister');
    assert.deepEqual(await fixture.instances('pay'), successors);
  }
};

export const requestIds: Scenario = async ({ drivers }) => {
  const ids = new Set<unknown>();
  await using registry = await ScriptedRegistry.start(({ method, request }) => {
    if (method !== 'Register' || ids.has(request['request_id']))
      return { kind: 'ok', message: { generation: 1, heartbeat_interval_ms: 60_000 } };
    ids.add(request['request_id']);
    return { kind: 'error', code: status.ABORTED, details: 'outcome_unknown: no leader' };
  });
  using clients = new Drivers(drivers, { ROLLCALL_ENDPOINTS: registry.endpoint });
  await clients.send('register', { service: 'pay' });
  await clients.send('register', { service: 'pay' });
  assert.equal(ids.size, 2 * clients.all.length);
};

export const drainWaits: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  using clients = fixture.drivers();
  await clients.each(async (client) => {
    await client.send('register', { service: client.name, id: client.name });
    await client.send('watch', { service: client.name });
    await client.lists([client.name]);
    await client.send('hold');
    assert.equal(await client.send('deregister'), false, client.name);
    await client.lists([]);
  });
};

export const rollingReplacement: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup, { first: 'leader' });
  using callers = fixture.drivers({ ROLLCALL_ENDPOINT_ORDER: 'random' });
  await callers.watch('pay', []);
  const providers: Driver[] = [];
  const failures: unknown[] = [];
  const served = new Set<string>();
  const stop = new AbortController();
  const call = async (caller: Driver): Promise<void> => {
    while (!stop.signal.aborted) {
      const body = await caller.send('get').catch((error: unknown) => failures.push(error));
      served.add(`${caller.name} ${body}`);
    }
  };
  let load: Promise<unknown> | undefined;
  try {
    for (const [round, name] of [
      ...callers.names,
      ...callers.names,
      ...callers.names.slice(0, 1),
    ].entries()) {
      const old = providers.at(-1);
      const next = new Driver(name, setup.drivers[name] ?? [], fixture.env);
      providers.push(next);
      await next.send('register', { service: 'pay', id: `pay-${round}` });
      if (old === undefined) await callers.list(['pay-0']);
      load ??= callers.each(call);
      if (round === callers.all.length) {
        await fixture.first.kill();
        await fixture.restartFirst();
      }
      // Nothing but the drain protects the requests.
      assert.notEqual(await old?.send('deregister'), false, old?.program.output);
      old?.program.kill('SIGKILL');
      served.clear();
      await until(`calls to ${name}`, () =>
        callers.names.every((one) => served.has(`${one} ${name}`)),
      );
    }
  } finally {
    stop.abort();
    await load;
    for (const provider of providers) provider[Symbol.dispose]();
  }
  assert.deepEqual(failures, []);
};

export const hostAndCheck: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  using clients = fixture.drivers();
  await clients.send('register', { service: 'pay', host: '0.0.0.0', checkHost: 'pay.example' });
  assert.deepEqual(
    (await fixture.instances('pay')).map(({ host, checks }) => [host, checks[0]?.http?.host]),
    clients.names.map(() => ['127.0.0.1', 'pay.example']),
  );
};
