// Another Rollcall cluster as the source of a mirror.
import { TOKEN_REMEDY } from '../../shared/model/protocol/error-catalogue.ts';
import { NODE_SERVICE } from '../../shared/model/consul/stored-node.ts';
import { WatchReducer } from '../../shared/model/protocol/watch-reducer.ts';
import { ClientError, type InstancesInUse, type RegistryClient } from '../../client/index.ts';
import {
  isRestartTimeout,
  RESTART_TIMEOUT_KEY,
} from '../../shared/model/lifecycle/restart-timeout.ts';
import { recordLimitSpecs } from '../../shared/model/instance/record-limits.ts';
import { DEFAULT_NAMESPACE } from '../../shared/model/values/label.ts';
import {
  DATACENTER_KEY,
  LAST_RESORT_KEY,
  MIRROR_KEY,
  MIRROR_SERVICE,
  SUBSET_KEY,
} from '../../shared/model/mirror/mirror-status.ts';
import type { Instance__Output } from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import { FreshnessCheckedWatch, readRevision } from './freshness-checked-watch.ts';
import { isSelected, selectorFor, type ServicePattern } from './service-pattern.ts';
import type { MirrorOptions } from './options.ts';
import { SkippedItems } from './skipped-items.ts';
import type { Lifecycle, MirrorSource, SourceSink } from './source.ts';
import { SplitWeights } from './split-weights.ts';
import { runTogether } from './tasks.ts';

export interface RollcallSourceOptions {
  /** The name of the data centre, which is appended to its service names. */
  readonly name: string;
  /** Empty selects every service that the client may read. */
  readonly only: readonly ServicePattern[];
  /** The pause between linearizable reads, in milliseconds. Default: 1000. */
  readonly probeMs?: number;
  readonly log?: MirrorOptions['log'];
  /** Called once for each pattern that matches no instance of the first snapshot. */
  readonly onUnmatched?: (pattern: ServicePattern) => void;
}

export class RollcallSource implements MirrorSource {
  readonly description: string;
  readonly #client: RegistryClient;
  readonly #options: RollcallSourceOptions;
  readonly #unmatched: Set<ServicePattern>;
  readonly #skipped: SkippedItems;
  #weights = new SplitWeights();
  /** Why the token may not read a named service, by the service's local name. */
  #denied: ReadonlyMap<string, string> = new Map();

  constructor(client: RegistryClient, options: RollcallSourceOptions) {
    this.description = `rollcall ${client.endpoints.join(',')}`;
    this.#client = client;
    this.#options = options;
    this.#unmatched = new Set(options.only);
    this.#skipped = new SkippedItems(
      () => client.runtime.now(),
      (problem) => options.log?.('warn', 'skipped', `skipped ${problem}`),
    );
  }

  get skipped(): ReadonlyMap<string, string> {
    return this.#skipped.problems;
  }

  get denial(): string {
    return this.#denied.values().next().value ?? '';
  }

  mayHide(service: string): boolean {
    return this.#denied.has(service);
  }

  selects(namespace: string, service: string): boolean {
    const { only, name } = this.#options;
    return isSelected(only, namespace, service.slice(0, -`-${name}`.length));
  }

  async probe(signal: AbortSignal): Promise<void> {
    await readRevision(this.#client, signal);
  }

  follow(sink: SourceSink, stop: AbortSignal): Promise<void> {
    const { runtime } = this.#client;
    const { only, probeMs = 1000 } = this.#options;
    const reducer = new WatchReducer();
    const flush = (): void => this.#weights.flush((record) => sink.put(record));
    let hasMessage = false;
    /** Precedes the snapshot request. The snapshot is linearizable, so it is current as of then. */
    let requestedMs = runtime.now();
    /** A successful read does not clear this error, because the watch may still be rejected. */
    let watchProblem: string | undefined;
    const changes = new FreshnessCheckedWatch(this.#client, {
      selector: selectorFor(only),
      inUse: originalsInUse(sink.inUse),
      beforeSnapshot: (signal) => this.#findDenied(signal),
      onMessage: (message) => {
        watchProblem = undefined;
        hasMessage = true;
        reducer.apply(message, {
          onSnapshotStart: () => {
            this.#weights = new SplitWeights();
            this.#skipped.clear();
            for (const [service, problem] of this.#denied)
              this.#skipped.replace(service, [problem]);
            sink.beginSnapshot();
          },
          onChange: (instance, { kind }) => this.#deliver(instance, kind === 'REMOVE', sink),
          onSnapshotEnd: () => {
            for (const pattern of this.#unmatched) this.#options.onUnmatched?.(pattern);
            this.#unmatched.clear();
            flush();
            sink.endSnapshot();
            sink.markCurrentAsOf(requestedMs);
          },
        });
        if (reducer.isComplete) flush();
      },
      onCurrent: (asOfMs) => sink.markCurrentAsOf(asOfMs),
      onError: (error) => {
        const message = problemOf(error);
        if (!hasMessage) requestedMs = runtime.now();
        watchProblem = message;
        sink.reportProbe({ problem: message });
      },
    });
    const probeRegularly = async (signal: AbortSignal): Promise<void> => {
      while (!signal.aborted) {
        const asOfMs = runtime.now();
        try {
          const revision = await readRevision(this.#client, signal);
          if (watchProblem === undefined) sink.reportProbe({ roundTripMs: runtime.now() - asOfMs });
          changes.check(revision, asOfMs);
        } catch (error) {
          if (!(error instanceof ClientError)) throw error;
          if (!signal.aborted) sink.reportProbe({ problem: problemOf(error) });
        }
        await runtime.sleep(probeMs, signal);
      }
    };
    return runTogether(stop, [probeRegularly, (signal) => changes.run(signal)]);
  }

  /** A snapshot of a wider selector merely omits a named service that the token may not read. */
  async #findDenied(signal: AbortSignal): Promise<void> {
    const { only, name } = this.#options;
    const denied = new Map<string, string>();
    for (const { namespace, service } of only) {
      if (namespace.endsWith('*') || service.endsWith('*')) continue;
      const request = { selector: { namespace, services: [service] }, page_size: 1 };
      await this.#client.listInstances(request, { signal }).catch((error: unknown) => {
        if (!(error instanceof ClientError) || error.condition !== 'missing_permission')
          throw error;
        denied.set(`${service}-${name}`, `${namespace}/${service}: ${error.message}`);
      });
    }
    this.#denied = denied;
  }

  #deliver(instance: Instance__Output, isRemoved: boolean, sink: SourceSink): void {
    const { name } = this.#options;
    const { namespace, instance_id: id } = instance;
    const isExported = !isRemoved && this.#isExported(instance);
    // An instance without a port cannot be called, and its record would be rejected.
    const isPortless = isExported && instance.port === 0;
    const key = `${namespace}/${id}`;
    this.#skipped.replace(key, isPortless ? [`${key}: it has no port: register it with one`] : []);
    if (!isExported || isPortless) {
      this.#weights.remove(namespace, id);
      return sink.remove(namespace, id);
    }
    instance.service_name += `-${name}`;
    instance.metadata[DATACENTER_KEY] = name;
    // A stored record may have an invalid value, which would get the copy rejected.
    if (!isRestartTimeout(instance.metadata[RESTART_TIMEOUT_KEY] ?? '0'))
      Reflect.deleteProperty(instance.metadata, RESTART_TIMEOUT_KEY);
    // Without its mark, a last resort would outrank healthy instances.
    const isRanked =
      instance.condition !== 'last_resort' || mark(instance, LAST_RESORT_KEY, 'true');
    const lifecycle = isRanked ? lifecycleOf(instance) : 'STARTING';
    const record = { namespace, id, lifecycle, fields: instance };
    const registeredWeight = instance.registered_weight || instance.weight;
    const hasNoShare = instance.condition === 'zero_share';
    if (instance.registered_weight === 0 && !hasNoShare) {
      this.#weights.remove(namespace, id);
      return sink.put(record);
    }
    // Older sources name no subset, but scale all its weights by one factor.
    const subset = instance.subset || `x${instance.weight / registeredWeight}`;
    mark(instance, SUBSET_KEY, instance.subset || 'unnamed');
    const isAvailable = hasNoShare || instance.status === 'HEALTHY';
    this.#weights.put({ record, registeredWeight, subset, isAvailable });
  }

  #isExported({ namespace, service_name: service, metadata }: Instance__Output): boolean {
    if (Object.hasOwn(metadata, DATACENTER_KEY) || service === NODE_SERVICE) return false;
    if (namespace === DEFAULT_NAMESPACE && service === MIRROR_SERVICE) return false;
    const { only } = this.#options;
    for (const pattern of this.#unmatched) {
      if (isSelected([pattern], namespace, service)) this.#unmatched.delete(pattern);
    }
    return isSelected(only, namespace, service);
  }
}

/** Returns false if the key would get the record rejected. The writer adds one, MIRROR_KEY. */
function mark({ metadata }: Instance__Output, key: string, value: string): boolean {
  const pairs = Object.keys(metadata).filter((one) => one !== MIRROR_KEY).length + 1;
  if (pairs >= recordLimitSpecs.metadataPairs.max) return false;
  metadata[key] = value;
  return true;
}

/** UNHEALTHY cannot be registered, so it becomes STARTING. */
function lifecycleOf({ status }: Instance__Output): Lifecycle {
  if (status === 'HEALTHY') return 'SERVING';
  return status === 'DRAINING' ? 'DRAINING' : 'STARTING';
}

/**
 * Drains use the registered id, so `ID@SERVICE`, which a service definition derives from it, is
 * reported as `ID`.
 */
const originalsInUse = (inUse: InstancesInUse): InstancesInUse => ({
  ids: () => [...new Set(inUse.ids().map((id) => id.replace(/@.*/, '')))],
  onChange: (listener) => inUse.onChange(listener),
});

/** The source's error suggests ROLLCALL_TOKEN, which the mirror uses only for the local cluster. */
const problemOf = ({ message }: Error): string =>
  message.replace(TOKEN_REMEDY, 'give the mirror one with --from-token-file');
