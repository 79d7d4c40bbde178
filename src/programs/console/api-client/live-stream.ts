// The console's single watch stream. After a failure it resumes on another member with the last
// resume token, so no change is missed and the state is not reloaded.
import { STALE_AFTER_MS, UNKNOWN_AGE_MS } from '../../../shared/model/protocol/freshness.ts';
import type { WatchMessage } from '../model/messages.ts';
import { ApiError, toApiError, headersOf } from './request.ts';
import { readEvents } from './events.ts';
import type { NodeEndpoints } from './node-endpoints.ts';

export type Liveness =
  | { readonly kind: 'connecting' }
  | { readonly kind: 'live' }
  /** Connected to a node that has not been current since `sinceMs`; 0 if that is unknown. */
  | { readonly kind: 'stale'; readonly sinceMs: number }
  /** Disconnected. `sinceMs` is when the state was last current, or 0 if that is unknown. */
  | {
      readonly kind: 'disconnected';
      readonly sinceMs: number;
      readonly problem: string;
      /** True if every node has failed since the last message. */
      readonly allFailed: boolean;
    }
  /** Paused because the tab is hidden. */
  | { readonly kind: 'paused'; readonly sinceMs: number }
  /** The node responded with 401 or 403. */
  | { readonly kind: 'unauthorized'; readonly problem: string };

export interface StreamOptions {
  readonly nodes: NodeEndpoints;
  readonly token: () => string;
  readonly onMessage: (message: WatchMessage) => void;
  readonly onState: (liveness: Liveness) => void;
}

/** Timeout for the first data. Even a node without a quorum responds within 2 s. */
const FIRST_BYTE_MS = 5000;
/** Idle timeout. A node sends a progress message at least every 5 s. */
const IDLE_TIMEOUT_MS = 8000;
/**
 * Hidden tabs disconnect after this time, because a browser allows only six connections per node
 * across all tabs.
 */
const HIDDEN_TAB_TIMEOUT_MS = 30_000;
const BACKOFF_MS = [250, 1000, 2000, 4000] as const;

export class LiveStream {
  readonly #options: StreamOptions;
  #resumeToken = '';
  #currentAtMs = 0;
  #failures = 0;
  #stop = new AbortController();
  #isActive = true;
  #hideTimer: ReturnType<typeof setTimeout> | undefined;

  constructor(options: StreamOptions) {
    this.#options = options;
  }

  start(): void {
    document.addEventListener('visibilitychange', () => this.#onVisibilityChange());
    addEventListener('online', () => this.restart());
    void this.#run();
  }

  /** Reconnects immediately, skipping any backoff. */
  restart(): void {
    this.#failures = 0;
    this.#stop.abort();
  }

  /** Discards the resume token and reloads the full state. */
  reset(): void {
    this.#resumeToken = '';
    this.#currentAtMs = 0;
    this.restart();
  }

  #onVisibilityChange(): void {
    clearTimeout(this.#hideTimer);
    if (document.visibilityState === 'visible') {
      if (this.#isActive) return;
      this.#isActive = true;
      this.restart();
    } else {
      this.#hideTimer = setTimeout(() => {
        this.#isActive = false;
        this.restart();
      }, HIDDEN_TAB_TIMEOUT_MS);
    }
  }

  async #run(): Promise<never> {
    const { nodes, onState } = this.#options;
    for (;;) {
      this.#stop = new AbortController();
      const { signal } = this.#stop;
      if (!this.#isActive) {
        onState({ kind: 'paused', sinceMs: this.#currentAtMs });
        await pause(Number.POSITIVE_INFINITY, signal);
        continue;
      }
      const problem = await this.#stream(signal).catch((error: unknown) => error);
      if (signal.aborted) continue;
      if (problem instanceof ApiError && [401, 403].includes(problem.status)) {
        onState({ kind: 'unauthorized', problem: problem.message });
        await pause(Number.POSITIVE_INFINITY, signal);
        continue;
      }
      // The resume token is from another cluster or an earlier incarnation of a node.
      if (problem instanceof ApiError && problem.status === 400) this.#resumeToken = '';
      const reason = problem instanceof ApiError ? problem.message : 'the connection ended';
      this.#failures++;
      nodes.failOver();
      const allFailed = this.#failures >= nodes.all.length;
      onState({ kind: 'disconnected', sinceMs: this.#currentAtMs, problem: reason, allFailed });
      if (this.#failures % nodes.all.length > 0) continue;
      const backoffStep = this.#failures / nodes.all.length - 1;
      await pause(BACKOFF_MS[Math.min(backoffStep, BACKOFF_MS.length - 1)] ?? 0, signal);
    }
  }

  async #stream(stop: AbortSignal): Promise<void> {
    const { nodes, token, onMessage, onState } = this.#options;
    const idle = new AbortController();
    let timer = setTimeout(() => idle.abort(), FIRST_BYTE_MS);
    const onChunk = (): void => {
      clearTimeout(timer);
      timer = setTimeout(() => idle.abort(), IDLE_TIMEOUT_MS);
    };
    try {
      const query = new URLSearchParams({ namespace: '*' });
      if (this.#resumeToken !== '') query.set('resume_token', this.#resumeToken);
      // Fall back to a stale read once every node has failed.
      if (this.#failures >= nodes.all.length) query.set('consistency', 'stale');
      const signal = AbortSignal.any([stop, idle.signal]);
      const response = await fetch(`${nodes.current.url}v1/services/*/watch?${query}`, {
        headers: headersOf({ token: token() }),
        cache: 'no-store',
        signal,
      });
      if (!response.ok || response.body === null) throw await toApiError(response);
      for await (const { event, data } of readEvents(response.body, onChunk)) {
        if (stop.aborted) return;
        if (event === 'end') throw new ApiError(503, 'the node is shutting down');
        const message = JSON.parse(data) as WatchMessage;
        onMessage(message);
        this.#resumeToken = message.resume_token;
        const { age_ms: ageMs } = message;
        if (ageMs < UNKNOWN_AGE_MS) this.#currentAtMs = Date.now() - ageMs;
        this.#failures = 0;
        onState(
          ageMs > STALE_AFTER_MS ? { kind: 'stale', sinceMs: this.#currentAtMs } : { kind: 'live' },
        );
      }
    } catch (error) {
      if (idle.signal.aborted) throw new ApiError(0, 'the node stopped responding');
      throw error;
    } finally {
      clearTimeout(timer);
    }
  }
}

/** Sleeps for `ms`, or until the signal is aborted. */
const pause = (ms: number, signal: AbortSignal): Promise<void> =>
  new Promise((resolve) => {
    if (signal.aborted) return resolve();
    const timer = Number.isFinite(ms) ? setTimeout(resolve, ms) : undefined;
    signal.addEventListener('abort', () => {
      clearTimeout(timer);
      resolve();
    });
  });
