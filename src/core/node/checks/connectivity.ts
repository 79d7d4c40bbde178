// Detects whether this node is partitioned from the instances. An unresponsive host may be down, or
// this node may be cut off from all instances while it still reaches the other members. So the node
// reports a host as unreachable only after it has reached another host. If necessary, it probes a
// few other hosts, called witnesses, to find out.
import type { Random } from '../../../shared/lib/random.ts';
import { isConnectionFailure, type ProbeOutcome } from '../../ports/prober.ts';
import { awaitsConnection, type CheckTask, hostOf, recordedStatus } from './check-task.ts';
import type { CheckSchedule } from './schedule.ts';
import type { Environment } from '../runtime/environment.ts';

type Context = Pick<Environment, 'clock' | 'log'>;

const WITNESSES = 5;
/**
 * If fewer witnesses than this are available, a failure is attributed to the host. A single witness
 * proves nothing, because it may be down too.
 */
const MIN_WITNESSES = 2;
/** The number of checks scanned to find witnesses. */
const MAX_SCANNED = 500;
const RETRY_MS = 2000;

export class Connectivity {
  readonly #node: Context;
  readonly #schedule: CheckSchedule<CheckTask>;
  readonly #probe: (task: CheckTask) => Promise<ProbeOutcome>;
  readonly #random: Random;
  /** The start time of the latest probe that reached a host. */
  #reachedMs = Number.NEGATIVE_INFINITY;
  #probedMs = Number.NEGATIVE_INFINITY;
  #isProbing = false;
  #isPartitioned = false;
  /** Another member has connected where this node was refused, so a firewall may be refusing. */
  #doubtsRefusals = false;

  constructor(
    node: Context,
    schedule: CheckSchedule<CheckTask>,
    probe: (task: CheckTask) => Promise<ProbeOutcome>,
    random: Random,
  ) {
    this.#node = node;
    this.#schedule = schedule;
    this.#probe = probe;
    this.#random = random;
  }

  /**
   * Whether this node reaches no instance, although some were recorded as healthy. A response from
   * any instance, healthy or not, clears the flag.
   */
  get isPartitioned(): boolean {
    return this.#isPartitioned;
  }

  /** Records whether a probe started at `beganMs` reached its host, whether or not it passed. */
  observe(outcome: ProbeOutcome, beganMs: number): void {
    if (!outcome.reached) return;
    if (!isConnectionFailure(outcome)) this.#doubtsRefusals = false;
    if (!this.#doubtsRefusals) this.#reachedMs = Math.max(this.#reachedMs, beganMs);
  }

  /** Called when another member reaches a host that this node does not. `own` is its outcome. */
  onContradicted(host: string, own: ProbeOutcome): void {
    if (own.reached) this.#doubtsRefusals = true;
    const isRecent = this.#node.clock.now() < Math.max(this.#reachedMs, this.#probedMs) + RETRY_MS;
    if (isRecent || this.#isPartitioned || this.#isProbing) return;
    const witnesses = this.#witnesses(host);
    if (witnesses.length >= MIN_WITNESSES) void this.#probeWitnesses(witnesses);
  }

  /**
   * Whether the failure to reach `host` since `beganMs` can be attributed to the host and not to
   * this node. If that is not known yet, returns false while witnesses are probed.
   */
  isHostDown(host: string, beganMs: number): boolean {
    if (this.#reachedMs >= beganMs) return true;
    if (this.#isPartitioned || this.#isProbing) return false;
    const witnesses = this.#witnesses(host);
    if (witnesses.length < MIN_WITNESSES) return true;
    void this.#probeWitnesses(witnesses);
    return false;
  }

  /** While partitioned, probes periodically to detect recovery. */
  tick(nowMs: number): void {
    if (!this.#isPartitioned || this.#isProbing || nowMs < this.#probedMs + RETRY_MS) return;
    const witnesses = this.#witnesses(undefined, 'anyStatus');
    if (witnesses.length < MIN_WITNESSES) this.#setPartitioned(false);
    else void this.#probeWitnesses(witnesses);
  }

  async #probeWitnesses(witnesses: readonly CheckTask[]): Promise<void> {
    const beganMs = this.#node.clock.now();
    this.#probedMs = beganMs;
    this.#isProbing = true;
    const outcomes = await Promise.all(witnesses.map((task) => this.#probe(task)));
    this.#isProbing = false;
    for (const outcome of outcomes) this.observe(outcome, beganMs);
    // Probes that failed because of a local error prove nothing.
    if (outcomes.every(({ result }) => result === 'unknown')) return;
    this.#setPartitioned(this.#reachedMs < beganMs);
  }

  #setPartitioned(isPartitioned: boolean): void {
    if (isPartitioned === this.#isPartitioned) return;
    this.#isPartitioned = isPartitioned;
    const { log } = this.#node;
    if (isPartitioned) log.warn({ event: 'no_instance_reached' });
    else log.info({ event: 'instances_reached_again' });
  }

  /**
   * Picks healthy instances on distinct hosts. With `anyStatus`, adds instances of any status if
   * too few are healthy.
   */
  #witnesses(except: string | undefined, fallback?: 'anyStatus'): readonly CheckTask[] {
    const healthy = new Map<string, CheckTask>();
    const others = new Map<string, CheckTask>();
    for (const task of this.#schedule.scan(this.#random.next(), MAX_SCANNED)) {
      if (healthy.size === WITNESSES) break;
      const host = hostOf(task);
      if (host === except || awaitsConnection(task)) continue;
      (recordedStatus(task) === 'healthy' ? healthy : others).set(host, task);
    }
    if (fallback === undefined || healthy.size >= MIN_WITNESSES) return [...healthy.values()];
    return [...new Map([...healthy, ...others]).values()].slice(0, WITNESSES);
  }
}
