// Clients repeatedly send garbage while three nodes exchange frames. Each is dropped with a
// rate-limited warning, and all frames between the nodes arrive in order.
import { once } from 'node:events';
import { connect } from 'node:net';
import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../src/shared/lib/ids.ts';
import { seededRandom } from '../../../../src/shared/lib/random.ts';
import { openExchange } from './exchange.ts';
import { encodeHello } from '../../../../src/core/transport/wire.ts';
import { sampleHello } from '../../../support/peer-frames.ts';
import { numbered, startEndpoint, type TransportEndpoint, until } from './transport-endpoint.ts';

const random = seededRandom(11);
const noise = (bytes: number): Buffer =>
  Buffer.from(Array.from({ length: bytes }, () => random.integer(0, 256)));

const preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
const emptySettings = Buffer.of(0, 0, 0, 4, 0, 0, 0, 0, 0);
/** An HTTP/2 frame: length, type, flags, stream, content. */
function http2Frame(length: number, type: number, stream: number, content: Buffer): Buffer {
  const head = Buffer.alloc(9);
  head.writeUIntBE(length, 0, 3);
  head[3] = type;
  head.writeUInt32BE(stream, 5);
  return Buffer.concat([head, content]);
}

/** Raw bytes to send to the port. */
const rawBytes: readonly (readonly [string, () => Buffer])[] = [
  ['noise', () => noise(2000)],
  ['HTTP/1.1', () => Buffer.from('GET /metrics HTTP/1.1\r\nHost: n1\r\n\r\n')],
  ['a partial TLS handshake', () => Buffer.concat([Buffer.of(0x16, 3, 1, 0x02, 0, 1), noise(500)])],
  ['HTTP/2 and then noise', () => Buffer.concat([preface, emptySettings, noise(2000)])],
  [
    'a frame of maximum length',
    () => Buffer.concat([preface, emptySettings, http2Frame(0xffffff, 0, 1, noise(900))]),
  ],
  [
    'invalid headers',
    () => Buffer.concat([preface, emptySettings, http2Frame(300, 1, 1, noise(300))]),
  ],
  ['settings on a stream', () => Buffer.concat([preface, http2Frame(6, 4, 3, noise(6))])],
];

async function sendRaw(address: string, bytes: Buffer): Promise<void> {
  const [host = '', port = ''] = address.split(':');
  const socket = connect(Number(port), host);
  socket.on('error', () => {}).resume();
  const closed = once(socket, 'close');
  // Close, in case the node is waiting for the rest of an incomplete frame.
  socket.end(bytes);
  await closed;
}

/** Sends `before` followed by random bytes. Resolves when the server ends the stream. */
async function sendStream(address: string, before: readonly Buffer[]): Promise<void> {
  using stream = openExchange(address);
  for (const message of before) stream.call.write(message);
  stream.call.write(noise(1 + random.integer(0, 3000)));
  await until('the end of the stream', () => stream.ended.length > 0);
}

interface Mesh {
  readonly nodes: readonly TransportEndpoint[];
  /** Every node sends to both others. */
  readonly sendAll: () => void;
  /** True if all sent frames have arrived, once and in order. */
  readonly allArrived: () => boolean;
}

async function connectAll(nodes: readonly TransportEndpoint[]): Promise<Mesh> {
  const names = ['n1', 'n2', 'n3'];
  const addresses = Object.fromEntries(
    names.map((name, at) => [name, nodes[at]?.transport.address ?? '']),
  );
  for (const [at, node] of nodes.entries()) {
    const others = Object.entries(addresses).filter(([name]) => name !== names[at]);
    node.dial(Object.fromEntries(others));
  }
  await until('every stream', () => nodes.every(({ events }) => events.length === 2));
  let sent = 0;
  return {
    nodes,
    sendAll: () => {
      for (const [at, node] of nodes.entries()) {
        for (const name of names) {
          if (name === names[at]) continue;
          expect(node.transport.send(nodeId(name), [numbered(sent)])).toBe(true);
        }
      }
      sent++;
    },
    allArrived: () =>
      nodes.every(({ received }, at) =>
        names.every((name) => {
          if (name === names[at]) return true;
          const got = received.filter(({ from }) => from === name);
          return (
            got.length === sent && got.every(({ frame }, id) => 'id' in frame && frame.id === id)
          );
        }),
      ),
  };
}

/** Expects at most one warning per event and peer, since the test takes under a minute. */
function expectFewLines({ log }: TransportEndpoint): void {
  const lines = new Map<string, number>();
  for (const { msg, peer, level } of log) {
    if (Number(level) < 40) continue;
    const key = `${msg} ${String(peer)}`;
    lines.set(key, (lines.get(key) ?? 0) + 1);
  }
  expect([...lines].filter(([, count]) => count > 1)).toEqual([]);
}

describe('three connected nodes', () => {
  test('are unaffected by clients that send invalid or incomplete HTTP/2', async () => {
    await using n1 = await startEndpoint('n1', { helloTimeoutMs: 1000 });
    await using n2 = await startEndpoint('n2');
    await using n3 = await startEndpoint('n3');
    const mesh = await connectAll([n1, n2, n3]);
    for (let round = 0; round < 4; round++) {
      const attacks = rawBytes.map(([, bytes]) => sendRaw(n1.transport.address, bytes()));
      for (let i = 0; i < 20; i++) mesh.sendAll();
      await Promise.all(attacks);
      await until('every frame', mesh.allArrived);
    }
    for (const node of mesh.nodes) expect(node.events).toHaveLength(2);
    expect(n1.log.some(({ msg }) => msg === 'a connection ended without a hello')).toBe(true);
    expectFewLines(n1);
  });

  test('drop a peer that sends a hello and then garbage, every time it reconnects', async () => {
    await using n1 = await startEndpoint('n1');
    await using n2 = await startEndpoint('n2');
    await using n3 = await startEndpoint('n3');
    const mesh = await connectAll([n1, n2, n3]);
    const hello = encodeHello(sampleHello('n4', 'n1'));
    for (let round = 0; round < 5; round++) {
      const attacks = [[], [hello], [noise(50)], [hello, hello]].map((before) =>
        sendStream(n1.transport.address, before),
      );
      for (let i = 0; i < 20; i++) mesh.sendAll();
      await Promise.all(attacks);
      await until('every frame', mesh.allArrived);
    }
    for (const node of mesh.nodes) expect(node.events).toHaveLength(2);
    const warnings = n1.log.filter(({ msg }) => msg === 'peer sent an invalid frame');
    expect(new Set(warnings.map(({ peer }) => peer))).toEqual(new Set(['127.0.0.1', 'n4']));
    expectFewLines(n1);
  });
});
