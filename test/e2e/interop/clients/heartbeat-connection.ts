// What a client does so that the nodes can distinguish its crash from a broken connection.
import assert from 'node:assert/strict';
import { status } from '@grpc/grpc-js';
import { until } from '../../../support/poll.ts';
import { type Reply, ScriptedRegistry } from '../../../support/scripted-registry.ts';
import { startSocketRelay } from '../../../support/socket-relay.ts';
import { Driver } from './driver.ts';
import type { Scenario } from './fixture.ts';

const OK: Reply = { kind: 'ok', message: {} };

async function verify(name: string, command: readonly string[]): Promise<void> {
  let intervalMs = 3_600_000;
  let heartbeat: Reply = OK;
  const claims: unknown[] = [];
  await using registry = await ScriptedRegistry.start(({ method, request }) => {
    if (method !== 'Heartbeat' && method !== 'Register') return OK;
    const [claim = request] = (request['beats'] ?? []) as readonly (typeof request)[];
    claims.push(claim['self_registered']);
    if (method === 'Heartbeat') return heartbeat;
    return { kind: 'ok', message: { generation: 1, heartbeat_interval_ms: intervalMs } };
  });
  await using relay = await startSocketRelay(registry.endpoint);
  using client = new Driver(name, command, { ROLLCALL_ENDPOINTS: relay.address });
  const heartbeats = (count: number): Promise<void> => {
    const end = claims.length + count;
    return client.program.until(`a heartbeat of ${name}`, () => claims.length >= end);
  };

  await client.send('register', { service: 'pay' });
  const startMs = performance.now();
  for (let cuts = 0; cuts < 2; cuts++) {
    // Its response follows that of the heartbeat, so the cut causes no retry.
    await client.send('setDraining');
    relay.cut();
    await heartbeats(1);
  }
  assert.ok(performance.now() - startMs > 990, `${name} sent two extra heartbeats in a second`);
  await client.send('deregister');
  assert.deepEqual(new Set(claims.splice(0)), new Set([true]), name);

  intervalMs = 100;
  await client.send('register', { service: 'pay', host: '192.0.2.1' });
  await heartbeats(2);
  const acknowledged = relay.accepted();
  for (const code of [status.PERMISSION_DENIED, status.UNAUTHENTICATED]) {
    heartbeat = { kind: 'error', code, details: 'the grant is revoked' };
    await heartbeats(3);
    assert.ok(!relay.closed().includes(acknowledged), `${name} closed its connection`);
  }
  heartbeat = OK;
  await heartbeats(1);
  await until(
    `${name} to have one connection`,
    () => relay.accepted() === relay.closed().length + 1,
  );
  // Only that driver passes its server, and not a port, together with a host.
  assert.deepEqual(new Set(claims), new Set([name === 'node']), name);
}

export const heartbeatConnection: Scenario = async ({ drivers }) => {
  await Promise.all(Object.entries(drivers).map(([name, command]) => verify(name, command)));
};
