// The DNS thread. It owns the sockets, so that query load cannot delay the main event loop.
import type { Server } from 'node:net';
import type { MessagePort } from 'node:worker_threads';
import type { ConsulDnsSettings } from '../../shared/config/consul-settings.ts';
import { retryEphemeral } from '../../shared/net/sockets/ephemeral-port.ts';
import { messageOf } from '../../shared/lib/errors.ts';
import type { Clock } from '../../core/ports/ports.ts';
import { DnsClients } from './client-access.ts';
import { PauseDetector } from './pause-detector.ts';
import { ResponseRateLimiter } from './rate-limit.ts';
import { Responder } from './responder.ts';
import { ServiceCache } from './service-cache.ts';
import { DnsCounters } from './counters.ts';
import { TcpListener } from './tcp-server.ts';
import type { FromThread, WarningEvent, ToThread } from './thread-messages.ts';
import { isWildcard, type ListenerContext, openUdpSocket } from './udp-socket.ts';
import { WildcardListener } from './wildcard-listener.ts';
import { Zone } from './zone.ts';

/** Listens on every address of a host, creating one server per address. */
type Listen = (
  address: { readonly host: string; readonly port: number },
  create: () => Server,
) => Promise<{ readonly port: number; close(): Promise<void> }>;

export interface ThreadData {
  /** For example, cluster.local. */
  readonly zone: string;
  /** The datacenter of the `consul.` zone. Undefined disables that zone. */
  readonly consulDatacenter?: string | undefined;
  readonly consulDns?: ConsulDnsSettings | undefined;
  /** The maximum number of concurrent TCP connections per listening address. */
  readonly connections: number;
  readonly counters: SharedArrayBuffer;
}

interface ThreadEnvironment {
  /** The channel to the main thread. */
  readonly port: MessagePort;
  readonly clock: Clock;
  readonly listen: Listen;
}

const WARN_INTERVAL_MS = 60_000;

/** Handles messages from the main thread until it receives `stop`. */
export function serveDns(data: ThreadData, { port, clock, listen }: ThreadEnvironment): void {
  const send = (message: FromThread): void => port.postMessage(message, []);
  const zone = new Zone(data.zone);
  const counters = new DnsCounters(data.counters);
  const mutedUntil = new Map<WarningEvent, number>();
  const warn = (event: WarningEvent, detail: string): void => {
    if (clock.now() < (mutedUntil.get(event) ?? 0)) return;
    mutedUntil.set(event, clock.now() + WARN_INTERVAL_MS);
    send({ kind: 'warning', event, detail });
  };
  const services = new ServiceCache({ clock, zone, send });
  const clients = new DnsClients();
  const onPartial = (name: string): void => warn('dns_answer_cut', name);
  const { consulDatacenter, consulDns } = data;
  const pauses = new PauseDetector(clock);
  const responder = new Responder({
    clock,
    zone,
    consulDatacenter,
    consulDns,
    services,
    clients,
    counters,
    pauses,
    onPartial,
  });
  const rateLimit = new ResponseRateLimiter();
  const listeners = new Listeners(
    { clock, responder, services, counters, rateLimit, warn, maxConnections: data.connections },
    listen,
  );

  port.on('message', (message: ToThread) => {
    switch (message.kind) {
      case 'listen':
        retryEphemeral(message.port, () => listeners.open(message.host, message.port)).then(
          (bound) => send({ kind: 'listening', port: bound }),
          (error: unknown) => send({ kind: 'failed', reason: messageOf(error) }),
        );
        return;
      case 'serving':
        responder.serving = message.serving;
        return;
      case 'access':
        clients.update(message);
        return;
      case 'updates':
        responder.revision = message.revision;
        services.update(message.updates);
        return;
      case 'stop':
        services.queried.stop();
        pauses.stop();
        void listeners.close().finally(() => port.close());
    }
  });
}

class Listeners {
  readonly #context: ListenerContext;
  readonly #listen: Listen;
  #tcp: TcpListener | undefined;
  readonly #sockets: { close(): void }[] = [];
  #close: () => Promise<void> = async () => undefined;

  constructor(context: ListenerContext, listen: Listen) {
    this.#context = context;
    this.#listen = listen;
  }

  /** Binds TCP first, which determines the addresses and the port for UDP. */
  async open(host: string, port: number): Promise<number> {
    // A closed TcpListener has no idle timer, so each attempt needs a new one.
    this.#tcp?.closeAll();
    const tcp = (this.#tcp = new TcpListener(this.#context));
    const servers: Server[] = [];
    const listener = await this.#listen({ host, port }, () => {
      const server = tcp.createServer();
      servers.push(server);
      return server;
    });
    this.#close = () => listener.close();
    try {
      for (const server of servers) {
        const at = server.address();
        if (typeof at !== 'object' || at === null) continue;
        if (isWildcard(at.address)) {
          const wildcard = new WildcardListener(this.#context, at.address, at.port);
          this.#sockets.push(wildcard);
          await wildcard.open();
        } else {
          this.#sockets.push(await openUdpSocket(this.#context, at));
        }
      }
    } catch (error) {
      await this.close();
      throw error;
    }
    return listener.port;
  }

  async close(): Promise<void> {
    for (const socket of this.#sockets.splice(0)) socket.close();
    this.#tcp?.closeAll();
    await this.#close();
  }
}
