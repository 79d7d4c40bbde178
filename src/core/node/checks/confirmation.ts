// Confirms failures from other members, so that a fault that affects one node neither makes a
// healthy instance unhealthy nor removes it (docs/design/health.md).
import { plural } from '../../../shared/text/plural.ts';
import { isConnectionFailure, type ProbeOutcome } from '../../ports/prober.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Assignment } from './assignment.ts';
import {
  awaitsConnection,
  type CheckedInstance,
  type CheckTask,
  hostOf,
  recordedStatus,
} from './check-task.ts';
import type { Connectivity } from './connectivity.ts';
import { hasPassed, type PeerProbes, type Verdict } from './peer-probes.ts';

type Context = Pick<Environment, 'clock' | 'self'>;

interface Parts {
  readonly probe: (task: CheckTask) => Promise<ProbeOutcome>;
  readonly peerProbes: PeerProbes;
  readonly connectivity: Connectivity;
}

/** The state of a check whose last probe from this node failed. */
interface Suspicion {
  /** Selects the member to ask about an unhealthy instance. It stays while its probes pass. */
  turn: number;
  /** Consecutive probes that no other member responded to. */
  unanswered: number;
  /** Consecutive probes that passed on another member. */
  contradicted: number;
}

/** If no member responds this often in a row, the failure counts unconfirmed. */
const MAX_UNANSWERED = 2;
/** One contradiction may only mean that the instance started between the two probes. */
const MIN_CONTRADICTED = 2;

export class Confirmation {
  readonly #node: Context;
  readonly #parts: Parts;
  readonly #suspicions = new WeakMap<CheckTask, Suspicion>();
  /** The checks that pass only on other members: this node's outcome, and how long to report it. */
  readonly #contradicted = new Map<CheckTask, { own: ProbeOutcome; untilMs: number }>();

  constructor(node: Context, parts: Parts) {
    this.#node = node;
    this.#parts = parts;
  }

  /** Probes from this node. If that fails, another member's passing probe counts instead. */
  async probe(task: CheckTask, assignment: Assignment): Promise<ProbeOutcome> {
    if (awaitsConnection(task)) return this.#parts.probe(task);
    const known = this.#suspicions.get(task);
    // After a first failure the probes run in parallel, so that two timeouts do not add up.
    const early = known && this.#askOthers(task, assignment, known);
    const own = await this.#parts.probe(task);
    if (own.result === 'unknown') return own;
    if (hasPassed(own)) {
      this.forget(task);
      return own;
    }
    const suspicion = known ?? { turn: 0, unanswered: 0, contradicted: 0 };
    this.#suspicions.set(task, suspicion);
    if (known === undefined && task.failures + 1 < task.check.failuresToUnhealthy) return own;
    const second = await (early ?? this.#askOthers(task, assignment, suspicion));
    if (second === undefined) return own;
    if (hasPassed(second)) {
      this.#onContradicted(task, own, suspicion);
      return { ...second, reached: !isConnectionFailure(own) };
    }
    this.#contradicted.delete(task);
    suspicion.turn++;
    suspicion.contradicted = 0;
    suspicion.unanswered = second.result === 'unknown' ? suspicion.unanswered + 1 : 0;
    const isPending = suspicion.unanswered > 0 && suspicion.unanswered <= MAX_UNANSWERED;
    return isPending ? { ...own, result: 'unknown' } : own;
  }

  /**
   * Whether one of the checks that call for the instance's removal also fails on a member other than
   * its owner, and passes on none. True if no such member can be asked, or the check is reported.
   */
  async confirmRemoval(
    { record, hash, deregisterAfterMs }: CheckedInstance,
    tasks: readonly CheckTask[],
    assignment: Assignment,
  ): Promise<boolean> {
    const { peerProbes } = this.#parts;
    const others = assignment.spec.checkers.filter(
      (one) => one !== assignment.ownerOf(hash) && peerProbes.canAsk(one),
    );
    const failing = (record.health?.checks ?? [])
      .filter(({ result, removal }) =>
        deregisterAfterMs > 0
          ? result === undefined || result.status === 'unhealthy'
          : removal !== undefined && result?.status === 'unhealthy',
      )
      .map(({ name }) => tasks.find(({ check }) => check.name === name));
    const active = failing.filter((task) => task !== undefined);
    if (others.length === 0 || active.length === 0 || active.length < failing.length) return true;
    const verdicts = await Promise.all(active.map((task) => peerProbes.ask(others, task)));
    return verdicts.some(({ result }) => result === 'failed');
  }

  forget(task: CheckTask): void {
    this.#suspicions.delete(task);
    this.#contradicted.delete(task);
  }

  get problem(): string | undefined {
    const nowMs = this.#node.clock.now();
    for (const [task, { untilMs }] of this.#contradicted) {
      if (nowMs >= untilMs) this.#contradicted.delete(task);
    }
    const [example] = this.#contradicted;
    if (example === undefined) return undefined;
    const [task, { own }] = example;
    const checks = `${plural(this.#contradicted.size, 'check')} that other members run successfully`;
    return isConnectionFailure(own)
      ? `this node cannot connect for ${checks}, for example to ${hostOf(task)}: check its routes and firewall`
      : `this node fails ${checks}, for example on ${hostOf(task)} (${own.output}): check that the instances allow its address, and its check settings`;
  }

  /** Returns undefined if there is no member to ask. */
  #askOthers(
    task: CheckTask,
    { spec }: Assignment,
    { turn }: Suspicion,
  ): Promise<Verdict> | undefined {
    const { peerProbes } = this.#parts;
    const others = spec.checkers.filter(
      (one) => one !== this.#node.self.nodeId && peerProbes.canAsk(one),
    );
    if (others.length === 0) return undefined;
    // An instance may stay down for long, and one member at a time is enough to see it recover.
    const at = turn % others.length;
    const isDown = recordedStatus(task) === 'unhealthy';
    return peerProbes.ask(isDown ? others.slice(at, at + 1) : others, task);
  }

  #onContradicted(task: CheckTask, own: ProbeOutcome, suspicion: Suspicion): void {
    suspicion.unanswered = 0;
    if (++suspicion.contradicted < MIN_CONTRADICTED) return;
    const { intervalMs, timeoutMs } = task.check;
    const untilMs = this.#node.clock.now() + 2 * (intervalMs + timeoutMs);
    this.#contradicted.set(task, { own, untilMs });
    if (isConnectionFailure(own)) this.#parts.connectivity.onContradicted(hostOf(task), own);
  }
}
