// The proxy in TCP mode over real sockets: instance selection, and transparent forwarding of data,
// half-closes and resets.
import { once } from 'node:events';
import { describe, expect, test } from 'vitest';
import { deadPort } from '../../client/adapters/http-instances.ts';
import { pollUntil, until } from '../../../support/poll.ts';
import { bytesOf, dialTo, proxyFixture, received, tcpInstance } from './proxy-fixture.ts';

const addressOf = (text: string): { host: string; port: number } => {
  const [host = '', port = ''] = text.split(':');
  return { host, port: Number(port) };
};

const timeoutMs = 10_000;

describe('a connection', () => {
  test('reaches an instance, and half-closes are forwarded in each direction', async () => {
    await using instance = await tcpInstance((socket) => {
      // Responds only after the client's FIN, so the half-closed connection must stay open.
      void received(socket).then((text) => socket.end(`got ${text}`));
    });
    await using env = await proxyFixture((registry) => registry.put('payment', instance));
    const caller = dialTo(env.port);
    caller.end('hello');
    expect(await received(caller)).toBe('got hello');
  });

  test('goes to another instance if one refuses it', async () => {
    await using instance = await tcpInstance((socket) => socket.end('here'));
    const dead = [await deadPort(), await deadPort(), await deadPort(), await deadPort()];
    await using env = await proxyFixture((registry) => {
      for (const address of dead) registry.put('payment', addressOf(address));
      registry.put('payment', instance);
    });
    for (let call = 0; call < 20; call += 1) {
      expect(await received(dialTo(env.port))).toBe('here');
    }
    expect(env.events.filter(({ kind }) => kind === 'failing')).toEqual([]);
  });

  test('does not loop if the proxy itself is registered as an instance', async () => {
    await using env = await proxyFixture(() => undefined);
    env.registry.put('payment', { host: '127.0.0.1', port: env.port });
    await expect(received(dialTo(env.port))).rejects.toThrow('ECONNRESET');
    expect(env.proxy.routes.map(({ connections }) => connections)).toEqual([1]);
    await pollUntil(() => env.events.some(({ kind }) => kind === 'failing'), {
      what: 'the failure event',
      timeoutMs,
    });
    expect(env.events.at(-1)).toMatchObject({
      error: { message: expect.stringContaining('is this proxy itself') as string },
    });
  });

  test('is reset immediately if no instance is available, which is reported once', async () => {
    await using env = await proxyFixture((registry) =>
      registry.put('other', { host: '10.0.0.1', port: 1 }),
    );
    for (let call = 0; call < 3; call += 1) {
      await expect(received(dialTo(env.port))).rejects.toThrow('ECONNRESET');
    }
    expect(env.events.map(({ kind }) => kind)).toEqual(['listening', 'failing']);
    expect(env.events[1]).toMatchObject({
      error: {
        message: 'no instance of payment: 0 instances registered as payment in namespace default',
      },
    });
    await using instance = await tcpInstance((socket) => socket.end('here'));
    env.registry.put('payment', instance);
    expect(await received(dialTo(env.port))).toBe('here');
    expect(env.events.at(-1)?.kind).toBe('served-again');
  });

  test('forwards a reset in both directions', async () => {
    await using instance = await tcpInstance();
    await using env = await proxyFixture((registry) => registry.put('payment', instance));
    const first = dialTo(env.port);
    await until('the first connection', () => instance.sockets.length === 1, timeoutMs);
    const [upstream] = instance.sockets;
    const broken = once(upstream ?? first, 'error');
    first.resetAndDestroy();
    upstream?.resume();
    expect(await broken).toMatchObject([{ code: 'ECONNRESET' }]);

    const second = dialTo(env.port);
    await until('the second connection', () => instance.sockets.length === 2, timeoutMs);
    const ended = once(second.resume(), 'error');
    instance.sockets[1]?.resetAndDestroy();
    expect(await ended).toMatchObject([{ code: 'ECONNRESET' }]);
  });

  test('applies backpressure in both directions', async () => {
    const size = 64 << 20;
    await using instance = await tcpInstance();
    await using env = await proxyFixture((registry) => registry.put('payment', instance));
    const caller = dialTo(env.port);
    await until('the connection', () => instance.sockets.length === 1, timeoutMs);
    const [upstream = caller] = instance.sockets;
    for (const [from, to] of [
      [caller, upstream],
      [upstream, caller],
    ] as const) {
      from.end(Buffer.alloc(size));
      const before = process.memoryUsage().arrayBuffers;
      let written = -1;
      // Wait until the kernel buffers are full.
      await pollUntil(
        () => {
          const flushed = from.bytesWritten - from.writableLength;
          const isStalled = flushed === written;
          written = flushed;
          return isStalled;
        },
        { what: 'the sender to stall', timeoutMs, everyMs: 100 },
      );
      expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(8 << 20);
      const parts = await bytesOf(to);
      expect(parts.reduce((sum, { length }) => sum + length, 0)).toBe(size);
    }
  });
});

describe('an instance that deregisters', () => {
  test('keeps its connections and gets no new ones', async () => {
    await using leaving = await tcpInstance((socket) => socket.pipe(socket));
    await using staying = await tcpInstance((socket) => socket.end('staying'));
    let id = '';
    await using env = await proxyFixture((registry) => {
      id = registry.put('payment', leaving);
    });
    const caller = dialTo(env.port);
    await until('the connection', () => leaving.sockets.length === 1, timeoutMs);
    env.registry.put('payment', staying);
    env.registry.remove(id);
    for (let call = 0; call < 10; call += 1) {
      expect(await received(dialTo(env.port))).toBe('staying');
    }
    caller.end('still here');
    expect(await received(caller)).toBe('still here');
  });
});

describe('the proxy', () => {
  test('enforces its connection limit', async () => {
    await using instance = await tcpInstance((socket) => socket.write('hello'));
    await using env = await proxyFixture((registry) => registry.put('payment', instance), {
      maxConnections: 2,
    });
    const held = [dialTo(env.port), dialTo(env.port)];
    for (const socket of held) await once(socket, 'data');
    await expect(received(dialTo(env.port))).rejects.toThrow('ECONNRESET');
    expect(env.events.at(-1)).toEqual({ kind: 'full', limit: 2 });
    for (const socket of held) socket.destroy();
    await pollUntil(
      () => instance.sockets.every((socket) => socket.readableEnded || socket.destroyed),
      {
        what: 'free connection slots',
        timeoutMs,
      },
    );
  });

  test('waits for connections to close at shutdown, then resets the rest', async () => {
    await using instance = await tcpInstance((socket) => socket.write('hello'));
    await using env = await proxyFixture((registry) => registry.put('payment', instance));
    const [quick, slow] = [dialTo(env.port), dialTo(env.port)];
    await Promise.all([once(quick, 'data'), once(slow, 'data')]);
    const ended = env.proxy.shutDown(300);
    await expect(received(dialTo(env.port))).rejects.toThrow('ECONNREFUSED');
    quick.end();
    for (const socket of instance.sockets) socket.once('end', () => socket.end()).resume();
    await expect(received(slow)).rejects.toThrow('ECONNRESET');
    expect(await ended).toBe(1);
  });
});
