// The team `shop` has the accident that the argument names, prints "begun", and goes on until it is
// killed. Variables: ROLLCALL_ENDPOINTS, ROLLCALL_TOKEN and HTTP_ADDRESS.
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { TokenSource } from '../../../../../src/client/index.ts';
import { splitAddress } from '../../../../../src/shared/net/address/address.ts';
import type { Instance } from '../../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import { clientFor } from '../../../../support/client-for.ts';
import { freePorts } from '../../../../support/free-ports.ts';
import { until } from '../../../../support/poll.ts';

const MAX_LIFETIME_MS = 300_000;
const MAX_FLOOD_CALLS = 1_000_000;
const FLOOD_CONCURRENCY = 64;
const BATCH_SIZE = 500;
const { ROLLCALL_ENDPOINTS = '', ROLLCALL_TOKEN = '', HTTP_ADDRESS = '' } = process.env;
const token = new TokenSource({ sourceName: 'shop', from: ROLLCALL_TOKEN }, Date.now);
const clients = ROLLCALL_ENDPOINTS.split(',').map((one) => clientFor([one], { token }));
const client = clientFor(ROLLCALL_ENDPOINTS.split(','), { token });
const [closedPort = 0] = await freePorts(1);

const instanceAt = (at: number, fields: Instance = {}): Instance => ({
  namespace: 'shop',
  service_name: 'cart',
  instance_id: `i${at}`,
  host: '127.0.0.1',
  port: closedPort,
  ttl_ms: MAX_LIFETIME_MS,
  ...fields,
});

async function registerAll(count: number, fieldsOf: (at: number) => Instance): Promise<void> {
  for (let from = 0; from < count; from += BATCH_SIZE) {
    const instances = Array.from({ length: BATCH_SIZE }, (_, at) =>
      instanceAt(from + at, fieldsOf(from + at)),
    );
    await client.registerBatch({ instances });
  }
}

/** The node may reject any of these calls, but one must have succeeded. */
function repeat(intervalMs: number, call: (sequence: number) => Promise<unknown>): Promise<void> {
  let sequence = 0;
  let served = 0;
  setInterval(() => void call(sequence++).then(() => served++, String), intervalMs);
  return until('calls to be served', () => served >= 100);
}

function flood(call: (to: typeof client) => Promise<unknown>): Promise<void> {
  let calls = 0;
  let served = 0;
  const loop = async (to: typeof client): Promise<void> => {
    while (calls++ < MAX_FLOOD_CALLS) await call(to).then(() => served++, String);
  };
  for (let at = 0; at < FLOOD_CONCURRENCY; at++) void loop(clients[at % clients.length] ?? client);
  return until('calls to be served', () => served >= 100);
}

const change = (at: number, fields: Instance = {}): Promise<unknown> =>
  client.register({ instance: instanceAt(at % 500, { version: `v${at}`, ...fields }) });

const metadataOf = (pairs: number): Record<string, string> =>
  Object.fromEntries(Array.from({ length: pairs }, (_, at) => [`key${at}`, 'x'.repeat(500)]));

const ACCIDENTS = {
  async 'hung checks'() {
    const server = createServer((socket) => socket.on('error', String).resume());
    await once(server.listen({ host: '127.0.0.1', port: 0, backlog: 4096 }), 'listening');
    const { port } = server.address() as AddressInfo;
    const checks = [{ http: { path: '/healthz' }, timeout_ms: 10_000 }];
    await registerAll(9000, (at) => ({ service_name: `s${at % 30}`, port, checks }));
    const explanation = { namespace: 'shop', service_name: 's0' };
    await until('an overdue check', async () =>
      (await client.explain(explanation)).summary.includes('is overdue'),
    );
  },
  'refused checks': () => registerAll(20_000, () => ({ checks: [{ http: { path: '/healthz' } }] })),
  async 'a mass expiry'() {
    // Protection would keep the expired instances instead of the expiry brake.
    for (let at = 0; at < 50; at++)
      await client.definitions.put({
        definition: { namespace: 'shop', name: `s${at}`, protect: 'OFF' },
      });
    await registerAll(5000, (at) => ({ service_name: `s${at % 50}`, ttl_ms: 3000 }));
    await until('the expiry brake', async () => {
      const { instance } = await client.getInstance({ namespace: 'shop', instance_id: 'i4999' });
      return instance?.status === 'UNHEALTHY';
    });
  },
  'a crash loop': () =>
    repeat(5, (at) =>
      client.register({ instance: instanceAt(at, { ttl_ms: 3000, checks: [{ tcp: {} }] }) }),
    ),
  async 'a flood of reads'() {
    await registerAll(1000, () => ({}));
    const selector = { namespace: 'shop', services: ['cart'] };
    await flood((to) => to.listInstances({ selector, page_size: 100 }));
  },
  async 'a flood of heartbeats'() {
    await registerAll(500, () => ({}));
    const beats = Array.from({ length: 100 }, (_, at) => ({
      namespace: 'shop',
      instance_id: `i${at}`,
    }));
    await flood((to) => to.heartbeat({ beats }));
  },
  async 'slow watchers'() {
    await registerAll(500, () => ({ metadata: metadataOf(2) }));
    const { host, port } = splitAddress(HTTP_ADDRESS);
    const request = `GET /v1/services/cart/watch?namespace=shop HTTP/1.1\r\nhost: ${HTTP_ADDRESS}\r\nauthorization: Bearer ${ROLLCALL_TOKEN}\r\n\r\n`;
    for (let count = 0; count < 300; count++) {
      const socket = connect(port, host).on('error', String);
      socket.write(request);
      await once(socket, 'readable');
      if (!String(socket.read()).startsWith('HTTP/1.1 200')) throw new Error('no watch');
    }
    await repeat(20, (at) => change(at, { metadata: metadataOf(2) }));
  },
  'large records': () => repeat(10, (at) => change(at, { metadata: metadataOf(30) })),
} satisfies Record<string, () => Promise<void>>;

export type Accident = keyof typeof ACCIDENTS;

setTimeout(() => process.exit(1), MAX_LIFETIME_MS);
await ACCIDENTS[process.argv[2] as Accident]();
process.stdout.write('begun\n');
