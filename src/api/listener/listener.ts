// A TCP listener for clients: binding, mTLS, the shared connection limit and graceful shutdown. A
// Protocol serves the connections.
import type { Server, Socket } from 'node:net';
import type { Address } from '../../shared/net/address/address.ts';
import type { RegistryNode } from '../../core/ports/registry-node.ts';
import type { Clock } from '../../core/ports/ports.ts';
import type { Logger } from '../../shared/telemetry/logger.ts';
import { createThrottledLog } from '../../shared/telemetry/throttled-log.ts';
import {
  type AcceptorRules,
  createAcceptor,
  type NodeTls,
  type TlsAcceptor,
} from '../../shared/net/tls/acceptor.ts';
import { wrongClusterProblem } from '../../shared/net/tls/subject.ts';
import type { TlsFiles } from '../../shared/net/tls/tls-files.ts';
import { monitorAcceptQueue } from './accept-queue.ts';
import type { ConnectionLimit } from './connection-limit.ts';

export interface Listener {
  /** Resolves with the bound port; port 0 picks a free one. Rejects if binding fails. Call once. */
  listen(address: Address): Promise<number>;
  /**
   * Ends all streams, gives calls in flight up to `graceMs` to finish, then aborts them. Resolves
   * when all connections are closed.
   */
  stop(options: { readonly graceMs: number }): Promise<void>;
}

export interface ListenerOptions {
  readonly node: RegistryNode;
  readonly clock: Clock;
  readonly log: Logger;
  /** Shared by the node's listeners. */
  readonly connections: ConnectionLimit;
  /** Listens on every address of a host, creating one server for each. */
  readonly listen: (
    address: Address,
    create: () => Server,
  ) => Promise<{ readonly port: number; close(): Promise<void> }>;
  /** Undefined disables TLS. */
  readonly tls?: NodeTls | undefined;
  /**
   * Enables server-only TLS. Returns whether tokens protect the node at present; until then, clients
   * still need a certificate.
   */
  readonly requiresTokens?: (() => boolean) | undefined;
}

export interface Protocol {
  createServer(): Server;
  createTlsServer(files: TlsFiles, needsCertificate: boolean): Server;
  /** Returns the handler that responds with ACCESS_CONTROL_OFF and closes the connection. */
  anonymousHandler(): (socket: Socket) => void;
  /** Returns the handler that serves, or rejects, plaintext connections to a TLS port. */
  plaintextHandler(allowed: boolean): (socket: Socket) => void;
  /** Begins a graceful shutdown: ends streams and asks clients to reconnect. */
  drain(): void;
  /** Closes the connections that outlast the grace period. */
  abort(): void;
  /** A lower bound for the grace period. */
  readonly minGraceMs?: number;
}

/** Timeout for the first byte of a connection to a TLS port, and for the handshake. */
export const HANDSHAKE_MS = 5000;

export function createListener(options: ListenerOptions, protocol: Protocol): Listener {
  const { clock, log, tls, connections } = options;
  const { slicer } = options.node;
  const acceptors: TlsAcceptor[] = [];
  let bound: { close(): Promise<void> } | undefined;
  const create = (): Server => {
    const needsCertificate = options.requiresTokens === undefined;
    const server = tls
      ? protocol.createTlsServer(tls.files, needsCertificate)
      : protocol.createServer();
    if (tls) acceptors.push(createAcceptor(server, acceptorRules(tls, options, protocol), slicer));
    else server.on('connection', () => slicer.postpone());
    connections.add(server);
    monitorAcceptQueue(server, slicer.inputWait);
    return server;
  };
  return {
    async listen(address) {
      const listening = await options.listen(address, create);
      bound = listening;
      return listening.port;
    },
    async stop(limits) {
      for (const acceptor of acceptors) acceptor.closeIdle();
      protocol.drain();
      const graceMs = Math.max(limits.graceMs, protocol.minGraceMs ?? 0);
      const cancel = clock.after(graceMs, () => {
        log.warn({ event: 'calls_cut_off', graceMs });
        protocol.abort();
        for (const acceptor of acceptors) acceptor.closeAll();
      });
      await bound?.close();
      cancel();
    },
  };
}

/** Accepts the certificates of this cluster, and logs rejected and plaintext clients. */
function acceptorRules(
  tls: NodeTls,
  { log, clock, requiresTokens }: ListenerOptions,
  protocol: Protocol,
): AcceptorRules {
  const warn = createThrottledLog(log, clock);
  const logRejection = (host: string, reason: string): void =>
    warn('refused a caller', host, { event: 'caller_refused', reason });
  const onPlaintext = protocol.plaintextHandler(tls.optional);
  const rejectAnonymous = protocol.anonymousHandler();
  return {
    timeoutMs: HANDSHAKE_MS,
    verify: (certificate) => wrongClusterProblem(certificate, tls.cluster),
    onRejected: (from, reason) => logRejection(from.slice(0, from.lastIndexOf(':')), reason),
    admitsAnonymous(socket) {
      if (requiresTokens !== undefined && (tls.optional || requiresTokens())) return true;
      logRejection(
        socket.remoteAddress ?? '',
        'it has no certificate, and this node cannot check tokens yet',
      );
      rejectAnonymous(socket);
      return false;
    },
    onPlaintext(socket) {
      const host = socket.remoteAddress ?? '';
      if (tls.optional) warn('served a caller without TLS', host, { event: 'plain_caller' });
      else logRejection(host, 'it does not use TLS');
      onPlaintext(socket);
    },
  };
}
