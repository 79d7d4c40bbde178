// A watch that is checked against linearizable reads. A node that is cut off from its cluster keeps
// sending progress notifications, so only such a read shows that the watch is current.
import { reachesRevision, startsSnapshot } from '../../shared/model/protocol/watch-reducer.ts';
import {
  ClientError,
  type InstancesInUse,
  type RegistryClient,
  watch,
} from '../../client/index.ts';
import { MIRROR_SERVICE } from '../../shared/model/mirror/mirror-status.ts';
import type { Selector } from '../../shared/schema/gen/rollcall/v1/Selector.ts';
import type { WatchResponse__Output } from '../../shared/schema/gen/rollcall/v1/WatchResponse.ts';

export interface FreshnessCheckedWatchOptions {
  readonly selector: Selector;
  /** If set, drains wait for this watcher and for these instances. */
  readonly inUse?: InstancesInUse;
  /** Awaited before each snapshot is delivered. A ClientError fails the watch instead. */
  beforeSnapshot?(signal: AbortSignal): Promise<void>;
  onMessage(message: WatchResponse__Output): void;
  /** The watch has reached the revision of the read that began at `asOfMs`. */
  onCurrent?(asOfMs: number): void;
  /** The watch has failed, and is retried. */
  onError(error: ClientError): void;
}

/** A node that has a revision sends it within 5 s, at the latest as a progress notification. */
const STUCK_MS = 6000;
const RETRY_MS = 1000;
const MAX_PENDING_READS = 64;
/** Allows a failover past one unresponsive node. */
const READ_TIMEOUT_MS = 5000;

/** A cheap linearizable read, which any principal may make. */
export async function readRevision(client: RegistryClient, signal: AbortSignal): Promise<string> {
  const request = { selector: { services: [MIRROR_SERVICE] }, page_size: 1 };
  return (await client.listInstances(request, { signal, timeoutMs: READ_TIMEOUT_MS })).revision;
}

export class FreshnessCheckedWatch {
  readonly #client: RegistryClient;
  readonly #options: FreshnessCheckedWatchOptions;
  /** The reads whose revision has not been reached, oldest first. */
  #reads: { readonly revision: number; readonly asOfMs: number; readonly endedMs: number }[] = [];
  /** The revision up to which the current stream has delivered everything; -1 if none. */
  #reached = -1;
  /** When the watch last made headway, or was restarted. */
  #advancedMs = 0;
  #stream = new AbortController();

  constructor(client: RegistryClient, options: FreshnessCheckedWatchOptions) {
    this.#client = client;
    this.#options = options;
  }

  /** Runs until the signal is aborted. The first snapshot is linearizable. */
  async run(signal: AbortSignal): Promise<void> {
    const { inUse } = this.#options;
    let { selector } = this.#options;
    const acknowledgement = inUse === undefined ? {} : { acknowledges: true, inUse };
    const onReconnect = (): void => void (this.#reached = -1);
    signal.addEventListener('abort', () => this.#stream.abort(), { once: true });
    let resumeToken = '';
    while (!signal.aborted) {
      this.#stream = new AbortController();
      this.#reached = -1;
      this.#advancedMs = this.#client.runtime.now();
      const options = { selector, resumeToken, onReconnect, signal: this.#stream.signal };
      try {
        for await (const message of watch(this.#client, { ...options, ...acknowledgement })) {
          if (startsSnapshot(message)) await this.#options.beforeSnapshot?.(options.signal);
          resumeToken = message.resume_token;
          this.#receive(message);
        }
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        this.#reached = -1;
        this.#options.onError(error);
        if (error.condition === 'missing_permission') {
          // One unreadable service must not stop the others. The caller finds out which it is.
          selector = { ...selector, services: [] };
          resumeToken = '';
        }
        await this.#client.runtime.sleep(RETRY_MS, signal);
      }
    }
  }

  /**
   * Reports a linearizable read through the same client that began at `asOfMs` and has just
   * returned. A watch that is stuck moves to the node that served the read.
   */
  check(revision: string, asOfMs: number): void {
    const endedMs = this.#client.runtime.now();
    if (this.#reads.length >= MAX_PENDING_READS) this.#reads.pop();
    this.#reads.push({ revision: Number(revision), asOfMs, endedMs });
    this.#settle();
    const [oldest] = this.#reads;
    if (oldest === undefined) return;
    if (endedMs - Math.max(oldest.endedMs, this.#advancedMs) > STUCK_MS) this.#stream.abort();
  }

  #receive(message: WatchResponse__Output): void {
    this.#options.onMessage(message);
    const reached = reachesRevision(message) ? Number(message.revision) : -1;
    const isHeadway = message.changes.length > 0 || reached > this.#reached;
    if (isHeadway) this.#advancedMs = this.#client.runtime.now();
    this.#reached = reached;
    this.#settle();
  }

  #settle(): void {
    const last = this.#reads.findLastIndex(({ revision }) => revision <= this.#reached);
    const read = this.#reads[last];
    if (read === undefined) return;
    this.#reads = this.#reads.slice(last + 1);
    this.#options.onCurrent?.(read.asOfMs);
  }
}
