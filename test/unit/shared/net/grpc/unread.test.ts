// How long the server keeps responses that the client does not read.
import { connect } from 'node:http2';
import { expect, test } from 'vitest';
import type { Call } from '../../../../../src/shared/net/grpc/call.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { pollUntil } from '../../../../support/poll.ts';
import { serveMethods } from './serve-methods.ts';

const CANCEL = 8;

/** A call whose client receives no data until it raises its window with SETTINGS. */
async function unreadCall(begin: (call: Call) => void, deadline: object) {
  const clock = new FakeClock();
  const method = { requests: 'one', begin } as const;
  // The client cannot acknowledge pings while the fake clock advances.
  const served = await serveMethods({ '/a.B/C': method }, { clock, checkMs: 1e9 });
  const session = connect(`http://127.0.0.1:${served.port}`, {
    settings: { initialWindowSize: 0 },
  });
  const request = session.request({
    ':method': 'POST',
    ':path': '/a.B/C',
    'content-type': 'application/grpc',
    ...deadline,
  });
  request.on('error', () => undefined);
  request.end(Buffer.alloc(5));
  await new Promise((resolve) => request.once('response', resolve));
  const stop = (): void => {
    session.destroy();
    served.stop();
  };
  return { clock, request, session, stop };
}

const respond = (call: Call): void => call.respond(Buffer.alloc(1000));

test.for([
  ['a response', respond, { 'grpc-timeout': '1S' }, 5900],
  ['a stream', (call: Call) => call.write(Buffer.alloc(1000)), { 'grpc-timeout': '1S' }, 5900],
  ['a response without a deadline', respond, {}, 59_900],
] as const)('%s is discarded after a timeout', async ([, begin, deadline, keptMs]) => {
  const { clock, request, stop } = await unreadCall(begin, deadline);
  await clock.advance(keptMs);
  expect(request.closed).toBe(false);
  await clock.advance(200);
  await pollUntil(() => request.closed, { what: 'the call to end', timeoutMs: 5000 });
  expect(request.rstCode).toBe(CANCEL);
  stop();
});

test('a response is kept while the client reads it slowly', async () => {
  const { clock, request, session, stop } = await unreadCall(respond, {});
  await clock.advance(40_000);
  await new Promise<void>((resolve) =>
    session.settings({ initialWindowSize: 600 }, () => resolve()),
  );
  await pollUntil(() => request.readableLength === 600, { what: 'a part', timeoutMs: 5000 });
  await clock.advance(60_000);
  expect(request.closed).toBe(false);
  const parts: Buffer[] = [];
  request.on('data', (part: Buffer) => parts.push(part));
  await pollUntil(() => request.closed, { what: 'the rest', timeoutMs: 5000 });
  expect([Buffer.concat(parts).length, request.rstCode]).toEqual([1005, 0]);
  stop();
});
