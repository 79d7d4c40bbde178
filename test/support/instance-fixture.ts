// In-memory targets for active health checks, with their condition, reachability and a probe log.
import type { Clock } from '../../src/core/ports/ports.ts';
import type { Probe, ProbeOutcome, Prober } from '../../src/core/ports/prober.ts';

/**
 * A number is an HTTP status. `hangs` accepts connections but never responds, `gone` refuses them,
 * and `dead` drops them.
 */
export type Condition = number | 'hangs' | 'gone' | 'dead';

export interface ProbeRecord {
  readonly by: string;
  /** host:port */
  readonly whom: string;
  readonly atMs: number;
}

export class InstanceFixture {
  readonly #clock: Clock;
  readonly #conditions = new Map<string, Condition>();
  /** Nodes that cannot reach any instance. */
  readonly cutOff = new Set<string>();
  /** A fault on the path from a node to an address: it replaces the condition. */
  fault: (by: string, address: string, probe: Probe) => Condition | undefined = () => undefined;
  /** Every probe, in order. */
  readonly probes: ProbeRecord[] = [];
  /** The number of probes in flight per instance. */
  readonly #inFlight = new Map<string, number>();
  /** How often two probes of one instance ran concurrently. */
  overlaps = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The default condition is `gone`. */
  set(address: string, condition: Condition): void {
    this.#conditions.set(address, condition);
  }

  conditionOf(address: string): Condition {
    return this.#conditions.get(address) ?? 'gone';
  }

  /** `clock` is the node's own clock, which may be paused. */
  prober(by: string, clock: Clock = this.#clock): Prober {
    return {
      probe: async (probe) => {
        const address = `${probe.host}:${probe.target.port || probe.port}`;
        this.probes.push({ by, whom: address, atMs: this.#clock.now() });
        const others = this.#inFlight.get(address) ?? 0;
        if (others > 0) this.overlaps++;
        this.#inFlight.set(address, others + 1);
        const outcome = await this.#respond(by, address, probe, clock);
        this.#inFlight.set(address, (this.#inFlight.get(address) ?? 1) - 1);
        return outcome;
      },
    };
  }

  #respond(by: string, address: string, probe: Probe, clock: Clock): Promise<ProbeOutcome> {
    const condition = this.cutOff.has(by)
      ? 'dead'
      : (this.fault(by, address, probe) ?? this.conditionOf(address));
    if (condition === 'gone')
      return Promise.resolve({
        result: 'failed',
        output: 'connection refused',
        reached: true,
        isRefused: true,
      });
    if (condition === 'hangs' || condition === 'dead') {
      const output = `timed out after ${probe.timeoutMs} ms`;
      const reached = condition === 'hangs';
      return new Promise((resolve) => {
        clock.after(probe.timeoutMs, () => resolve({ result: 'failed', output, reached }));
      });
    }
    const warns =
      probe.target.kind === 'http' && probe.target.warningStatuses === String(condition);
    if (warns) return outcomeOf('warning', String(condition));
    const isHealthy = condition >= 200 && condition <= 299;
    if (condition >= 400 && probe.target.kind === 'http' && probe.target.failureBodyBytes > 0) {
      const body = `request ${this.probes.length}`;
      return Promise.resolve({ result: 'failed', output: String(condition), reached: true, body });
    }
    return outcomeOf(isHealthy ? 'passed' : 'failed', String(condition));
  }
}

const outcomeOf = async (
  result: ProbeOutcome['result'],
  output: string,
): Promise<ProbeOutcome> => ({
  result,
  output,
  reached: true,
});
