// Watches, acknowledgements and load balancing.
import assert from 'node:assert/strict';
import { status } from '@grpc/grpc-js';
import { until } from '../../../support/poll.ts';
import { ScriptedRegistry } from '../../../support/scripted-registry.ts';
import { startSocketRelay } from '../../../support/socket-relay.ts';
import { Driver } from './driver.ts';
import { Fixture, type Scenario } from './fixture.ts';

function healthy(id: string): object {
  const address = { host: '127.0.0.1', port: 1, weight: 100, status: 'HEALTHY' };
  return { namespace: 'default', service_name: 'pay', instance_id: id, ...address };
}

function put(id: string, revision: number, flags: object = {}): object {
  const instance = healthy(id);
  return { revision, resume_token: id, age_ms: 1, changes: [{ kind: 'PUT', instance }], ...flags };
}

export const interruptedReset: Scenario = async ({ drivers }) => {
  for (const [name, command] of Object.entries(drivers)) {
    const start = { reset: true, more: true };
    const streams = [[put('a', 1, { reset: true })], [put('b', 2)], [put('c', 3, start)]];
    const tokens: unknown[] = [];
    await using registry = await ScriptedRegistry.start(
      () => ({ kind: 'ok', message: {} }),
      ({ request }) => {
        tokens.push(request['resume_token']);
        const end = { code: status.UNAVAILABLE, details: 'shutting_down: restart' };
        return { messages: streams.shift() ?? [], end };
      },
    );
    using client = new Driver(name, command, { ROLLCALL_ENDPOINTS: registry.endpoint });
    await client.send('watch', { service: 'pay' });
    await client.lists(['a', 'b']);
    await until('the reset to be interrupted', () => tokens.length > 3);
    assert.deepEqual(tokens.slice(0, 3), ['', 'a', 'b'], name);
    assert.deepEqual(await client.send('list'), ['a', 'b'], name);
    streams.push([put('d', 4, start), put('e', 5, start), put('f', 5)]);
    await client.lists(['e', 'f']);
  }
};

export const largeReset: Scenario = async (setup) => {
  const flags = ['--limit-ring-changes', '100', '--limit-message-out-bytes', '131072'];
  await using fixture = await Fixture.start(setup, { flags });
  using clients = fixture.drivers();
  await fixture.put('pay', 'old');
  await clients.watch('pay', ['old']);
  for (const { program } of clients.all) program.kill('SIGSTOP');
  await fixture.first.kill();
  await fixture.restartFirst();
  await fixture.remove('old');
  const ids = Array.from({ length: 400 }, (_, at) => `pay-${at}`);
  await Promise.all(ids.map((id) => fixture.put('pay', id, { tags: ['x'.repeat(1000)] })));
  for (const { program } of clients.all) program.kill('SIGCONT');
  await clients.list(ids);
  await fixture.drainWaitsFor('pay-0', 0);
};

export const acknowledgements: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  await using relay = await startSocketRelay(fixture.first.clientAddress);
  using clients = fixture.drivers({ ROLLCALL_ENDPOINTS: relay.address });
  await fixture.put('pay', 'busy');
  await clients.watch('pay', ['busy']);
  await clients.send('hold');
  await fixture.put('pay', 'idle');
  await clients.list(['busy', 'idle']);
  let pending = clients.all.length;
  await fixture.drainWaitsFor('busy', pending);
  await fixture.drainWaitsFor('idle', 0);
  await clients.list([]);
  relay.cut();
  // This outlasts the grace period of the broken streams, so only resumed ones count afterwards.
  await fixture.outlast(6000);
  for (const client of clients.all) {
    await fixture.drainWaitsFor('busy', pending--);
    await client.send('release');
  }
  await fixture.drainWaitsFor('busy', 0);
};

export const weights: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  using clients = fixture.drivers();
  const hasShares = (shares: Readonly<Record<string, number>>): Promise<unknown> =>
    clients.each(async (client) => {
      const counts = await client.send('sample');
      const message = `${client.name}: ${JSON.stringify(counts)}`;
      assert.deepEqual(Object.keys(counts), Object.keys(shares), message);
      // More than six standard deviations.
      for (const [port, share] of Object.entries(shares))
        assert.ok(Math.abs((counts[port] ?? 0) / 4000 - share) < 0.05, message);
    });
  await fixture.put('pay', 'a', { port: 1, weight: 1, ports: { admin: 9 } });
  await fixture.put('pay', 'b', { port: 2, weight: 3 });
  await fixture.put('pay', 'c', { port: 3, weight: 4, version: 'v2', tags: ['new'] });
  await fixture.put('pay', 'starting', { port: 4, status: 'STARTING' });
  await fixture.put('pay', 'portless', { port: 0, origin: { source: 'test' } });
  await clients.watch('pay', ['a'], { port: 'admin' });
  await hasShares({ 9: 1 });
  await clients.watch('pay', ['c'], { tags: ['new'] });
  await clients.watch('pay', ['a', 'b', 'c']);
  await hasShares({ 1: 0.125, 2: 0.375, 3: 0.5 });
  // The registry would give it a part of its subset's share.
  await fixture.remove('portless');
  await fixture.rollcall('split pay v2=0');
  await clients.list(['a', 'b']);
  await hasShares({ 1: 0.25, 2: 0.75 });
  await fixture.rollcall('split pay v2=20');
  await clients.list(['a', 'b', 'c']);
  await hasShares({ 1: 0.2, 2: 0.6, 3: 0.2 });
  await clients.watch('pay', [], { port: 'admn' });
  await clients.each((client) =>
    // The list is also empty before the first response.
    until(`${client.name} to name the port`, async () =>
      String(await client.send('hold').catch(String)).includes('a port named admn'),
    ),
  );
  await clients.watch('unknown', []);
  await clients.each((client) => assert.rejects(client.send('hold'), /unknown/));
};

export const manyWatches: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  using clients = fixture.drivers();
  for (let count = 0; count < 70; count++) await clients.watch(`pay-${count}`, []);
  await fixture.put('pay-69', 'a');
  await clients.list(['a']);
  await clients.send('close');
  await until('the watches to end', async () => (await fixture.first.status()).watches === '0');
};
