// A Kubernetes cluster as the source of a mirror, and as the target of its imported services.
import { ClientError, type RegistryClient } from '../../client/index.ts';
import type { MirrorOptions } from '../mirror/options.ts';
import { isSelected } from '../mirror/service-pattern.ts';
import { SkippedItems } from '../mirror/skipped-items.ts';
import type { MirrorSource, SourceSink } from '../mirror/source.ts';
import { runTogether } from '../mirror/tasks.ts';
import { PODS, SERVICES, SLICES } from './objects.ts';
import { PodExporter } from './pod-exporter.ts';
import { Reflector, type ReflectorOptions } from './reflector.ts';
import { allPods, exportedServices, exportedSlices, namespaceOf, type Scope } from './scope.ts';
import { SliceImporter } from './slice-importer.ts';

export interface KubernetesSourceOptions
  extends Scope,
    Omit<ReflectorOptions, 'runtime'>,
    Pick<MirrorOptions, 'log' | 'guardsRemovals' | 'removalHoldMs'> {
  /** The client of the local cluster. */
  readonly client: RegistryClient;
  /** See SliceImporterOptions. */
  readonly settleMs: number;
  /** See PodExporterOptions. */
  readonly podLabels?: boolean;
  /** Writes nothing to Kubernetes. Default: false. */
  readonly isReadOnly?: boolean;
  /** The pause between proofs of freshness. Default: 2000. */
  readonly probeMs?: number;
}

const FLUSH_MS = 250;
/** How long a shutdown waits for the writes of drains, in addition to the settle time. */
const SHUTDOWN_MS = 10_000;
const SHUTDOWN_POLL_MS = 50;

export class KubernetesSource implements MirrorSource {
  readonly description: string;
  readonly hasNoDrains = true;
  readonly #options: KubernetesSourceOptions;
  readonly #skipped: SkippedItems;
  #importer: SliceImporter | undefined;

  constructor(options: KubernetesSourceOptions) {
    const { api, client, log } = options;
    this.description = `kubernetes ${api.url}`;
    this.#options = options;
    this.#skipped = new SkippedItems(
      () => client.runtime.now(),
      (problem) => log('warn', 'skipped', `skipped ${problem}`),
    );
  }

  get skipped(): ReadonlyMap<string, string> {
    return this.#skipped.problems;
  }

  get isStarting(): boolean {
    return this.#importer?.isStarting ?? false;
  }

  get denial(): string {
    return this.#importer?.problem ?? '';
  }

  selects(namespace: string, service: string): boolean {
    return isSelected(this.#options.only, namespace, service);
  }

  async probe(signal: AbortSignal): Promise<void> {
    for (const resource of [SLICES, SERVICES, ...(this.#options.podLabels ? [PODS] : [])]) {
      await this.#options.api.probeWatch(resource, namespaceOf(this.#options), signal);
    }
  }

  /**
   * Returns the signal with which to run the mirror. It follows `shutdown` once no drain is held,
   * or after a time limit, because the end of the importer's watch releases all drains at once.
   */
  afterDrains(shutdown: AbortSignal): AbortSignal {
    const { client, settleMs } = this.#options;
    const stop = new AbortController();
    const wait = async (): Promise<void> => {
      const untilMs = client.runtime.now() + settleMs + SHUTDOWN_MS;
      while (this.#importer?.holdsDrains === true && client.runtime.now() < untilMs) {
        await client.runtime.sleep(SHUTDOWN_POLL_MS, stop.signal);
      }
      stop.abort();
    };
    if (shutdown.aborted) stop.abort();
    else shutdown.addEventListener('abort', () => void wait(), { once: true });
    return stop.signal;
  }

  follow(sink: SourceSink, stop: AbortSignal): Promise<void> {
    const { runtime } = this.#options.client;
    const options = { ...this.#options, runtime, skipped: this.#skipped };
    this.#skipped.clear();
    const isCurrent = (): boolean => exported.every((one) => one.isCurrent);
    const endSnapshot = (): void => {
      sink.endSnapshot();
      if (isCurrent()) sink.markCurrentAsOf(runtime.now());
    };
    const exporter = new PodExporter({ ...options, sink: { ...sink, endSnapshot } });
    const exported = [
      new Reflector(exportedSlices(options), exporter, options),
      new Reflector(exportedServices(options), exporter.labelled, options),
      ...(options.podLabels ? [new Reflector(allPods(options), exporter.pods, options)] : []),
    ];
    const importer = options.isReadOnly === true ? undefined : new SliceImporter(options);
    this.#importer = importer;
    const reflectors = [...exported, ...(importer?.reflectors ?? [])];
    const report = (problem: string): void => sink.reportProbe({ problem });
    // A watch that has silently lost its connection counts as current only until its deadline.
    const probeRegularly = async (signal: AbortSignal): Promise<void> => {
      while (!signal.aborted) {
        const sentMs = runtime.now();
        try {
          await options.api.probe(SLICES, namespaceOf(options), signal);
          if (isCurrent()) sink.markCurrentAsOf(sentMs);
          const isHealthy = reflectors.every(({ problem }) => problem === '');
          if (isHealthy) sink.reportProbe({ roundTripMs: runtime.now() - sentMs });
        } catch (error) {
          if (!(error instanceof ClientError)) throw error;
          if (!signal.aborted) report(error.message);
        }
        await runtime.sleep(options.probeMs ?? 2000, signal);
      }
    };
    const flushRegularly = async (signal: AbortSignal): Promise<void> => {
      while (!signal.aborted) {
        if (isCurrent()) exporter.flush();
        await runtime.sleep(FLUSH_MS, signal);
      }
    };
    return runTogether(stop, [
      probeRegularly,
      flushRegularly,
      ...reflectors.map((one) => (signal: AbortSignal) => one.run(signal, report)),
      ...(importer ? [(signal: AbortSignal) => importer.run(signal)] : []),
    ]).finally(() => (this.#importer = undefined));
  }
}
