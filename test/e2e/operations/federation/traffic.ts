// Trials of failover and drains between the two clusters.
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { rollcall } from '../../../../src/client/sdk.ts';
import { assert } from '../../../../src/shared/lib/assert.ts';
import type { SpawnedProgram } from '../../../support/spawned-program.ts';
import type { Federation, Site } from './federation.ts';

async function drain(...programs: readonly SpawnedProgram[]): Promise<void> {
  for (const program of programs) program.kill('SIGTERM');
  for (const program of programs) assert((await program.exited()) === 0, program.output);
}

/** Traffic moves to west and back, and instances in west are replaced meanwhile. */
export async function failOverAndBack(federation: Federation): Promise<string> {
  const { east, west } = federation;
  const [one, two, three, four] = await Promise.all([
    east.serve('payment-1'),
    east.serve('payment-2'),
    west.serve('payment-3'),
    west.serve('payment-4'),
  ]);
  await federation.startMirror('synced');
  await federation.observe('payment-west').shows('west:payment-3 west:payment-4');
  await east.cli('failover payment payment-west');
  const payment = federation.observe('payment');
  await payment.shows('payment-1 payment-2');
  const from = payment.lists.length;
  federation.startLoad();
  await federation.untilServedBy('payment-1', 'payment-2');

  await drain(one, two);
  await federation.untilServedBy('payment-3', 'payment-4');
  await drain(three);
  const five = await west.serve('payment-5');
  await federation.untilServedBy('payment-4', 'payment-5');

  await east.serve('payment-6');
  await payment.shows('payment-6');
  // Calls to west are still in flight, although its copies have been removed.
  await drain(four, five);
  await federation.untilServedBy('payment-6');
  const seen = payment.lists.slice(from);
  assert(!seen.includes(''), `a watcher saw an empty list: ${seen.join(' | ')}`);
  return `${await federation.finishLoad()}; ${seen.length} lists, none empty`;
}

async function pendingAfter({ client }: Site, id: string, timeoutMs: number): Promise<number> {
  const request = { instance_id: id, drain: { timeout_ms: timeoutMs } };
  const limits = { attemptMs: timeoutMs + 5000, timeoutMs: timeoutMs + 5000 };
  return (await client.deregister(request, limits)).watchers_pending;
}

const SDK = pathToFileURL(join(repositoryRoot(), 'dist/client/sdk.js')).href;
const WATCHING_CLIENT = `
  const { rollcall } = await import(process.argv[1]);
  await rollcall().service('payment').ready();
  console.log('ready');
  process.stdin.resume();`;

/** A drain in west waits until a paused client in east has applied the removal. */
export async function drainWaitsForClient(federation: Federation): Promise<string> {
  const { east, west } = federation;
  // The drain of a last instance would not wait that long.
  for (const id of ['payment-1', 'payment-2']) await west.put('payment', id);
  await federation.startMirror('synced');
  await east.cli('failover payment payment-west');
  const command = [process.execPath, '--input-type=module', '--eval', WATCHING_CLIENT, SDK];
  const client = east.deployment.spawn(command);
  await client.prints('ready');
  client.kill('SIGSTOP');
  await pendingAfter(west, 'payment-1', 1000);
  await federation.observe('payment').shows('west:payment-2@payment');
  assert((await pendingAfter(west, 'payment-1', 3000)) === 1, 'the drain did not wait');
  client.kill('SIGCONT');
  assert((await pendingAfter(west, 'payment-1', 8000)) === 0, 'the drain did not end');
  return 'waited until the client continued';
}

/** A drain in west lasts exactly as long as a request from a client in east. */
export async function drainWaitsForRequest(federation: Federation): Promise<string> {
  const { east, west } = federation;
  let request = Promise.withResolvers<ServerResponse>();
  const server = createServer((_request, response) => request.resolve(response));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const client = rollcall({ endpoints: east.cluster.endpoints });
  try {
    await federation.startMirror('synced');
    await east.cli('failover by-failover by-failover-west');
    // Only a copy of this instance is called: its service is defined in west.
    await west.cli('failover by-copy original');
    const cases = [
      ['direct', 'direct-west'],
      ['by-failover', 'by-failover'],
      ['original', 'by-copy-west'],
    ] as const;
    for (const [name, called] of cases) {
      await west.put(name, name, (server.address() as AddressInfo).port);
      const service = client.service(called);
      await service.ready();
      request = Promise.withResolvers();
      const body = service.fetch('/').then((response) => response.text());
      const response = await Promise.race([request.promise, body]);
      assert(typeof response !== 'string', `${called} was served by another server`);
      await pendingAfter(west, name, 1000);
      await federation.until(`the removal from ${called}`, () => service.instances.length === 0);
      assert((await pendingAfter(west, name, 3000)) === 1, `the drain did not wait for ${called}`);
      response.end('done');
      assert((await body) === 'done', `the request to ${called} failed`);
      assert(
        (await pendingAfter(west, name, 10_000)) === 0,
        `the drain outlasted the call to ${called}`,
      );
    }
    return `waited for calls to ${cases.map(([, called]) => called).join(', ')}`;
  } finally {
    await client.close();
    server.closeAllConnections();
    server.close();
  }
}
