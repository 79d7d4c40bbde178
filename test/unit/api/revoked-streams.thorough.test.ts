// Revoking a grant ends its streams within a second, on every API of every node. Time is measured
// on the nodes' fake clock, which is paused while the errors travel to the clients.
import { credentials, type ServiceError } from '@grpc/grpc-js';
import { pino } from 'pino';
import { afterEach, expect, test } from 'vitest';
import type { CallContext, Caller } from '../../../src/api/auth/caller.ts';
import { ConnectionLimit } from '../../../src/api/listener/connection-limit.ts';
import { bootstrap, createGrant, revokeGrant } from '../../../src/api/handlers/grants.ts';
import { authorizeRead } from '../../../src/api/auth/principal.ts';
import { deregister } from '../../../src/api/handlers/registrations.ts';
import { createGrpcServer, loadGrpcStack } from '../../../src/api/grpc/server.ts';
import { createHttpServer } from '../../../src/api/http/server.ts';
import { revision } from '../../../src/shared/lib/ids.ts';
import { RegistryError } from '../../../src/shared/model/protocol/registry-error.ts';
import { clientConstructors } from '../../../src/shared/schema/clients.ts';
import { listenAtHost } from '../../../src/core/transport/host-listener.ts';
import { callerWith } from '../../support/caller-with.ts';
import { withToken } from '../../support/grpc-client.ts';
import { grpcServer } from '../../support/grpc-server.ts';
import {
  LINEARIZABLE,
  MemoryCluster,
  type MemoryClusterOptions,
} from '../../support/memory-cluster.ts';
import { pollUntil } from '../../support/poll.ts';
import { serverEvents } from '../../support/server-events.ts';
import { compacted, SMALL } from '../core/node/snapshots/snapshot-cluster.ts';
import { adminContext } from './contexts.ts';

/** Applies when all members are available. */
const ENDS_WITHIN_MS = 1000;
const TIMEOUT_MS = 20_000;

/** Refers to an instance that is not registered. */
const UNKNOWN_ID = {
  namespace: '',
  instanceId: 'nobody',
  generation: revision(0),
  requestId: '',
  reason: '',
  drain: undefined,
};

type Call = (context: CallContext, caller: Caller) => Promise<unknown>;

const read =
  (consistency: 'linearizable' | 'stale'): Call =>
  (context, caller) =>
    authorizeRead(context, { ...LINEARIZABLE, consistency }, caller);
const write: Call = (context, caller) => deregister(context, UNKNOWN_ID, caller);

const cleanups: (() => Promise<void> | void)[] = [];
afterEach(async () => {
  for (const close of cleanups.splice(0)) await close();
});

/** The call context for a client on the node's own host. */
const contextOf = (cluster: MemoryCluster, id: string): CallContext =>
  adminContext(cluster.running(id));

interface Stream {
  readonly name: string;
  open: boolean;
  /** The error with which the stream ended. */
  ended: string;
}

async function openStreams(
  cluster: MemoryCluster,
  id: string,
  token: string,
): Promise<readonly Stream[]> {
  const context = {
    ...contextOf(cluster, id),
    log: pino({ level: 'silent' }),
    connections: new ConnectionLimit(100),
    version: '9.9.9',
    listen: listenAtHost,
    tls: undefined,
  };
  const grpc = createGrpcServer({ ...context, stack: await loadGrpcStack(grpcServer) });
  const http = await createHttpServer({ ...context, origins: [] });
  const address = `127.0.0.1:${await grpc.listen({ host: '127.0.0.1', port: 0 })}`;
  const port = await http.listen({ host: '127.0.0.1', port: 0 });
  const client = new (clientConstructors().Registry)(
    address,
    credentials.createInsecure(),
    withToken(token),
  );
  cleanups.push(async () => {
    client.close();
    await Promise.all([grpc.stop({ graceMs: 100 }), http.stop({ graceMs: 100 })]);
  });

  const [watch, beats, events] = ['Watch', 'HeartbeatStream', 'events'].map(
    (name): Stream => ({ name: `${name} at ${id}`, open: false, ended: '' }),
  ) as [Stream, Stream, Stream];
  const [watching, beating] = [client.watch(), client.heartbeatStream()];
  for (const [stream, call] of [
    [watch, watching],
    [beats, beating],
  ] as const) {
    call.on('data', () => {
      stream.open = true;
    });
    call.on('error', ({ details }: ServiceError) => {
      stream.ended = details;
    });
  }
  watching.write({});
  beating.write({});
  const readSse = async (): Promise<void> => {
    const headers = { authorization: `Bearer ${token}` };
    const { body } = await fetch(`http://127.0.0.1:${port}/v1/services/*/watch`, { headers });
    for await (const { event, data } of serverEvents(body as AsyncIterable<Uint8Array>)) {
      events.open = true;
      if (event === 'end') events.ended = data;
    }
  };
  void readSse();
  return [watch, beats, events];
}

/**
 * Starts a cluster with access control enabled; returns the operator's token and grant operations.
 */
async function secured(options: MemoryClusterOptions = {}) {
  const cluster = await MemoryCluster.elected(options);
  cleanups.push(() => cluster.stop());
  const isUp = (): boolean =>
    cluster.ids.every((id) => cluster.node(id).status().commandLevel >= 6);
  await cluster.clock.until(isUp, 'command level 6');
  const once = { requestId: '', secret: '' };
  const [first = ''] = cluster.followers();
  const anonymous = callerWith('');
  const made = bootstrap(contextOf(cluster, first), { proof: '', ...once }, anonymous);
  const admin = callerWith((await cluster.finish(made)).token);
  const fields = { allow: ['all:*'], proof: 0, networks: [], expiresInMs: 0, ...once };
  return {
    cluster,
    create: async (at: string, name: string): Promise<string> => {
      const creating = createGrant(contextOf(cluster, at), { ...fields, name }, admin);
      return (await cluster.finish(creating)).token;
    },
    revoke: (at: string, name: string) =>
      cluster.outcome(revokeGrant(contextOf(cluster, at), { name, requestId: '' }, admin)),
  };
}

async function untilOpen(cluster: MemoryCluster, streams: readonly Stream[]): Promise<void> {
  const isOpen = async (): Promise<boolean> => {
    await cluster.clock.advance(5);
    return streams.every(({ open }) => open);
  };
  const explain = (): string => JSON.stringify(streams);
  await pollUntil(isOpen, { what: 'every stream', timeoutMs: TIMEOUT_MS, explain });
  expect(streams.map(({ ended }) => ended)).toEqual(streams.map(() => ''));
}

/** The nodes' clock does not advance, so no timer can end a stream during this wait. */
async function untilEnded(streams: readonly Stream[]): Promise<void> {
  const haveEnded = (): boolean => streams.every(({ ended }) => ended.includes('revoked'));
  const explain = (): string => JSON.stringify(streams);
  await pollUntil(haveEnded, { what: 'every stream to end', timeoutMs: TIMEOUT_MS, explain });
}

test('revoking a token ends its streams on every node within a second', async () => {
  const { cluster, create, revoke } = await secured();
  // Revokes through each node in turn, including the leader.
  for (const [round, id] of cluster.ids.entries()) {
    const name = `reader-${round}`;
    const token = await create(id, name);
    const streams = (
      await Promise.all(cluster.ids.map((node) => openStreams(cluster, node, token)))
    ).flat();
    await untilOpen(cluster, streams);
    const { afterMs } = await revoke(id, name);
    expect(afterMs).toBeLessThan(ENDS_WITHIN_MS);
    await untilEnded(streams);
  }
});

test('a partitioned node keeps accepting known tokens, and ends revoked streams within a second of rejoining', async () => {
  const { cluster, create, revoke } = await secured();
  // A partitioned leader does not learn of its successor.
  for (const cutOff of [cluster.followers()[0] ?? '', cluster.leader() ?? '']) {
    const others = cluster.ids.filter((id) => id !== cutOff);
    const [other = ''] = others;
    const token = await create(other, cutOff);
    const streams = await openStreams(cluster, cutOff, token);
    await untilOpen(cluster, streams);
    const send = (id: string, call: Call) =>
      cluster.finish(
        call(contextOf(cluster, id), callerWith(token)).then(
          () => 'done',
          (error: unknown) => (error instanceof RegistryError ? error.code : String(error)),
        ),
      );

    cluster.network.partition(`${cutOff} | ${others.join(' ')}`);
    const hasLeader = (): boolean => others.includes(cluster.node(other).status().leaderId);
    await cluster.clock.until(hasLeader, 'a leader in the majority');
    expect(await revoke(other, cutOff)).toMatchObject({ value: { existed: true } });
    expect(await send(other, read('stale'))).toContain('was revoked');
    expect(await send(other, write)).toContain('was revoked');
    // The length of the partition does not matter.
    await cluster.clock.advance(30_000);
    expect(await send(cutOff, read('linearizable'))).toBe('noQuorum');
    expect(await send(cutOff, write)).toBe('noQuorum');
    expect(await send(cutOff, read('stale'))).toBe('done');
    expect(streams.map(({ ended }) => ended)).toEqual(streams.map(() => ''));

    cluster.network.heal();
    await cluster.clock.advance(ENDS_WITHIN_MS);
    await untilEnded(streams);
    expect(await send(cutOff, read('stale'))).toContain('was revoked');
    await cluster.settled();
  }
});

test('a node that learns of a revocation from a snapshot ends the streams', async () => {
  const { cluster, create, revoke } = await secured({ retention: SMALL });
  const leader = cluster.leader() ?? '';
  const [cutOff = '', other = ''] = cluster.followers();
  const streams = await openStreams(cluster, cutOff, await create(cutOff, 'reader'));
  await untilOpen(cluster, streams);

  cluster.network.partition(`${cutOff} | ${leader} ${other}`);
  await revoke(leader, 'reader');
  const { appliedIndex: revokedAt } = cluster.node(leader).status();
  for (let i = 0; i < 3 * SMALL.logEntries; i++) await create(leader, `filler-${i}`);
  await compacted(cluster);
  for (const id of [leader, other])
    expect(cluster.node(id).status().firstIndex).toBeGreaterThan(revokedAt);
  expect(streams.map(({ ended }) => ended)).toEqual(streams.map(() => ''));

  cluster.network.heal();
  await cluster.waitForSync();
  await untilEnded(streams);
});
