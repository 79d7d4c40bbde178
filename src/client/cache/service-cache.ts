// Saves the instances of watched services in the cache file, and restores those of a service for
// which the registry does not respond.
import type { ClientRuntime } from '../core/runtime.ts';
import type { Instance } from '../discovery/instance.ts';
import type { WatchedService } from '../discovery/watched-service.ts';
import { type CacheFile, type CacheSource, isDenied } from './cache-file.ts';

/** How long a client waits for a registry that neither responds nor refuses connections. */
const RESPONSE_TIMEOUT_MS = 3000;

export class ServiceCache {
  readonly #file: CacheFile;
  readonly #runtime: ClientRuntime;
  readonly #services = new Set<WatchedService>();
  /** Aborted while the registry is known to be unavailable, and after `close`. */
  #unavailable = new AbortController();
  #isClosed = false;

  constructor(file: CacheFile, runtime: ClientRuntime) {
    this.#file = file;
    this.#runtime = runtime;
  }

  add(service: WatchedService): void {
    if (this.#services.has(service)) return;
    this.#services.add(service);
    const key = keyOf(service);
    service.listen(this.#file.track(key, () => entryOf(service)));
    void this.#restoreLater(service, key);
  }

  delete(service: WatchedService): void {
    this.#services.delete(service);
    this.#file.untrack(keyOf(service));
  }

  setOutage(isOutage: boolean): void {
    if (isOutage) this.#unavailable.abort();
    else this.#unavailable = new AbortController();
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#unavailable.abort();
    return this.#file.close();
  }

  async #restoreLater(service: WatchedService, key: string): Promise<void> {
    await this.#runtime.sleep(RESPONSE_TIMEOUT_MS, AbortSignal.any([this.#unavailable.signal]));
    if (this.#isClosed || service.hasResponse) return;
    const saved = await this.#file.read<readonly Instance[]>(key);
    if (saved !== undefined) service.restore(saved.value, saved.confirmedMs);
  }
}

const keyOf = ({ namespace, name }: WatchedService): string => `instances ${namespace}/${name}`;

function entryOf(service: WatchedService): ReturnType<CacheSource> {
  const { rejection, revision, watchStatus, records, onProbation } = service;
  if (isDenied(rejection)) return 'delete';
  if (revision < 0 || watchStatus === undefined) return undefined;
  const healthy = [...records].flatMap(({ instance }) =>
    instance.status === 'healthy' ? instance : [],
  );
  return { confirmedMs: watchStatus.lastMessageMs, value: [...healthy, ...onProbation] };
}
