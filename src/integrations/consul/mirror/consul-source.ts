// A Consul datacenter as the source of a mirror, and with `--both-ways` also as its target.
import { plural } from '../../../shared/text/plural.ts';
import { isProgress } from '../../../shared/model/protocol/watch-reducer.ts';
import { ClientError, type RegistryClient } from '../../../client/index.ts';
import type { WatchResponse__Output } from '../../../shared/schema/gen/rollcall/v1/WatchResponse.ts';
import type { MirrorOptions } from '../../mirror/options.ts';
import type { MirrorSource, SourceSink } from '../../mirror/source.ts';
import { runTogether } from '../../mirror/tasks.ts';
import { Catalog, FILTERED, requireNodes } from './catalog.ts';
import { Exporter } from './exporter.ts';
import type { ConsulClient } from './http-client.ts';
import { Importer } from './importer.ts';
import { LocalInstances } from './local-instances.ts';
import { NodeImporter } from './node-importer.ts';
import { list } from './responses.ts';
import { SkippedItems } from '../../mirror/skipped-items.ts';

export interface ConsulSourceOptions extends Pick<MirrorOptions, 'log'> {
  /** The client of the local cluster. */
  readonly client: RegistryClient;
  readonly consul: ConsulClient;
  /** Also writes the local instances to Consul. */
  readonly exports: boolean;
  /** Also stores Consul's nodes. Default: false. */
  readonly storesNodes?: boolean;
  readonly guardsRemovals: boolean;
  /** The pause between proofs of freshness, and the first retry delay. Default: 1000. */
  readonly probeMs?: number;
  /** See ExporterOptions. */
  readonly handoverMs?: number;
}

const ROUND_PAUSE_MS = 20;
/** The retry delay doubles up to this multiple of the first. */
const MAX_BACKOFF = 8;
/** The retry delay starts over after this long without a failure. */
const STABLE_MS = 30_000;

/** Ignores the errors of a task's cancelled requests, which would hide the failure of another task. */
const quietly = (task: (signal: AbortSignal) => Promise<void>) => (signal: AbortSignal) =>
  task(signal).catch((error: unknown) => {
    if (!signal.aborted || !(error instanceof ClientError)) throw error;
  });

export class ConsulSource implements MirrorSource {
  readonly description: string;
  readonly hasNoDrains = true;
  readonly exporter: Exporter;
  readonly nodes: NodeImporter;
  /** The catalog that was last loaded. */
  catalog: Catalog | undefined;
  readonly #options: ConsulSourceOptions;
  readonly #probeMs: number;
  readonly #local = new LocalInstances();
  readonly #skipped: SkippedItems;
  #importer: Importer | undefined;
  #isFollowing = false;
  /** Why copies are kept although Consul does not list them, or ''. */
  #heldProblem = '';
  #filtered: readonly string[] = [];
  #wake = Promise.withResolvers<void>();
  /** When the current round of reads and writes began. */
  #busySinceMs: number | undefined;

  constructor(options: ConsulSourceOptions) {
    const { client, consul, log, probeMs = 1000 } = options;
    this.description = `consul ${consul.url}`;
    this.#options = options;
    this.#probeMs = probeMs;
    this.#skipped = new SkippedItems(
      () => client.runtime.now(),
      (problem) => log('warn', 'skipped', `skipped ${problem}`),
    );
    this.exporter = new Exporter({ ...options, local: this.#local, skipped: this.#skipped });
    this.nodes = new NodeImporter({ ...options, local: this.#local, skipped: this.#skipped });
  }

  get skipped(): ReadonlyMap<string, string> {
    return this.#skipped.problems;
  }

  get actionable(): ReadonlySet<string> {
    return this.#skipped.actionable;
  }

  get isStarting(): boolean {
    if (this.#options.storesNodes === true && !this.nodes.hasStarted) return true;
    return this.#options.exports && this.exporter.denial === undefined;
  }

  get denial(): string {
    return this.exporter.denial || this.#heldProblem;
  }

  mayHide(service: string): boolean {
    return this.#options.guardsRemovals && this.#importer?.mayHide(service) === true;
  }

  /** A cheap read that needs a quorum. The node list is read only if ACLs hide the servers. */
  async probe(signal: AbortSignal): Promise<void> {
    const { consul } = this.#options;
    const { items } = await consul.get('catalog/service/consul?consistent', list, signal);
    if (items.length === 0) await consul.get('catalog/nodes?consistent', requireNodes, signal);
  }

  observeLocal(message: WatchResponse__Output): void {
    const registrations = this.#local.apply(message);
    if (this.#isFollowing) this.#importer?.reconsider(registrations);
    if (!isProgress(message)) this.#wake.resolve();
  }

  forgetLocal(): void {
    this.#local.isComplete = false;
  }

  /** After any failure, it loads the whole catalog again, with backoff. */
  async follow(sink: SourceSink, signal: AbortSignal): Promise<void> {
    const { runtime } = this.#options.client;
    let backoff = 1;
    this.#isFollowing = true;
    this.#importer = undefined;
    while (!signal.aborted) {
      const startedMs = runtime.now();
      try {
        await this.#followUntilFailure(sink, signal);
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        if (!signal.aborted) sink.reportProbe({ problem: error.message });
      }
      if (runtime.now() - startedMs > STABLE_MS) backoff = 1;
      await runtime.sleep(backoff * this.#probeMs, signal);
      backoff = Math.min(2 * backoff, MAX_BACKOFF);
    }
    this.#isFollowing = false;
  }

  async #followUntilFailure(sink: SourceSink, stop: AbortSignal): Promise<void> {
    const { client, consul } = this.#options;
    const catalog = new Catalog(consul, client.runtime, () => this.#wake.resolve());
    const requestedMs = client.runtime.now();
    await catalog.load(stop);
    // Which of two colliding names is copied depends on the local instances.
    while (!this.#local.isComplete && !stop.aborted)
      await client.runtime.sleep(ROUND_PAUSE_MS, stop);
    if (stop.aborted) return;
    const importer = new Importer(catalog, this.#local, sink, this.#skipped);
    this.catalog = catalog;
    this.#importer = importer;
    this.#skipped.clear();
    this.exporter.forgetAttempts();
    importer.deliverSnapshot();
    this.#reportFiltering(catalog, importer);
    sink.markCurrentAsOf(requestedMs);
    await runTogether(stop, [
      quietly((signal) => this.#probeRegularly(sink, signal)),
      quietly((signal) => this.#applyChanges(catalog, importer, signal)),
      ...catalog.watches.map(quietly),
    ]);
  }

  #reportFiltering({ filtered }: Catalog, importer: Importer): void {
    const { guardsRemovals, log } = this.#options;
    // The end of a snapshot makes the engine reconsider the removals that it has held back.
    if (this.#filtered.some((subject) => !filtered.has(subject))) importer.deliverSnapshot();
    if (this.#filtered.length === 0 && filtered.size > 0) log('warn', 'filtered', FILTERED);
    this.#filtered = [...filtered];
    const count = guardsRemovals ? importer.countHidden() : 0;
    const problem = `removal of ${plural(count, 'record')} waits for --force: ${FILTERED}`;
    this.#heldProblem = count === 0 ? '' : problem;
    this.#skipped.replace('hidden copies', count === 0 ? [] : [problem]);
  }

  /** Each probe also starts a round, for the exports that depend on time. */
  async #probeRegularly(sink: SourceSink, signal: AbortSignal): Promise<void> {
    const { runtime } = this.#options.client;
    while (!signal.aborted) {
      const sentMs = runtime.now();
      await this.probe(signal);
      sink.reportProbe({ roundTripMs: runtime.now() - sentMs });
      sink.markCurrentAsOf(Math.min(sentMs, this.#busySinceMs ?? sentMs));
      this.#wake.resolve();
      await runtime.sleep(this.#probeMs, signal);
    }
  }

  /** Reads and writes alternate, so that each export is planned on the result of the last. */
  async #applyChanges(catalog: Catalog, importer: Importer, signal: AbortSignal): Promise<void> {
    const { client, exports, storesNodes } = this.#options;
    signal.addEventListener('abort', () => this.#wake.resolve());
    while (!signal.aborted) {
      this.#wake = Promise.withResolvers();
      this.#busySinceMs = client.runtime.now();
      importer.deliver(await catalog.refresh(signal));
      this.#reportFiltering(catalog, importer);
      if (storesNodes) await this.nodes.write(catalog);
      if (exports) await this.exporter.write(catalog, signal);
      this.#busySinceMs = undefined;
      await client.runtime.sleep(ROUND_PAUSE_MS, signal);
      if (!catalog.hasWork) await this.#wake.promise;
    }
  }
}
