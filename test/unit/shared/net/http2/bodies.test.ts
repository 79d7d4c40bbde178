// Body transfer and flow control between the HTTP/2 client and server.
import { createHash } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { ClientConnection } from '../../../../../src/shared/net/http2/client-connection.ts';
import { ServerConnection } from '../../../../../src/shared/net/http2/server-connection.ts';
import type { Stream, StreamEvents } from '../../../../../src/shared/net/http2/stream.ts';
import { pollUntil } from '../../../../support/poll.ts';
import { duplexPair, limits, REQUEST } from './pair.ts';

const noop = (): void => undefined;
const lenient = { ...limits, streams: 100, floodLimits: { burst: 1e9, perSecond: 1e9 } };

/** Connects a client to a server that passes each stream to `onStream`. */
function connectPair(onStream: (stream: Stream) => void, windowBytes = 100_000): ClientConnection {
  const [clientEnd, serverEnd] = duplexPair();
  const options = { limits: { ...lenient, windowBytes }, now: () => 0 };
  expect(new ServerConnection(serverEnd, { ...options, onStream }).isClosed).toBe(false);
  return new ClientConnection(clientEnd, options);
}

const echo = (stream: Stream): void => {
  stream.writeHeaders([{ name: ':status', value: '200' }]);
  stream.events = {
    onHeaders: noop,
    onData: (chunk) => stream.write(Buffer.from(chunk)),
    onEnd: () => stream.end([{ name: 'done', value: 'yes' }]),
    onAbort: noop,
  };
};

interface Recorder extends StreamEvents {
  readonly hash: ReturnType<typeof createHash>;
  bytes: number;
  readonly events: string[];
}

function recorder(): Recorder {
  const got: Recorder = {
    hash: createHash('sha256'),
    bytes: 0,
    events: [],
    onHeaders: (fields) => got.events.push(...fields.map(({ name, value }) => `${name} ${value}`)),
    onData: (chunk) => {
      got.hash.update(chunk);
      got.bytes += chunk.length;
    },
    onEnd: () => got.events.push('end'),
    onAbort: () => got.events.push('gone'),
  };
  return got;
}

const isDone = ({ events }: Recorder): boolean => events.includes('end') || events.includes('gone');

describe('a body', () => {
  test.for([1, 16_384, 16_385, 65_535, 65_536, 3_000_000])(
    'of %i bytes is echoed intact through small and large windows',
    async (size) => {
      const body = Buffer.alloc(size, 'the quick brown fox ');
      for (const windowBytes of [1000, 100_000, 16 << 20]) {
        const got = recorder();
        const client = connectPair(echo, windowBytes);
        client.begin(REQUEST, got).writeLast(body);
        await pollUntil(() => isDone(got), { what: 'a response' });
        expect(got.events).toEqual([':status 200', 'done yes', 'end']);
        expect(got.bytes).toBe(size);
        expect(got.hash.digest('hex')).toBe(createHash('sha256').update(body).digest('hex'));
        expect(client.streams).toBe(0);
      }
    },
  );

  test('is not blocked by another stream that is not being read', async () => {
    const streams: Stream[] = [];
    const client = connectPair((stream) => {
      streams.push(stream);
      echo(stream);
    });
    const [slow, fast] = [recorder(), recorder()];
    const first = client.begin(REQUEST, slow);
    first.pause();
    first.writeLast(Buffer.alloc(1_000_000));
    client.begin(REQUEST, fast).writeLast(Buffer.alloc(500_000));
    await pollUntil(() => isDone(fast), { what: 'the fast one' });
    expect(isDone(slow)).toBe(false);
    expect(slow.bytes).toBeLessThanOrEqual(100_000);
    expect(streams[0]?.pendingBytes).toBeGreaterThan(0);
    first.resume();
    await pollUntil(() => isDone(slow), { what: 'the slow one' });
    expect(slow.bytes).toBe(1_000_000);
  });

  test('notifies its writer once when it has been sent completely', async () => {
    const events: string[] = [];
    const client = connectPair((stream) => {
      stream.writeHeaders([{ name: ':status', value: '200' }]);
      stream.whenFlushed(() => {
        events.push('at once');
        stream.write(Buffer.alloc(400_000));
        stream.whenFlushed(() => events.push(`after ${got.bytes > 250_000}`));
      });
    });
    const got = recorder();
    client.begin(REQUEST, got);
    await pollUntil(() => events.length === 2, { what: 'both calls' });
    expect(events).toEqual(['at once', 'after true']);
  });
});

describe('a call that ends early', () => {
  test('is aborted on both sides, and the connection stays open', async () => {
    const gone: string[] = [];
    const client = connectPair((stream) => {
      stream.events = { ...recorder(), onAbort: () => void gone.push('server') };
    });
    const got = recorder();
    const stream = client.begin(REQUEST, got);
    stream.reset(8);
    await pollUntil(() => gone.length > 0, { what: 'the reset to arrive' });
    expect(got.events).toEqual(['gone']);
    expect(client.isClosed).toBe(false);
  });

  test('gets its response before the request is complete', async () => {
    const client = connectPair((stream) => {
      stream.writeHeaders([{ name: ':status', value: '415' }], true);
    });
    const got = recorder();
    const stream = client.begin(REQUEST, got);
    stream.writeLast(Buffer.alloc(1_000_000));
    await pollUntil(() => isDone(got), { what: 'a response' });
    expect(got.events).toEqual([':status 415', 'end']);
    expect(client.streams).toBe(0);
  });

  test('is aborted when its connection closes', async () => {
    const client = connectPair(noop);
    const got = recorder();
    client.begin(REQUEST, got);
    client.destroy();
    await pollUntil(() => isDone(got), { what: 'the end' });
    expect(got.events).toEqual(['gone']);
  });
});
