// Trials of failover and drains between the two clusters.
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import type * as Sdk from '../../../../src/client/sdk.ts';
import { assert } from '../../../../src/lib/assert.ts';
import { deferred } from '../../../../src/lib/deferred.ts';
import type { SpawnedProgram } from '../../../support/spawned-program.ts';
import type { Federation } from './federation.ts';

async function drain(...programs: readonly SpawnedProgram[]): Promise<void> {
  for (const program of programs) program.kill('SIGTERM');
  for (const program of programs) assert((await program.exited()) === 0, program.output);
}

/** Traffic moves to west and back, and instances in west are replaced meanwhile. */
export async function failOverAndBack(federation: Federation, sdk: string): Promise<string> {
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
  federation.startLoad(sdk);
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

/** A drain in west lasts exactly as long as a request from a client in east. */
export async function drainWaitsForCaller(federation: Federation, sdk: string): Promise<string> {
  const { east, west } = federation;
  let request = deferred<ServerResponse>();
  const server = createServer((_request, response) => request.resolve(response));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { rollcall } = (await import(sdk)) as typeof Sdk;
  const client = rollcall({ endpoints: east.cluster.endpoints });
  const pendingAfter = async (id: string, timeoutMs: number): Promise<number> => {
    const call = { instance_id: id, drain: { timeout_ms: timeoutMs } };
    const limits = { attemptMs: timeoutMs + 5000, timeoutMs: timeoutMs + 5000 };
    return (await west.client.deregister(call, limits)).watchers_pending;
  };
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
      request = deferred();
      const body = service.fetch('/').then((response) => response.text());
      const response = await Promise.race([request.promise, body]);
      assert(typeof response !== 'string', `${called} was served by another server`);
      assert((await pendingAfter(name, 2000)) === 1, `the drain did not wait for ${called}`);
      assert(service.instances.length === 0, `${called} is still in rotation`);
      response.end('done');
      assert((await body) === 'done', `the request to ${called} failed`);
      assert((await pendingAfter(name, 10_000)) === 0, `the drain outlasted the call to ${called}`);
    }
    return `waited for calls to ${cases.map(([, called]) => called).join(', ')}`;
  } finally {
    await client.close();
    server.closeAllConnections();
    server.close();
  }
}
