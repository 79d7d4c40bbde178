// The interface between workloads and a system under test. All systems do the same work: each
// registration has its own TTL and counts once it is durable on a quorum, and a change counts as
// delivered once the watcher has the new content.
import type { GrpcConnection, MessageStream } from '../load/grpc-connection.ts';

/** Renews a service's leases, and resolves with the number that no longer exist. */
export type Renewal = (connection: GrpcConnection, timeoutMs: number) => Promise<number>;

/** The systems that `--peer` accepts. */
export type Peer = 'etcd' | 'consul';

/** A DNS server for the service in payload.ts. */
interface DnsServer {
  readonly address: string;
  readonly pid: number;
}

/**
 * Peers use mTLS in both. With `init`, clients have a token instead of a certificate, as in a cluster
 * from `rollcall init`.
 */
export type Security = 'mtls' | 'init';

export interface Target {
  readonly name: string;
  readonly version: string;
  /** The path of dist/cli/main.js. Only for Rollcall. */
  readonly main?: string;
  readonly security?: Security | undefined;
  /** Client addresses, host:port. */
  readonly addresses: readonly string[];
  /** Position of the leader in `addresses`; undefined while there is none. */
  leader(): Promise<number | undefined>;
  pids(): readonly number[];
  /** A counter of durable writes, for verifying acknowledgements. */
  position(): Promise<number>;
  /** How far `position` moves for each registration. */
  readonly positionsPerRegistration: number;
  /** Updates an existing instance if the version differs. */
  register(
    connection: GrpcConnection,
    service: string,
    id: string,
    version?: string,
  ): Promise<void>;
  /** A linearizable list. Resolves with the number of instances. */
  list(connection: GrpcConnection, service: string): Promise<number>;
  /**
   * Calls `onChange` with each id once its content has arrived. Resolves when the watch is
   * established and has received the initial state, if the system sends one. With `acknowledges`, a
   * Rollcall watcher acknowledges each message, as one that takes part in drains does.
   */
  watch(
    connection: GrpcConnection,
    service: string,
    onChange: (id: string) => void,
    acknowledges?: boolean,
  ): Promise<MessageStream>;
  /** Registers a service whose instances each have this TTL. */
  expiring?(
    connection: GrpcConnection,
    service: string,
    count: number,
    ttlMs: number,
  ): Promise<Renewal>;
  /** Registers `count` instances with a long TTL, in the fastest way available. */
  instances?(count: number): Promise<void>;
  /**
   * Pre-encodes `count` registrations with a long TTL. The returned function sends them in the
   * fastest way available.
   */
  bulk?(count: number, name: string): () => Promise<void>;
  /** Publishes the service in DNS. Only for systems that serve DNS. */
  dnsServer?(): Promise<DnsServer>;
  /** The address of a node's Consul HTTP API. Only for systems that serve it. */
  consulAddress?(position: number): Promise<string>;
  signal?(position: number, signal: NodeJS.Signals): void;
  /** SIGKILL by default; resolves when the process is gone. */
  kill(position: number, signal?: NodeJS.Signals): Promise<void>;
  restart(position: number): Promise<void>;
  logFile?(position: number): string;
  /** The current term of each node. */
  terms?(): Promise<readonly number[]>;
  stop(): Promise<void>;
}
