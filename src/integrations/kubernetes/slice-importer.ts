// Import to Kubernetes: keeps the EndpointSlices of the labelled Services equal to their instances
// in Rollcall. It writes nothing for a Service until it has the complete state of both sides.
import { ClientError, type RegistryClient } from '../../client/index.ts';
import { defined } from '../../shared/lib/assert.ts';
import { ALL_IN_USE } from '../../shared/model/protocol/instances-in-use.ts';
import type { MirrorOptions } from '../mirror/options.ts';
import { REMOVAL_HOLD_MS } from '../mirror/removal-guard.ts';
import type { SkippedItems } from '../mirror/skipped-items.ts';
import { runTogether } from '../mirror/tasks.ts';
import { BackendWatch } from './backend-watch.ts';
import { DrainHolds } from './drain-holds.ts';
import type { Backends } from './backend.ts';
import { HeldEndpoints } from './held-endpoints.ts';
import { keyOf, type Service, type Slice, type SliceContent, SLICES } from './objects.ts';
import { OtherEndpoints } from './other-endpoints.ts';
import { OwnSlices } from './own-slices.ts';
import { unreadableProblem } from './read-permission.ts';
import { Reflector, type ReflectorOptions } from './reflector.ts';
import { importedServices, isImported, otherSlices, ownSlices, type Scope } from './scope.ts';
import { isSameContent, planSlices, sliceManifest, type SliceWrite } from './slice-plan.ts';

export interface SliceImporterOptions
  extends Scope,
    ReflectorOptions,
    Pick<MirrorOptions, 'log' | 'guardsRemovals' | 'removalHoldMs'> {
  readonly client: RegistryClient;
  readonly skipped: SkippedItems;
  /** How long a drain still waits after the slice was written. */
  readonly settleMs: number;
}

interface Failure {
  readonly problem: string;
  readonly delayMs: number;
  /** Infinity once the retry is due. */
  retryAtMs: number;
}

/** A snapshot whose removals the guard has yet to check, or holds back. */
interface Gap {
  readonly held?: HeldEndpoints;
  readonly problem: string;
  readonly untilMs: number;
}

const CONCURRENT_SERVICES = 8;
const TICK_MS = 50;
const FIRST_RETRY_MS = 100;
const MAX_RETRY_MS = 10_000;
/** More repairs of one Service, each within REPAIR_MEMORY_MS of the last, count as failures. */
const MAX_REPAIRS = 5;
const REPAIR_MEMORY_MS = 3 * MAX_RETRY_MS;

export class SliceImporter {
  readonly reflectors: readonly [Reflector<Service>, Reflector<Slice>, Reflector<Slice>];
  readonly #options: SliceImporterOptions;
  /** All maps and sets are by the key of the service. */
  readonly #services = new Map<string, Service>();
  readonly #dirty = new Set<string>();
  readonly #syncing = new Set<string>();
  /** The dirty services whose Service or instances have changed, and not only their slices. */
  readonly #changed = new Set<string>();
  readonly #repairs = new Map<string, { readonly count: number; readonly untilMs: number }>();
  readonly #failures = new Map<string, Failure>();
  readonly #gaps = new Map<string, Gap>();
  readonly #slices = new OwnSlices((key) => this.#mark(key));
  readonly #others = new OtherEndpoints((key) => {
    if (this.#services.has(key)) this.#markChanged(key);
  });
  /** What was applied to each slice that an admission webhook has stored differently. */
  readonly #mutated = new Map<
    string,
    { readonly content: SliceContent; readonly version: string }
  >();
  readonly #holds: DrainHolds;
  readonly #backends: BackendWatch;
  /** The services whose first writes are outstanding. Undefined until both sides are read. */
  #firstRound: Set<string> | undefined;
  #hasNewServices = false;
  #watchProblem = '';
  #wake = Promise.withResolvers<void>();

  constructor(options: SliceImporterOptions) {
    this.#options = options;
    this.#holds = new DrainHolds(options.runtime, options.settleMs);
    this.#backends = new BackendWatch({
      ...options,
      holds: this.#holds,
      onChange: (key) => this.#markChanged(key),
      onGap: (key) => {
        if (options.guardsRemovals === true)
          this.#gaps.set(key, { problem: '', untilMs: Infinity });
      },
      onProblem: (problem) => {
        this.#watchProblem = problem && `import: local cluster: ${problem}`;
        options.skipped.replace('import', problem ? [this.#watchProblem] : []);
      },
    });
    const store = {
      replace: (services: readonly Service[]): void => {
        const listed = new Set(services.map(({ namespace, name }) => keyOf(namespace, name)));
        for (const [key, one] of this.#services) if (!listed.has(key)) this.#setService(one, false);
        for (const service of services) this.#setService(service, true);
      },
      put: (service: Service): void => this.#setService(service, true),
      remove: (service: Service): void => this.#setService(service, false),
    };
    this.reflectors = [
      new Reflector(importedServices(options), store, options),
      new Reflector(ownSlices(options), this.#slices, options),
      new Reflector(otherSlices(options), this.#others, options),
    ];
  }

  /** True until every Service has had its first round of writes. */
  get isStarting(): boolean {
    return this.#firstRound?.size !== 0;
  }

  get holdsDrains(): boolean {
    return this.#holds.ids().length > 0;
  }

  /** Why slices are behind Rollcall, or ''. */
  get problem(): string {
    const [failure] = this.#failures.values();
    const gap = this.#gaps.values().find(({ problem }) => problem !== '');
    return this.#watchProblem || ((failure ?? gap)?.problem ?? '');
  }

  /** Runs until the signal is aborted. The caller runs the reflectors. */
  run(stop: AbortSignal): Promise<void> {
    const worker = (signal: AbortSignal): Promise<void> => this.#writeChanges(signal);
    return runTogether(stop, [
      (signal) => this.#backends.run(signal),
      ...Array.from({ length: CONCURRENT_SERVICES }, () => worker),
      (signal) => this.#tick(signal),
    ]);
  }

  #mark(key: string): void {
    this.#dirty.add(key);
    this.#wakeWorkers();
  }

  #markChanged(key: string): void {
    this.#changed.add(key);
    this.#mark(key);
  }

  #wakeWorkers(): void {
    this.#wake.resolve();
    this.#wake = Promise.withResolvers();
  }

  #setService(service: Service, exists: boolean): void {
    const key = keyOf(service.namespace, service.name);
    const wasImported = this.#services.delete(key);
    if (exists && isImported(this.#options, service)) {
      this.#services.set(key, service);
      // Its slices may list instances that were removed while no mirror was watching.
      if (!wasImported) this.#holds.hold(key, ALL_IN_USE);
    }
    this.#hasNewServices ||= wasImported !== this.#services.has(key);
    this.#markChanged(key);
  }

  async #tick(signal: AbortSignal): Promise<void> {
    const { runtime } = this.#options;
    while (!signal.aborted) {
      this.#holds.release();
      for (const [key, failure] of this.#failures) {
        if (failure.retryAtMs > runtime.now()) continue;
        failure.retryAtMs = Number.POSITIVE_INFINITY;
        this.#mark(key);
      }
      for (const [key, { untilMs }] of this.#repairs) {
        if (untilMs <= runtime.now()) this.#repairs.delete(key);
      }
      for (const [key, { untilMs }] of this.#gaps) {
        if (untilMs > runtime.now() || this.#backends.isUnreadable(key)) continue;
        this.#gaps.delete(key);
        this.#markChanged(key);
      }
      if (this.isStarting || this.#dirty.size > 0) this.#wakeWorkers();
      await runtime.sleep(TICK_MS, signal);
    }
  }

  /** One of several workers, so that a slow write delays only its own Service. */
  async #writeChanges(signal: AbortSignal): Promise<void> {
    signal.addEventListener('abort', () => this.#wakeWorkers());
    while (!signal.aborted) {
      const key = this.#nextService();
      if (key === undefined) {
        await this.#wake.promise;
        continue;
      }
      this.#dirty.delete(key);
      this.#syncing.add(key);
      await this.#sync(key, signal);
      this.#syncing.delete(key);
      this.#firstRound?.delete(key);
    }
  }

  #nextService(): string | undefined {
    if (this.#hasNewServices) {
      this.#hasNewServices = false;
      const services = [...this.#services.values()];
      this.#backends.select(services.map(({ namespace, name }) => ({ namespace, service: name })));
    }
    if (!this.reflectors.every(({ isCurrent }) => isCurrent)) return undefined;
    const isLoaded = (key: string): boolean => this.#backends.backendsOf(key) !== undefined;
    if (this.#firstRound === undefined && this.#services.keys().every(isLoaded)) {
      this.#firstRound = this.#dirty.union(this.#syncing);
    }
    for (const key of this.#dirty) if (!this.#syncing.has(key)) return key;
    return undefined;
  }

  /** A service that must wait is marked again by its snapshot or its retry. */
  async #sync(key: string, signal: AbortSignal): Promise<void> {
    const { name, skipped, runtime } = this.#options;
    const service = this.#services.get(key);
    const backends = service === undefined ? new Map() : this.#backends.backendsOf(key);
    if (backends === undefined) return;
    const earlier = this.#failures.get(key);
    // A change does not wait for the backoff, because it may be a withdrawal that can be written.
    const hasChanged = this.#changed.delete(key);
    if (!hasChanged && Number.isFinite(earlier?.retryAtMs)) return;
    const { sequence } = this.#holds;
    const held = this.#guardRemovals(key, backends);
    const ranked = this.#others.rank(key, backends);
    const { writes, problems } = planSlices(name, service, ranked, this.#slices.of(key), held);
    const unwritten = new Set(writes);
    let failure: ClientError | undefined;
    let hasWritten = false;
    for (const write of writes) {
      try {
        if (await this.#write(key, service, write, signal)) hasWritten = true;
        unwritten.delete(write);
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        failure = error;
        // Removals wait for an addition that may still succeed, but not for a rejected one.
        if (error.fate !== 'final') break;
      }
    }
    if (signal.aborted) return;
    const delayMs = earlier ? Math.min(2 * earlier.delayMs, MAX_RETRY_MS) : FIRST_RETRY_MS;
    // Held endpoints still receive traffic. No drain waits for a watcher that may not read it.
    if (held !== undefined && !this.#backends.isUnreadable(key)) this.#holds.narrow(key);
    else if (![...unwritten].some(({ withdraws }) => withdraws))
      this.#holds.markWritten(key, sequence);
    else if (failure?.fate === 'final' || delayMs === MAX_RETRY_MS) this.#holds.narrow(key);
    const group = `import of ${key}`;
    const all = problems.map((problem) => `${group}: ${problem}`);
    const reason = failure?.message ?? (hasWritten && !hasChanged ? this.#countRepair(key) : '');
    if (reason === '') this.#failures.delete(key);
    else {
      const problem = `${group}: ${reason}`;
      this.#failures.set(key, { problem, delayMs, retryAtMs: runtime.now() + delayMs });
      all.push(problem);
    }
    skipped.replace(group, all);
  }

  /** Returns the addresses that must stay in the slices, if any, and reports why. */
  #guardRemovals(key: string, backends: Backends): ReadonlySet<string> | undefined {
    const { skipped, runtime, log, removalHoldMs = REMOVAL_HOLD_MS } = this.#options;
    const isImporting = this.#services.has(key);
    const gap = isImporting ? this.#gaps.get(key) : undefined;
    const held = gap && (gap.held ?? new HeldEndpoints(this.#slices.of(key)));
    const kept = held?.update(backends) ?? '';
    const isUnreadable = isImporting && this.#backends.isUnreadable(key);
    const reason = isUnreadable ? unreadableProblem(key) : kept;
    const problem = `import of ${key}: ${reason}`;
    skipped.replace(`removals of ${key}`, reason === '' ? [] : [problem]);
    if (gap === undefined || held === undefined || kept === '') return void this.#gaps.delete(key);
    if (gap.held === undefined) log('warn', 'removals-held', problem);
    const untilMs = isUnreadable ? Infinity : Math.min(gap.untilMs, runtime.now() + removalHoldMs);
    this.#gaps.set(key, { held, problem, untilMs });
    return held.addresses;
  }

  /** Counts a write that no change required. Returns a problem if they are frequent, or else ''. */
  #countRepair(key: string): string {
    const { name, runtime } = this.#options;
    const count = (this.#repairs.get(key)?.count ?? 0) + 1;
    this.#repairs.set(key, { count, untilMs: runtime.now() + REPAIR_MEMORY_MS });
    if (count <= MAX_REPAIRS) return '';
    return `another writer keeps changing its EndpointSlices: check that no other registry has a mirror named ${name} in this Kubernetes cluster`;
  }

  /** Returns false if no request was needed. */
  async #write(
    key: string,
    service: Service | undefined,
    write: SliceWrite,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { api, name: mirror } = this.#options;
    const { action, name, content } = write;
    const actual = this.#slices.of(key).get(name);
    if (action === 'remove') {
      if (actual === undefined) return false;
      await api.delete(SLICES, actual, signal);
      this.#mutated.delete(keyOf(actual.namespace, name));
      this.#slices.remove(actual);
      return true;
    }
    const owner = defined(service, 'only an imported Service gets slices');
    const { namespace } = owner;
    const last = this.#mutated.get(keyOf(namespace, name));
    if (last && last.version === actual?.version && isSameContent(last.content, content)) {
      return false;
    }
    const manifest = sliceManifest(mirror, owner, write);
    const response = api.apply(SLICES, { namespace, name }, manifest, signal);
    const stored = await this.#slices.putResponse(keyOf(namespace, name), response);
    if (isSameContent(stored, content)) this.#mutated.delete(keyOf(namespace, name));
    else this.#mutated.set(keyOf(namespace, name), { content, version: stored.version });
    return true;
  }
}
