// Computes the time from which the leader must know that no majority of voters has free disk space,
// and must reject writes that need space (docs/design/storage.md). Uses the injected faults, never the
// nodes' own reports.
import type { Machine } from '../machines/machine.ts';
import type { SimNetwork } from '../network/network.ts';
import type { Timeline } from '../timeline.ts';

export interface ShortageContext {
  readonly timeline: Timeline;
  readonly network: SimNetwork;
  /** The voters of the latest committed configuration. */
  readonly voters: () => readonly Machine[];
  readonly leader: () => Machine | undefined;
  /** Whether a membership change is, or may be, in flight. */
  readonly changing: () => boolean;
}

const POLL_MS = 50;
/** One second for the disk check interval, one more if a stream broke, plus network delay. */
const KNOWN_MS = 2500;

export class Shortage {
  readonly #env: ShortageContext;
  #leaderProcess = '';
  /** Voters with a full disk that the leader can reach, by process, with the start time. */
  #full = new Map<string, number>();

  constructor(env: ShortageContext) {
    this.#env = env;
  }

  begin(): void {
    this.#env.timeline.after(POLL_MS, undefined, 'poll full disks', () => {
      this.#poll();
      this.begin();
    });
  }

  /** Time from which the leader must know of the shortage; undefined if it need not. */
  get knownSinceMs(): number | undefined {
    const { voters } = this.#env;
    const since = [...this.#full.values()].toSorted((a, b) => a - b);
    const enough = Math.ceil(voters().length / 2);
    const last = since[enough - 1];
    return last === undefined ? undefined : last + KNOWN_MS;
  }

  #poll(): void {
    const { timeline, voters, leader, changing } = this.#env;
    const current = leader();
    const processName = current?.process?.name ?? '';
    if (
      current === undefined ||
      processName !== this.#leaderProcess ||
      !isHealthy(current, timeline.nowMs)
    ) {
      this.#leaderProcess = processName;
      this.#full.clear();
    }
    if (current === undefined || changing()) return this.#full.clear();
    const known = this.#full;
    this.#full = new Map();
    for (const machine of voters()) {
      const { process, disk } = machine;
      const isKnown =
        disk.full && isHealthy(machine, timeline.nowMs) && this.#connected(machine, current);
      if (process === undefined || !isKnown) continue;
      this.#full.set(process.name, known.get(process.name) ?? timeline.nowMs);
    }
  }

  #connected(one: Machine, other: Machine): boolean {
    const { network } = this.#env;
    return [network.path(one.id, other.id), network.path(other.id, one.id)].every(
      ({ cut, slowness }) => one === other || (!cut && slowness === 1),
    );
  }
}

function isHealthy({ node, process, disk, lost, corrupt }: Machine, nowMs: number): boolean {
  if (node === undefined || process === undefined || lost || corrupt) return false;
  return process.pausedUntilMs <= nowMs && disk.stalledUntilMs <= nowMs;
}
