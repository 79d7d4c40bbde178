// PeerTransport over gRPC: a server for inbound streams and one outbound link per peer.
import type { Logger } from 'pino';
import { formatAddress, splitAddress } from '../../shared/net/address/address.ts';
import { assert, defined } from '../../shared/lib/assert.ts';
import type { NodeId } from '../../shared/lib/ids.ts';
import type { Random } from '../../shared/lib/random.ts';
import type { PeerFrame } from '../ports/peer-protocol.ts';
import type { Clock, Lane, PeerTransport, TransportHandlers } from '../ports/ports.ts';
import { createThrottledLog } from '../../shared/telemetry/throttled-log.ts';
import type { NodeTls } from '../../shared/net/tls/acceptor.ts';
import { defaultPeerTransportLimits, type PeerTransportLimits } from './limits.ts';
import { PeerLink, type TransportContext } from './peer-link.ts';
import { PeerServer } from './peer-server.ts';

export interface GrpcPeerTransportOptions {
  /** host:port to listen on, with an IPv6 host in brackets. Port 0 picks a free port. */
  readonly listen: string;
  readonly self: NodeId;
  readonly log: Logger;
  readonly clock: Clock;
  /**
   * Raft heartbeat interval. A peer is reported unreachable if a dial gets no response for two
   * intervals.
   */
  readonly heartbeatMs: number;
  /** Source of reconnect jitter. */
  readonly random: Random;
  readonly limits?: Partial<PeerTransportLimits>;
  /** Enables mutual TLS, with peers authenticated by certificate. Undefined: plaintext. */
  readonly tls?: NodeTls | undefined;
}

/**
 * Creates a transport without starting it. `start` rejects if the address cannot be bound; `send`
 * throws InvariantError for a single frame over maxMessageBytes.
 */
export function createGrpcPeerTransport(options: GrpcPeerTransportOptions): PeerTransport {
  return new GrpcPeerTransport(options);
}

class GrpcPeerTransport implements PeerTransport {
  readonly #options: GrpcPeerTransportOptions;
  readonly #links = new Map<NodeId, PeerLink>();
  #running: { readonly context: TransportContext; readonly server: PeerServer } | undefined;
  #stopping: Promise<void> | undefined;
  #address: string;

  constructor(options: GrpcPeerTransportOptions) {
    this.#options = options;
    this.#address = options.listen;
  }

  get address(): string {
    return this.#address;
  }

  async start(handlers: TransportHandlers): Promise<void> {
    assert(this.#running === undefined, 'transport was already started');
    const { clock, heartbeatMs, log, random, self, tls } = this.#options;
    const context: TransportContext = {
      self,
      handlers,
      clock,
      random,
      heartbeatMs,
      limits: { ...defaultPeerTransportLimits, ...this.#options.limits },
      warn: createThrottledLog(log, clock),
      tls,
    };
    const server = new PeerServer(context, {
      onAdmitted: (peer) => this.#links.get(peer)?.onInboundConnection(),
      onReceived: (peer) => this.#links.get(peer)?.onReceived(),
    });
    this.#running = { context, server };
    const { host, port } = splitAddress(this.#options.listen);
    this.#address = formatAddress({ host, port: await server.listen(host, port) });
  }

  connect(peers: readonly { readonly nodeId: NodeId; readonly address: string }[]): void {
    const { context } = defined(this.#running, 'connect() was called before start()');
    if (this.#stopping !== undefined) return;
    const wanted = new Map(peers.map(({ nodeId, address }) => [nodeId, address]));
    wanted.delete(context.self);
    const moved: NodeId[] = [];
    for (const [peer, link] of this.#links) {
      if (wanted.get(peer) === link.address) continue;
      this.#links.delete(peer);
      if (link.close() && wanted.has(peer)) moved.push(peer);
    }
    for (const [peer, address] of wanted) {
      this.#links.getOrInsertComputed(peer, () => new PeerLink(peer, address, context));
    }
    // Notify last, because a handler may re-enter the transport.
    for (const peer of moved) context.handlers.onBroken(peer);
  }

  closeInbound(peer: NodeId): void {
    this.#running?.server.closeInbound(peer);
  }

  send(to: NodeId, frames: readonly PeerFrame[], lane: Lane = 'urgent'): boolean {
    return this.#links.get(to)?.send(frames, lane) ?? false;
  }

  /**
   * Flushes queued frames for up to stopFlushMs, then closes everything. Calls no more handlers.
   */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  async #stop(): Promise<void> {
    if (this.#running === undefined) return;
    const { context, server } = this.#running;
    const links = [...this.#links.values()];
    await Promise.race([
      Promise.all(links.map((link) => link.finish())),
      new Promise<void>((resolve) => {
        context.clock.after(context.limits.stopFlushMs, resolve);
      }),
    ]);
    for (const link of links) link.close();
    await server.stop();
  }
}
