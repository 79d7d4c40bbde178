// Follows the engine's labelled containers. Events trigger an inspect, and a periodic list finds the
// changes that they missed. An inspect can hang, so an event or a list alone can end a run.
import { type ClientRuntime, runBounded } from '../../client/index.ts';
import { messageOf } from '../../shared/lib/errors.ts';
import {
  type Container,
  type ContainerEvent,
  type ContainerList,
  isAlive,
  isConfirmedBy,
  type ListedContainer,
  shortId,
} from './container.ts';
import type { Engine } from './engine.ts';
import { isMeantToRegister, PROXY_LABEL } from './labels.ts';

/** The time at which each signal was last sent to a container, on the engine's clock. */
export type Kills = ReadonlyMap<number, number>;

export interface WatchListener {
  /** Called before any container is reported. A rejection counts as an outage of the engine. */
  onConnect(): Promise<void>;
  /**
   * The container is running or paused. Calls for one container do not overlap, but the run may end
   * during one.
   */
  onAlive(container: Container, kills: Kills, isCurrent: () => boolean): Promise<void>;
  /** The container's `kills` have changed. */
  onKill(id: string): void;
  /** The run that `onAlive` reported has ended. */
  onExit(id: string, reason: string): void;
  /** The runs that a periodic list contradicts have ended. */
  onListed(list: ContainerList): void;
  /** Called after each failed connection. */
  onUnavailable(problem: string): Promise<void>;
  onInspectFailure(problem: string): void;
}

interface Tracked {
  readonly kills: Map<number, number>;
  container?: Container;
  /** When the inspect that gave `container` was requested. */
  inspectedAtMs: number;
  /** Counts the ended runs, so that an inspect in flight cannot bring one back. */
  exits: number;
  /** From the last list, unless the container has been inspected for another reason since. */
  entry?: ListedContainer | undefined;
  inspecting?: Promise<void> | undefined;
  isStale?: boolean;
  hasFailed?: boolean;
}

/** The interval of the lists if the engine does not announce stops. */
export const STOP_POLL_MS = 1000;
const CONCURRENCY = 8;
const RECONNECT_MS = 500;
/** The events before the agent's start show the stops that are in progress. */
const REPLAY_MS = 600_000;
/** No engine stops a container and starts another one at its address in much less time. */
const MAX_LIST_AGE_MS = 250;
/** A slower response may describe the time before a freeze of the agent. */
const SLOW_LIST_MS = 1000;
/** The time that an inspect has to explain why a list contradicts the previous one. */
const INSPECT_GRACE_MS = 1000;

const exitReason = (code?: string | number): string =>
  `container exited${code === undefined ? '' : ` with code ${code}`}`;

export class ContainerWatch {
  readonly #engine: Engine;
  readonly #listener: WatchListener;
  readonly #stop: AbortSignal;
  readonly #tracked = new Map<string, Tracked>();
  readonly #runtime: ClientRuntime;
  #lastEventMs = 0;
  #listed: ContainerList = new Map();
  #confirmation = Promise.resolve(false);
  #confirmationEndMs = Number.NEGATIVE_INFINITY;

  constructor(engine: Engine, runtime: ClientRuntime, listener: WatchListener, stop: AbortSignal) {
    this.#engine = engine;
    this.#runtime = runtime;
    this.#listener = listener;
    this.#stop = stop;
  }

  /** The labelled containers of the last list, which may not have been inspected yet. */
  get listed(): readonly string[] {
    return [...this.#tracked.keys()].filter((id) => this.#listed.has(id));
  }

  /** The next list reports every container again. */
  invalidate(): void {
    for (const one of this.#tracked.values()) one.entry = undefined;
  }

  /**
   * Resolves with true once every reported container is known to have its addresses now, and with
   * false if the engine does not respond in time. Calls in close succession share one list.
   */
  confirm(timeoutMs: number): Promise<boolean> {
    const runtime = this.#runtime;
    if (runtime.now() < this.#confirmationEndMs) return this.#confirmation;
    this.#confirmationEndMs = Number.POSITIVE_INFINITY;
    const done = new AbortController();
    const listed = this.#list().then(
      () => true,
      () => false,
    );
    void listed.finally(() => {
      this.#confirmation = listed;
      this.#confirmationEndMs = runtime.now() + MAX_LIST_AGE_MS;
      done.abort();
    });
    // In two halves, so that a freeze of the agent cannot use up the engine's time.
    const half = (): Promise<void> => runtime.sleep(timeoutMs / 2, done.signal);
    this.#confirmation = Promise.race([
      listed,
      half()
        .then(half)
        .then(() => false),
    ]);
    return this.#confirmation;
  }

  /** Runs until stopped, through outages of any length. */
  async run(listIntervalMs: number): Promise<void> {
    const [engine, runtime, stop] = [this.#engine, this.#runtime, this.#stop];
    while (!stop.aborted) {
      const stream = new AbortController();
      const close = (): void => stream.abort();
      stop.addEventListener('abort', close);
      const reconnectAtMs = runtime.now() + RECONNECT_MS;
      try {
        await engine.connect(stop);
        await this.#listener.onConnect();
        const sinceMs = Math.max(this.#lastEventMs, engine.now() - REPLAY_MS);
        await engine.subscribe(sinceMs, stream.signal, (event) => this.#onEvent(event), close);
        this.invalidate();
        do {
          await this.#poll();
          await runtime.sleep(engine.announcesStops ? listIntervalMs : STOP_POLL_MS, stream.signal);
        } while (!stream.signal.aborted);
      } catch (error) {
        if (!stop.aborted) await this.#listener.onUnavailable(engine.describeFailure(error));
      }
      close();
      stop.removeEventListener('abort', close);
      await runtime.sleep(Math.max(0, reconnectAtMs - runtime.now()), stop);
    }
  }

  #track(id: string): Tracked {
    return this.#tracked.getOrInsertComputed(id, () => ({
      kills: new Map(),
      inspectedAtMs: 0,
      exits: 0,
    }));
  }

  #onEvent(event: ContainerEvent): void {
    const { id, atMs, signal, exitCode } = event;
    this.#lastEventMs = atMs;
    for (const [other, { container }] of this.#tracked)
      if (other !== id && container?.networkOwner.id === id) void this.#refresh(other);
    // A proxy's networks decide the addresses of its service. The next list makes up for a failure.
    if (PROXY_LABEL in event.attributes && this.#listed.size > 0)
      void this.#poll().catch(() => undefined);
    if (!this.#tracked.has(id) && !isMeantToRegister(event.attributes)) return;
    const tracked = this.#track(id);
    if (exitCode !== undefined && atMs >= (tracked.container?.startedAtMs ?? 0))
      this.#end(id, tracked, exitReason(exitCode));
    if (signal !== undefined) {
      tracked.kills.set(signal, atMs);
      this.#listener.onKill(id);
    }
    void this.#refresh(id);
  }

  /** Lists the containers, and ends the runs that the list contradicts. */
  async #list(): Promise<ContainerList> {
    const runtime = this.#runtime;
    let startMs = runtime.now();
    let response = this.#engine.list(this.#stop);
    await response.catch(() => undefined);
    if (runtime.now() - startMs > SLOW_LIST_MS) {
      startMs = runtime.now();
      response = this.#engine.list(this.#stop);
    }
    const listed = await response;
    this.#listed = listed;
    // Podman may omit a container that is stopping, whose drain must continue.
    const isOutdated = ({ container, inspectedAtMs }: Tracked): boolean =>
      container !== undefined &&
      container.status !== 'stopping' &&
      inspectedAtMs < startMs &&
      !isConfirmedBy(listed, container);
    const outdated = [...this.#tracked].filter(([, one]) => isOutdated(one));
    if (outdated.length === 0) return listed;
    const done = new AbortController();
    await Promise.race([
      runBounded(outdated, CONCURRENCY, ([id]) => this.#refresh(id)),
      runtime.sleep(INSPECT_GRACE_MS, done.signal),
    ]);
    done.abort();
    for (const [id, one] of outdated)
      if (isOutdated(one))
        this.#end(id, one, listed.has(id) ? 'container lost its address' : exitReason());
    return listed;
  }

  async #poll(): Promise<void> {
    const listed = await this.#list();
    for (const { id, labels } of listed.values()) if (isMeantToRegister(labels)) this.#track(id);
    if (!this.#stop.aborted) this.#listener.onListed(listed);
    const changed = [...this.#tracked].filter(
      ([id, { container, entry: before, kills, hasFailed }]) => {
        const entry = listed.get(id);
        if (!entry || !container || hasFailed || entry.fingerprint !== before?.fingerprint)
          return true;
        // The list shows neither a restart nor the addresses of a shared network stack.
        return (
          Math.max(...kills.values()) >= container.startedAtMs ||
          container.mode.startsWith('container:') ||
          (container.health !== undefined && entry.health === undefined)
        );
      },
    );
    await runBounded(changed, CONCURRENCY, async ([id, { hasFailed }]) => {
      const refreshed = this.#refresh(id, listed.get(id));
      // An inspect that hangs must not delay every list.
      if (!hasFailed) await refreshed;
    });
  }

  /** Inspects of one container do not overlap, so an old response cannot replace a newer one. */
  #refresh(id: string, entry?: ListedContainer): Promise<void> {
    const tracked = this.#track(id);
    tracked.entry = entry;
    tracked.isStale = true;
    tracked.inspecting ??= this.#inspectUntilCurrent(id, tracked);
    return tracked.inspecting;
  }

  async #inspectUntilCurrent(id: string, tracked: Tracked): Promise<void> {
    while (tracked.isStale && !this.#stop.aborted) {
      tracked.isStale = false;
      try {
        const [{ exits }, startMs] = [tracked, this.#runtime.now()];
        const container = await this.#engine.inspect(id);
        if (exits === tracked.exits) {
          tracked.inspectedAtMs = startMs;
          await this.#apply(id, tracked, container);
        } else tracked.isStale = true;
        tracked.hasFailed = false;
      } catch (error) {
        const problem = `cannot inspect container ${shortId(id)}, retrying: ${messageOf(error)}`;
        if (!tracked.hasFailed && !this.#stop.aborted) this.#listener.onInspectFailure(problem);
        tracked.hasFailed = true;
        await this.#applyEntry(id, tracked);
      }
    }
    tracked.inspecting = undefined;
    if (!tracked.container && !tracked.hasFailed) this.#tracked.delete(id);
  }

  /** Without an inspect, the list still shows the state and the health. */
  async #applyEntry(id: string, tracked: Tracked): Promise<void> {
    const { container, entry } = tracked;
    if (container === undefined || entry === undefined || !isAlive(entry)) return;
    const health = entry.health ? { status: entry.health, output: '' } : container.health;
    await this.#apply(id, tracked, { ...container, status: entry.status, health });
  }

  async #apply(id: string, tracked: Tracked, container: Container | undefined): Promise<void> {
    const alive = container && isAlive(container) ? container : undefined;
    if (tracked.container?.startedAtMs !== alive?.startedAtMs)
      this.#end(id, tracked, exitReason(alive ? undefined : container?.exitCode));
    if (alive === undefined) return;
    tracked.container = alive;
    await this.#listener.onAlive(alive, tracked.kills, () => tracked.container === alive);
  }

  #end(id: string, tracked: Tracked, reason: string): void {
    tracked.exits++;
    if (tracked.container === undefined) return;
    delete tracked.container;
    this.#listener.onExit(id, reason);
  }
}
