// Service registration over real sockets, through outages, id takeovers and drains.
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { status } from '@grpc/grpc-js';
import { afterEach, describe, expect, test } from 'vitest';
import { type RegisterOptions, rollcall } from '../../../../src/client/sdk.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { instance, startFixture } from '../../api/grpc/server-fixture.ts';
import { pollUntil, until } from '../../../support/poll.ts';
import { noQuorum, type Reply, ScriptedRegistry } from '../../../support/scripted-registry.ts';

const env = disposeAfterAll(await startFixture({ limits: { ttlMinMs: 100 } }));

const servers: Server[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});

function serve(host = '127.0.0.1'): Server {
  const server = createServer((_request, response) => response.end('ok'));
  servers.push(server.listen(0, host));
  return server;
}
async function listeningServer(): Promise<Server> {
  const server = serve();
  await once(server, 'listening');
  return server;
}
const portOf = (server: Server): number => (server.address() as AddressInfo).port;

/** The registry of `env` has the member address `memory:n1`, which must not be resolved. */
const LOCAL: RegisterOptions = { host: '127.0.0.1', signals: false };
const client = (endpoint = env.address) => rollcall({ endpoints: endpoint });
const inRegistry = (id: string) => env.node.registry.get('default', id);

describe('an invalid server', () => {
  test.for([
    [{}, /^server: is not a Node.js server and has no port: pass the server/],
    [undefined, /^server: is not a Node.js server/],
    [Object.assign(() => undefined, { once: () => undefined }), /^server: is not a Node.js server/],
    [{ port: '80a' }, /^port: "80a" is not an integer from 1 to 65535$/],
    [{ port: 0 }, /^port: 0 is no/],
  ] as const)('%j is rejected', async ([server, problem]) => {
    await using one = client();
    await expect(one.register('pay', server as never, LOCAL)).rejects.toThrow(problem);
  });

  test.for([
    [{ port: Number.NaN }, /^port: NaN is not an integer/],
    [{ weight: 'heavy' }, /^weight: "heavy" is no/],
    [{ weight: 1.5 }, /^weight: 1.5 is not an integer from 1 to 65535/],
    [{ ttlMs: '30s' }, /^ttlMs: "30s" is no/],
    [{ ports: { admin: 'x' } }, /^ports\.admin: "x" is no/],
    [{ check: { tcp: true, intervalMs: '1s' } }, /^check\.intervalMs: "1s" is no/],
  ] as const)('%j is not treated as 0', async ([options, problem]) => {
    await using one = client();
    const wrong = { ...LOCAL, ...options } as RegisterOptions;
    await expect(one.register('pay', { port: 80 }, wrong)).rejects.toThrow(problem);
  });

  test('numbers may be strings, as from environment variables', async () => {
    await using one = client();
    const me = await one.register('text', { port: '8080' } as never, { ...LOCAL, id: 'text' });
    expect(me.port).toBe(8080);
  });
});

describe('a registration', () => {
  test('is made once the server listens, and is discoverable', async () => {
    await using one = client();
    const server = serve();
    const me = await one.register('pay', server, { ...LOCAL, metadata: { team: 'x' }, zone: 'z' });
    expect(me.id).toMatch(new RegExp(`^pay-127\\.0\\.0\\.1-${portOf(server)}-[0-9a-f]{8}$`));
    expect(Number(me.generation)).toBeGreaterThan(0);
    const pay = one.service('pay');
    await pay.ready();
    const { id, host, port } = me;
    expect(pay.instances).toMatchObject([{ id, host, port, metadata: { team: 'x' }, zone: 'z' }]);
  });

  test('that leaves is removed from all clients before the server closes', async () => {
    await using one = client();
    await using other = client();
    const server = serve();
    const me = await one.register('bye', server, LOCAL);
    const callers = [one, other].map((each) => each.service('bye'));
    await Promise.all(callers.map((each) => each.ready()));
    const stillThere: number[] = [];
    const closed = once(server, 'close').then(() => {
      stillThere.push(...callers.map(({ instances }) => instances.length));
    });
    expect(await me.leave()).toEqual({ pending: 0 });
    await closed;
    expect(stillThere).toEqual([0, 0]);
    expect(inRegistry(me.id)).toBeUndefined();
    expect(await me.leave(), 'leave is idempotent').toEqual({ pending: 0 });
  });

  test('leaves the server open if it has another registration', async () => {
    await using one = client();
    const server = serve();
    const [api, admin] = [
      await one.register('api', server, LOCAL),
      await one.register('admin', server, LOCAL),
    ];
    await api.leave();
    expect(server.listening).toBe(true);
    await admin.leave();
    expect(server.listening).toBe(false);
  });

  test('fails if the server cannot listen', async () => {
    await using one = client();
    const second = createServer();
    const failed = one.register('late', second, LOCAL);
    second.listen(portOf(await listeningServer()), '127.0.0.1');
    await expect(failed).rejects.toMatchObject({ code: 'EADDRINUSE' });
  });

  test('can set its status', async () => {
    await using one = client();
    const me = await one.register('mood', serve(), { ...LOCAL, status: 'starting' });
    expect(inRegistry(me.id)?.status).toBe('starting');
    await me.status('healthy');
    expect(inRegistry(me.id)?.status).toBe('healthy');
    await me.status('draining');
    expect(inRegistry(me.id)?.status).toBe('draining');
  });

  test('that is lost returns with a status that was set after its last heartbeat', async () => {
    await using one = client();
    const me = await one.register('paused', serve(), { ...LOCAL, status: 'starting', ttlMs: 3000 });
    const named = { instance_id: me.id };
    await rpc(env.registry(), 'setStatus', { ...named, status: 'HEALTHY' });
    await rpc(env.registry(), 'deregister', named);
    await until('re-registration', () => inRegistry(me.id) !== undefined);
    expect(inRegistry(me.id)?.status).toBe('healthy');
  });

  test('is notified when its id is taken over, and the others of the process survive (G10)', async () => {
    await using one = client();
    const options = { ...LOCAL, ttlMs: 600 };
    const lost = await one.register('twin', serve(), { ...options, id: 'twin-1' });
    const kept = await one.register('twin', serve(), { ...options, id: 'twin-2' });
    const rival = instance({ instance_id: 'twin-1', service_name: 'twin', ttl_ms: 60_000 });
    await rpc(env.registry(), 'register', { instance: rival });
    await until('the abort', () => lost.signal.aborted);
    expect(lost.signal.reason).toMatchObject({
      code: 'ROLLCALL_FAILED_PRECONDITION',
      message: 'another process has registered twin-1',
    });
    await expect(lost.status('draining')).rejects.toThrow('another process');
    expect(await lost.leave()).toEqual({ pending: undefined });
    expect(inRegistry('twin-1')?.ttlMs, 'the rival keeps it').toBe(60_000);
    expect(kept.signal.aborted).toBe(false);
    expect(inRegistry('twin-2')).toBeDefined();
  });

  test('is rejected with the name of the invalid field', async () => {
    await using one = client();
    await expect(one.register('No_Name', serve(), LOCAL)).rejects.toThrow('use no-name');
    await expect(one.register('s', serve(), { ...LOCAL, check: 'ping' })).rejects.toThrow('check');
    await expect(one.register('s', serve(), { ...LOCAL, id: 'a b' })).rejects.toThrow(
      'instance_id',
    );
  });
});

const ok = (message: object): Reply => ({ kind: 'ok', message });
const INTERVAL_MS = 20;

/** A registry that responds normally, except for the overrides in `broken`. */
const scripted = (broken: (method: string, call: number) => Reply | undefined) => {
  const calls = new Map<string, number>();
  let generation = 0;
  return ScriptedRegistry.start(({ method }) => {
    const nth = calls.get(method) ?? 0;
    calls.set(method, nth + 1);
    const reply = broken(method, nth);
    if (reply !== undefined) return reply;
    const renewed = { revision: 1, heartbeat_interval_ms: INTERVAL_MS };
    if (method === 'Register') return ok({ ...renewed, generation: ++generation });
    if (method === 'Deregister') return ok({ existed: true });
    return ok(renewed);
  });
};

describe('a process', () => {
  test('renews all its registrations in one heartbeat', async () => {
    await using registry = await scripted(() => undefined);
    await using one = client(registry.endpoint);
    await one.register('a', serve(), { ...LOCAL, id: 'a1' });
    await one.register('b', serve(), { ...LOCAL, id: 'b1' });
    const last = () => registry.calls.findLast(({ method }) => method === 'Heartbeat')?.request;
    const both = [{ instance_id: 'a1' }, { instance_id: 'b1' }];
    await pollUntil(() => (last()?.['beats'] as unknown[] | undefined)?.length === 2, {
      what: 'a common heartbeat',
    });
    expect(last()?.['beats']).toMatchObject(both);
  });

  test('re-registers with its last state after the registry has lost it', async () => {
    const lost = { failures: [{ instance_id: 'a1', reason: 'UNKNOWN' }] };
    await using registry = await scripted((method, nth) => {
      if (method === 'Register' && nth < 5) return noQuorum;
      if (method === 'GetInstance') return { ...noQuorum, code: status.NOT_FOUND };
      if (method !== 'Heartbeat' || nth < 2) return undefined;
      return nth < 6 ? noQuorum : nth === 6 ? ok(lost) : undefined;
    });
    await using one = client(registry.endpoint);
    const me = await one.register('a', serve(), { ...LOCAL, id: 'a1' });
    const before = me.generation;
    await me.status('draining');
    await until('re-registration', () => me.generation !== before);
    const registered = registry.calls.findLast(({ method }) => method === 'Register');
    expect(registered?.request['instance']).toMatchObject({ lifecycle: 'DRAINING' });
  });
});
