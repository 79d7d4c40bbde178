// DNS queries over real sockets, and the parser alone. Each message gets no response, or one that
// a library can decode and that fits its transport.
import { createSocket, type Socket } from 'node:dgram';
import { connect } from 'node:net';
import { decode, encode } from 'dns-packet';
import * as fc from 'fast-check';
import { parseQuery } from '../../../src/integrations/dns/query.ts';
import { labelBytes, RR_TYPE } from '../../../src/integrations/dns/wire.ts';
import { type DnsFixture, edns, startDnsFixture } from '../../unit/integrations/dns/dns-fixture.ts';
import { framed, queryOf } from '../../support/dns-client.ts';
import { growthTarget } from './growth.ts';
import { mutated } from './mutation.ts';
import { type Target, target } from './target.ts';

const names = [
  'payment.default.svc.cluster.local',
  '_admin._tcp.payment.default.svc.cluster.local',
  'payment.virtual.default.svc.cluster.local',
  'other.default.svc.cluster.local',
  'cluster.local',
  'ns.cluster.local',
  '1.0.64.127.in-addr.arpa',
  'example.org',
  'v1.2.Payment.service.dc1.consul',
  '_payment._tcp.dc1.dc.consul',
  'payment.service.dc2.consul',
  'consul.service.consul',
  'h2.example.node.consul',
  '0a000003.addr.dc1.consul',
  'consul',
];
const seedQueries = names.flatMap((name) =>
  (['A', 'SRV', 'SOA', 'NS'] as const).flatMap((type) =>
    [{}, { additionals: edns() ?? [] }].map((more) => encode(queryOf(name, type, more))),
  ),
);

const HEADER_BYTES = 12;
/** A longer message closes the connection. */
const MAX_TCP_BYTES = 4096;
const MAX_UDP_BYTES = 1232;
const MAX_CONSUL_UDP_BYTES = 8192;
const HOST = '127.0.0.1';

/** A node with 60 instances, and the client socket. */
interface Fixture {
  readonly server: DnsFixture;
  readonly socket: Socket;
}

let fixture: Promise<Fixture> | undefined;

async function begin(): Promise<Fixture> {
  const server = await startDnsFixture({ consulDatacenter: 'dc1' });
  for (let at = 0; at < 60; at++) {
    const host = [`10.0.0.${at}`, `2001:db8::${at}`, `h${at}.example`][at % 3] ?? '';
    await server.register(`i${at}`, { host, tags: ['v1.2'], ports: new Map([['admin', 9000]]) });
  }
  return { server, socket: createSocket('udp4') };
}

const isQuery = (message: Buffer): boolean =>
  message.length >= HEADER_BYTES && ((message[2] ?? 0) & 0x80) === 0;

/** Returns the response to the message, or undefined if a later query gets its response first. */
function overUdp({ server, socket }: Fixture, message: Buffer): Promise<Buffer | undefined> {
  const next = encode(queryOf('cluster.local', 'SOA'));
  // Use an id that differs from the message's.
  next.writeUInt8((message[0] ?? 0) ^ 1, 0);
  return new Promise((resolve) => {
    socket.once('message', (reply) => resolve(reply[0] === next[0] ? undefined : reply));
    socket.send(message, server.port, HOST);
    // The follow-up query ends the wait if the message must get no response.
    if (!isQuery(message)) socket.send(next, server.port, HOST);
  });
}

/** Sends the chunks one by one, and resolves with all responses once the server has closed. */
function overTcp({ server }: Fixture, chunks: readonly Buffer[]): Promise<readonly Buffer[]> {
  return new Promise((resolve, reject) => {
    const socket = connect({ port: server.port, host: HOST, allowHalfOpen: true, noDelay: true });
    const parts: Buffer[] = [];
    socket.on('data', (part: Buffer) => parts.push(part));
    socket.once('end', () => socket.destroy());
    socket.once('close', () => resolve(framesOf(Buffer.concat(parts), 0xffff)));
    // After an invalid length the server closes while the rest is still being sent.
    socket.on('error', (error) => {
      if (socket.connecting) reject(error);
    });
    const send = (index: number): void => {
      const chunk = chunks[index];
      if (chunk === undefined) socket.end();
      else socket.write(chunk, () => setImmediate(send, index + 1));
    };
    send(0);
  });
}

/** The complete messages of a TCP stream, up to the first invalid length. */
function framesOf(stream: Buffer, maxBytes: number): readonly Buffer[] {
  const frames: Buffer[] = [];
  for (let at = 0; at + 2 <= stream.length;) {
    const length = stream.readUInt16BE(at);
    if (length === 0 || length > maxBytes || at + 2 + length > stream.length) break;
    frames.push(stream.subarray(at + 2, (at += 2 + length)));
  }
  return frames;
}

function checkResponse(query: Buffer, response: Buffer): void {
  if (!response.subarray(0, 2).equals(query.subarray(0, 2))) throw new Error('another id');
  if (decode(response).type !== 'response') throw new Error('a query as the response');
  if (decode.bytes !== response.length) throw new Error('bytes after the last record');
}

async function checkUdp(query: Buffer): Promise<Buffer | undefined> {
  const response = await overUdp(await (fixture ??= begin()), query);
  if ((response !== undefined) !== isQuery(query)) throw new Error('a wrong response, or none');
  if (response === undefined) return undefined;
  checkResponse(query, response);
  const name = decode(response).questions?.[0]?.name ?? '';
  const maxBytes = /\.consul$/i.test(name) ? MAX_CONSUL_UDP_BYTES : MAX_UDP_BYTES;
  if (response.length > maxBytes) throw new Error(`${response.length} bytes for ${name}`);
  return response;
}

async function checkTcp(stream: Buffer, cuts: readonly number[]): Promise<void> {
  const offsets = cuts
    .map((cut) => cut % (stream.length + 1))
    .toSorted((one, other) => one - other);
  const chunks = [0, ...offsets].map((start, index) => stream.subarray(start, offsets[index]));
  const responses = await overTcp(await (fixture ??= begin()), chunks);
  const frames = framesOf(stream, MAX_TCP_BYTES);
  const queries = frames.filter(isQuery);
  // A reset after trailing garbage may discard responses that were sent.
  const isClean = frames.reduce((sum, { length }) => sum + 2 + length, 0) === stream.length;
  if (isClean ? responses.length !== queries.length : responses.length > queries.length) {
    throw new Error(`${responses.length} responses to ${queries.length} queries`);
  }
  for (const [index, response] of responses.entries()) {
    checkResponse(queries[index] ?? Buffer.alloc(0), response);
  }
}

async function end(): Promise<void> {
  const started = await fixture;
  started?.socket.close();
  await started?.server[Symbol.asyncDispose]();
  fixture = undefined;
}

const mutatedQuery = mutated(seedQueries, [0, 12]);
const headerOf = (questionCount: number, additionalCount: number): Buffer => {
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt16BE(questionCount, 4);
  header.writeUInt16BE(additionalCount, 10);
  return header;
};

const WORDS = ['payment', '_payment', 'default', 'virtual', '_tcp', '_admin', '1', '127'];
const SEPARATORS = ['/', '.', '*', ' ', '\0', '\x07', '\xff'];
const label = fc
  .array(fc.constantFrom(...WORDS, ...WORDS, ...SEPARATORS), { minLength: 1, maxLength: 3 })
  .map((parts) => parts.join(''));
const domain = fc.constantFrom(
  'svc.cluster.local',
  'addr.cluster.local',
  '64.127.in-addr.arpa',
  'consul',
  'service.consul',
  'node.dc1.consul',
  'addr.dc1.dc.consul',
);

/** A question and a record, each with a pointer as its name. */
const SMALLEST_PARTS = [
  Buffer.from('c00c00010001', 'hex'),
  Buffer.from('c00c00010001000000000000', 'hex'),
];

export const dnsTargets: readonly Target[] = [
  target({
    name: 'dns',
    what: 'mutated DNS queries over UDP',
    cases: mutatedQuery,
    run: async (query) => {
      await checkUdp(query);
    },
    end,
  }),
  target({
    name: 'dns-names',
    what: 'DNS names with separators inside their labels',
    cases: fc.tuple(fc.array(label, { maxLength: 4 }), domain),
    async run([labels, suffix]) {
      const name = labelBytes([...labels, ...suffix.split('.')]);
      const query = Buffer.concat([headerOf(1, 0), name, Buffer.from([0, 0, RR_TYPE.srv, 0, 1])]);
      const records = (await checkUdp(query))?.readUInt16BE(6);
      // Consul's service names may contain underscores, so joined words can be a valid name.
      const isWord = (one: string): boolean =>
        suffix.endsWith('consul') ? /^\w+$/.test(one) : WORDS.includes(one);
      const isValid = labels.every(isWord);
      if (records !== 0 && !isValid) throw new Error('an invalid name has records');
    },
    end,
  }),
  target({
    name: 'dns-tcp',
    what: 'pipelined DNS queries over TCP, in any chunks and with wrong lengths',
    share: 0.5,
    cases: fc.tuple(
      fc.oneof(
        fc
          .array(mutatedQuery, { maxLength: 5 })
          .map((queries) => Buffer.concat(queries.map(framed))),
        mutated([Buffer.concat(seedQueries.slice(0, 4).map(framed))], [0]),
      ),
      fc.array(fc.nat(), { maxLength: 4 }),
    ),
    run: ([stream, cuts]) => checkTcp(stream, cuts),
    end,
  }),
  growthTarget({
    name: 'dns-growth',
    what: 'the cost of parsing a large DNS query',
    seeds: [
      ...seedQueries.slice(0, 2),
      headerOf(0xffff, 0),
      Buffer.concat([headerOf(1, 0xffff), Buffer.from([0, 0, 1, 0, 1])]),
    ],
    pieces: [...SMALLEST_PARTS, Buffer.from([0]), '\x01a'],
    // Far beyond any message, so that quadratic cost would be measurable.
    bytes: 512 * 1024,
    run: (input) => input.length >= HEADER_BYTES && parseQuery(input),
  }),
  {
    ...growthTarget({
      name: 'dns-tcp-growth',
      what: 'the cost of a long TCP stream of DNS queries',
      seeds: seedQueries.slice(-4).map(framed),
      pieces: [...seedQueries.slice(-4), Buffer.from([0]), headerOf(0, 0)].map(framed),
      bytes: 32 * 1024,
      run: async (stream) => overTcp(await (fixture ??= begin()), [stream]),
    }),
    end,
  },
];
