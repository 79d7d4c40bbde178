// A gRPC channel that load-balances each call over one real channel per instance. grpc-js has no
// stable API for balancing policies, but accepts a custom channel.
import { setMaxListeners } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import {
  type ChannelCredentials,
  type ChannelInterface,
  type ChannelOptions,
  connectivityState,
  type Metadata,
  type StatusObject,
  status,
} from '@grpc/grpc-js';
import { formatAddress } from '../../shared/net/address/address.ts';
import { keyOf } from '../balancer/endpoint.ts';
import type { Picked } from '../balancer/picked.ts';
import type { Instance } from '../discovery/instance.ts';
import type { ServiceCaller } from './caller.ts';
import { type GrpcCopy, grpcCopyOf } from './grpc-copy.ts';
import { type ChannelCall, PendingCall } from './pending-call.ts';
import { retryingCall } from './retrying-call.ts';

type CallArguments = Parameters<ChannelInterface['createCall']>;

export interface ServiceChannelParts {
  readonly target: string;
  /** The name expected in the server's certificate. */
  readonly service: string;
  readonly credentials: ChannelCredentials;
  readonly options: ChannelOptions;
  readonly caller: ServiceCaller;
  /** Keeps the process alive until the returned function is called. */
  readonly keepAlive: () => (() => void) | undefined;
}

interface Subchannel {
  readonly channel: ChannelInterface;
  /** The number of calls in flight. */
  calls: number;
  /** When the channel last began to connect. */
  dialedAtMs: number;
  /** The caller's epoch when the channel was last picked. */
  epoch: number;
}

interface Connecting {
  readonly channel: ChannelInterface;
  readonly state: connectivityState;
}

interface ConnectivityScan {
  readonly ready: Picked | undefined;
  /** Instances that were skipped because they are still connecting. */
  readonly connecting: readonly Connecting[];
}

/** Statuses that indicate a faulty instance rather than a bad request. */
const FAILURE_CODES = new Set<number>([
  status.UNKNOWN,
  status.DEADLINE_EXCEEDED,
  status.RESOURCE_EXHAUSTED,
  status.INTERNAL,
  status.UNAVAILABLE,
  status.DATA_LOSS,
]);

export class ServiceChannel implements ChannelInterface {
  readonly #parts: ServiceChannelParts;
  readonly #grpc: GrpcCopy;
  readonly #subchannels = new Map<string, Subchannel>();
  readonly #closed = new AbortController();
  /**
   * Set once the application asks the channel to connect, so that instances added later are
   * connected too.
   */
  #mustConnect = false;
  /** An instance list known to cover every subchannel, so that most calls skip the scan. */
  #coveringInstances: readonly Instance[] | undefined;

  constructor(parts: ServiceChannelParts) {
    this.#parts = parts;
    this.#grpc = grpcCopyOf(parts.credentials);
    // Every pending call listens to this signal.
    setMaxListeners(0, this.#closed.signal);
  }

  createCall(...given: CallArguments): ChannelCall {
    if (this.#closed.signal.aborted) throw new Error('Channel has been shut down');
    const { caller } = this.#parts;
    const args = this.#withTimeout(given);
    // An affinity key is in the metadata, which is not known until the call starts.
    const ready = caller.hasAffinity ? undefined : this.#pickConnected().ready;
    if (ready !== undefined) return this.#begin(ready, args);
    return new PendingCall({
      pick: (signal, metadata) => this.#firstReady(signal, metadata, Number(args[1])),
      begin: (picked) => this.#begin(picked, this.#withTimeout(args)),
      trailers: new this.#grpc.Metadata(),
      deadline: args[1],
      closed: this.#closed.signal,
      release: this.#parts.keepAlive(),
    });
  }

  close(): void {
    this.#closed.abort(new Error('Channel closed before call started'));
    for (const { channel } of this.#subchannels.values()) channel.close();
    this.#subchannels.clear();
  }

  getTarget(): string {
    return this.#parts.target;
  }

  /** Ready as soon as one instance is. */
  getConnectivityState(tryToConnect: boolean): connectivityState {
    if (this.#closed.signal.aborted) return connectivityState.SHUTDOWN;
    this.#mustConnect ||= tryToConnect;
    if (this.#mustConnect)
      for (const instance of this.#parts.caller.picker.instances) this.#subchannel(instance);
    const states = [...this.#subchannels.values()].map(({ channel }) =>
      channel.getConnectivityState(tryToConnect),
    );
    const byPriority = [
      connectivityState.READY,
      connectivityState.CONNECTING,
      connectivityState.TRANSIENT_FAILURE,
    ];
    return byPriority.find((state) => states.includes(state)) ?? connectivityState.IDLE;
  }

  watchConnectivityState(
    current: connectivityState,
    deadline: Date | number,
    callback: (error?: Error) => void,
  ): void {
    const untilMs = Number(deadline);
    const poll = (): void => {
      if (this.getConnectivityState(false) !== current) return callback();
      if (Date.now() >= untilMs) return callback(new Error('Deadline passed without state change'));
      setTimeout(poll, POLL_MS);
    };
    poll();
  }

  getChannelzRef(): ReturnType<ChannelInterface['getChannelzRef']> {
    // The real channels have their own channelz entries. The type of `kind` is not exported.
    return { kind: 'channel' as never, id: 0, name: this.#parts.target };
  }

  /**
   * Picks instances until one is connected, so that calls neither wait for a handshake nor fail on
   * a server that is gone.
   */
  #pickConnected(key?: string, affinityMs = 0): ConnectivityScan {
    const tried = new Set<string>();
    const connecting: Connecting[] = [];
    for (;;) {
      const picked = this.#parts.caller.picker.pick(tried, key);
      if (picked === undefined) return { ready: undefined, connecting };
      tried.add(keyOf(picked.instance));
      const subchannel = this.#subchannelToTry(picked.instance);
      const { channel } = subchannel;
      const state = channel.getConnectivityState(true);
      if (state === connectivityState.IDLE) subchannel.dialedAtMs = performance.now();
      if (state === connectivityState.READY) {
        picked.connected();
        return { ready: picked, connecting };
      }
      if (state === connectivityState.TRANSIENT_FAILURE) {
        picked.fail(UNREACHABLE_ERROR);
        picked[Symbol.dispose]();
      } else {
        picked.cancel();
        connecting.push({ channel, state });
        // A call with an affinity key waits for the instance that the key maps to.
        if (performance.now() < subchannel.dialedAtMs + affinityMs)
          return { ready: undefined, connecting };
      }
    }
  }

  /**
   * Waits for the first connected instance. If none can connect, returns one anyway, so that its
   * channel fails the call with the connection error.
   */
  async #firstReady(signal: AbortSignal, metadata: Metadata, deadline: number): Promise<Picked> {
    const { caller } = this.#parts;
    const key = caller.keyOf((name) => metadata.get(name).join('; '));
    const { waitForReady = false } = metadata.getOptions();
    const affinityMs = key === undefined ? 0 : Math.min(AFFINITY_MS, (deadline - Date.now()) / 2);
    for (let hasFailed = false; ;) {
      if (waitForReady) await caller.ready({ signal });
      const fallback = await (hasFailed
        ? caller.successor(signal, key)
        : caller.first(signal, key));
      const { ready, connecting } = this.#pickConnected(key, affinityMs);
      hasFailed = ready === undefined && connecting.length === 0 && !waitForReady;
      if (hasFailed && !caller.isWaiting) return fallback;
      if (hasFailed) fallback.turn?.failed();
      fallback.cancel();
      if (ready !== undefined) return ready;
      if (hasFailed) continue;
      // The list may change meanwhile.
      await (connecting.length > 0
        ? Promise.race(connecting.map(nextStateChange))
        : delay(POLL_MS));
      signal.throwIfAborted();
    }
  }

  /** Whether the application's own service config has such a key, which overrides the call policy. */
  #configures(key: RegExp): boolean {
    return key.test(this.#parts.options['grpc.service_config'] ?? '');
  }

  #withTimeout(args: CallArguments): CallArguments {
    const { timeoutMs } = this.#parts.caller;
    if (timeoutMs === 0 || args[1] !== Infinity || this.#configures(/"timeout"/)) return args;
    return args.with(1, Date.now() + timeoutMs) as CallArguments;
  }

  #begin(picked: Picked, args: CallArguments): ChannelCall {
    const { caller, options } = this.#parts;
    const call = this.#callTo(picked, args);
    if (
      caller.maxAttempts < 2 ||
      options['grpc.enable_retries'] === 0 ||
      this.#configures(/"(retry|hedging)Policy"/)
    )
      return call;
    const attempts = caller.tries();
    attempts.recordAttempt(picked);
    return retryingCall(call, () => {
      const next = this.#closed.signal.aborted ? undefined : attempts.another(true);
      return next && this.#callTo(next, args);
    });
  }

  #callTo(picked: Picked, args: CallArguments): ChannelCall {
    const subchannel = this.#subchannel(picked.instance);
    const call = subchannel.channel.createCall(...args);
    subchannel.calls += 1;
    const start = call.start.bind(call);
    call.start = (metadata, listener) =>
      start(metadata, {
        onReceiveMetadata: (head) => {
          picked.answered();
          listener.onReceiveMetadata(head);
        },
        onReceiveMessage: (message) => listener.onReceiveMessage(message),
        onReceiveStatus: (end) => {
          reportStatus(picked, end);
          subchannel.calls -= 1;
          this.#closeUnused();
          listener.onReceiveStatus(end);
        },
      });
    return call;
  }

  /** Replaces a failed channel, whose reconnect backoff would hide a successor at its address. */
  #subchannelToTry(instance: Instance): Subchannel {
    const known = this.#subchannel(instance);
    const { epoch } = this.#parts.caller;
    if (known.epoch === epoch || known.calls > 0) return known;
    known.epoch = epoch;
    if (known.channel.getConnectivityState(false) !== connectivityState.TRANSIENT_FAILURE)
      return known;
    known.channel.close();
    this.#subchannels.delete(formatAddress(instance));
    // The global pool would return the same connection, in the same backoff.
    return this.#subchannel(instance, { 'grpc.use_local_subchannel_pool': 1 });
  }

  #subchannel(instance: Instance, overrides?: ChannelOptions): Subchannel {
    const address = formatAddress(instance);
    const known = this.#subchannels.get(address);
    if (known !== undefined) return known;
    const { credentials, options, service } = this.#parts;
    const merged = {
      'grpc.default_authority': service,
      'grpc.ssl_target_name_override': service,
      'grpc.max_reconnect_backoff_ms': MAX_BACKOFF_MS,
      ...options,
      ...overrides,
    };
    const subchannel = {
      channel: new this.#grpc.Channel(address, credentials, merged),
      calls: 0,
      dialedAtMs: performance.now(),
      epoch: this.#parts.caller.epoch,
    };
    this.#subchannels.set(address, subchannel);
    this.#coveringInstances = undefined;
    return subchannel;
  }

  /** Closes the channels of removed instances after their last call. */
  #closeUnused(): void {
    const { instances } = this.#parts.caller.picker;
    if (instances === this.#coveringInstances) return;
    this.#coveringInstances = instances;
    const present = new Set(instances.map(formatAddress));
    for (const [address, { channel, calls }] of this.#subchannels) {
      if (present.has(address)) continue;
      if (calls > 0) {
        this.#coveringInstances = undefined;
        continue;
      }
      channel.close();
      this.#subchannels.delete(address);
    }
  }
}

const POLL_MS = 50;
/** Longer than the connect limit of HTTP, because it includes the TLS and HTTP/2 handshakes. */
const AFFINITY_MS = 2000;
/** Caps the reconnect backoff, which is up to two minutes by default in grpc-js. */
const MAX_BACKOFF_MS = 5000;

const nextStateChange = ({ channel, state }: Connecting): Promise<void> =>
  new Promise((resolve) =>
    channel.watchConnectivityState(state, Date.now() + POLL_MS, () => resolve()),
  );

const UNREACHABLE_ERROR = Object.assign(new Error('no connection'), { code: 'ECONNREFUSED' });

function reportStatus(picked: Picked, { code }: StatusObject): void {
  if (code === status.CANCELLED) picked.cancel();
  else if (FAILURE_CODES.has(code)) picked.fail();
  picked[Symbol.dispose]();
}
