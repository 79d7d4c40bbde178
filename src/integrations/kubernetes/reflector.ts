// Follows one collection of the Kubernetes API by list and watch, like client-go's Reflector.
import { ClientError, type ClientRuntime } from '../../client/index.ts';
import { type Collection, isGone, type KubernetesClient, type WatchEvent } from './api-client.ts';
import type { KubernetesObject } from './objects.ts';

export interface Store<T> {
  /** Receives the complete collection. */
  replace(objects: readonly T[]): void;
  put(object: T): void;
  remove(object: T): void;
}

export interface ReflectorOptions {
  readonly api: KubernetesClient;
  readonly runtime: ClientRuntime;
  /** The first retry delay, and the shortest interval between watches. Default: 500. */
  readonly retryMs?: number | undefined;
  /** How long the server keeps a watch open. Default: 60. */
  readonly watchSeconds?: number | undefined;
}

/** The retry delay doubles up to this multiple of the first. */
const MAX_BACKOFF = 16;
/** A watch that is still open after this multiple of its timeout has lost its connection. */
const DEADLINE_FACTOR = 1.25;

export class Reflector<T extends KubernetesObject> {
  /** True from a complete list until the watch that follows it fails. */
  isCurrent = false;
  /** The last failure, until a watch is open again. Else ''. */
  problem = '';
  readonly #collection: Collection<T>;
  readonly #store: Store<T>;
  readonly #options: ReflectorOptions;
  #version = '';

  constructor(collection: Collection<T>, store: Store<T>, options: ReflectorOptions) {
    this.#collection = collection;
    this.#store = store;
    this.#options = options;
  }

  /**
   * Runs until the signal is aborted. It lists again after any failure, not only after 410 Gone:
   * a watch that resumed on a restored etcd would silently miss changes.
   */
  async run(signal: AbortSignal, onProblem: (problem: string) => void): Promise<void> {
    const { runtime, retryMs = 500 } = this.#options;
    let backoff = 1;
    while (!signal.aborted) {
      const startedMs = runtime.now();
      try {
        await this.#listAndWatch(signal);
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        this.isCurrent = false;
        if (signal.aborted) return;
        if (!isGone(error)) onProblem((this.problem = error.message));
      }
      if (runtime.now() - startedMs > MAX_BACKOFF * retryMs) backoff = 1;
      await runtime.sleep(backoff * retryMs, signal);
      backoff = Math.min(2 * backoff, MAX_BACKOFF);
    }
  }

  async #listAndWatch(signal: AbortSignal): Promise<void> {
    const { api, runtime, retryMs = 500, watchSeconds: timeoutSeconds = 60 } = this.#options;
    await this.#list(signal);
    const deadlineMs = timeoutSeconds * 1000 * DEADLINE_FACTOR;
    while (!signal.aborted) {
      const earliestMs = runtime.now() + retryMs;
      const request = { version: this.#version, timeoutSeconds, deadlineMs };
      await api.watch(this.#collection, request, (event) => this.#receive(event), signal);
      if (runtime.now() < earliestMs) await runtime.sleep(retryMs, signal);
    }
  }

  async #list(signal: AbortSignal): Promise<void> {
    const { items, version } = await this.#options.api.list(this.#collection, signal);
    this.#version = version;
    this.isCurrent = true;
    this.#store.replace(items);
  }

  #receive(event: WatchEvent<T>): void {
    if (event.kind === 'opened') return void (this.problem = '');
    this.#version = event.version;
    if (event.kind !== 'bookmark') this.#store[event.kind](event.object);
  }
}
