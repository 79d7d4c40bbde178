// Injects the corruption in a plan, but only while a majority stays intact, because acknowledged
// writes are guaranteed only then. A rejoining node has nothing left to lose and may be corrupted
// again.
import type { Coverage } from '../coverage.ts';
import type { LogDamageAction, StateDamageAction } from '../plan/damage-plan.ts';
import { type DamagedDisk, segmentsOf, type Segments } from './log-damage.ts';
import type { Machine } from '../machines/machine.ts';
import type { OwnedState } from './state-damage.ts';

export interface DamageContext {
  readonly coverage: Coverage;
  readonly machines: ReadonlyMap<string, Machine>;
  /** The voters of the latest committed configuration. */
  readonly members: () => readonly Machine[];
  /** Whether a membership change is, or may be, in flight. */
  readonly changing: () => boolean;
  /** Runs after the delay, unless faults have been healed by then. */
  readonly later: (delayMs: number, run: () => void) => void;
  readonly startAfter: (machine: Machine, delayMs: number) => void;
  readonly trace: (what: string) => void;
  /** Whether fault injection has ended. */
  readonly healed: () => boolean;
}

/**
 * Consecutive log losses allowed before a machine has rejoined. The node itself gives up at eight.
 */
const MAX_LOSSES = 3;
/** How many times to check whether a log has rolled over to a new segment. */
const MAX_WAITS = 3;

const isImpaired = ({ lost, corrupt, lostWrites, needsSnapshot, state }: Machine): boolean =>
  lost || corrupt || lostWrites || needsSnapshot || state.damaged;

function hasMajorityWithout(machine: Machine, voters: readonly Machine[]): boolean {
  const intact = voters.filter((one) => one !== machine && !isImpaired(one));
  return 2 * intact.length > voters.length;
}

/**
 * Whether the machine may lose its data. The cluster must have formed, and a majority of voters
 * must remain regardless of any membership change in flight.
 */
export function mayLose(
  { members, changing, machines }: Pick<DamageContext, 'members' | 'changing' | 'machines'>,
  machine: Machine,
): boolean {
  const voters = members();
  if (changing() || !hasMajorityWithout(machine, voters)) return false;
  if (machine.rejoining) return machine.losses < MAX_LOSSES;
  if ([...machines.values()].some(({ rejoining }) => rejoining)) return false;
  if (machine.node === undefined || machine.node.status().revision === 0) return false;
  return voters.includes(machine);
}

const lastOf = (segments: Segments): string | undefined => [...segments.keys()].at(-1);

const indexOf = ({ state }: OwnedState): number => state.last?.appliedIndex ?? 0;

export class Damage {
  readonly #env: DamageContext;

  constructor(env: DamageContext) {
    this.#env = env;
  }

  perform(machine: Machine, action: LogDamageAction | StateDamageAction): void {
    const { later } = this.#env;
    if (action.kind === 'damageLog') return this.#performOnLog(machine, action);
    if (action.how === 'sealed' || action.how === 'otherSealed') return this.#armForStaged(action);
    const before = machine.state.copy();
    if (action.how !== 'old') this.#damageState(machine, action, before);
    else if (!machine.state.damaged) {
      later(action.ageMs, () => this.#damageState(machine, action, before));
    }
  }

  #performOnLog(machine: Machine, action: LogDamageAction): void {
    const before = segmentsOf(machine.disk.files);
    const { how, live } = action;
    const waits = how === 'old' || how === 'drop';
    if (waits) return this.#afterRollover(machine, action, before, MAX_WAITS);
    if (!live || how === 'zeroSector') return this.#damageLog(machine, action, { before });
    // Corrupt the next bytes that any node reads back. Otherwise the corruption would be found only
    // at startup, like offline corruption.
    const machines = [...this.#env.machines.values()];
    for (const one of machines) {
      one.disk.armRead((position) => {
        for (const { disk } of machines) disk.armRead(undefined);
        this.#damageLog(one, action, { before, position });
      });
    }
  }

  /**
   * Waits until the log has rolled over, so that the stale or missing segment lies in the middle of
   * the needed range.
   */
  #afterRollover(machine: Machine, action: LogDamageAction, before: Segments, waits: number): void {
    this.#env.later(action.ageMs, () => {
      const [then, now] = [before, segmentsOf(machine.disk.files)].map(lastOf);
      if (then !== now || waits === 0) this.#damageLog(machine, action, { before });
      else this.#afterRollover(machine, action, before, waits - 1);
    });
  }

  /** Targets the next fully received snapshot on any node. */
  #armForStaged(action: StateDamageAction): void {
    const machines = [...this.#env.machines.values()];
    for (const machine of machines) {
      machine.state.armInstall(() => {
        for (const { state } of machines) state.armInstall(undefined);
        this.#damageStaged(machine, action);
      });
    }
  }

  /**
   * The node must recover the correct state, by replaying its log or, if that is compacted, from
   * the leader.
   */
  #damageState(
    machine: Machine,
    { how, live, downMs }: StateDamageAction,
    before: OwnedState,
  ): void {
    const { coverage, startAfter, trace } = this.#env;
    if (machine.rejoining || !mayLose(this.#env, machine)) return;
    // A copy from an earlier incarnation counts as another node's state.
    if (how === 'old' && before.owner !== machine.incarnation) return;
    const from = how === 'other' ? this.#stateOfAnother(machine) : before;
    if (!live) machine.crash(false);
    const done = machine.state.damage(how, from);
    if (done !== undefined) {
      trace(`${machine.id}: ${done}`);
      coverage.count(STATE_COUNTERS[how]);
      if (live) coverage.count('liveDamages');
    }
    if (!live) startAfter(machine, downMs);
  }

  /** The log is compacted up to the snapshot just received, so that is the node's only state. */
  #damageStaged(machine: Machine, { how, downMs }: StateDamageAction): void {
    const { coverage, startAfter, trace } = this.#env;
    if (this.#env.healed() || !machine.needsSnapshot) return;
    if (!hasMajorityWithout(machine, this.#env.members())) return;
    machine.crash(false);
    const done = machine.state.damage(how, undefined);
    if (done !== undefined) {
      trace(`${machine.id}: in the received snapshot, ${done}`);
      coverage.count(STATE_COUNTERS[how]);
    }
    startAfter(machine, downMs);
  }

  /** Picks the most advanced state, because it looks most plausible. */
  #stateOfAnother(machine: Machine): OwnedState | undefined {
    const others = [...this.#env.machines.values()].filter((one) => one !== machine);
    const states = others.map(({ state }) => state.copy());
    return states.toSorted((one, other) => indexOf(other) - indexOf(one))[0];
  }

  #damageLog(
    machine: Machine,
    { how, live, downMs }: LogDamageAction,
    from: Pick<DamagedDisk, 'before' | 'position'>,
  ): void {
    const { coverage, machines, startAfter, trace } = this.#env;
    if (this.#env.healed() || !mayLose(this.#env, machine)) return;
    // Until the data directory belongs to a cluster, a lost log looks like one that never existed.
    if (how === 'drop' && !machine.formed) return;
    const others = [...machines.values()].filter((one) => one !== machine);
    const other = new Map(others.flatMap(({ disk }) => [...segmentsOf(disk.files)]));
    if (!live) machine.crash(false);
    const done = machine.damageLog(how, { ...from, other });
    if (done !== undefined) {
      trace(`${machine.id}: ${done}`);
      coverage.count(machine.rejoining ? 'rejoinLosses' : COUNTERS[how]);
      if (live) coverage.count('liveDamages');
    }
    if (!live) startAfter(machine, downMs);
  }
}

const COUNTERS = {
  bit: 'flippedBits',
  zeroSector: 'zeroedSectors',
  truncate: 'truncatedSegments',
  drop: 'droppedSegments',
  old: 'oldSegments',
  other: 'foreignSegments',
  unreadable: 'unreadableSegments',
} as const;

const STATE_COUNTERS = {
  record: 'damagedRecords',
  deleteStateRecord: 'lostRecords',
  sealed: 'damagedStages',
  otherSealed: 'foreignStages',
  unreadable: 'unreadableStates',
  old: 'oldStates',
  other: 'foreignStates',
} as const;
