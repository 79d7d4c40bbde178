// The loop of `rollcall agent --docker`. Unlike the files, containers change one at a time, and an
// invalid one affects no other (ADR 0093).
import { requireLevel } from '../../../client/index.ts';
import { shortId } from '../../../integrations/docker/container.ts';
import {
  ContainerWatch,
  type WatchListener,
} from '../../../integrations/docker/container-watch.ts';
import type { EngineInfo } from '../../../integrations/docker/engine.ts';
import { defined } from '../../../shared/lib/assert.ts';
import { CHECK_KINDS } from '../../../shared/model/instance/check-fields.ts';
import { configDirOf } from '../host-service.ts';
import { deregister } from '../service-sync.ts';
import { forEach, SyncLoop } from '../sync-loop.ts';
import { eachInstance } from '../takeover.ts';
import {
  type ContainerSettings,
  OWNER_KEY,
  recordOf,
  type RecordSettings,
  recordSettings,
} from './container-record.ts';
import { type ContainerContext, ContainerSync } from './container-sync.ts';

/** Shortens the loop's interval until the agent has an address. */
const STARTING_TTL_MS = 1000;

/** Given the agent's current address. Undefined while it has none. Rejects with ClientError. */
export type SettingsSource = (address?: string) => Promise<ContainerSettings | undefined>;

export class ContainerAgent {
  readonly #context: ContainerContext;
  readonly #loop: SyncLoop;
  readonly #watch: ContainerWatch;
  readonly #closed = new AbortController();
  readonly #containers = new Map<string, ContainerSync>();
  readonly #source: SettingsSource;
  #settings: ContainerSettings | undefined;
  #info: EngineInfo | undefined;
  #watching: Promise<void> | undefined;
  #engineState: 'connecting' | 'available' | 'unavailable' = 'connecting';
  #hasLevel = false;
  #hasSwept = false;
  #needsSweep = true;

  constructor(
    options: Omit<ContainerContext, 'wake' | 'isEngineAvailable'>,
    source: SettingsSource,
  ) {
    this.#source = source;
    this.#loop = new SyncLoop(options);
    this.#context = {
      ...options,
      wake: () => this.#loop.wake(),
      isEngineAvailable: () => this.#engineState !== 'unavailable',
    };
    this.#watch = new ContainerWatch(options.engine, this.#listener(), this.#closed.signal);
  }

  /**
   * Runs until stopped, finishes the drains in progress, and leaves the other containers
   * registered. Rejects with ClientError if the registry rejects the credentials at the start.
   */
  async run(stop: AbortSignal): Promise<void> {
    try {
      await this.#loop.run(
        [() => this.#followAddress(), () => this.#sync(stop), () => this.#sweep()],
        stop,
        ({ status }) => status === 'UNAUTHENTICATED' && !this.#hasSwept,
      );
      const drains = (): Promise<void>[] =>
        [...this.#containers.values()].flatMap(({ draining }) => draining ?? []);
      while (drains().length > 0) await Promise.all(drains());
    } finally {
      this.#closed.abort();
      await this.#watching;
      for (const one of this.#containers.values()) one.end('agent stopped');
    }
  }

  /** For use after `run`. */
  deregisterAll(): Promise<void> {
    return forEach(this.#containers.values(), async (one) => void (await one.sync('changes')));
  }

  #listener(): WatchListener {
    const { engine, log, wake } = this.#context;
    const { signal } = this.#closed;
    const updateAll = (): void => {
      for (const one of this.#containers.values()) one.update();
      wake();
    };
    return {
      onConnect: async () => {
        this.#info ??= await engine.info(signal);
      },
      onAlive: async (container, kills) => {
        const record = await recordOf(container, this.#recordSettings());
        if (signal.aborted) return;
        const sync = this.#containers.get(container.id) ?? new ContainerSync(this.#context);
        this.#containers.set(container.id, sync);
        sync.update({ container, record, kills });
        wake();
      },
      onKill: (id) => {
        this.#containers.get(id)?.update();
        wake();
      },
      onExit: (id, reason) => {
        this.#containers.get(id)?.end(reason);
        wake();
      },
      onListed: () => {
        if (this.#engineState !== 'available')
          log('info', 'engine-available', `following the containers of ${engine.url}`);
        this.#engineState = 'available';
        updateAll();
      },
      onUnavailable: (problem) => {
        if (this.#engineState === 'unavailable') return;
        log('warn', 'engine-unavailable', problem);
        this.#engineState = 'unavailable';
        updateAll();
      },
      onInspectFailure: (problem) => log('warn', 'inspect-failed', problem),
    };
  }

  #recordSettings(): RecordSettings {
    const info = defined(this.#info, 'the engine has responded');
    return recordSettings(this.#context.engine, info, defined(this.#settings, 'the watch runs'));
  }

  /** Starts the watch once the agent has an address, and applies a new one. */
  async #followAddress(): Promise<void> {
    if (this.#settings !== undefined && !this.#loop.isRenewalDue) return;
    const { client, ttlMs } = this.#context;
    const settings = await this.#source(this.#settings?.address);
    if (settings === undefined || settings.address === this.#settings?.address) return;
    this.#settings = settings;
    this.#watch.invalidate();
    this.#watching ??= this.#watch.run(client.runtime, ttlMs / 3);
  }

  async #sync(stop: AbortSignal): Promise<void> {
    const { client, ttlMs } = this.#context;
    const scope = this.#loop.nextScope(this.#settings ? ttlMs : STARTING_TTL_MS);
    if (!this.#hasLevel)
      await requireLevel(client, { feature: 'the agent', level: CHECK_KINDS.reported.level }, stop);
    this.#hasLevel = true;
    // A restore may have brought back the records of removed containers.
    this.#needsSweep ||= this.#loop.hasFailed;
    await forEach(this.#containers, async ([id, one]) => {
      if (await one.sync(scope)) this.#needsSweep = true;
      if (one.isFinished) this.#containers.delete(id);
    });
  }

  /** Deregisters the containers that vanished while the agent was stopped. */
  async #sweep(): Promise<void> {
    if (!this.#needsSweep || this.#engineState !== 'available') return;
    const { owner } = this.#recordSettings();
    const selector = { namespace: '*', metadata: { [OWNER_KEY]: owner } };
    for await (const one of eachInstance(this.#context.client, selector)) {
      const isOf = (id: string): boolean => one.instance_id.endsWith(shortId(id));
      const isKept =
        configDirOf(one) !== JSON.stringify(owner) ||
        this.#watch.uninspected.some(isOf) ||
        this.#containers.get([...this.#containers.keys()].find(isOf) ?? '')?.service;
      if (!isKept) await deregister(this.#context, one, one.generation, 'container is gone');
    }
    this.#needsSweep = false;
    this.#hasSwept = true;
  }
}
