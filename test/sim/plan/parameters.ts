// The per-seed parameters (swarm testing): enabled fault kinds, speeds, and limits small enough to
// make rare paths common. Seeds differ in kind, not only in timing.
import { type Random, seededRandom } from '../../../src/shared/lib/random.ts';
import type {
  NodeLimits,
  AutopilotOptions,
  RaftLimits,
  RetentionLimits,
} from '../../../src/core/ports/registry-node.ts';
import type { NetworkParameters } from '../network/network.ts';

/** One switch for each kind of fault. */
const faultKinds = [
  'crash',
  'power',
  'stop',
  'pause',
  'wallJump',
  'cut',
  'oneWayCut',
  'isolate',
  'flap',
  'slowLink',
  'reset',
  'diskStall',
  'diskError',
  'stateDiscarded',
  'wipe',
  'pauseAll',
  'bridge',
  'split',
  'dethrone',
  'flipBit',
  'fullDisk',
  'breakPull',
] as const;
export type FaultKind = (typeof faultKinds)[number];

const operationKinds = ['join', 'promote', 'remove', 'replace', 'transfer'] as const;
export type OperationKind = (typeof operationKinds)[number];

export interface Parameters {
  readonly nodes: readonly string[];
  /** Machines that are not members and may join. */
  readonly spares: readonly string[];
  /** Every node starts with both --initial-members and --join. */
  readonly bootstrapOrJoin?: true;
  readonly autopilot?: AutopilotOptions;
  /** Simulated milliseconds of faults and client operations. */
  readonly chaosMs: number;
  readonly operationsPerSecond: number;
  readonly faultsPerSecond: number;
  readonly faults: readonly FaultKind[];
  readonly network: NetworkParameters;
  readonly writeMs: number;
  /** Time to apply one command. Default: 0. */
  readonly applyMs?: number;
  readonly segmentBytes: number;
  readonly maxFrameBytes: number;
  readonly stateWriteMs: number;
  readonly limits: NodeLimits & { readonly mergeBehind: number; readonly messageOutBytes: number };
  readonly raftLimits: Partial<RaftLimits>;
  readonly retention: Partial<RetentionLimits>;
  /** The enabled operator actions. */
  readonly operations: readonly OperationKind[];
  readonly operationsOfOperatorPerSecond: number;
  /** Clock rates differ from 1 by at most this. */
  readonly maxDrift: number;
  /** Whether the plan has service definitions, and its instances the attributes that they select. */
  readonly definitions?: true;
  /** Whether the cluster keeps its default protection. Otherwise an operator turns it off. */
  readonly protection?: true;
  /** Nodes that start before this time hold the command level. Default: 0. */
  readonly holdLevelUntilMs?: number;
}

function pick<T>(random: Random, choices: readonly [T, ...T[]]): T {
  return choices[random.integer(0, choices.length)] ?? choices[0];
}

export function drawParameters(seed: number, chaosMs: number): Parameters {
  const random = seededRandom(seed ^ 0x51ed270b);
  const count = random.next() < 0.7 ? 3 : 5;
  const share = random.next() * 0.6;
  const faultFree = random.next() < 0.1;
  // A third of the clusters have no operator actions.
  const operated = random.next() < 0.33 ? 0 : 0.3 + 0.7 * random.next();
  const operationsPerSecond = pick(random, [10, 20, 20, 40]);
  return {
    nodes: Array.from({ length: count }, (_, position) => `n${position + 1}`),
    spares: [`n${count + 1}`, `n${count + 2}`],
    chaosMs,
    operationsPerSecond,
    faultsPerSecond: pick(random, [0.5, 1.5, 3]),
    faults: faultFree ? [] : faultKinds.filter(() => random.next() < 0.3 + share),
    network: { ...drawNetwork(random), ...drawLinks(seededRandom(seed ^ 0x1f83d9ab)) },
    writeMs: pick(random, [0.3, 1, 5]),
    ...drawApplying(seededRandom(seed ^ 0x6a09e667), operationsPerSecond),
    segmentBytes: pick(random, [8 << 10, 16 << 10, 64 << 10]),
    maxFrameBytes: pick(random, [1 << 10, 4 << 10, 1 << 20]),
    stateWriteMs: pick(random, [1, 10, 100]),
    limits: {
      maxInstances: pick(random, [12, 1000]),
      dedupEntries: pick(random, [160, 10_000]),
      dedupWindowMs: 600_000,
      ringChanges: pick(random, [8, 64, 10_000]),
      maxWatches: 100,
      maxPendingWrites: pick(random, [4, 1000]),
      mergeBehind: pick(random, [2, 10, 100]),
      // Small limits split states into many parts and make merged changes exceed one message.
      messageOutBytes: pick(seededRandom(seed ^ 0x3c6ef372), [600, 3000, 3 << 20]),
      // With the small limit, two or three unapplied entries exceed it.
      maxUnappliedBytes: pick(seededRandom(seed ^ 0x1b873593), [600, 64 << 20]),
    },
    raftLimits: {
      maxAppendBytes: pick(random, [512, 4 << 10, 1 << 20]),
      maxInflightMessages: pick(random, [2, 8, 256]),
      maxInflightBytes: pick(random, [2 << 10, 8 << 20]),
      maxUncommittedBytes: pick(random, [4 << 10, 32 << 20, 32 << 20]),
      maxCachedBytes: pick(random, [1, 2 << 10, 64 << 20]),
      maxPromotionLag: pick(random, [4, 1024]),
      diskStallTicks: pick(random, [30, 100]),
      minIdleTicks: pick(seededRandom(seed ^ 0x2b7e1516), [5, 30, 300]),
    },
    maxDrift: pick(random, [0, 0.0005, 0.005]),
    retention: drawRetention(random),
    operations: operationKinds.filter(() => random.next() < operated),
    operationsOfOperatorPerSecond: pick(random, [0.3, 1]),
  };
}

/**
 * Retains so little log that a follower that is down for a second needs a snapshot, in chunks of a
 * few records.
 */
function drawRetention(random: Random): Partial<RetentionLimits> {
  return {
    logEntries: pick(random, [8, 30, 100, 200_000]),
    logBytes: pick(random, [32 << 10, 128 << 10, 1 << 20]),
    logBytesForTransfer: pick(random, [64 << 10, 1 << 20]),
    chunkBytes: pick(random, [256, 1 << 10, 64 << 10]),
    idleSnapshotMs: pick(random, [300, 2000, 30_000]),
  };
}

/**
 * A quarter of the clusters span sites up to 40 ms apart (one way). A quarter have links that bulk
 * transfers saturate for longer than an election.
 */
function drawLinks(random: Random): Pick<NetworkParameters, 'sitesMs' | 'bytesPerMs'> {
  const far = random.next() < 0.25;
  const narrow = random.next() < 0.25;
  return {
    ...(far ? { sitesMs: Array.from({ length: 7 }, () => 20 * random.next()) } : {}),
    ...(narrow ? { bytesPerMs: pick(random, [60, 200]) } : {}),
  };
}

/**
 * In a third of the clusters, nodes spend up to half their time applying, so that the work does not
 * fit in one loop iteration.
 */
function drawApplying(random: Random, operationsPerSecond: number): Pick<Parameters, 'applyMs'> {
  if (random.next() > 0.33) return {};
  return { applyMs: (pick(random, [0.1, 0.25, 0.5]) * 1000) / operationsPerSecond };
}

function drawNetwork(random: Random): Omit<NetworkParameters, 'sitesMs' | 'bytesPerMs'> {
  const loses = random.next() < 0.4;
  return {
    minDelayMs: pick(random, [0.1, 0.5, 3]),
    meanExtraMs: pick(random, [0.1, 0.5, 5]),
    retransmitted: pick(random, [0, 0, 0.01]),
    retransmitMs: pick(random, [30, 200]),
    lost: loses ? pick(random, [0.001, 0.02]) : 0,
    duplicated: random.next() < 0.4 ? pick(random, [0.002, 0.05]) : 0,
    pingTimeoutMs: pick(random, [200, 800, 3000]),
  };
}
