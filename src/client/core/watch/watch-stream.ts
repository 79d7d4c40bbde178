// One stream of a watch. It acknowledges messages, and looks for another node when its own stops
// responding or reports that it is not current.
import { isProgress, reachesRevision } from '../../../shared/model/protocol/watch-reducer.ts';
import type { ClientDuplexStream } from '@grpc/grpc-js';
import { STALE_AFTER_MS, UNKNOWN_AGE_MS } from '../../../shared/model/protocol/freshness.ts';
import type { WatchRequest } from '../../../shared/schema/gen/rollcall/v1/WatchRequest.ts';
import type { WatchResponse__Output } from '../../../shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { Acknowledger, type InstancesInUse } from './acknowledger.ts';
import { ClientError, isServiceError } from '../errors/client-error.ts';
import type { OutageCause } from '../outage.ts';
import type { RegistryClient } from '../registry-client.ts';

export interface StreamOptions {
  readonly endpoint: string;
  readonly request: Pick<
    WatchRequest,
    'selector' | 'resume_token' | 'read' | 'acknowledges' | 'require_read'
  >;
  readonly inUse: InstancesInUse | undefined;
  readonly signal: AbortSignal;
  readonly onStale: ((cause: OutageCause, allFailed: boolean) => void) | undefined;
}

export type StreamEvent =
  | { readonly kind: 'message'; readonly message: WatchResponse__Output }
  /** The watch should continue on this node. The stream stays usable. */
  | { readonly kind: 'move'; readonly endpoint: string }
  /** A watch never ends normally. */
  | { readonly kind: 'ended'; readonly error: unknown };

/** A node sends progress up to 1 s later than this. */
const PROGRESS_MS = 2000;
/** Leaves time to find another node within 5 s (guarantee G24). */
const SUSPECT_AFTER_MS = 3500;
/** The highest age of a list that counts as live. */
const MAX_LIVE_AGE_MS = 5000;
/** Ends the stream even if no other node is current, because its connection may be dead. */
const IDLE_TIMEOUT_MS = 15_000;
/** A node reports a missing quorum within 2 s, so one that takes longer than this is stuck. */
const FIRST_MESSAGE_MS = 5000;
const FIRST_SEARCH_PAUSE_MS = 250;
const MAX_SEARCH_PAUSE_MS = 3000;

export class WatchStream {
  readonly endpoint: string;
  readonly #client: RegistryClient;
  readonly #options: StreamOptions;
  readonly #call: ClientDuplexStream<WatchRequest, WatchResponse__Output>;
  readonly #messages: AsyncIterator<WatchResponse__Output>;
  readonly #acknowledger: Acknowledger;
  readonly #sentToken: string | undefined;
  readonly #cleanups: (() => void)[] = [];
  /** What the stream has produced and `next` has not returned yet. */
  #received: StreamEvent | undefined;
  #moveTo: string | undefined;
  #notify = (): void => undefined;
  /** Interrupts the supervisor's sleep. */
  #wake = new AbortController();
  #state: 'reading' | 'applying' | 'replaced' | 'closed' = 'reading';
  /** When the stream began to wait for the next message. */
  #waitingSinceMs: number;
  /** From the last message; undefined before the first. */
  #ageMs: number | undefined;

  constructor(client: RegistryClient, options: StreamOptions) {
    const { endpoint, request, inUse, signal } = options;
    this.endpoint = endpoint;
    this.#client = client;
    this.#options = options;
    this.#acknowledger = new Acknowledger(inUse);
    this.#sentToken = client.currentToken;
    this.#waitingSinceMs = client.runtime.now();
    this.#call = client.stub(endpoint).watch();
    this.#messages = this.#call[Symbol.asyncIterator]();
    const close = (): void => this.close();
    signal.addEventListener('abort', close, { once: true });
    this.#cleanups.push(
      () => signal.removeEventListener('abort', close),
      inUse?.onChange(() => this.#acknowledge()) ?? (() => undefined),
      client.nodes.onRebalance((best) => best === endpoint || this.#requestMove(best)),
    );
    const first = { ...request, progress_interval_ms: PROGRESS_MS };
    this.#call.write({ ...first, ...this.#acknowledger.next() });
    if (request.acknowledges !== true) this.#call.end();
    void this.#read();
    void this.#supervise();
    if (signal.aborted) close();
  }

  /** After a message, call `applied` before the next call. */
  async next(): Promise<StreamEvent> {
    for (;;) {
      const [endpoint, received] = [this.#moveTo, this.#received];
      this.#moveTo = undefined;
      if (endpoint !== undefined) return { kind: 'move', endpoint };
      this.#received = undefined;
      if (received !== undefined) return received;
      await new Promise<void>((resolve) => (this.#notify = resolve));
    }
  }

  /** Acknowledges the message, and reads the next. */
  applied(message: WatchResponse__Output): void {
    if (this.#state === 'applying') this.#state = 'reading';
    this.#waitingSinceMs = this.#client.runtime.now();
    // Progress messages and incomplete snapshots need no acknowledgement.
    if (reachesRevision(message) && !isProgress(message))
      this.#acknowledger.markApplied(message.revision);
    this.#acknowledge();
    void this.#read();
  }

  /** Another stream has taken over. Drains keep waiting for this one until it is closed. */
  markReplaced(): void {
    if (this.#state !== 'closed') this.#state = 'replaced';
    this.#wake.abort();
  }

  close(): void {
    this.#state = 'closed';
    this.#wake.abort();
    for (const cleanup of this.#cleanups.splice(0)) cleanup();
    this.#call.cancel();
  }

  async #read(): Promise<void> {
    try {
      const result = await this.#messages.next();
      if (result.done === true) {
        throw new ClientError(`${this.endpoint} ended the stream`, { fate: 'retry', status: 'OK' });
      }
      this.#onMessage(result.value);
      this.#received = { kind: 'message', message: result.value };
    } catch (cause) {
      const error = isServiceError(cause)
        ? this.#client.toClientError(cause, this.endpoint, this.#sentToken)
        : cause;
      this.#received = { kind: 'ended', error };
    }
    this.#notify();
  }

  #onMessage({ age_ms: ageMs }: WatchResponse__Output): void {
    const wasStale = this.#isStale;
    this.#ageMs = ageMs;
    if (this.#state === 'reading') this.#state = 'applying';
    if (this.#isStale && !wasStale) this.#wake.abort();
  }

  #acknowledge(): void {
    if (this.#state === 'applying' || this.#state === 'closed') return;
    const request = this.#options.request.acknowledges && this.#acknowledger.next();
    if (request) this.#call.write(request);
  }

  #requestMove(endpoint: string): void {
    this.#moveTo = endpoint;
    this.#notify();
  }

  get #isStale(): boolean {
    return (this.#ageMs ?? 0) > STALE_AFTER_MS;
  }

  get #isActive(): boolean {
    return this.#state === 'reading' || this.#state === 'applying';
  }

  /** The time that a consumer takes does not count. */
  get #idleMs(): number {
    return this.#state === 'applying' ? 0 : this.#client.runtime.now() - this.#waitingSinceMs;
  }

  /** The time until the node becomes suspect; 0 or less if it is. */
  get #trustedMs(): number {
    if (this.#isStale) return 0;
    return Math.min(SUSPECT_AFTER_MS, MAX_LIVE_AGE_MS - (this.#ageMs ?? 0)) - this.#idleMs;
  }

  async #supervise(): Promise<void> {
    const { runtime } = this.#client;
    let searches = 0;
    while (this.#isActive) {
      this.#wake = new AbortController();
      if (this.#trustedMs > 0) searches = 0;
      else await this.#search(searches++ === 0);
      const leftMs =
        (this.#ageMs === undefined ? FIRST_MESSAGE_MS : IDLE_TIMEOUT_MS) - this.#idleMs;
      if (leftMs <= 0) return this.#call.cancel();
      const pauseMs =
        this.#trustedMs > 0
          ? this.#trustedMs
          : Math.min(MAX_SEARCH_PAUSE_MS, FIRST_SEARCH_PAUSE_MS * 2 ** searches) *
            (1 - runtime.random() / 2);
      await runtime.sleep(Math.min(pauseMs, leftMs), this.#wake.signal);
    }
  }

  async #search(isFirst: boolean): Promise<void> {
    const { onStale } = this.#options;
    if (isFirst) onStale?.(this.#suspicion, false);
    const found = await this.#client.nodes.findCurrent(this.endpoint);
    if (!this.#isActive || this.#trustedMs > 0) return;
    if (found === undefined) onStale?.(this.#suspicion, true);
    else this.#requestMove(found);
  }

  get #suspicion(): OutageCause {
    if (!this.#isStale)
      return { message: `${this.endpoint} did not respond in time`, isCertificateError: false };
    const ageMs = this.#ageMs ?? UNKNOWN_AGE_MS;
    const since =
      ageMs === UNKNOWN_AGE_MS ? 'since it started' : `for ${Math.round(ageMs / 1000)} s`;
    const cause = this.#client.certificateProblem;
    const message = `${this.endpoint} has not been current ${since}${cause ? `, and ${cause}` : ''}`;
    return { message, isCertificateError: cause !== undefined };
  }
}
