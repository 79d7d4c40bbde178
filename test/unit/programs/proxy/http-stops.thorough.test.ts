// Every exchange ends and frees what it holds, wherever either side stops. TEST_SEED varies the cases.
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { setImmediate as nextIteration } from 'node:timers/promises';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { Picked, ServiceCaller } from '../../../../src/client/index.ts';
import { pollUntil } from '../../../support/poll.ts';
import { TEST_SEED } from '../../../support/test-variables.ts';
import { dialTo, tcpInstance } from './proxy-fixture.ts';
import { restartFixture } from './restart-fixture.ts';

const CASES = 250;
const BATCHES = 2;
/** Below the proxy's own limits of 60 s, which must not be what ends an exchange. */
const timeoutMs = 45_000;
/** The last bytes of every body, and of nothing else. */
const END = '<end>';
const LARGE = 'x'.repeat(100_000) + END;
const UPGRADE = 'Connection: Upgrade\r\nUpgrade: chat\r\n';
const sized = (body: string): string => `Content-Length: ${body.length}\r\n\r\n${body}`;
const CHUNKS = `Transfer-Encoding: chunked\r\n\r\n2; a=b\r\nhi\r\n5\r\n${END}\r\n0\r\nT: 1\r\n\r\n`;
const request = (method: string, rest: string): string =>
  `${method} /ID/ HTTP/1.1\r\nHost: a\r\n${rest}`;
const CONNECT = 'CONNECT payment:80 HTTP/1.1\r\nHost: payment:80\r\n\r\n';

const REQUESTS = [
  request('GET', '\r\n'),
  request('GET', 'Connection: close\r\n\r\n'),
  request('GET', `${UPGRADE}\r\n`),
  request('POST', UPGRADE + sized(END)),
  request('LIST', sized(END)),
  request('PUT', sized(END)),
  request('PUT', `Expect: 100-continue\r\n${sized(END)}`),
  request('POST', sized(LARGE)),
  request('POST', CHUNKS),
  CONNECT + request('POST', sized(END)),
];
const RESPONSES = [
  `HTTP/1.1 200 OK\r\n${sized(END)}`,
  `HTTP/1.1 200 OK\r\n${sized(LARGE)}`,
  `HTTP/1.1 200 OK\r\n${CHUNKS}`,
  `HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n${CHUNKS}`,
  `HTTP/1.1 200 OK\r\n\r\nuntil the close${END}`,
  `HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n${sized(END)}`,
  `HTTP/1.1 503 Busy\r\n${sized(END)}`,
  `HTTP/1.1 413 Too Large\r\nConnection: close\r\n${sized(END)}`,
  `HTTP/1.1 101 Go\r\n${UPGRADE}\r\nhello${END}`,
];

/** A message, of which a side sends a prefix in several writes. */
const output = (texts: readonly string[]) =>
  fc.constantFrom(...texts).chain((text) => {
    const offset = fc.oneof(fc.nat(Math.min(text.length, 150)), fc.nat(text.length));
    return fc.record({
      text: fc.constant(text),
      length: fc.oneof(offset, fc.constant(text.length), fc.constant(text.length - 1)),
      cuts: fc.array(offset, { maxLength: 5 }),
    });
  });

const scripts = fc.record({
  client: output(REQUESTS),
  instance: output(RESPONSES),
  stopper: fc.constantFrom('client', 'instance'),
  isReset: fc.boolean(),
  /** Loop iterations between the last write and the stop. */
  delay: fc.nat(12),
});
type Script = typeof scripts extends fc.Arbitrary<infer T> ? T : never;

/** The other side stays silent after its prefix, so only the stop can end the exchange. */
async function play(socket: Socket, side: Script['stopper'], script: Script, id: string) {
  const { text, length, cuts } = script[side];
  // An instance can stop only an exchange that has reached it.
  const headBytes = text.indexOf('\r\n\r\n', text.indexOf('/ID/')) + 4;
  const end = side === 'client' && script.stopper !== side ? Math.max(length, headBytes) : length;
  let at = 0;
  for (const cut of [...cuts.filter((one) => one < end).toSorted((a, b) => a - b), end]) {
    if (socket.writable) socket.write(text.replace('/ID/', id).slice(at, cut), 'latin1');
    at = cut;
    await nextIteration();
  }
  if (script.stopper !== side) return;
  for (let count = 0; count < script.delay; count += 1) await nextIteration();
  if (!script.isReset) socket.end();
  else if (!socket.writableEnded && !socket.destroyed) socket.resetAndDestroy();
}

/** Resolves with what the client has received, once its connection has closed. */
async function runClient(port: number, script: Script, id: string): Promise<string> {
  const socket = dialTo(port).setNoDelay();
  let received = '';
  const closed = new Promise((resolve) => socket.once('close', resolve));
  socket.on('error', () => undefined).on('end', () => socket.end());
  socket.on('data', (bytes: Buffer) => {
    received += bytes.toString('latin1');
    // A complete response ends the exchange, and may leave the connection open.
    if (/(<end>|T: 1\r\n\r\n|rollcall proxy: .*\n)$/.test(received.slice(-300))) {
      const awaitsLastChunk = received.includes('chunked') && received.endsWith(END);
      if (!awaitsLastChunk) socket.end();
    }
  });
  await once(socket, 'connect');
  await play(socket, 'client', script, id);
  await closed;
  return received;
}

/** Observes the picks of the real load balancer, which publishes no count of them. */
function countPicks({ picker }: ServiceCaller): { total: number; readonly open: Set<Picked> } {
  const picks = { total: 0, open: new Set<Picked>() };
  const pick = picker.pick.bind(picker);
  picker.pick = (...options) => {
    const picked = pick(...options);
    if (picked === undefined) return undefined;
    picks.total += 1;
    picks.open.add(picked);
    for (const name of ['cancel', Symbol.dispose] as const) {
      const end = picked[name].bind(picked);
      picked[name] = () => {
        picks.open.delete(picked);
        end();
      };
    }
    return picked;
  };
  return picks;
}

const describeScript = (script: Script): string =>
  JSON.stringify(script).replaceAll(/x{100,}/g, 'x...');

/** Four characters, as `/ID/` has, so that the offsets of a script stay valid. */
const idOf = (index: number): string => `/${index.toString(36).padStart(2, '0')}/`;

test.for(['listed', 'restarting'])('every exchange with a %s instance ends', async (state) => {
  const all = await fc.sample(scripts, { seed: TEST_SEED, numRuns: BATCHES * CASES });
  const byId = new Map(all.map((script, index) => [idOf(index), script]));
  await using instance = await tcpInstance((socket) => {
    socket.setNoDelay().on('end', () => socket.end());
    socket.once('data', (bytes: Buffer) => {
      const script = byId.get(/\/\w\w\//.exec(String(bytes))?.[0] ?? '');
      if (script !== undefined) void play(socket, 'instance', script, '');
    });
  });
  // With a frozen clock, the pool closes no connection because of its age.
  await using env = await restartFixture(instance, { http: true, connectMs: timeoutMs }, 'frozen');
  const picks = countPicks(env.route.balancer);
  const entries = [...byId];
  for (let batch = 0; batch < BATCHES; batch += 1) {
    env.put(instance, 10 * timeoutMs);
    await env.route.balancer.ready();
    if (state === 'restarting') await env.leave();
    const open = new Set<Script>();
    const completed: string[] = [];
    for (const [id, script] of entries.splice(0, CASES)) {
      open.add(script);
      void runClient(env.port, script, id).then((received) => {
        const isCut = script.instance.length < script.instance.text.length;
        if (isCut && received.includes('\r\n0\r\n')) completed.push(describeScript(script));
        return open.delete(script);
      });
    }
    const explain = (): string => [...open].slice(0, 3).map(describeScript).join('\n');
    const haveStopped = (): boolean => [...open].every(({ stopper }) => stopper !== 'client');
    await pollUntil(haveStopped, { what: 'the clients that stop', timeoutMs, explain });
    env.put(instance, 10 * timeoutMs);
    await pollUntil(() => open.size === 0, { what: 'the other clients', timeoutMs, explain });
    expect(completed, 'truncated responses that look complete').toEqual([]);

    const counts = (): object => ({
      connections: env.proxy.openConnections,
      picks: picks.open.size,
      held: env.route.held,
      upstreams: instance.sockets.filter((socket) => !socket.destroyed).length,
    });
    const none = { connections: 0, picks: 0, held: 0, upstreams: 0 };
    await expect.poll(counts, { timeout: timeoutMs }).toEqual(none);
  }
  expect(picks.total).toBeGreaterThan(CASES / 2);
});
