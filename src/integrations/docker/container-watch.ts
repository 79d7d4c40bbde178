// Follows the engine's labelled containers. The engine drops events, so they only trigger an
// inspect, and a periodic list finds the changes that they missed.
import { type ClientRuntime, runBounded } from '../../client/index.ts';
import { messageOf } from '../../shared/lib/errors.ts';
import { type Container, type ContainerEvent, isAlive, shortId } from './container.ts';
import type { Engine } from './engine.ts';

/** The time at which each signal was last sent to a container, on the engine's clock. */
export type Kills = ReadonlyMap<number, number>;

export interface WatchListener {
  /** Called before any container is reported. A rejection counts as an outage of the engine. */
  onConnect(): Promise<void>;
  /** The container is running or paused. Calls for one container do not overlap. */
  onAlive(container: Container, kills: Kills): Promise<void>;
  /** The container's `kills` have changed. */
  onKill(id: string): void;
  /** The run that `onAlive` reported has ended. */
  onExit(id: string, reason: string): void;
  /** Each container of a list has been inspected. */
  onListed(): void;
  onUnavailable(problem: string): void;
  onInspectFailure(problem: string): void;
}

interface Tracked {
  readonly kills: Map<number, number>;
  container?: Container;
  exit?: ContainerEvent;
  /** From the last list, unless the container has been inspected for another reason since. */
  fingerprint?: string | undefined;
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

export class ContainerWatch {
  readonly #engine: Engine;
  readonly #listener: WatchListener;
  readonly #stop: AbortSignal;
  readonly #tracked = new Map<string, Tracked>();
  #lastEventMs = 0;

  constructor(engine: Engine, listener: WatchListener, stop: AbortSignal) {
    this.#engine = engine;
    this.#listener = listener;
    this.#stop = stop;
  }

  /** The containers that may be running, but that no inspect has described yet. */
  get uninspected(): readonly string[] {
    return [...this.#tracked].filter(([, one]) => !one.container).map(([id]) => id);
  }

  /** The next list reports every container again. */
  invalidate(): void {
    for (const one of this.#tracked.values()) one.fingerprint = undefined;
  }

  /** Runs until stopped, through outages of any length. */
  async run(runtime: ClientRuntime, listIntervalMs: number): Promise<void> {
    const [engine, stop] = [this.#engine, this.#stop];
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
          await this.#list();
          await runtime.sleep(engine.announcesStops ? listIntervalMs : STOP_POLL_MS, stream.signal);
        } while (!stream.signal.aborted);
      } catch (error) {
        if (!stop.aborted) this.#listener.onUnavailable(engine.describeFailure(error));
      }
      close();
      stop.removeEventListener('abort', close);
      await runtime.sleep(Math.max(0, reconnectAtMs - runtime.now()), stop);
    }
  }

  #track(id: string): Tracked {
    const tracked = this.#tracked.get(id) ?? { kills: new Map() };
    this.#tracked.set(id, tracked);
    return tracked;
  }

  #onEvent(event: ContainerEvent): void {
    const { id, atMs, signal, exitCode } = event;
    const tracked = this.#track(id);
    this.#lastEventMs = atMs;
    if (exitCode !== undefined) tracked.exit = event;
    if (signal !== undefined) {
      tracked.kills.set(signal, atMs);
      this.#listener.onKill(id);
    }
    void this.#refresh(id);
  }

  async #list(): Promise<void> {
    const listed = new Map((await this.#engine.list(this.#stop)).map((one) => [one.id, one]));
    const changed = [...new Set([...listed.keys(), ...this.#tracked.keys()])].filter((id) => {
      const [entry, { container, fingerprint, kills }] = [listed.get(id), this.#track(id)];
      if (!entry || !container || entry.fingerprint !== fingerprint) return true;
      // The list shows neither a restart nor the addresses of a shared network stack.
      return (
        Math.max(...kills.values()) >= container.startedAtMs ||
        container.mode.startsWith('container:') ||
        (container.health !== undefined && !entry.showsHealth)
      );
    });
    await runBounded(changed, CONCURRENCY, (id) => this.#refresh(id, listed.get(id)?.fingerprint));
    if (!this.#stop.aborted) this.#listener.onListed();
  }

  /** Inspects of one container do not overlap, so an old response cannot replace a newer one. */
  #refresh(id: string, fingerprint?: string): Promise<void> {
    const tracked = this.#track(id);
    tracked.fingerprint = fingerprint;
    tracked.isStale = true;
    tracked.inspecting ??= this.#inspectUntilCurrent(id, tracked);
    return tracked.inspecting;
  }

  async #inspectUntilCurrent(id: string, tracked: Tracked): Promise<void> {
    while (tracked.isStale && !this.#stop.aborted) {
      tracked.isStale = false;
      try {
        await this.#apply(id, tracked, await this.#engine.inspect(id));
        tracked.hasFailed = false;
      } catch (error) {
        const problem = `cannot inspect container ${shortId(id)}, retrying: ${messageOf(error)}`;
        if (!tracked.hasFailed && !this.#stop.aborted) this.#listener.onInspectFailure(problem);
        tracked.hasFailed = true;
        tracked.fingerprint = undefined;
      }
    }
    tracked.inspecting = undefined;
    if (!tracked.container && !tracked.hasFailed) this.#tracked.delete(id);
  }

  async #apply(id: string, tracked: Tracked, container: Container | undefined): Promise<void> {
    const { container: before, exit } = tracked;
    const alive = container && isAlive(container) ? container : undefined;
    if (before !== undefined && before.startedAtMs !== alive?.startedAtMs) {
      // After a removal or a restart, only the event has the exit code.
      const ofEvent = exit && exit.atMs >= before.startedAtMs ? exit.exitCode : undefined;
      const code = ofEvent ?? (alive ? undefined : container?.exitCode);
      delete tracked.container;
      this.#listener.onExit(
        id,
        `container exited${code === undefined ? '' : ` with code ${code}`}`,
      );
    }
    if (alive === undefined) return;
    await this.#listener.onAlive(alive, tracked.kills);
    tracked.container = alive;
  }
}
