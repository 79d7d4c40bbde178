// Test fixture: a real node with its DNS server, and a client that queries it like a resolver.
import { MessageChannel } from 'node:worker_threads';
import { encode, type Packet, type Question } from 'dns-packet';
import { pino } from 'pino';
import {
  createDnsServer,
  type DnsListener,
  type DnsThread,
} from '../../../../src/integrations/dns/server.ts';
import { DnsCounters } from '../../../../src/integrations/dns/counters.ts';
import { serveDns, type ThreadData } from '../../../../src/integrations/dns/thread.ts';
import type { ConsulDnsSettings } from '../../../../src/shared/config/consul-settings.ts';
import { systemClock } from '../../../../src/programs/server/system-clock.ts';
import { revision } from '../../../../src/shared/lib/ids.ts';
import type { Clock } from '../../../../src/core/ports/ports.ts';
import type { InstanceBody } from '../../../../src/core/registry/index.ts';
import { listenAtHost } from '../../../../src/core/transport/host-listener.ts';
import { itemOf } from '../../core/registry/fixtures.ts';
import { type DnsResponse, queryOverUdp, queryOf } from '../../../support/dns-client.ts';
import {
  type ServerFixture,
  startFixture,
  type FixtureOptions,
} from '../../api/grpc/server-fixture.ts';

export interface DnsFixture extends AsyncDisposable {
  readonly env: ServerFixture;
  readonly listener: DnsListener;
  readonly port: number;
  readonly counters: DnsCounters;
  readonly logged: readonly Record<string, unknown>[];
  /** Simulates a crash of the DNS thread. */
  crashThread(): void;
  /** Registers instance `id`, by default in service payment. */
  register(id: string, more?: Partial<InstanceBody>): Promise<void>;
  /** Sends a query over UDP. */
  query(name: string, type: Question['type'], more?: Partial<Packet>): Promise<DnsResponse>;
  /** Sends raw messages over UDP. Resolves with the first response. */
  send(...messages: readonly Uint8Array[]): Promise<DnsResponse>;
}

const TIMEOUT_MS = 5000;

/** Runs the DNS thread's code in this thread, because worker threads cannot load TypeScript. */
function startThread(data: ThreadData, clock: Clock, stops: (() => void)[]): DnsThread {
  const { port1: near, port2: far } = new MessageChannel();
  stops.push(() => near.postMessage({ kind: 'stop' }, []));
  serveDns(data, { port: far, clock, listen: listenAtHost });
  return {
    postMessage: (message, transfer) => near.postMessage(message, transfer),
    onMessage: (listener) => void near.on('message', listener),
    onEnd: (listener) => void near.once('close', () => listener(undefined)),
  };
}

interface DnsOptions extends FixtureOptions {
  readonly dnsConnections?: number;
  /** Enables the `consul.` zone. */
  readonly consulDatacenter?: string;
  readonly consulDns?: ConsulDnsSettings;
  /** The listen address. Default: 127.0.0.1. */
  readonly host?: string;
  /** The DNS server's clock. The node uses the system clock. */
  readonly clock?: Clock;
}

export async function startDnsFixture(options: DnsOptions = {}): Promise<DnsFixture> {
  const { clock = systemClock, host = '127.0.0.1' } = options;
  const env = await startFixture(options);
  const { node } = env;
  const logged: Record<string, unknown>[] = [];
  const counters = new DnsCounters();
  const stops: (() => void)[] = [];
  const listener = createDnsServer({
    node,
    clock,
    log: pino({ level: 'info' }, { write: (line) => logged.push(JSON.parse(line)) }),
    zone: 'cluster.local',
    consulDatacenter: options.consulDatacenter,
    consulDns: options.consulDns,
    connections: options.dnsConnections ?? 100,
    counters,
    startThread: (data) => startThread(data, clock, stops),
  });
  const port = await listener.listen({ host, port: 0 });
  const send = (...messages: readonly Uint8Array[]): Promise<DnsResponse> =>
    queryOverUdp({ host, port }, messages, TIMEOUT_MS);
  return {
    env,
    listener,
    port,
    counters,
    logged,
    crashThread: () => stops.pop()?.(),
    async register(instanceId, more = {}) {
      const item = itemOf({ instanceId, serviceName: 'payment', ...more });
      const body = { kind: 'register', item, ifGeneration: revision(0) } as const;
      await node.writes.execute(body, { requestId: '', actor: '', from: '' });
    },
    query: (name, type, more = {}) => send(encode(queryOf(name, type, more))),
    send,
    async [Symbol.asyncDispose]() {
      await listener.stop({ graceMs: 200 });
      await env[Symbol.asyncDispose]();
    },
  };
}

/** The OPT record that a modern resolver sends. */
export const edns = (more: object = {}): Packet['additionals'] => [
  {
    type: 'OPT',
    name: '.',
    udpPayloadSize: 4096,
    extendedRcode: 0,
    ednsVersion: 0,
    flags: 0,
    flag_do: false,
    options: [],
    ...more,
  },
];
