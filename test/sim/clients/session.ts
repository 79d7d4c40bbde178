// Per-client session state, and the history and environment that all simulated clients share.
import type { Random } from '../../../src/shared/lib/random.ts';
import { type Revision, revision } from '../../../src/shared/lib/ids.ts';
import type { Attempt } from '../../support/checkers/availability-checker.ts';
import type {
  DrainRecord,
  HeartbeatRecord,
  KeepAliveRecord,
  ReadRecord,
  WriteRecord,
} from '../../support/checkers/history.ts';
import type { InstanceFixture } from '../../support/instance-fixture.ts';
import type { KnownGenerations } from '../../support/known-generations.ts';
import type { Coverage } from '../coverage.ts';
import type { SimApi } from './sim-api.ts';
import type { Guard } from './guard.ts';
import type { Machine } from '../machines/machine.ts';
import type { Timeline } from '../timeline.ts';

/** One client's session. */
export class Session {
  readonly name: string;
  /** The highest revision that the client has observed. */
  seen: Revision = revision(0);

  constructor(name: string) {
    this.name = name;
  }

  observe(at: Revision): void {
    if (at > this.seen) this.seen = at;
  }
}

/** The history that the clients record. */
export interface Records {
  readonly writes: WriteRecord[];
  readonly reads: ReadRecord[];
  /** The linearizable reads that were started. */
  readonly readsBegun: Attempt[];
  readonly beats: HeartbeatRecord[];
  readonly keeps: KeepAliveRecord[];
  readonly drains: (DrainRecord & { readonly revision: number })[];
}

export interface ClientContext {
  readonly timeline: Timeline;
  readonly api: SimApi;
  readonly coverage: Coverage;
  readonly fail: (guarantee: string, evidence: string) => void;
  readonly machines: () => readonly Machine[];
  /** The voters of the latest committed configuration. */
  readonly voters: () => readonly Machine[];
  /** The current or most recent leader. */
  readonly leader: () => Machine;
  /**
   * Time from which writes that need disk space must be rejected; undefined if they need not be.
   */
  readonly diskFullSinceMs: () => number | undefined;
  readonly generations: KnownGenerations;
  /** Undefined if access control is off. */
  readonly guard: Guard | undefined;
  /** Whether instances have the attributes that service definitions select by. */
  readonly hasDefinitions: boolean;
  readonly records: Records;
  /** The targets of active checks. */
  readonly instances: InstanceFixture;
  /** For readable traces. */
  readonly trace: (who: string, what: string) => void;
  /** True once clients must not start new operations. */
  readonly stopping: () => boolean;
}

export function anyMachine(env: ClientContext, random: Random): Machine {
  const machines = env.machines();
  const machine = machines[random.integer(0, machines.length)];
  if (machine === undefined) throw new Error('the cluster has no machines');
  return machine;
}
