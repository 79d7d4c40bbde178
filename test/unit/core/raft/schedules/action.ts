// The actions of a schedule and their fast-check generators.
import {
  type Arbitrary,
  array,
  boolean,
  constant,
  constantFrom,
  integer,
  nat,
  oneof,
  record,
} from 'fast-check';
import type { DiskMode } from '../../../../support/raft/node.ts';

/**
 * Members and packets are selected by numbers modulo their count, so that every action is valid.
 * LEADER selects the leader of the latest term, and CANDIDATE a node that is campaigning.
 */
export type Action =
  /** Time passes on one member. */
  | { readonly kind: 'tick'; readonly member: number; readonly ticks: number }
  /**
   * Advances time on all members and delivers all deliverable packets, so that schedules progress.
   */
  | { readonly kind: 'calm'; readonly ticks: number }
  /** Like `calm`, but one process is paused and packets to it are queued. */
  | { readonly kind: 'pause'; readonly member: number; readonly ticks: number }
  | { readonly kind: 'deliver'; readonly packet: number }
  | { readonly kind: 'deliverTo'; readonly member: number }
  | { readonly kind: 'flush'; readonly backwards: boolean }
  | { readonly kind: 'duplicate'; readonly packet: number; readonly late: boolean }
  /** Holds a packet back until `deliverLate` selects it. */
  | { readonly kind: 'delay'; readonly packet: number }
  | { readonly kind: 'deliverLate'; readonly packet: number }
  | { readonly kind: 'lose'; readonly packet: number }
  | { readonly kind: 'loseTo'; readonly member: number }
  | { readonly kind: 'cut'; readonly sides: number; readonly oneWay: boolean }
  /** Partitions off `member` together with `partner`, which may be the same member. */
  | { readonly kind: 'isolate'; readonly member: number; readonly partner: number }
  | { readonly kind: 'heal' }
  /**
   * `late`: holds back packets in flight to the member, so that they can arrive after its restart.
   */
  | { readonly kind: 'crash'; readonly member: number; readonly late: boolean }
  | { readonly kind: 'restart'; readonly member: number }
  /** Sets the pace of the disk and state machine. A slow state machine applies only on request. */
  | {
      readonly kind: 'pace';
      readonly member: number;
      readonly disk: DiskMode;
      readonly slowApply: boolean;
    }
  | { readonly kind: 'write'; readonly member: number; readonly count: number }
  | { readonly kind: 'release'; readonly member: number; readonly count: number }
  | { readonly kind: 'report'; readonly member: number; readonly count: number }
  | { readonly kind: 'apply'; readonly member: number; readonly count: number }
  /** Persists the applied, durable entries in the state store. */
  | { readonly kind: 'flushState'; readonly member: number }
  | { readonly kind: 'answerFetch'; readonly member: number }
  | { readonly kind: 'unreachable'; readonly member: number; readonly peer: number }
  | { readonly kind: 'disconnected'; readonly member: number; readonly peer: number }
  | { readonly kind: 'clockGap'; readonly member: number; readonly ticks: number }
  | {
      readonly kind: 'propose';
      readonly member: number;
      readonly count: number;
      readonly size: number;
    }
  /** Proposes on every member that considers itself leader. */
  | { readonly kind: 'proposeToLeaders'; readonly count: number; readonly size: number }
  | { readonly kind: 'read'; readonly member: number }
  /** The next inputs of this member share one Ready. */
  | { readonly kind: 'gather'; readonly member: number; readonly inputs: number };

/** Limits small enough that every window, cache and queue fills up. */
interface Limits {
  readonly maxAppendBytes: number;
  readonly maxInflightMessages: number;
  readonly maxInflightBytes: number;
  readonly maxUncommittedBytes: number;
  readonly maxPendingReads: number;
  readonly maxCachedBytes: number;
}

export interface Schedule {
  readonly members: 3 | 5;
  readonly seed: number;
  /** Every log starts with the same bootstrap entry, as after the first boot of a cluster. */
  readonly bootstrapped: boolean;
  readonly limits: Limits;
  readonly actions: readonly Action[];
}

export const LEADER = 5;
const CANDIDATE = 6;

const member = nat(CANDIDATE);
const packet = nat(299);
const count = integer({ min: 1, max: 4 });

const just = <K extends string>(kind: K): Arbitrary<K> => constant(kind);

const action: Arbitrary<Action> = oneof(
  {
    weight: 7,
    arbitrary: record({ kind: just('calm'), ticks: integer({ min: 1, max: 16 }) }),
  },
  {
    weight: 10,
    arbitrary: record({ kind: just('tick'), member, ticks: integer({ min: 1, max: 13 }) }),
  },
  { weight: 1, arbitrary: record({ kind: just('calm'), ticks: integer({ min: 60, max: 75 }) }) },
  {
    weight: 12,
    arbitrary: record({ kind: just('pause'), member, ticks: integer({ min: 1, max: 18 }) }),
  },
  { weight: 16, arbitrary: record({ kind: just('deliver'), packet }) },
  { weight: 8, arbitrary: record({ kind: just('deliverTo'), member }) },
  { weight: 7, arbitrary: record({ kind: just('flush'), backwards: boolean() }) },
  { weight: 12, arbitrary: record({ kind: just('duplicate'), packet, late: boolean() }) },
  { weight: 5, arbitrary: record({ kind: just('delay'), packet }) },
  { weight: 9, arbitrary: record({ kind: just('deliverLate'), packet }) },
  { weight: 3, arbitrary: record({ kind: just('lose'), packet }) },
  { weight: 2, arbitrary: record({ kind: just('loseTo'), member }) },
  {
    weight: 3,
    arbitrary: record({
      kind: just('cut'),
      sides: integer({ min: 1, max: 30 }),
      oneWay: boolean(),
    }),
  },
  { weight: 7, arbitrary: record({ kind: just('isolate'), member, partner: member }) },
  { weight: 4, arbitrary: record({ kind: just('heal') }) },
  { weight: 2, arbitrary: record({ kind: just('crash'), member, late: boolean() }) },
  { weight: 5, arbitrary: record({ kind: just('restart'), member }) },
  {
    weight: 7,
    arbitrary: record({
      kind: just('pace'),
      member,
      disk: constantFrom('prompt' as const, 'unreported' as const, 'stalled' as const),
      slowApply: boolean(),
    }),
  },
  { weight: 4, arbitrary: record({ kind: just('write'), member, count }) },
  { weight: 3, arbitrary: record({ kind: just('release'), member, count }) },
  { weight: 3, arbitrary: record({ kind: just('report'), member, count }) },
  { weight: 2, arbitrary: record({ kind: just('apply'), member, count }) },
  { weight: 2, arbitrary: record({ kind: just('flushState'), member }) },
  { weight: 4, arbitrary: record({ kind: just('answerFetch'), member }) },
  { weight: 10, arbitrary: record({ kind: just('unreachable'), member, peer: member }) },
  { weight: 2, arbitrary: record({ kind: just('disconnected'), member, peer: member }) },
  {
    weight: 2,
    arbitrary: record({
      kind: just('clockGap'),
      member,
      ticks: integer({ min: 1, max: 20 }),
    }),
  },
  {
    weight: 3,
    arbitrary: record({ kind: just('propose'), member, count, size: nat(60) }),
  },
  {
    weight: 7,
    arbitrary: record({ kind: just('proposeToLeaders'), count, size: nat(60) }),
  },
  { weight: 9, arbitrary: record({ kind: just('read'), member }) },
  {
    weight: 3,
    arbitrary: record({
      kind: just('gather'),
      member,
      inputs: integer({ min: 2, max: 6 }),
    }),
  },
);

const limits: Arbitrary<Limits> = record({
  maxAppendBytes: constantFrom(100, 1, 300),
  maxInflightMessages: constantFrom(4, 1, 2),
  maxInflightBytes: constantFrom(1000, 1, 150),
  maxUncommittedBytes: constantFrom(4000, 1, 250),
  maxPendingReads: constantFrom(50, 1, 3),
  maxCachedBytes: constantFrom(4000, 1, 150),
});

/** `actions` is the maximum number of actions per schedule. */
export function arbitrarySchedule(actions: number): Arbitrary<Schedule> {
  return record({
    members: constantFrom(3 as const, 5 as const),
    seed: nat(2 ** 30),
    bootstrapped: boolean(),
    limits,
    actions: array(action, { minLength: 0, maxLength: actions, size: 'max' }),
  });
}
