// Detects crash loops of active programs. Every node applies the same removals of leases, so a new
// leader knows them too. They are kept in memory, so a restarted node counts again.
import { activeId } from '../../../shared/model/election/election.ts';
import { CRASH_LOOP_WINDOW_MS } from '../../../shared/model/election/election-problems.ts';
import { failureOfRemoval } from '../../../shared/model/health/outage.ts';
import type { CrashLoop, CrashLoops } from '../../ports/crash-loops.ts';
import { type Change, isElectionLease, type Registry } from '../../registry/index.ts';

interface Context {
  readonly registry: Pick<Registry, 'get'>;
  readonly clock: { unixNow(): number };
}

/** A registry outage ends the lease, and at most one more whose acquisition was in flight. */
const MIN_FAILURES = 3;
const MAX_FAILURES = 100;
const MAX_SERVICES = 10_000;
const MIN_STABLE_MS = 60_000;

interface Failures {
  readonly namespace: string;
  readonly serviceName: string;
  /** Unix times on the leader's clock, oldest first. */
  readonly timesMs: readonly number[];
  readonly cause: string;
  /** A lease that lasts this long ends the crash loop. */
  readonly stableMs: number;
}

const keyOf = (namespace: string, serviceName: string): string => `${namespace}/${serviceName}`;

const recent = (failures: Failures | undefined, nowMs: number): readonly number[] =>
  failures?.timesMs.filter((atMs) => nowMs - atMs < CRASH_LOOP_WINDOW_MS) ?? [];

export class CrashLoopDetector implements CrashLoops {
  readonly #node: Context;
  /** In the order of their last failure. */
  readonly #services = new Map<string, Failures>();

  constructor(node: Context) {
    this.#node = node;
  }

  /** `atMs` is the command's Unix time, so that a replay of the log does not look recent. */
  applied({ before, after, reason }: Change, atMs: number): void {
    if (after !== undefined || before === undefined || !isElectionLease(before)) return;
    const { namespace, serviceName } = before;
    const key = keyOf(namespace, serviceName);
    const known = this.#services.get(key);
    const heldMs = atMs - before.registeredAtMs;
    const cause = failureOfRemoval(reason);
    if (cause === undefined) {
      // Otherwise the next holder's young lease would bring a finished crash loop back.
      if (known !== undefined && heldMs >= known.stableMs) this.#services.delete(key);
      return;
    }
    const timesMs = [...recent(known, atMs), atMs].slice(-MAX_FAILURES);
    const stableMs = Math.max(MIN_STABLE_MS, 2 * heldMs);
    this.#services.delete(key);
    this.#services.set(key, { namespace, serviceName, timesMs, cause, stableMs });
    if (this.#services.size <= MAX_SERVICES) return;
    const [oldest = ''] = this.#services.keys();
    this.#services.delete(oldest);
  }

  candidates(): readonly Failures[] {
    return [...this.#services.values()];
  }

  get(namespace: string, serviceName: string): CrashLoop | undefined {
    const known = this.#services.get(keyOf(namespace, serviceName));
    if (known === undefined) return undefined;
    const nowMs = this.#node.clock.unixNow();
    const lease = this.#node.registry.get(namespace, activeId(serviceName));
    if (lease && isElectionLease(lease) && nowMs - lease.registeredAtMs >= known.stableMs)
      return undefined;
    const failures = recent(known, nowMs).length;
    return failures < MIN_FAILURES ? undefined : { failures, cause: known.cause };
  }
}
