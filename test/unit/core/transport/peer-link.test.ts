// Outbound links over real sockets: failure detection, false positives and misbehaving servers.
import { Server, type ServerDuplexStream } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import { bindGrpc } from '../../../support/bind-grpc.ts';
import { peerService } from './exchange.ts';
import { encodeFrames, encodeHello } from '../../../../src/core/transport/wire.ts';
import { sampleHello } from '../../../support/peer-frames.ts';
import { startSocketRelay } from '../../../support/socket-relay.ts';
import { numbered, startEndpoint, until } from './transport-endpoint.ts';

type Call = ServerDuplexStream<Buffer, Buffer>;

/** A scripted server that passes each stream to the test. */
async function startFakeListener(onStream: (call: Call) => void): Promise<{
  readonly address: string;
  [Symbol.dispose](): void;
}> {
  const server = new Server();
  server.addService(peerService, { exchange: onStream });
  const port = await bindGrpc(server);
  return { address: `127.0.0.1:${port}`, [Symbol.dispose]: () => server.forceShutdown() };
}

describe('an outbound stream', () => {
  test('reports a peer with a closed port as gone without waiting for a backoff', async () => {
    const endless = { minRedialDelayMs: 3_600_000, maxRedialDelayMs: 3_600_000 };
    await using n1 = await startEndpoint('n1', endless);
    const n2 = await startEndpoint('n2');
    await n1.connect('n2', n2.transport.address);
    await n2.transport.stop();
    await until('the peer to be gone', () => n1.count('gone n2') >= 1);
    expect(n1.count('broken n2')).toBe(1);
  });

  test('reports a peer with an invalid address as gone', async () => {
    await using n1 = await startEndpoint('n1');
    n1.dial({ n2: 'n2:70000' });
    await until('the peer to be gone', () => n1.count('gone n2') >= 1);
    expect(JSON.stringify(n1.log)).toContain('70000');
  });

  test('reconnects immediately after a disconnect, without reporting the peer gone', async () => {
    const limits = { minRedialDelayMs: 60_000, maxRedialDelayMs: 60_000 };
    await using n1 = await startEndpoint('n1', limits);
    await using n2 = await startEndpoint('n2');
    await using relay = await startSocketRelay(n2.transport.address);
    await n1.connect('n2', relay.address);
    relay.cut();
    await until('the next stream', () => n1.count('connected n2') === 2);
    expect(n1.events).toEqual(['connected n2', 'broken n2', 'connected n2']);
    n1.transport.send(sampleHello('n2', 'n2').nodeId, [numbered(5)]);
    await until('a frame', () => n2.received.length === 1);
  });

  test('reports an unanswered dial after two heartbeats, and again for the next dial', async () => {
    await using silent = await startSocketRelay(undefined);
    await using n1 = await startEndpoint('n1', { heartbeatMs: 20, dialTimeoutMs: 160 });
    const began = performance.now();
    n1.dial({ n2: silent.address });
    await until('the peer to be gone', () => n1.count('gone n2') === 1);
    expect(performance.now() - began).toBeGreaterThan(38);
    expect(silent.accepted()).toBe(1);
    await until('the next dial', () => n1.count('gone n2') === 2);
    expect(silent.accepted()).toBe(2);
    expect(new Set(n1.goneDials)).toEqual(new Set(['unanswered']));
    expect(new Set(n1.events)).toEqual(new Set(['gone n2']));
  });

  test('accepts the response of a slow peer that was already reported gone', async () => {
    await using n1 = await startEndpoint('n1', { heartbeatMs: 20, dialTimeoutMs: 5000 });
    const calls: Call[] = [];
    using slow = await startFakeListener((call) => void calls.push(call));
    n1.dial({ n2: slow.address });
    await until('the peer to be gone', () => n1.count('gone n2') === 1 && calls.length > 0);
    for (const call of calls) call.write(encodeHello(sampleHello('n2', 'n1')));
    await until('the stream', () => n1.count('connected n2') === 1);
    expect(n1.events).toEqual(['gone n2', 'connected n2']);
  });

  test('closes a stalled link', async () => {
    await using n1 = await startEndpoint('n1', { pingIntervalMs: 300, pingTimeoutMs: 300 });
    await using n2 = await startEndpoint('n2');
    await using relay = await startSocketRelay(n2.transport.address);
    await n1.connect('n2', relay.address);
    relay.stall();
    await until('the next stream', () => n1.count('connected n2') === 2);
    expect(n1.count('broken n2')).toBe(1);
  });

  test('retries an unresolvable name like a refused connection', async () => {
    await using n1 = await startEndpoint('n1');
    n1.dial({ n2: 'no-such-host.invalid:7401' });
    await until('two tries', () => n1.count('gone n2') >= 2);
    expect(n1.log.filter(({ msg }) => msg === 'cannot reach peer')).toHaveLength(1);
  });

  test('keeps retrying an unavailable peer at a bounded rate', async () => {
    await using n1 = await startEndpoint('n1', { minRedialDelayMs: 1, maxRedialDelayMs: 8 });
    n1.dial({ n2: '127.0.0.1:1' });
    const began = performance.now();
    await until('twenty tries', () => n1.count('gone n2') >= 20);
    // After 1, 2 and 4 ms every delay is at least half of 8 ms.
    expect(performance.now() - began).toBeGreaterThan(16 * 4);
    expect(n1.log.filter(({ msg }) => msg === 'cannot reach peer')).toHaveLength(1);
  });

  test('is redialed immediately when the peer dials in', async () => {
    const limits = { minRedialDelayMs: 60_000, maxRedialDelayMs: 60_000 };
    await using n1 = await startEndpoint('n1', limits);
    const n2 = await startEndpoint('n2');
    const { address } = n2.transport;
    await n2.transport.stop();
    n1.dial({ n2: address });
    await until('the peer to be gone', () => n1.count('gone n2') === 1);
    await using back = await startEndpoint('n2', {}, undefined, address);
    back.dial({ n1: n1.transport.address });
    await until('the stream', () => n1.count('connected n2') === 1);
    expect(n1.events).toEqual(['gone n2', 'connected n2']);
  });

  test('drops a server that sends frames, and logs that once', async () => {
    await using n1 = await startEndpoint('n1', { minRedialDelayMs: 5 });
    using chatty = await startFakeListener((call) => {
      call.on('data', () => {
        call.write(encodeHello(sampleHello('n2', 'n1')));
        for (const frames of encodeFrames([numbered(1)], 1000)) call.write(frames);
      });
    });
    n1.dial({ n2: chatty.address });
    await until('two breaks', () => n1.count('broken n2') >= 2);
    expect(n1.received).toEqual([]);
    expect(n1.log.filter(({ msg }) => msg === 'stream to peer broke')).toHaveLength(1);
  });

  test.for<[string, (call: Call) => void]>([
    ['garbage', (call) => call.write(Buffer.from('garbage'))],
    [
      'frames instead of a hello',
      (call) => call.write(Buffer.concat([...encodeFrames([numbered(1)], 1000)])),
    ],
    ['a message over every limit', (call) => call.write(Buffer.alloc(1 << 20))],
    ['an end without a hello', (call) => call.end()],
    ['an error', (call) => call.emit('error', { code: 12, details: 'unknown method' })],
  ])('does not connect if the server responds with %s', async ([, respond]) => {
    await using n1 = await startEndpoint('n1');
    using listener = await startFakeListener((call) => {
      call.on('error', () => {});
      call.on('data', () => respond(call));
    });
    n1.dial({ n2: listener.address });
    await until('two tries', () => n1.count('gone n2') >= 2);
    expect(new Set(n1.events)).toEqual(new Set(['gone n2']));
    expect(n1.log.filter(({ msg }) => msg === 'cannot reach peer')).toHaveLength(1);
  });

  test('enforces its byte limit while the peer does not read', async () => {
    await using n1 = await startEndpoint('n1', { maxQueuedBytes: 3 << 20 });
    using stalled = await startFakeListener((call) => {
      call.once('data', () => {
        call.write(encodeHello(sampleHello('n2', 'n1')));
        call.pause();
      });
    });
    await n1.connect('n2', stalled.address);
    const peer = sampleHello('n2', 'n2').nodeId;
    const large = {
      kind: 'lastHeartbeatRequest',
      id: 1,
      namespace: 'default',
      instanceId: 'x'.repeat(1 << 20),
    } as const;
    const accepted = Array.from({ length: 4 }, () => n1.transport.send(peer, [large]));
    expect(accepted).toEqual([true, true, false, false]);
    // The limit is in bytes, so a small frame still fits.
    expect(n1.transport.send(peer, [numbered(1)])).toBe(true);
  });
});
