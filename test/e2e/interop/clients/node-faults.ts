// Clients keep their registrations and watches while nodes fail.
import assert from 'node:assert/strict';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { status } from '@grpc/grpc-js';
import { pollUntil, until } from '../../../support/poll.ts';
import { ScriptedRegistry } from '../../../support/scripted-registry.ts';
import { startSocketRelay } from '../../../support/socket-relay.ts';
import { Driver } from './driver.ts';
import { Fixture, type Scenario } from './fixture.ts';

/** Leaves 5 s for a busy host, after an interval of 4 s and an attempt of 3 s. */
const TTL_MS = 12_000;

const survives =
  (first: 'leader' | 'follower', inject: (fixture: Fixture) => void): Scenario =>
  async (setup) => {
    await using fixture = await Fixture.start(setup, { first, relaysPeers: true });
    using clients = fixture.drivers();
    await clients.register('pay', TTL_MS);
    await clients.watch('pay', clients.names);
    const revisions = async (): Promise<string[]> =>
      (await fixture.instances('pay')).map((one) => `${one.instance_id} ${one.revision}`);
    const before = await revisions();
    inject(fixture);
    await fixture.outlast(TTL_MS);
    assert.deepEqual(await revisions(), before);
    await fixture.put('pay', 'new');
    await clients.list([...clients.names, 'new']);
  };

export const frozenNode = survives('follower', ({ first }) => first.signal('SIGSTOP'));
export const killedLeader = survives('leader', ({ first }) => first.signal('SIGKILL'));
export const partitionedNode = survives('follower', ({ cluster, first }) =>
  cluster.relayTo(first).partition(),
);

export const staleNodeBehindBalancer: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup, { first: 'follower', relaysPeers: true });
  let target = fixture.first.clientAddress;
  await using balancer = await startSocketRelay(() => target);
  using clients = fixture.drivers({ ROLLCALL_ENDPOINTS: balancer.address });
  await fixture.put('pay', 'a');
  await clients.watch('pay', ['a']);
  fixture.cluster.relayTo(fixture.first).partition();
  target = fixture.cluster.endpoints.find((one) => one !== target) ?? '';
  await fixture.put('pay', 'b');
  await clients.list(['a', 'b']);
};

export const noQuorum: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup, { first: 'leader' });
  await fixture.put('pay', 'a');
  await fixture.cluster.waitForEqualHashes();
  const others = fixture.cluster.nodes.filter((node) => node !== fixture.first);
  await Promise.all(others.map((node) => node.kill()));
  using clients = fixture.drivers();
  await clients.watch('pay', ['a']);
  others[0]?.start();
  await fixture.put('pay', 'b');
  await clients.list(['a', 'b']);
};

export const lostState: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  const { first } = fixture;
  using clients = fixture.drivers();
  for (const id of ['a', 'b']) await fixture.put('pay', id);
  await clients.watch('pay', ['a', 'b']);
  await first.kill();
  rmSync(first.dataDir, { recursive: true });
  await fixture.restartFirst();
  await fixture.put('pay', 'new');
  await clients.list(['a', 'b', 'new']);
  await fixture.put('pay', 'a');
  await fixture.remove('a');
  await clients.list(['b', 'new']);
};

export const rejectingNode: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  const expired = { code: status.UNAUTHENTICATED, details: 'the grant pay expired' };
  await using skewed = await ScriptedRegistry.start(
    () => ({ kind: 'error', ...expired }),
    () => ({ messages: [], end: expired }),
  );
  const env = { ROLLCALL_ENDPOINTS: `${skewed.endpoint},${fixture.first.clientAddress}` };
  using services = fixture.drivers(env);
  await services.register('pay');
  using callers = fixture.drivers(env);
  await callers.watch('pay', services.names);
};

export const outage: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  const { first } = fixture;
  await using relay = await startSocketRelay(first.clientAddress);
  const retries = (): Promise<void> => {
    const count = relay.accepted() + 60;
    return until('the clients to retry', () => relay.accepted() > count);
  };
  await first.kill();
  using clients = fixture.drivers({ ROLLCALL_ENDPOINTS: relay.address });
  await clients.send('watch', { service: 'pay' });
  await Promise.all([clients.register('pay', TTL_MS), retries().then(() => first.start())]);
  await clients.list(clients.names);

  await first.kill();
  await retries();
  await clients.list(clients.names);
  await clients.send('get');

  rmSync(first.dataDir, { recursive: true });
  await fixture.restartFirst();
  await fixture.put('pay', 'new');
  const all = [...clients.names, 'new'];
  await fixture.hasStatuses(
    'pay',
    all.map(() => 'HEALTHY'),
  );
  await clients.list(all);

  await first.kill();
  assert.ok(!(await clients.send('deregister')).includes(true));
};

export const learnedMembers: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup, { first: 'follower' });
  using clients = fixture.drivers({ ROLLCALL_ENDPOINTS: fixture.first.clientAddress });
  await clients.register('pay', TTL_MS);
  await clients.watch('pay', clients.names);
  // Clients ask for the members in the background.
  await fixture.outlast(4000);
  await fixture.first.kill();
  await fixture.put('pay', 'new');
  await clients.list([...clients.names, 'new']);
  await clients.send('setDraining');
  await clients.list(['new']);
};

export const cacheFile: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  const fileOf = (name: string): string => join(fixture.cluster.directory, `${name}.cache`);
  const run = (action: (client: Driver) => Promise<void>): Promise<unknown> =>
    Promise.all(
      Object.entries(setup.drivers).map(async ([name, command]) => {
        const env = { ...fixture.env, ROLLCALL_CACHE_FILE: fileOf(name) };
        using client = new Driver(name, command, env);
        await client.send('watch', { service: 'pay' });
        await client.lists(['saved']);
        await action(client);
      }),
    );
  await fixture.put('pay', 'saved');
  await run(async ({ name }) => {
    const file = fileOf(name);
    const isSaved = (): boolean => existsSync(file) && readFileSync(file).includes('saved');
    await pollUntil(isSaved, { what: `the cache file of ${name}`, timeoutMs: 20_000 });
  });
  await fixture.remove('saved');
  await fixture.put('pay', 'new');
  await fixture.first.kill();
  let waiting = Object.keys(setup.drivers).length;
  await run(async (client) => {
    if (--waiting === 0) fixture.first.start();
    await client.lists(['new']);
  });
};
