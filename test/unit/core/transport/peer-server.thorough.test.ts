// The peer server over real sockets: non-members, garbage, replaced streams, limits and shutdown.
import { once } from 'node:events';
import { connect as connectHttp2 } from 'node:http2';
import { connect } from 'node:net';
import { status } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../src/shared/lib/ids.ts';
import { openExchange } from './exchange.ts';
import {
  decodeMessage,
  encodeBulkHello,
  encodeFrames,
  encodeHello,
  type Payload,
} from '../../../../src/core/transport/wire.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { sampleHello } from '../../../support/peer-frames.ts';
import { numbered, startEndpoint, type TransportEndpoint, until } from './transport-endpoint.ts';

/** A scripted client with its decoded replies and final status codes. */
function dialRaw(address: string, first?: Buffer) {
  const stream = openExchange(address);
  const replies: Payload[] = [];
  const ended: number[] = [];
  stream.call.on('data', (message: Buffer) => replies.push(...decodeMessage(message)));
  stream.call.on('status', ({ code }) => ended.push(code));
  if (first !== undefined) stream.call.write(first);
  return { ...stream, replies, ended };
}

const hello = (from: string, to: string): Buffer => encodeHello(sampleHello(from, to));
const frame = (id: number): Buffer => Buffer.concat([...encodeFrames([numbered(id)], 1000)]);
const ids = (endpoint: TransportEndpoint): number[] =>
  endpoint.received.map(({ frame: received }) => ('id' in received ? received.id : -1));

describe('an inbound stream', () => {
  test('receives a hello and nothing else', async () => {
    await using n2 = await startEndpoint('n2');
    using n1 = dialRaw(n2.transport.address, hello('n1', 'n2'));
    n1.call.write(frame(1));
    await until('the frame', () => n2.received.length === 1);
    await until('the hello', () => n1.replies.length > 0);
    expect(n1.replies).toEqual([{ kind: 'hello', hello: sampleHello('n2', 'n1') }]);
    expect(n2.received[0]?.from).toBe('n1');
  });

  test('from a rejected peer ends with the rejection, and its frames are ignored', async () => {
    const refusal = { reason: 'notAMember', message: 'n1 is no member: add it.' } as const;
    await using n2 = await startEndpoint('n2', {}, () => refusal);
    using n1 = dialRaw(n2.transport.address, hello('n1', 'n2'));
    n1.call.write(frame(1));
    await until('the end', () => n1.ended.length === 1);
    expect(n1.replies).toEqual([{ kind: 'refusal', refusal }]);
    expect(n2.received).toEqual([]);
  });

  test('meant for another node is rejected without calling admit', async () => {
    await using n2 = await startEndpoint('n2');
    using n1 = dialRaw(n2.transport.address, hello('n1', 'n3'));
    await until('the rejection', () => n1.replies.length === 1);
    const [reply] = n1.replies;
    expect(reply?.kind === 'refusal' && reply.refusal.reason).toBe('wrongTarget');
  });

  test('replaces the older stream of the same peer, whose later frames are ignored', async () => {
    await using n2 = await startEndpoint('n2');
    using older = dialRaw(n2.transport.address, hello('n1', 'n2'));
    older.call.write(frame(1));
    await until('its frame', () => n2.received.length === 1);
    using newer = dialRaw(n2.transport.address, hello('n1', 'n2'));
    newer.call.write(frame(2));
    older.call.write(frame(3));
    await until('the end of the older', () => older.ended.length === 1);
    newer.call.write(frame(4));
    await until('the last frame', () => ids(n2).includes(4));
    // Frame 3 may come before the newer hello, never after it.
    expect([
      [1, 2, 4],
      [1, 3, 2, 4],
    ]).toContainEqual(ids(n2));
    expect(older.ended).not.toEqual([status.OK]);
  });

  test('for bulk joins the link that it names and ends with it', async () => {
    await using n2 = await startEndpoint('n2');
    using urgent = dialRaw(n2.transport.address);
    urgent.call.write(encodeHello(sampleHello('n1', 'n2'), 77));
    await until('the hello', () => urgent.replies.length === 1);
    expect(urgent.replies).toEqual([{ kind: 'hello', hello: sampleHello('n2', 'n1'), link: 77 }]);
    using late = dialRaw(n2.transport.address);
    late.call.write(encodeBulkHello({ nodeId: nodeId('n1'), link: 76 }));
    late.call.write(frame(1));
    await until('the end of one that comes too late', () => late.ended.length === 1);
    using bulk = dialRaw(n2.transport.address);
    bulk.call.write(encodeBulkHello({ nodeId: nodeId('n1'), link: 77 }));
    bulk.call.write(frame(2));
    urgent.call.write(frame(3));
    await until('both frames', () => n2.received.length === 2);
    expect(new Set(ids(n2))).toEqual(new Set([2, 3]));
    using newer = dialRaw(n2.transport.address);
    newer.call.write(encodeHello(sampleHello('n1', 'n2'), 78));
    await until('the end of both', () => urgent.ended.length + bulk.ended.length === 2);
    expect(newer.ended).toEqual([]);
  });

  test.for<[string, readonly Buffer[]]>([
    ['a frame before the hello', [frame(1)]],
    ['garbage before the hello', [Buffer.from('garbage')]],
    ['two hellos in one message', [Buffer.concat([hello('n1', 'n2'), hello('n1', 'n2')])]],
    [
      'a hello over its limit',
      [encodeHello({ ...sampleHello('n1', 'n2'), clusterId: 'x'.repeat(20_000) })],
    ],
    ['garbage after the hello', [hello('n1', 'n2'), Buffer.from([0x0a, 0x01, 0xc1])]],
    ['a second hello', [hello('n1', 'n2'), hello('n1', 'n2')]],
    ['a message over the limit', [hello('n1', 'n2'), Buffer.alloc(5 << 20)]],
  ])('is dropped for %s without affecting others', async ([, messages]) => {
    await using n2 = await startEndpoint('n2');
    await using n3 = await startEndpoint('n3');
    n3.dial({ n2: n2.transport.address });
    await until('a good stream', () => n3.count('connected n2') === 1);
    for (let attempt = 0; attempt < 3; attempt++) {
      using bad = dialRaw(n2.transport.address);
      for (const message of messages) bad.call.write(message);
      await until('the end', () => bad.ended.length === 1);
      expect(bad.ended).not.toEqual([status.OK]);
    }
    n3.transport.send(sampleHello('n2', 'n2').nodeId, [numbered(9)]);
    await until('the frame of the good one', () => ids(n2).includes(9));
    expect(n3.events).toEqual(['connected n2']);
    expect(n2.received).toHaveLength(1);
    expect(n2.log.filter(({ msg }) => msg === 'peer sent an invalid frame').length).toBeLessThan(2);
  });

  test('is unaffected by garbage on the socket and by other HTTP/2 requests', async () => {
    await using n2 = await startEndpoint('n2');
    const [host = '', port = ''] = n2.transport.address.split(':');
    const junk = connect(Number(port), host);
    junk.on('error', () => {}).resume();
    junk.write('GET / HTTP/1.1\r\n\r\n');
    await once(junk, 'close');
    const session = connectHttp2(`http://${n2.transport.address}`);
    session.on('error', () => {});
    const request = session.request({ ':path': '/', ':method': 'POST' });
    request.on('error', () => {});
    request.end('not grpc');
    await once(request, 'close');
    session.destroy();
    using n1 = dialRaw(n2.transport.address, hello('n1', 'n2'));
    await until('a reply to a valid hello', () => n1.replies.length === 1);
  });

  test('is disconnected on the hello timeout, with or without HTTP/2', async () => {
    await using n2 = await startEndpoint('n2', { helloTimeoutMs: 500 });
    const [host = '', port = ''] = n2.transport.address.split(':');
    const idle = connect(Number(port), host).resume();
    const closed = once(idle, 'close');
    using n1 = dialRaw(n2.transport.address);
    await until('the end', () => n1.ended.length === 1);
    await closed;
    using good = dialRaw(n2.transport.address, hello('n1', 'n2'));
    await until('the hello', () => good.replies.length === 1);
    good.call.write(frame(1));
    await until('the frame', () => n2.received.length === 1);
    expect(good.ended).toEqual([]);
  });

  test('evicts the oldest connection without a hello at the limit, never an admitted one', async () => {
    await using n2 = await startEndpoint('n2', { maxPendingHellos: 3 });
    using admitted = dialRaw(n2.transport.address, hello('n1', 'n2'));
    await until('the hello', () => admitted.replies.length === 1);
    const [host = '', port = ''] = n2.transport.address.split(':');
    let closed = 0;
    const idlers = Array.from({ length: 20 }, () => {
      const socket = connect(Number(port), host);
      socket.on('error', () => {}).resume();
      return socket.on('close', () => (closed += 1));
    });
    await until('all but three to be closed', () => closed === 17);
    using late = dialRaw(n2.transport.address, hello('n3', 'n2'));
    await until('its hello', () => late.replies.length === 1);
    expect(admitted.ended).toEqual([]);
    for (const socket of idlers) socket.destroy();
  });
});

describe('a transport', () => {
  // Longer than the test's timeout, so a stop that waits for either timer fails the test.
  const endless = { stopFlushMs: 3_600_000, helloTimeoutMs: 3_600_000 };

  test('reports the address that it cannot bind', async () => {
    await using n1 = await startEndpoint('n1');
    await expect(startEndpoint('n2', {}, undefined, n1.transport.address)).rejects.toThrow(
      `cannot listen for peers on ${n1.transport.address}: `,
    );
  });

  test('stops promptly with streams open in both directions, and frees its port', async () => {
    await using n1 = await startEndpoint('n1');
    const [port = 0] = await freePorts(1);
    const n2 = await startEndpoint('n2', endless, undefined, `127.0.0.1:${port}`);
    n1.dial({ n2: n2.transport.address });
    n2.dial({ n1: n1.transport.address });
    await until('both', () => n1.count('connected n2') + n2.count('connected n1') === 2);
    using pending = dialRaw(n2.transport.address);
    await n2.transport.stop();
    await until('the client without a hello to be dropped', () => pending.ended.length === 1);
    await using again = await startEndpoint('n2', {}, undefined, n2.transport.address);
    expect(again.transport.address).toBe(n2.transport.address);
  });

  test('delivers the frames that it accepted before stopping', async () => {
    await using n2 = await startEndpoint('n2');
    const n1 = await startEndpoint('n1', endless);
    await n1.connect('n2', n2.transport.address);
    const peer = sampleHello('n2', 'n2').nodeId;
    const expected = Array.from({ length: 1000 }, (_, id) => id);
    for (const id of expected) expect(n1.transport.send(peer, [numbered(id)])).toBe(true);
    await n1.transport.stop();
    await until('all', () => n2.received.length === expected.length);
    expect(ids(n2)).toEqual(expected);
  });
});
