// The nemesis: injects and heals each fault of a round on schedule, reserves a fault's nodes
// against other faults, and records the observed effects.
import { setTimeout as delay } from 'node:timers/promises';
import { seededRandom } from '../../../src/shared/lib/random.ts';
import { monotonicMs } from '../monotonic-clock.ts';
import type { Testbed, TestbedNode } from './environments/testbed.ts';
import { findLeader, untilHealthy } from './cluster-view.ts';
import { faults } from './faults/catalog.ts';
import { type FaultContext, ViolationError, NoEffect, type Injection } from './faults/fault.ts';
import { idsOf } from './faults/node-state.ts';
import { PathCuts } from './faults/path-cuts.ts';
import type { PlannedFault, Round } from './schedule.ts';
import type { FaultRecord, RunViolation } from './verdict/evidence.ts';

export interface NemesisOptions {
  readonly testbed: Testbed;
  readonly herd: (count: number) => Promise<void>;
  readonly disconnect: FaultContext['disconnect'];
  readonly expectExit: (node: TestbedNode, exitCode: number) => void;
  readonly signal: AbortSignal;
  readonly log: (line: string) => void;
}

export class Nemesis {
  readonly records: FaultRecord[] = [];
  readonly broken: RunViolation[] = [];
  readonly #options: NemesisOptions;
  readonly #cuts = new PathCuts();
  /** The nodes reserved by active faults. */
  readonly #reserved = new Set<string>();
  readonly #active = new Set<string>();
  /** Serializes injections, so that each sees the nodes that the previous one reserved. */
  #lastInjection: Promise<unknown> = Promise.resolve();

  constructor(options: NemesisOptions) {
    this.#options = options;
  }

  /** Descriptions of the active faults. */
  get active(): readonly string[] {
    return [...this.#active];
  }

  /**
   * Injects and heals the round's faults, waits until all nodes are healthy, then pauses. Failures
   * are reported in `records` and `broken`.
   */
  async runRound(round: Round): Promise<void> {
    const beganAtMs = monotonicMs();
    const done = await Promise.allSettled(
      round.faults.map((planned) => this.#runFault(planned, beganAtMs)),
    );
    const { testbed, signal } = this.#options;
    await this.#guard('after the round', () => untilHealthy(testbed, signal));
    await this.#pause(round.idleMs);
    for (const outcome of done) {
      if (outcome.status === 'rejected') throw outcome.reason;
    }
  }

  async #runFault(planned: PlannedFault, beganAtMs: number): Promise<void> {
    const { kind, afterMs, durationMs } = planned;
    await this.#pause(beganAtMs + afterMs - monotonicMs());
    const injecting = this.#lastInjection.then(() => this.#inject(planned));
    this.#lastInjection = injecting.catch(() => undefined);
    const injection = await injecting;
    if (injection === undefined) return;
    const { what, atMs, gap } = injection;
    const nodes = idsOf(injection.nodes);
    await this.#pause(atMs + durationMs - monotonicMs());
    let effect: string | undefined;
    await this.#guard(what, async () => {
      effect = await injection.heal();
    });
    if (injection.isShared !== true) for (const id of nodes) this.#reserved.delete(id);
    this.#active.delete(what);
    const healedAtMs = monotonicMs();
    this.records.push({ kind, what, nodes, atMs, healedAtMs, gap, effect });
    const summary = effect ?? (this.#options.signal.aborted ? 'interrupted' : 'NO EFFECT SEEN');
    this.#options.log(`${what}, for ${((healedAtMs - atMs) / 1000).toFixed(1)} s: ${summary}`);
  }

  async #inject({ kind, seed }: PlannedFault): Promise<Injection | undefined> {
    let injection: Injection | undefined;
    const atMs = monotonicMs();
    await this.#guard(kind, async () => {
      injection = await faults[kind].inject(this.#contextOf(seed));
    });
    if (injection === undefined) {
      const what = `${kind}, which could not be injected`;
      const healedAtMs = monotonicMs();
      const nothing = { nodes: [], gap: undefined, effect: undefined };
      this.records.push({ kind, what, atMs, healedAtMs, ...nothing });
      return undefined;
    }
    if (injection.isShared !== true)
      for (const id of idsOf(injection.nodes)) this.#reserved.add(id);
    this.#active.add(injection.what);
    return injection;
  }

  /** Runs `work` and records a fault without effect or a violated guarantee. */
  async #guard(what: string, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (error instanceof ViolationError) {
        this.broken.push(findingOf(what, error));
      } else if (error instanceof NoEffect) this.#options.log(`no effect: ${error.message}`);
      else if (!this.#options.signal.aborted) this.#options.log(`${what}: ${String(error)}`);
    }
  }

  #contextOf(seed: number): FaultContext {
    const { testbed, herd, disconnect, expectExit, signal } = this.#options;
    const free = (): readonly TestbedNode[] =>
      testbed.nodes.filter((node) => node.running && !this.#reserved.has(node.id));
    const leader = (): Promise<TestbedNode> => findLeader(testbed);
    return {
      testbed,
      random: seededRandom(seed),
      leader,
      free,
      cuts: this.#cuts,
      herd,
      disconnect,
      expectExit,
      signal,
    };
  }

  /** Waits for `forMs` or until the run is interrupted. */
  async #pause(forMs: number): Promise<void> {
    if (forMs <= 0) return;
    await delay(forMs, undefined, { signal: this.#options.signal }).catch(() => undefined);
  }
}

export function findingOf(
  what: string,
  { guarantee, message, sinceMs }: ViolationError,
): RunViolation {
  const waited = sinceMs === undefined ? {} : { waited: { fromMs: sinceMs, toMs: monotonicMs() } };
  return { guarantee, evidence: `${what}: ${message}`, ...waited };
}
