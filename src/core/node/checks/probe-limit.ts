// Shares the probes in flight between namespaces, stages of checks and services
// (docs/design/health.md).
import { thresholdOf } from '../../../shared/scheduling/dynamic-threshold.ts';
import { addCount } from '../../../shared/scheduling/owner-counts.ts';
import { type CheckTask, stageOf } from './check-task.ts';

/** The groups that a probe belongs to, each within the previous one. */
export type ProbeGroups = readonly [namespace: string, stage: string, service: string];

export function groupsOf(task: CheckTask): ProbeGroups {
  const { namespace, serviceName } = task.instance.record;
  const stage = `${namespace}/${stageOf(task)}`;
  return [namespace, stage, `${stage}/${serviceName}`];
}

/** Hundreds of services with a few hung probes each would otherwise leave none for another service. */
const FIRST_PROBE_RESERVE = 0.1;

/**
 * A probe that hangs cannot be cancelled, so each group leaves capacity for the others. One service
 * alone gets the whole limit, and all together at most 2.2 times as much.
 */
export class ProbeLimit {
  readonly #limit: number;
  readonly #inFlight = new Map<string, number>();
  #total = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  inFlight(group: string): number {
    return this.#inFlight.get(group) ?? 0;
  }

  fits([namespace, stage, service]: ProbeGroups): boolean {
    const own = (2 * this.inFlight(namespace) + this.inFlight(stage) + this.inFlight(service)) / 4;
    const reserve = this.inFlight(service) === 0 ? this.#limit * FIRST_PROBE_RESERVE : 0;
    return own < thresholdOf(this.#limit + reserve, own, this.#total);
  }

  /** Counts the probe until it has ended. */
  count(groups: ProbeGroups, probe: Promise<unknown>): void {
    this.#adjust(groups, 1);
    void probe.finally(() => this.#adjust(groups, -1));
  }

  #adjust(groups: ProbeGroups, change: number): void {
    for (const group of groups) addCount(this.#inFlight, group, change);
    this.#total += change;
  }
}
