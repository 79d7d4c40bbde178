// Tracks the services and their virtual addresses. The list is fetched when a watch reports an
// unknown service or a definition's ports change, and also periodically: an address may be assigned
// after its service appears, and no event reports the removal of a service without instances.
import {
  type CacheFile,
  type CacheSource,
  ClientError,
  type ClientRuntime,
  fetchAllPages,
  isDenied,
  type RegistryClient,
  watch,
} from '../../../client/index.ts';
import type { Consistency } from '../../../shared/schema/gen/rollcall/v1/Consistency.ts';
import type { Instance__Output } from '../../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { ServiceSummary__Output } from '../../../shared/schema/gen/rollcall/v1/ServiceSummary.ts';
import type { VirtualService } from './virtual-listeners.ts';

export interface TrackerParts {
  readonly registry: RegistryClient;
  readonly runtime: ClientRuntime;
  /** Keeps the list for a start while the registry is unavailable. */
  readonly cacheFile?: CacheFile | undefined;
  /** `*` selects all namespaces. */
  readonly namespace: string;
  /** The services to track. Empty selects all. */
  readonly services: readonly string[];
  /** Called with each list, at most once a second. */
  readonly onList: (services: readonly VirtualService[]) => void;
  /** Called as soon as the watch reports a new or changed instance. */
  readonly onInstance?: (instance: Instance__Output) => void;
  /**
   * Called with the reason if no registry node responds before the first list. Later outages are
   * reported by the per-service watches.
   */
  readonly onOutage: (reason: string) => void;
}

/** Delay before retrying a rejected watch. The token may be replaced in the meantime. */
const REJECTED_BACKOFF_MS = 5000;
/** Minimum interval between lists, which coalesces bursts of new services. */
const MIN_INTERVAL_MS = 1000;
const REFRESH_MS = 60_000;
/** Refresh interval while the registry is unavailable or a service has no address yet. */
const RETRY_MS = 5000;
/** How long the first list waits for a quorum. A node reports a missing one within 2 s. */
const FIRST_LIST_MS = 3000;
const DEFINITION_POLL_MS = 3000;

export interface ServiceId {
  readonly namespace: string;
  readonly service_name: string;
}
export const keyOf = ({ namespace, service_name: name }: ServiceId): string =>
  `${namespace}/${name}`;

function addressesOf(summary: ServiceSummary__Output): VirtualService {
  const { namespace, service_name, virtual_address, virtual_port, virtual_ports } = summary;
  return { namespace, service_name, virtual_address, virtual_port, virtual_ports };
}

const isMissingPermission = (error: unknown): boolean =>
  error instanceof ClientError && error.condition === 'missing_permission';

export class ServiceTracker {
  readonly #parts: TrackerParts;
  /** Port names by service. */
  #knownPorts: ReadonlyMap<string, ReadonlySet<string>> = new Map();
  #skipOutageReport = false;
  #hasListed = false;
  /** Aborted when the watch reports an unknown service or port, or a definition's ports change. */
  #changeSignal = new AbortController();
  readonly #cacheKey: string;
  readonly #save: (entry: ReturnType<CacheSource>) => void;
  #triedCache = false;
  #listed: readonly ServiceSummary__Output[] = [];
  /** The token may not read one of the named services, which must not stop the others. */
  #watchesNamespace = false;

  constructor(parts: TrackerParts) {
    this.#parts = parts;
    this.#cacheKey = `addresses ${parts.namespace}/${parts.services.toSorted().join()}`;
    let latest: ReturnType<CacheSource>;
    const changed = parts.cacheFile?.track(this.#cacheKey, () => latest);
    this.#save = (entry) => {
      latest = entry;
      changed?.();
    };
  }

  /**
   * Runs until the signal is aborted. The last list stays in effect while the registry is
   * unavailable or rejects requests, for example after the token expires. Rejects with a
   * ClientError if the registry rejects a request before the first list.
   */
  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([
      this.#watchLoop(signal),
      this.#listLoop(signal),
      this.#definitionLoop(signal),
    ]);
  }

  /**
   * A definition can change virtual ports without changing an instance, which no watch reports. The
   * definitions are polled instead of the services, because there are far fewer.
   */
  async #definitionLoop(signal: AbortSignal): Promise<void> {
    let known = '';
    for (;;) {
      await this.#parts.runtime.sleep(DEFINITION_POLL_MS, signal);
      if (signal.aborted) return;
      const ports = (await this.#fetchDefinedPorts(signal)) ?? known;
      if (ports !== known) this.#changeSignal.abort();
      known = ports;
    }
  }

  /** The virtual ports of all definitions, as comparable text. Undefined on failure. */
  async #fetchDefinedPorts(signal: AbortSignal): Promise<string | undefined> {
    const { registry, namespace } = this.#parts;
    // A stale read does not wake a quiescent cluster.
    const read = { consistency: 'STALE' } as const;
    try {
      const { pages } = await fetchAllPages((page_token) =>
        registry.definitions.list({ namespace, read, page_token }, { signal }),
      );
      return pages
        .flatMap(({ definitions }) => definitions)
        .flatMap((one) =>
          one.ports.map(({ name, port }) => `${one.namespace}/${one.name}:${name}=${port}`),
        )
        .join();
    } catch (error) {
      // The other loops report outages.
      if (error instanceof ClientError) return undefined;
      throw error;
    }
  }

  async #watchLoop(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        await this.#watch(signal);
      } catch (error) {
        if (isMissingPermission(error) && !this.#watchesNamespace) {
          this.#watchesNamespace = true;
          continue;
        }
        this.#throwIfFatal(error);
        await this.#parts.runtime.sleep(REJECTED_BACKOFF_MS, signal);
      }
    }
  }

  /**
   * Rethrows the error unless it is a ClientError after the first list. Such an error needs no
   * handling here, because the per-service watches report it.
   */
  #throwIfFatal(error: unknown): void {
    if (error instanceof ClientError && isDenied(error)) this.#save('delete');
    if (!(error instanceof ClientError) || !this.#hasListed) throw error;
  }

  async #watch(signal: AbortSignal): Promise<void> {
    const { registry, namespace, services } = this.#parts;
    const selector = { namespace, services: this.#watchesNamespace ? [] : [...services] };
    for await (const { changes } of watch(registry, {
      selector,
      resumeToken: '',
      retryForever: true,
      signal,
      onReconnect: ({ message }, _endpoint, allFailed) => {
        if (allFailed && !this.#skipOutageReport) this.#parts.onOutage(message);
        this.#skipOutageReport ||= allFailed;
        if (allFailed) void this.#listFromCache(signal);
      },
    })) {
      for (const { kind, instance } of changes) {
        if (kind !== 'PUT' || instance === null) continue;
        this.#parts.onInstance?.(instance);
        if (this.#isNew(instance)) this.#changeSignal.abort();
      }
    }
  }

  #isNew(instance: ServiceId & { readonly ports: Readonly<Record<string, number>> }): boolean {
    const ports = this.#knownPorts.get(keyOf(instance));
    return ports === undefined || Object.keys(instance.ports).some((name) => !ports.has(name));
  }

  async #listLoop(signal: AbortSignal): Promise<void> {
    const { runtime, onList } = this.#parts;
    while (!signal.aborted) {
      this.#changeSignal = new AbortController();
      const current = await this.#fetchServices('LINEARIZABLE');
      if (current === undefined) await this.#listFromCache(signal);
      // A stale list is better than no listeners, but must not replace a newer list.
      const all = current ?? (this.#hasListed ? undefined : await this.#fetchServices('STALE'));
      const wanted = all && (await this.#select(all));
      if (wanted !== undefined) {
        this.#skipOutageReport = true;
        this.#hasListed = true;
        this.#listed = wanted;
        this.#knownPorts = new Map(
          wanted.map((one) => [keyOf(one), new Set(Object.keys(one.virtual_ports))]),
        );
        onList(wanted);
        this.#save({ confirmedMs: runtime.now(), value: wanted.map(addressesOf) });
      }
      const isComplete =
        current !== undefined && wanted?.every((one) => one.virtual_address !== '');
      await runtime.sleep(MIN_INTERVAL_MS, signal);
      const wake = AbortSignal.any([signal, this.#changeSignal.signal]);
      await runtime.sleep((isComplete ? REFRESH_MS : RETRY_MS) - MIN_INTERVAL_MS, wake);
    }
  }

  /** The list omits a service that the token may no longer read. A named one keeps its addresses. */
  async #select(
    all: readonly ServiceSummary__Output[],
  ): Promise<readonly ServiceSummary__Output[]> {
    const { registry, services } = this.#parts;
    if (services.length === 0) return all;
    const wanted = all.filter((one) => services.includes(one.service_name));
    const keys = new Set(wanted.map(keyOf));
    for (const one of this.#listed.filter((listed) => !keys.has(keyOf(listed)))) {
      const selector = { namespace: one.namespace, services: [one.service_name] };
      await registry.listInstances({ selector, page_size: 1 }).catch(() => wanted.push(one));
    }
    return wanted;
  }

  /** Reports the saved list once, unless the registry has supplied one. */
  async #listFromCache(signal: AbortSignal): Promise<void> {
    if (this.#triedCache || this.#hasListed) return;
    this.#triedCache = true;
    const saved = await this.#parts.cacheFile?.read<readonly VirtualService[]>(this.#cacheKey);
    if (saved !== undefined && !this.#hasListed && !signal.aborted) this.#parts.onList(saved.value);
  }

  /** Fetches all pages of the service list. Returns undefined on failure. */
  async #fetchServices(
    consistency: Consistency,
  ): Promise<readonly ServiceSummary__Output[] | undefined> {
    const { registry, namespace } = this.#parts;
    const all: ServiceSummary__Output[] = [];
    const mayFallBack = consistency === 'LINEARIZABLE' && !this.#hasListed;
    const context = mayFallBack ? { timeoutMs: FIRST_LIST_MS } : {};
    try {
      let token = '';
      do {
        const page = await registry.listServices(
          { namespace, page_token: token, read: { consistency } },
          context,
        );
        all.push(...page.services);
        token = page.next_page_token;
      } while (token !== '');
      return all;
    } catch (error) {
      // A `fate` of 'final' means that a retry cannot help. After the first page, though, the cause
      // may be an expired page token, and the next attempt starts a new list.
      const isTransient =
        error instanceof ClientError && (error.fate !== 'final' || all.length > 0);
      if (!isTransient) this.#throwIfFatal(error);
      return undefined;
    }
  }
}
