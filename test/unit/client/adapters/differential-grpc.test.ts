// The same gRPC calls go to a server directly and through the SDK, and must have the same outcome.
import { readFileSync } from 'node:fs';
import {
  type CallOptions,
  Client,
  type ClientOptions,
  credentials,
  Metadata,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  status,
} from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { fixed } from '../../../../src/client/sdk.ts';
import { testRegistry } from '../../../../src/client/testing/test-registry.ts';
import { bindGrpc } from '../../../support/bind-grpc.ts';
import { Certificates } from '../../../support/certificates.ts';
import { silentPort } from '../../../support/silent-port.ts';

const METHOD = '/test.Echo/Talk';
const encode = (text: string): Buffer => Buffer.from(text);

function talk(call: ServerDuplexStream<string, string>): void {
  const { metadata } = call;
  const isFifth = String(metadata.get('grpc-previous-rpc-attempts')) === '4';
  call.on('data', (text: string) => {
    if (text === 'flaky' && !isFifth) call.emit('error', { code: status.UNAVAILABLE });
    else if (text === 'end') call.end();
    else call.write(`${call.getHost()} ${text.length}`);
  });
}

/** Starts a TLS server for the name `pay`. */
async function start() {
  using certificates = new Certificates();
  certificates.issue('pay', { hosts: ['pay'] });
  const file = (name: string): Buffer => readFileSync(certificates.path(name));
  const pair = { cert_chain: file('pay.crt'), private_key: file('pay.key') };
  const security = credentials.createSsl(file('ca.crt'));
  const server = new Server();
  server.register(METHOD, talk, encode, String, 'bidi');
  onTestFinished(() => server.forceShutdown());
  const port = await bindGrpc(server, undefined, ServerCredentials.createSsl(null, [pair]));
  const open = (target: string, options: ClientOptions): Client => {
    const client = new Client(target, security, options);
    onTestFinished(() => client.close());
    return client;
  };
  return { port, address: `127.0.0.1:${port}`, open };
}

interface Case {
  readonly messages?: readonly string[];
  readonly channel?: ClientOptions;
  readonly call?: () => CallOptions;
  readonly name?: string;
  readonly cancels?: true;
}

async function outcomeOf(
  client: Client,
  { messages = ['x', 'end'], call, cancels }: Case,
  metadata = new Metadata(),
): Promise<string> {
  const stream = client.makeBidiStreamRequest(METHOD, encode, String, metadata, call?.() ?? {});
  const received: string[] = [];
  for (const message of messages) stream.write(message);
  stream.on('data', (text: string) => (cancels ? stream.cancel() : received.push(text)));
  return new Promise((resolve) => {
    stream.on('error', ({ code }: { code: status }) => resolve(status[code]));
    stream.on('end', () => resolve(received.join()));
  });
}

const config = (method: object): ClientOptions => ({
  'grpc.service_config': JSON.stringify({ methodConfig: [{ name: [{}], ...method }] }),
});
const retryPolicy = {
  maxAttempts: 5,
  initialBackoff: '0.001s',
  maxBackoff: '0.001s',
  backoffMultiplier: 1,
  retryableStatusCodes: ['UNAVAILABLE'],
};

test.for<[string, string, Case]>([
  ['a stream of large messages', 'pay 1,pay 3000000', { messages: ['x', 'x'.repeat(3e6), 'end'] }],
  [
    'a deadline',
    'DEADLINE_EXCEEDED',
    { messages: [], call: () => ({ deadline: Date.now() + 50 }) },
  ],
  [
    'a configured timeout',
    'DEADLINE_EXCEEDED',
    { messages: [], channel: config({ timeout: '0.050000000s' }) },
  ],
  ['a cancellation', 'CANCELLED', { messages: ['x'], cancels: true }],
  ['a size limit', 'RESOURCE_EXHAUSTED', { channel: { 'grpc.max_receive_message_length': 2 } }],
  ['no retries', 'UNAVAILABLE', { messages: ['flaky'] }],
  [
    'a retry policy',
    'CANCELLED',
    { messages: ['flaky'], cancels: true, channel: config({ retryPolicy }) },
  ],
  ['the authority of a call', 'tenant 1', { call: () => ({ host: 'tenant' }) }],
  ['a wrong TLS name', 'UNAVAILABLE', { name: 'other' }],
])('%s', async ([, expected, given]) => {
  const { address, open } = await start();
  const { name = 'pay', channel } = given;
  await using client = fixed({ [name]: [address] });
  const byName = { 'grpc.ssl_target_name_override': name, 'grpc.default_authority': name };
  expect(await outcomeOf(open(address, { ...byName, ...channel }), given)).toBe(expected);
  const routed = open(`rollcall:///${name}`, { ...client.grpc(), ...channel });
  expect(await outcomeOf(routed, given)).toBe(expected);
});

test('waitForReady waits for an instance', async () => {
  const { port, open } = await start();
  const registry = testRegistry();
  await using client = registry.client();
  const routed = open('rollcall:///pay', client.grpc());
  const waiting = outcomeOf(routed, {}, new Metadata({ waitForReady: true }));
  expect(await outcomeOf(routed, {})).toBe('UNAVAILABLE');
  registry.put('pay', { host: '127.0.0.1', port });
  expect(await waiting).toBe('pay 1');
});

test('calls whose affinity is to a lost host go to another instance', async () => {
  const { address, open } = await start();
  await using lost = await silentPort();
  await using client = fixed({ pay: [lost.address, address] });
  const routed = open('rollcall:///pay', client.grpc({ affinity: { header: 'user' } }));
  const calls = Array.from({ length: 20 }, (_, user) =>
    outcomeOf(routed, {}, Metadata.fromHttp2Headers({ user: String(user) })),
  );
  expect(await Promise.all(calls)).toEqual(Array(20).fill('pay 1'));
});
