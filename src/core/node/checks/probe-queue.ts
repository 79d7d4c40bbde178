// The checks that are due. Namespaces take turns, within each the stages of its checks, and within
// each stage the services (docs/design/health.md).
import { FairQueue } from '../../../shared/scheduling/fair-queue.ts';
import { addCount } from '../../../shared/scheduling/owner-counts.ts';
import type { CheckTask } from './check-task.ts';
import { groupsOf, type ProbeGroups, ProbeLimit } from './probe-limit.ts';

/** Starts a probe, and resolves once it has ended. Undefined if the check no longer needs one. */
type Start = (task: CheckTask, waitedMs: number) => Promise<void> | undefined;

/** The queued checks of one service in one stage, oldest first, with the time when each was added. */
interface Lane {
  readonly groups: ProbeGroups;
  readonly sinceMs: Map<CheckTask, number>;
}

export interface Backlog {
  /** The wait of the oldest check. */
  readonly ms: number;
  /** The namespace with the most probes, queued and in flight, and its service with the most. */
  readonly namespace: string;
  readonly serviceName: string;
}

/** Bounds the work of one call, since a lane at its limit uses its turn without starting a probe. */
const MAX_TURNS = 200;

const newTurns = (): FairQueue => new FairQueue({ share: 0 }, () => undefined);
const afterOneTurn = (): boolean => true;

export class ProbeQueue {
  readonly #limit: ProbeLimit;
  readonly #start: Start;
  readonly #namespaces = newTurns();
  /** The turns within each namespace and stage that has a lane. */
  readonly #branches = new Map<string, FairQueue>();
  readonly #lanes = new Map<string, Lane>();
  readonly #laneOf = new Map<CheckTask, Lane>();
  #nowMs = 0;
  #started = 0;

  constructor(maxInFlight: number, start: Start) {
    this.#limit = new ProbeLimit(maxInFlight);
    this.#start = start;
  }

  get size(): number {
    return this.#laneOf.size;
  }

  /** A check that is already queued keeps its position. */
  add(task: CheckTask, nowMs: number): void {
    if (this.#laneOf.has(task)) return;
    const groups = groupsOf(task);
    const lane = this.#lanes.get(groups[2]) ?? this.#addLane(groups);
    lane.sinceMs.set(task, nowMs);
    this.#laneOf.set(task, lane);
  }

  delete(task: CheckTask): void {
    this.#laneOf.get(task)?.sinceMs.delete(task);
    this.#laneOf.delete(task);
  }

  /** 0 unless the check is queued. */
  waitedMs(task: CheckTask, nowMs: number): number {
    return nowMs - (this.#laneOf.get(task)?.sinceMs.get(task) ?? nowMs);
  }

  /** Undefined if no check is queued. */
  backlog(nowMs: number): Backlog | undefined {
    const namespaces = new Map<string, number>();
    const services = new Map<string, Map<string, number>>();
    let oldestMs = nowMs;
    for (const { groups, sinceMs } of this.#lanes.values()) {
      const [first] = sinceMs;
      if (first === undefined) continue;
      const { namespace, serviceName } = first[0].instance.record;
      oldestMs = Math.min(oldestMs, first[1]);
      const counts = services.get(namespace) ?? new Map<string, number>();
      if (counts.size === 0) addCount(namespaces, namespace, this.#limit.inFlight(namespace));
      addCount(namespaces, namespace, sinceMs.size);
      addCount(counts, serviceName, sinceMs.size + this.#limit.inFlight(groups[2]));
      services.set(namespace, counts);
    }
    const namespace = largest(namespaces);
    const counts = services.get(namespace);
    return counts && { ms: nowMs - oldestMs, namespace, serviceName: largest(counts) };
  }

  /** Starts up to `count` probes. */
  run(nowMs: number, count: number): void {
    this.#nowMs = nowMs;
    this.#started = 0;
    let turns = 0;
    this.#namespaces.run(() => this.#started >= count || ++turns >= MAX_TURNS);
  }

  #addLane(groups: ProbeGroups): Lane {
    const [namespace, stage, service] = groups;
    const lane: Lane = { groups, sinceMs: new Map() };
    this.#lanes.set(service, lane);
    this.#branch(stage, this.#branch(namespace, this.#namespaces)).add(() => this.#advance(lane));
    return lane;
  }

  #branch(group: string, parent: FairQueue): FairQueue {
    const known = this.#branches.get(group);
    if (known !== undefined) return known;
    const turns = newTurns();
    this.#branches.set(group, turns);
    parent.add(() => {
      const hasMore = turns.run(afterOneTurn);
      if (!hasMore) this.#branches.delete(group);
      return hasMore;
    });
    return turns;
  }

  /** Returns whether the lane needs another turn. */
  #advance({ groups, sinceMs }: Lane): boolean {
    const [task] = sinceMs.keys();
    if (task !== undefined && this.#limit.fits(groups)) {
      const waitedMs = this.waitedMs(task, this.#nowMs);
      this.delete(task);
      const probe = this.#start(task, waitedMs);
      if (probe !== undefined) {
        this.#started++;
        this.#limit.count(groups, probe);
      }
    }
    if (sinceMs.size === 0) this.#lanes.delete(groups[2]);
    return sinceMs.size > 0;
  }
}

function largest(counts: ReadonlyMap<string, number>): string {
  let found = '';
  for (const [name, count] of counts) if (count > (counts.get(found) ?? 0)) found = name;
  return found;
}
