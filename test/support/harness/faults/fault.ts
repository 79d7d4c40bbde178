// The types of a fault: its definition, its injection and its observed effect. A run is
// inconclusive if one of its faults had no observed effect.
import type { Random } from '../../../../src/shared/lib/random.ts';
import type { Disconnect } from '../clients/event.ts';
import type { Capability, Testbed, TestbedNode } from '../environments/testbed.ts';
import type { FaultKind } from './consequences.ts';
import type { PathCuts } from './path-cuts.ts';

/** The context available to a fault. */
export interface FaultContext {
  readonly testbed: Testbed;
  readonly random: Random;
  /** The current leader as reported by most nodes; waits up to 10 s for one. */
  readonly leader: () => Promise<TestbedNode>;
  /** The nodes not reserved by another fault. A fault reserves its targets until it is healed. */
  readonly free: () => readonly TestbedNode[];
  readonly cuts: PathCuts;
  /** Declares that the node is expected to exit once with this code. */
  readonly expectExit: (node: TestbedNode, exitCode: number) => void;
  /** Connects `count` more watchers at once; resolves when all have a response. */
  readonly herd: (count: number) => Promise<void>;
  /** Closes connections of self-registered instances; resolves with their ids. */
  readonly disconnect: (fault: Disconnect) => Promise<readonly string[]>;
  readonly signal: AbortSignal;
}

export interface Injection {
  /** A description for the timeline: "kill -9 of n2, the leader". */
  readonly what: string;
  /** The targets, which no other fault may use meanwhile unless `isShared`. */
  readonly nodes: readonly TestbedNode[];
  readonly isShared?: true;
  /** When it took effect. */
  readonly atMs: number;
  /** Set if writes may stop; starts the measurement of a failover gap. */
  readonly gap?: 'kill' | 'pause' | 'partition' | 'powerCutAll' | undefined;
  /** Undoes the fault, waits for its effect and describes it. Rejects with NoEffect. */
  readonly heal: () => Promise<string>;
}

/** The fault had no effect, so the run is inconclusive. */
export class NoEffect extends Error {
  override readonly name = 'NoEffect';
}

/** A guarantee was violated, which no fault justifies. */
export class ViolationError extends Error {
  override readonly name = 'ViolationError';
  readonly guarantee: string;
  /** For a timeout, when the wait began. A host stall in that time may excuse it. */
  readonly sinceMs: number | undefined;

  constructor(guarantee: string, evidence: string, sinceMs?: number) {
    super(evidence);
    this.guarantee = guarantee;
    this.sinceMs = sinceMs;
  }
}

export interface Fault {
  readonly kind: FaultKind;
  readonly needs: readonly Capability[];
  /** The time until `heal`, drawn from the seed. */
  readonly durationMs: (random: Random) => number;
  /** Whether the fault must run alone, because it takes a majority or all that another needs. */
  readonly exclusive: boolean;
  /** How many members it makes unavailable; concurrent faults must leave a majority. May be 0. */
  readonly nodesDown: (nodes: number) => number;
  readonly inject: (ctx: FaultContext) => Promise<Injection>;
}

/** One node is unavailable and a majority continues, so other faults may overlap. */
export const affectsOne = {
  exclusive: false,
  nodesDown: () => 1,
} as const satisfies Partial<Fault>;

/** All nodes are unavailable. */
export const affectsAll = {
  exclusive: true,
  nodesDown: (nodes: number) => nodes,
} as const satisfies Partial<Fault>;
