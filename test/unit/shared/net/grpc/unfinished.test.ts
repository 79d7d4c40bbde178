// The server-wide memory limit for incomplete requests.
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from 'node:http2';
import { status } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Method } from '../../../../../src/shared/net/grpc/call.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { pollUntil } from '../../../../support/poll.ts';
import { type Served, servedLimits, serveMethods } from './serve-methods.ts';

const MAX = 500_000;
const LARGE = 400_000;

const one: Method = { requests: 'one', begin: (call) => call.respond(Buffer.alloc(1)) };
/** Reads nothing. */
const many: Method = { requests: 'many', begin: (call) => call.pause() };

const clock = new FakeClock();
let served: Served;
let session: ClientHttp2Session;
beforeAll(async () => {
  const limits = servedLimits({ bufferedBytes: MAX });
  served = await serveMethods({ '/a.B/One': one, '/a.B/Many': many }, { limits, clock });
  session = connect(`http://127.0.0.1:${served.port}`);
});
afterAll(() => {
  session.destroy();
  served.stop();
});

interface OpenCall {
  readonly stream: ClientHttp2Stream;
  /** Undefined until the call has a status. */
  ended(): string | undefined;
}

/** Starts a call and sends `sent` bytes of a message whose declared length is `declared`. */
function start(path: string, declared: number, sent: number): OpenCall {
  const type = 'application/grpc';
  const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': type });
  let ended: string | undefined;
  const note = (fields: object): void => {
    ended ??= (fields as Record<string, string | undefined>)['grpc-status'];
  };
  stream
    .on('response', note)
    .on('trailers', note)
    .on('error', () => undefined)
    .resume();
  const message = Buffer.alloc(5 + sent);
  message.writeUInt32BE(declared, 1);
  stream.write(message);
  return { stream, ended: () => ended };
}

const finished = (call: OpenCall, what: string): Promise<unknown> =>
  pollUntil(() => call.ended() !== undefined, { what, timeoutMs: 5000 });

test.for([
  ['partial requests', '/a.B/One', LARGE + 1],
  ['requests that have not ended', '/a.B/One', LARGE],
  ['unread messages', '/a.B/Many', LARGE],
] as const)(
  '%s stay within the limit, and small requests are still accepted',
  async ([, path, declared]) => {
    const first = start(path, declared, LARGE);
    // A later call on the same connection succeeds.
    const small = start('/a.B/One', 10, 10);
    small.stream.end();
    await finished(small, 'a small request to be served');
    expect(small.ended()).toBe('0');
    const second = start(path, declared, LARGE);
    await finished(second, 'the second to be rejected');
    expect(second.ended()).toBe(String(status.RESOURCE_EXHAUSTED));
    expect(first.ended()).toBeUndefined();
    first.stream.close();
    // Aborted requests no longer count.
    const third = start('/a.B/One', LARGE, LARGE);
    third.stream.end();
    await finished(third, 'the next one to be served');
    expect(third.ended()).toBe('0');
  },
);

test('a request that has stalled for 10 s is evicted for active ones', async () => {
  const hanging = start('/a.B/One', LARGE + 1, LARGE);
  const small = start('/a.B/One', 10, 10);
  small.stream.end();
  await finished(small, 'the beginning of the other request to arrive');
  await clock.advance(10_000);
  const next = start('/a.B/One', LARGE, LARGE);
  next.stream.end();
  await finished(next, 'the next one to be served');
  expect(next.ended()).toBe('0');
  await finished(hanging, 'the stalled one to be evicted');
  expect(hanging.ended()).toBe(String(status.RESOURCE_EXHAUSTED));
});

test('a request of 64 KiB counts as small', async () => {
  const max = 65_536;
  const calls = Array.from({ length: 9 }, () => start('/a.B/One', max, max));
  for (const { stream } of calls) stream.end();
  for (const call of calls) await finished(call, 'all to be served');
  expect(calls.map((call) => call.ended())).toEqual(calls.map(() => '0'));
});
