// Hooks that load data, reload it on changes at most once a second, and retry after an error.
import { useEffect, useRef, useState } from 'preact/hooks';
import type { ApiError } from '../api-client/request.ts';
import { type Loaded, LOADING, type Session } from '../api-client/session.ts';

const MIN_INTERVAL_MS = 1000;
const RETRY_MS = 2000;

/** Reads `path` from the current node, and again whenever `refreshKey` changes. */
export const useResponse = <T>(session: Session, path: string, refreshKey: unknown): Loaded<T> =>
  useLoad(session, path, () => session.read<T>(path), refreshKey);

/** `subject` identifies the data: a change discards the last result. `load` throws ApiError. */
export function useLoad<T>(
  session: Session,
  subject: string,
  load: () => Promise<T>,
  refreshKey: unknown,
): Loaded<T> {
  const [state, update] = useState<Loaded<T> & { readonly subject?: string }>(LOADING);
  const latest = useRef(load);
  latest.current = load;
  const loader = useRef<Loader | undefined>(undefined);
  useEffect(() => {
    let isActive = true;
    const current = new Loader(async () => {
      try {
        const value = await latest.current();
        if (isActive) update({ subject, value, problem: undefined });
        return false;
      } catch (error) {
        const problem = error as ApiError;
        if (!isActive) return false;
        // Only data that may still be true stays on the page.
        update((last) => {
          const isKept = last.subject === subject && problem.isRetryable;
          return { subject, value: isKept ? last.value : undefined, problem };
        });
        return problem.isRetryable;
      }
    });
    loader.current = current;
    current.refresh();
    return () => {
      isActive = false;
      current.stop();
    };
  }, [subject, session.nodes.current.url, session.liveness.kind === 'stale', session.catalogue]);
  useEffect(() => loader.current?.refresh(), [refreshKey]);
  return state.subject === subject ? state : LOADING;
}

/**
 * Runs one attempt at a time. A refresh does not cancel the attempt in flight, or else frequent
 * changes on a slow network would discard every response.
 */
class Loader {
  /** Resolves with true if it should be retried. */
  readonly #attempt: () => Promise<boolean>;
  #state: 'idle' | 'scheduled' | 'running' | 'outdated' | 'stopped' = 'idle';
  #startedAtMs = Number.NEGATIVE_INFINITY;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(attempt: () => Promise<boolean>) {
    this.#attempt = attempt;
  }

  refresh(): void {
    if (this.#state === 'running') this.#state = 'outdated';
    else if (this.#state === 'idle') this.#schedule(MIN_INTERVAL_MS);
  }

  stop(): void {
    this.#state = 'stopped';
    clearTimeout(this.#timer);
  }

  #schedule(intervalMs: number): void {
    this.#state = 'scheduled';
    const pauseMs = Math.max(0, this.#startedAtMs + intervalMs - performance.now());
    this.#timer = setTimeout(() => {
      this.#state = 'running';
      this.#startedAtMs = performance.now();
      void this.#attempt().then((needsRetry) => this.#finish(needsRetry));
    }, pauseMs);
  }

  #finish(needsRetry: boolean): void {
    if (this.#state === 'stopped') return;
    if (needsRetry) this.#schedule(RETRY_MS);
    else if (this.#state === 'outdated') this.#schedule(MIN_INTERVAL_MS);
    else this.#state = 'idle';
  }
}
