// The main thread's side of the DNS server: supervises the DNS worker thread and sends it service
// data and access rules.
import type { Logger } from 'pino';
import type { ConsulDnsSettings } from '../../shared/config/consul-settings.ts';
import type { Address } from '../../shared/net/address/address.ts';
import type { Clock } from '../../core/ports/ports.ts';
import type { RegistryNode } from '../../core/ports/registry-node.ts';
import { isServing } from '../../api/handlers/health.ts';
import { networkViews } from './client-access.ts';
import { ANSWER_LIFETIME_MS } from './service-cache.ts';
import { ServiceFeed } from './service-feed.ts';
import type { DnsCounters } from './counters.ts';
import type { ThreadData } from './thread.ts';
import type { FromThread, WarningEvent, ToThread } from './thread-messages.ts';
import { recordQueries } from './queried-services.ts';

export interface DnsThread {
  postMessage(message: ToThread, transfer: ArrayBuffer[]): void;
  onMessage(listener: (message: FromThread) => void): void;
  /** Fires when the thread exits, either after `stop` or with an error. */
  onEnd(listener: (error: Error | undefined) => void): void;
}

export interface DnsListenerOptions {
  readonly node: RegistryNode;
  readonly clock: Clock;
  readonly log: Logger;
  readonly zone: string;
  /** Refuses clients without a network grant even while access control is off. Default: false. */
  readonly requiresGrant?: boolean;
  /** The datacenter of the `consul.` zone. Undefined disables that zone. */
  readonly consulDatacenter?: string | undefined;
  readonly consulDns?: ConsulDnsSettings | undefined;
  /** The maximum number of concurrent TCP connections per listening address. */
  readonly connections: number;
  readonly counters: DnsCounters;
  readonly startThread: (data: ThreadData) => DnsThread;
}

export interface DnsListener {
  /**
   * Resolves with the bound port; port 0 selects a free one. Rejects if binding fails. Call once.
   */
  listen(address: Address): Promise<number>;
  /** Ignores `graceMs`, because queries complete almost instantly. */
  stop(options: { readonly graceMs: number }): Promise<void>;
}

export function createDnsServer(options: DnsListenerOptions): DnsListener {
  return new DnsServer(options);
}

/** The delay before a crashed thread is restarted. */
const RESTART_MS = 1000;
/** The maximum delay of a timer. */
const MAX_TIMER_MS = 2 ** 31 - 1;
const WARNING_TEXTS: Readonly<Record<WarningEvent, string>> = {
  dns_rate_limited:
    'a client subnet exceeds 1000 DNS responses per second over UDP: further responses are truncated to force TCP, or dropped',
  dns_answer_cut: 'a DNS response omits instances because they do not fit, even over TCP',
  dns_connections_full: 'rejecting DNS queries over TCP: too many open connections',
};

class DnsServer implements DnsListener {
  readonly #options: DnsListenerOptions;
  readonly #unsubscribes: (() => void)[];
  #thread: DnsThread | undefined;
  #threadExited: Promise<void> = Promise.resolve();
  #cancelRestart: () => void = () => undefined;
  #cancelExpiry: () => void = () => undefined;
  /** The access state last sent to the thread. */
  #sentGrants: Pick<RegistryNode['registry']['grants'], 'enabled' | 'networks'> | undefined;
  #stopping = false;

  constructor(options: DnsListenerOptions) {
    this.#options = options;
    const { node } = options;
    this.#unsubscribes = [
      node.onHealthChange(() => this.#sendHealth()),
      node.onGrantsChange(() => {
        const { enabled, networks } = node.registry.grants;
        // Only network grants matter to DNS. An update for each change to a token would be
        // expensive with thousands of tokens.
        if (enabled !== this.#sentGrants?.enabled || networks !== this.#sentGrants.networks)
          this.#sendAccess();
      }),
    ];
  }

  listen(address: Address): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#start(address, (outcome) => {
        if (typeof outcome === 'number') resolve(outcome);
        else reject(new Error(outcome));
      });
    });
  }

  async stop(): Promise<void> {
    this.#stopping = true;
    for (const unsubscribe of this.#unsubscribes) unsubscribe();
    this.#cancelExpiry();
    this.#cancelRestart();
    this.#thread?.postMessage({ kind: 'stop' }, []);
    await this.#threadExited;
  }

  /** `onBound` receives the bound port, or the reason why binding failed. */
  #start(address: Address, onBound: (outcome: number | string) => void): void {
    const { node, clock, zone, consulDatacenter, consulDns, connections, counters, startThread } =
      this.#options;
    const thread = startThread({
      zone,
      consulDatacenter,
      consulDns,
      connections,
      counters: counters.memory,
    });
    this.#thread = thread;
    const feed = new ServiceFeed({
      consulDns,
      node,
      clock,
      send: (message) => thread.postMessage(message, transferListOf(message)),
    });
    let port: number | undefined;
    thread.onMessage((message) => {
      if (message.kind === 'listening') port = message.port;
      this.#onThreadMessage(message, feed, onBound);
    });
    this.#threadExited = new Promise((resolve) => {
      thread.onEnd((error) => {
        this.#thread = undefined;
        feed.stop(ANSWER_LIFETIME_MS);
        resolve();
        if (port !== undefined && !this.#stopping) this.#restart({ ...address, port }, error);
      });
    });
    // The thread needs the access rules before the first query.
    this.#sendAccess();
    thread.postMessage({ kind: 'listen', ...address }, []);
    this.#sendHealth();
  }

  #onThreadMessage(
    message: FromThread,
    feed: ServiceFeed,
    onBound: (outcome: number | string) => void,
  ): void {
    switch (message.kind) {
      case 'listening':
        return onBound(message.port);
      case 'failed':
        this.#thread?.postMessage({ kind: 'stop' }, []);
        return onBound(message.reason);
      case 'lookup':
        return feed.lookUp(message.lookups);
      case 'release':
        return feed.release(message.releases);
      case 'queried': {
        const { slicer, lookups } = this.#options.node;
        return void slicer.run(recordQueries(lookups, message));
      }
      case 'warning':
        this.#options.log.warn(
          { event: message.event, detail: message.detail },
          WARNING_TEXTS[message.event],
        );
    }
  }

  #restart(address: Address, error: Error | undefined): void {
    const { log, clock } = this.#options;
    log.error(
      { event: 'dns_thread_ended', err: error },
      'the DNS thread exited; DNS is unavailable until it restarts',
    );
    this.#cancelRestart = clock.after(RESTART_MS, () => {
      this.#start(address, (outcome) => {
        if (typeof outcome === 'number') log.info({ event: 'dns_thread_restarted' });
        else this.#restart(address, new Error(outcome));
      });
    });
  }

  #sendAccess(): void {
    const { node, clock, requiresGrant = false } = this.#options;
    const { enabled, networks } = node.registry.grants;
    this.#sentGrants = { enabled, networks };
    const unixMs = clock.unixNow();
    this.#thread?.postMessage(
      {
        kind: 'access',
        requiresGrant: enabled || requiresGrant,
        networks: networkViews(networks, unixMs),
      },
      [],
    );
    const expiryTimes = networks
      .map(({ expiresAtMs }) => expiresAtMs)
      .filter((expiresAtMs) => expiresAtMs > unixMs);
    this.#cancelExpiry();
    if (expiryTimes.length === 0) return;
    const nextMs = Math.min(Math.min(...expiryTimes) - unixMs, MAX_TIMER_MS);
    this.#cancelExpiry = clock.after(nextMs, () => this.#sendAccess());
  }

  #sendHealth(): void {
    const status = this.#options.node.status();
    const serving = isServing(status) && !status.outdated;
    this.#thread?.postMessage({ kind: 'serving', serving }, []);
  }
}

/** The buffers of encoded instances are transferred to the thread instead of copied. */
const transferListOf = (message: ToThread): ArrayBuffer[] =>
  message.kind === 'updates'
    ? message.updates.flatMap((update) =>
        update.kind === 'delta' ? [update.instances.buffer] : [],
      )
    : [];
