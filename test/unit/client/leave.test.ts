// Deregistration with a drain: the order of calls and their timeouts.
import { status } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import {
  awaitDrain,
  Registrar,
  type RegistrarEvent,
  RegistryClient,
} from '../../../src/client/index.ts';
import { FakeRuntime } from '../../support/cli-context.ts';
import {
  type Reply,
  type RecordedCall,
  ScriptedRegistry,
} from '../../support/scripted-registry.ts';

const DRAIN_MS = 7000;
const left = (pending: number): Reply => ({
  kind: 'ok',
  message: { revision: 2, existed: true, watchers_pending: pending },
});
const fails = (code: status, details: string): Reply => ({ kind: 'error', code, details });

/** Registers instances and leaves. `onDrain` responds to the drain calls. */
async function leave(
  ids: readonly string[],
  onDrain: (call: RecordedCall) => Reply,
  drainMs = DRAIN_MS,
) {
  const runtime = new FakeRuntime();
  await using registry = await ScriptedRegistry.start((call) => {
    if (call.method === 'Deregister') return call.request['drain'] ? onDrain(call) : left(0);
    return { kind: 'ok', message: { generation: 1, generations: ids.map(() => 1) } };
  });
  const client = new RegistryClient({ endpoints: [registry.endpoint], timeoutMs: 10_000, runtime });
  const events: RegistrarEvent[] = [];
  let lastId = 0;
  const newRequestId = (): string => `request-${++lastId}`;
  const report = (event: RegistrarEvent): unknown => events.push(event);
  const registrar = new Registrar({ client, newRequestId, report });
  const { signal } = new AbortController();
  const instances = ids.map((instance_id) => ({ instance_id, service_name: 's', host: 'h' }));
  await registrar.register(instances, signal);
  await registrar.deregister({ drainMs, signal });
  client.close();
  const calls = registry.calls.filter(({ method }) => method === 'Deregister');
  return { events, calls: calls.map(({ request }) => request) };
}

describe('leaving', () => {
  test('deregisters all instances before waiting for watchers', async () => {
    const ids = Array.from({ length: 40 }, (_, position) => `i${position}`);
    const warnings: Error[] = [];
    const listener = (warning: Error): unknown => warnings.push(warning);
    process.on('warning', listener);
    const { calls, events } = await leave(ids, () => left(0));
    process.off('warning', listener);
    expect(warnings).toEqual([]);
    expect(calls.map(({ drain }) => drain !== null)).toEqual([
      ...ids.map(() => false),
      ...ids.map(() => true),
    ]);
    const requestsOf = (part: typeof calls): unknown =>
      new Set(part.map((one) => one['request_id']));
    expect(requestsOf(calls.slice(40)), 'it waits for the same change').toEqual(
      requestsOf(calls.slice(0, 40)),
    );
    expect(events).toHaveLength(40);
  });

  test('waits in several calls if the node rejects a timeout that long', async () => {
    const replies = [left(1), left(0)];
    const onDrain = ({ request }: RecordedCall): Reply =>
      (request['drain'] as { timeout_ms: number }).timeout_ms > 15_000
        ? fails(status.INVALID_ARGUMENT, 'drain.timeout_ms: 600000 ms is long, limit 15000')
        : (replies.shift() ?? left(9));
    const { events } = await leave(['i'], onDrain, 600_000);
    expect(events).toMatchObject([{ kind: 'deregistered', watchersPending: 0 }]);
  });

  test('reports the pending watchers, or that their number is unknown', async () => {
    const pending = await leave(['i'], () => left(2));
    expect(pending.events).toMatchObject([
      { kind: 'deregistered', existed: true, watchersPending: 2 },
    ]);
    const old = fails(status.UNIMPLEMENTED, 'unimplemented: drain: needs a later version on n1');
    const { events } = await leave(['i'], () => old);
    expect(events).toMatchObject([
      { kind: 'deregistered', existed: true, watchersPending: undefined },
    ]);
  });
});

describe('a drain', () => {
  test('continues on another node for the remaining time when its node stops', async () => {
    const runtime = new FakeRuntime();
    const replies = [left(1), fails(status.UNAVAILABLE, 'Connection dropped'), left(1), left(0)];
    await using registry = await ScriptedRegistry.start(() => {
      void runtime.sleep(1000);
      return replies.shift() ?? left(9);
    });
    const client = new RegistryClient({ endpoints: [registry.endpoint], runtime });
    const result = await awaitDrain(client, DRAIN_MS, (drain, context) =>
      client.deregister({ instance_id: 'i', request_id: 'r', drain }, context),
    );
    client.close();
    expect(result.watchers_pending).toBe(0);
    const times = registry.calls.map(({ request }) => request['drain']);
    expect(times).toMatchObject([
      { timeout_ms: DRAIN_MS },
      { timeout_ms: 5900 },
      { timeout_ms: expect.toSatisfy((ms: number) => ms < 5000) },
      { timeout_ms: expect.toSatisfy((ms: number) => ms < 4000) },
    ]);
  });
});
