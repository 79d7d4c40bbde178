// A client's gRPC channels, one for each endpoint that it uses.
import {
  type ChannelInterface,
  type ClientOptions,
  connectivityState,
  credentials,
  Metadata,
} from '@grpc/grpc-js';
import { splitAddress } from '../../../shared/net/address/address.ts';
import type { ExpectedSubject } from '../../../shared/net/tls/dial.ts';
import { secureChannel } from '../../../shared/net/tls/grpc-credentials.ts';
import type { TlsFiles } from '../../../shared/net/tls/tls-files.ts';
import { clientConstructors } from '../../../shared/schema/clients.ts';
import type { ClusterClient } from '../../../shared/schema/gen/rollcall/v1/Cluster.ts';
import type { RegistryClient as RegistryStub } from '../../../shared/schema/gen/rollcall/v1/Registry.ts';
import { connectUntil, unrefConnections } from '../../../shared/schema/grpc-internals.ts';
import { tryConnect } from './addresses.ts';
import { ConnectionHolds, IDLE_TIMEOUT_MS } from './connection-holds.ts';
import { isDialStuck } from './dial-timeout.ts';
import { processRuntime } from '../process.ts';
import type { ClientRuntime } from '../runtime.ts';
import type { TokenSource } from './token-source.ts';
import { CLIENT_HEADER } from '../../../shared/model/callers/client-header.ts';

export interface ChannelSettings {
  readonly runtime: ClientRuntime;
  /** Honours grpc_proxy, https_proxy, http_proxy and no_proxy. Default: false. */
  readonly useProxy?: boolean;
  /** Enables TLS with these files. */
  readonly tls?: TlsFiles | undefined;
  /** The required subject of node certificates. Default: any that the CA issued for the host. */
  readonly subject?: ExpectedSubject;
  /** The access token, if any. */
  readonly token?: TokenSource | undefined;
  /** Returns the `rollcall-client` header. Default: none is sent. */
  readonly clientHeader?: () => string;
  /** If true, connections do not keep the process alive. Default: false. */
  readonly background?: boolean;
  /** The HTTP/2 flow control window in bytes. Default: 64 KiB, which is enough within a site. */
  readonly windowBytes?: number;
}

/** All use the same channel. */
interface Stubs {
  readonly registry: RegistryStub;
  readonly cluster: ClusterClient;
  readonly holds: ConnectionHolds;
}

/** A call with this metadata sends no token. */
export const ANONYMOUS = new Metadata();

/**
 * Detects dead peers and reconnects quickly, since an election takes well under a second. Closes
 * the connection to a node that the client has left. Ignores service configs in DNS.
 */
const CHANNEL_OPTIONS = {
  'grpc.service_config_disable_resolution': 1,
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 1000,
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 5000,
  'grpc.client_idle_timeout_ms': IDLE_TIMEOUT_MS,
  'grpc.enable_retries': 0,
  // Otherwise the clients of a process would share a connection, and its limit on watches.
  'grpc.use_local_subchannel_pool': 1,
};
/** Calls that were just made get this long to start on a channel that is being replaced. */
const RELEASE_DELAY_MS = 1000;
/** Covers the kernel's first retransmission of a SYN. */
const DIAL_TIMEOUT_MS = 2000;

export class Channels {
  readonly #settings: ChannelSettings;
  readonly #closed: AbortSignal;
  readonly #nameOf: (endpoint: string) => string;
  readonly #open = new Map<string, Stubs>();

  /** `nameOf` returns the `host:port` that an endpoint was resolved from, or else the endpoint. */
  constructor(
    settings: ChannelSettings,
    closed: AbortSignal,
    nameOf: (endpoint: string) => string,
  ) {
    this.#settings = settings;
    this.#closed = closed;
    this.#nameOf = nameOf;
  }

  to(endpoint: string): Stubs {
    return this.#open.getOrInsertComputed(endpoint, () => this.#create(endpoint));
  }

  isConnected(endpoint: string): boolean {
    const channel = this.#open.get(endpoint)?.registry.getChannel();
    return channel?.getConnectivityState(false) === connectivityState.READY;
  }

  /** Later calls to the endpoint get a new connection. Open calls and holds keep the old one. */
  release(endpoint: string): void {
    const stubs = this.#open.get(endpoint);
    if (stubs === undefined) return;
    this.#open.delete(endpoint);
    const delay = this.#settings.runtime.sleep(RELEASE_DELAY_MS, this.#closed);
    void delay.then(() => stubs.holds.retire(this.#closed));
  }

  close(): void {
    for (const { registry } of this.#open.values()) registry.close();
  }

  #create(endpoint: string): Stubs {
    const { tls, subject, background, useProxy, windowBytes } = this.#settings;
    const name = this.#nameOf(endpoint);
    const secure = tls && secureChannel(tls, name, subject);
    const security = secure?.credentials ?? credentials.createInsecure();
    const abandoned = new AbortController();
    connectUntil(this.#closed, security);
    connectUntil(abandoned.signal, security);
    if (background === true) unrefConnections(security);
    const calls = headerOptions(this.#settings);
    const options: ClientOptions = {
      ...CHANNEL_OPTIONS,
      // Off by default: grpc-js would use an HTTP proxy even for loopback addresses.
      'grpc.enable_http_proxy': useProxy === true ? 1 : 0,
      ...(windowBytes !== undefined && { 'grpc-node.flow_control_window': windowBytes }),
      ...(name !== endpoint && {
        'grpc.default_authority': name,
        'grpc.ssl_target_name_override': splitAddress(name).host,
      }),
      ...secure?.options,
      ...calls,
    };
    // The explicit scheme keeps grpc-js from mistaking a host named `dns` or `unix` for a scheme.
    const target = `dns:${endpoint}`;
    const { Registry, Cluster } = clientConstructors();
    const registry = new Registry(target, security, options);
    const channelOverride = registry.getChannel();
    this.#onStuckDial(channelOverride, endpoint, () => {
      // The waiting calls fail as never sent, and their retries get a new channel.
      if (this.#open.get(endpoint)?.registry === registry) this.#open.delete(endpoint);
      registry.close();
      abandoned.abort();
    });
    const cluster = new Cluster(target, security, { ...calls, channelOverride });
    return { registry, cluster, holds: new ConnectionHolds(channelOverride) };
  }

  #onStuckDial(channel: ChannelInterface, endpoint: string, abandon: () => void): void {
    const { CONNECTING, TRANSIENT_FAILURE, SHUTDOWN } = connectivityState;
    // Only the proxy can reach the endpoint.
    const dial = this.#settings.useProxy ? undefined : () => tryConnect(endpoint, DIAL_TIMEOUT_MS);
    let dialling: AbortController | undefined;
    const onChange = (): void => {
      const state = channel.getConnectivityState(false);
      // After a failure, the state stays TRANSIENT_FAILURE during further attempts.
      if (state !== CONNECTING && state !== TRANSIENT_FAILURE) {
        dialling?.abort();
        dialling = undefined;
      } else if (dialling === undefined) {
        dialling = new AbortController();
        void isDialStuck(processRuntime, dial, dialling.signal).then((is) => is && abandon());
      }
      if (state !== SHUTDOWN) channel.watchConnectivityState(state, Infinity, onChange);
    };
    onChange();
  }
}

/** Adds the token and the client's name to every call, streams included. */
const headerOptions = ({ token, clientHeader }: ChannelSettings): ClientOptions =>
  token === undefined && clientHeader === undefined
    ? {}
    : {
        callInvocationTransformer(properties) {
          if (properties.metadata === ANONYMOUS) return properties;
          const metadata = properties.metadata.clone();
          if (token !== undefined) metadata.set('authorization', `Bearer ${token.current}`);
          if (clientHeader !== undefined) metadata.set(CLIENT_HEADER, clientHeader());
          return { ...properties, metadata };
        },
      };
