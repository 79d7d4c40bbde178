// The loop of `rollcall agent --docker`. Unlike the files, containers change one at a time, and an
// invalid one affects no other (docs/design/integrations.md).
import { ClientError } from '../../../client/index.ts';
import { shortId } from '../../../integrations/docker/container.ts';
import {
  ContainerWatch,
  type WatchListener,
} from '../../../integrations/docker/container-watch.ts';
import type { EngineInfo } from '../../../integrations/docker/engine.ts';
import { SocketMount } from '../../../integrations/docker/socket-mount.ts';
import { defined } from '../../../shared/lib/assert.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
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
const RESTART = "the engine has a new socket: exiting, so that the container's restart mounts it";

/** Given the agent's current address. Undefined while it has none. Rejects with ClientError. */
export type SettingsSource = (address?: string) => Promise<ContainerSettings | undefined>;

export class ContainerAgent {
  readonly #context: ContainerContext;
  readonly #loop: SyncLoop;
  readonly #watch: ContainerWatch;
  readonly #closed = new AbortController();
  /** Aborted when only a restart of the agent's container can reach the engine again. */
  readonly #restart = new AbortController();
  readonly #containers = new Map<string, ContainerSync>();
  readonly #source: SettingsSource;
  #settings: ContainerSettings | undefined;
  #info: EngineInfo | undefined;
  #watching: Promise<void> | undefined;
  #engineState: 'connecting' | 'available' | 'unavailable' = 'connecting';
  #loggedDeletedSocket = false;
  #hasSwept = false;
  #needsSweep = true;

  constructor(
    options: Omit<ContainerContext, 'wake' | 'isEngineAvailable' | 'confirm'>,
    source: SettingsSource,
  ) {
    this.#source = source;
    this.#loop = new SyncLoop(options);
    this.#context = {
      ...options,
      wake: () => this.#loop.wake(),
      isEngineAvailable: () => this.#engineState !== 'unavailable',
      confirm: async () =>
        this.#engineState === 'available' && this.#watch.confirm(options.ttlMs / 3),
    };
    this.#watch = new ContainerWatch(
      options.engine,
      options.client.runtime,
      this.#listener(),
      this.#closed.signal,
    );
  }

  /**
   * Runs until stopped, finishes the drains in progress, and leaves the other containers
   * registered. Rejects with ClientError if the registry rejects the credentials at the start,
   * or if the agent's container must restart.
   */
  async run(stop: AbortSignal): Promise<void> {
    try {
      await this.#loop.run(
        [() => this.#followAddress(), () => this.#sync()],
        AbortSignal.any([stop, this.#restart.signal]),
        ({ status }) => status === 'UNAUTHENTICATED' && !this.#hasSwept,
      );
      this.#restart.signal.throwIfAborted();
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
    return forEach(this.#containers.values(), (one) => one.remove());
  }

  #listener(): WatchListener {
    const { client, engine, log, wake } = this.#context;
    const mount = new SocketMount(engine);
    const { signal } = this.#closed;
    const updateAll = (): void => {
      for (const one of this.#containers.values()) one.update();
      wake();
    };
    return {
      onConnect: async () => {
        this.#info ??= await engine.info(signal);
        void mount.onConnect();
        this.#settings?.project?.update(await engine.list(signal));
      },
      onAlive: async (container, kills, isCurrent) => {
        await this.#settings?.project?.join(engine, container, signal).catch((error: unknown) => {
          const problem = `cannot join the network of ${container.name}, retrying`;
          log('warn', 'join-failed', `${problem}: ${messageOf(error)}`);
          this.#watch.invalidate();
        });
        const record = await recordOf(container, this.#recordSettings());
        if (signal.aborted || !isCurrent() || record.kind === 'other-project') return;
        const sync = this.#containers.getOrInsertComputed(
          container.id,
          () => new ContainerSync(this.#context),
        );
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
      onListed: (list) => {
        if (this.#settings?.project?.update(list)) this.#watch.invalidate();
        if (this.#engineState !== 'available')
          log('info', 'engine-available', `following the containers of ${engine.url}`);
        this.#engineState = 'available';
        updateAll();
      },
      onUnavailable: async (problem) => {
        const isNew = this.#engineState !== 'unavailable';
        const { hasDeletedSocket } = engine;
        if (isNew || hasDeletedSocket !== this.#loggedDeletedSocket)
          log('warn', 'engine-unavailable', problem);
        this.#loggedDeletedSocket = hasDeletedSocket;
        this.#engineState = 'unavailable';
        if (isNew) updateAll();
        if (await mount.needsRestart(client.runtime.now()))
          this.#restart.abort(new ClientError(RESTART, { fate: 'retry', status: 'UNAVAILABLE' }));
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
    const settings = await this.#source(this.#settings?.address);
    if (settings === undefined || settings.address === this.#settings?.address) return;
    this.#settings = { ...settings, project: this.#settings?.project ?? settings.project };
    this.#watch.invalidate();
    this.#watching ??= this.#watch.run(this.#context.ttlMs / 3);
  }

  async #sync(): Promise<void> {
    const { ttlMs } = this.#context;
    const scope = this.#loop.nextScope(this.#settings ? ttlMs : STARTING_TTL_MS);
    // A restore may have brought back the records of removed containers.
    this.#needsSweep ||= this.#loop.hasFailed;
    if (this.#engineState === 'connecting') return;
    await this.#context.confirm();
    // Removals come first, because another container may have the address by now.
    await forEach(this.#containers.values(), (one) => one.remove());
    const rejection = await this.#sweep().catch((error: unknown) => {
      if (error instanceof ClientError && (error.fate === 'final' || this.#hasSwept)) return error;
      throw error;
    });
    await forEach(this.#containers, async ([id, one]) => {
      if (await one.sync(scope)) this.#needsSweep = true;
      if (one.isFinished) this.#containers.delete(id);
    });
    if (rejection) throw rejection;
    await this.#sweep();
  }

  /** Deregisters the containers that vanished while the agent was stopped. */
  async #sweep(): Promise<void> {
    if (!this.#needsSweep || this.#engineState !== 'available') return;
    const { owner } = this.#recordSettings();
    const selector = { namespace: '*', metadata: { [OWNER_KEY]: owner } };
    let isComplete = true;
    for await (const one of eachInstance(this.#context.client, selector)) {
      const isOf = (id: string): boolean => one.instance_id.endsWith(shortId(id));
      const sync = this.#containers.get(this.#containers.keys().find(isOf) ?? '');
      if (configDirOf(one) !== JSON.stringify(owner) || sync?.service) continue;
      if (!sync?.isObserved && this.#watch.listed.some(isOf)) isComplete = false;
      else await deregister(this.#context, one, one.generation, 'container is gone');
    }
    this.#needsSweep = !isComplete;
    this.#hasSwept = true;
  }
}
