// The fault actions of a plan, and their random generation.
import { type Random, seededRandom } from '../../../src/shared/lib/random.ts';
import type { DamageAction } from './damage-plan.ts';
import type { FaultKind, Parameters } from './parameters.ts';

export type FaultAction =
  | DamageAction
  /** kill -9, or a power failure if `power` is set. */
  | {
      readonly kind: 'crash';
      readonly node: string;
      readonly power: boolean;
      /** Crash during the next write instead of immediately. */
      readonly inWrite: boolean;
      readonly downMs: number;
    }
  | { readonly kind: 'crashAll'; readonly power: boolean; readonly downMs: number }
  /** SIGTERM. */
  | { readonly kind: 'stop'; readonly node: string; readonly downMs: number }
  /** SIGSTOP and SIGCONT. */
  | { readonly kind: 'pause'; readonly node: string; readonly forMs: number }
  /** CPU throttling, as repeated SIGSTOP and SIGCONT. */
  | {
      readonly kind: 'throttle';
      readonly node: string;
      readonly runsMs: number;
      readonly stopsMs: number;
      readonly forMs: number;
    }
  | { readonly kind: 'wallJump'; readonly node: string; readonly byMs: number }
  /** Drops traffic from `from` to `to`, and in reverse if `bothWays` is set. */
  | {
      readonly kind: 'cut';
      readonly from: string;
      readonly to: readonly string[];
      readonly bothWays: boolean;
      readonly forMs: number;
    }
  | {
      readonly kind: 'flap';
      readonly node: string;
      readonly times: number;
      readonly everyMs: number;
    }
  | {
      readonly kind: 'slowLink';
      readonly from: string;
      readonly to: string;
      readonly by: number;
      readonly forMs: number;
    }
  | { readonly kind: 'reset'; readonly from: string; readonly to: string }
  /** Stalls disk calls. With `dies`, the process crashes before they complete. */
  | {
      readonly kind: 'diskStall';
      readonly node: string;
      readonly forMs: number;
      readonly dies: boolean;
    }
  | { readonly kind: 'diskError'; readonly node: string; readonly what: 'write' | 'read' | 'state' }
  /**
   * Replaces the disk with an empty one. At most once per run, because nothing replaces a member
   * yet.
   */
  | { readonly kind: 'wipe'; readonly node: string; readonly downMs: number }
  /** The state store is found corrupt after a crash. */
  | { readonly kind: 'discardState'; readonly node: string; readonly downMs: number }
  /** Pauses every process, as when their shared host is suspended. */
  | { readonly kind: 'pauseAll'; readonly forMs: number }
  /** Partitions the cluster in two. `node`, unless '', can reach both sides. */
  | {
      readonly kind: 'split';
      readonly side: readonly string[];
      readonly node: string;
      readonly forMs: number;
    }
  /**
   * Briefly takes out the current leader several times, so that each leaves entries that no other
   * node has.
   */
  | {
      readonly kind: 'dethrone';
      readonly how: 'cut' | 'crash' | 'pause';
      readonly times: number;
      readonly forMs: number;
      readonly everyMs: number;
    }
  /** Flips a bit in the log, detected at the next start or when the entry is read. */
  | { readonly kind: 'flipBit'; readonly node: string; readonly downMs: number }
  /** Interrupts the next snapshot transfers by breaking the stream or killing one end. */
  | {
      readonly kind: 'breakPull';
      readonly how: 'reset' | 'crashSource' | 'crashPuller';
      readonly times: number;
      readonly afterMs: number;
    }
  /**
   * Stalls the next nodes that persist their membership. The process may crash during the stall and
   * lose its log and state.
   */
  | {
      readonly kind: 'holdNote';
      readonly forMs: number;
      readonly ends: 'well' | 'crash' | 'loss';
      readonly downMs: number;
    }
  /** Slows every log write, on all machines or on this one. */
  | {
      readonly kind: 'slowDisk';
      readonly node: string;
      readonly syncMs: number;
      readonly forMs: number;
    }
  /** A power failure that loses the last write although the disk acknowledged it as durable. */
  | { readonly kind: 'forget'; readonly node: string; readonly downMs: number }
  /** Fills the disk of this node and of a number of others. */
  | {
      readonly kind: 'fullDisk';
      readonly node: string;
      readonly forMs: number;
      readonly others?: readonly string[];
    };

export function drawFault(random: Random, { faults, nodes }: Parameters): FaultAction {
  const kind: FaultKind = faults[random.integer(0, faults.length)] ?? 'crash';
  return drawOfKind(random, kind, nodes);
}

/**
 * In some seeds, most disks fill up early and stay full long enough for all nodes to notice. Uses a
 * separate generator, so the other faults are unaffected.
 */
export function drawShortage(
  seed: number,
  { nodes }: Parameters,
): { readonly atMs: number; readonly fault: FaultAction } | undefined {
  const random = seededRandom(seed ^ 0x7f4a7c15);
  if (random.next() > 0.12) return undefined;
  const others = nodes.filter(() => random.next() < 0.8);
  const forMs = random.integer(3500, 5000);
  const fault = { kind: 'fullDisk', node: 'leader', forMs, others } as const;
  return { atMs: random.integer(600, 2500), fault };
}

/**
 * In some seeds, disks are slow from early on and the leader fails meanwhile. Uses a separate
 * generator. More likely in seeds with few other faults, because slow recoveries would leave little
 * healthy time to check.
 */
export function drawSlowDisks(
  seed: number,
  { chaosMs, nodes, faults, faultsPerSecond, operations }: Parameters,
): readonly { readonly atMs: number; readonly fault: FaultAction }[] {
  const random = seededRandom(seed ^ 0x1b56c4e9);
  const quiet = operations.length === 0 && (faults.length === 0 || faultsPerSecond < 1);
  if (random.next() > (quiet ? 0.6 : 0.12)) return [];
  const node = random.next() < 0.6 ? 'all' : (nodes[random.integer(0, nodes.length)] ?? 'all');
  const syncMs = random.integer(100, 400);
  const crash = { kind: 'crash', node: 'leader', power: false, inWrite: false } as const;
  return [
    { atMs: 500, fault: { kind: 'slowDisk', node, syncMs, forMs: chaosMs } },
    { atMs: random.integer(1000, 2000), fault: { ...crash, downMs: random.integer(300, 2500) } },
  ];
}

/** In some seeds, the leader's CPU is throttled. */
export function drawThrottling(
  seed: number,
  { faults }: Parameters,
): readonly { readonly atMs: number; readonly fault: FaultAction }[] {
  const random = seededRandom(seed ^ 0x6d2b79f5);
  if (random.next() > 0.12 || faults.length === 0) return [];
  const runsMs = random.integer(20, 200);
  const stopsMs = random.integer(60, 280);
  const atMs = random.integer(700, 1500);
  const fault = { kind: 'throttle', node: 'leader', runsMs, stopsMs, forMs: 4500 } as const;
  return [{ atMs, fault }];
}

/** In some seeds, new members are slow to write identity.json. Uses a separate generator. */
export function drawHeldNotes(
  seed: number,
  { chaosMs, faults }: Parameters,
): readonly { readonly atMs: number; readonly fault: FaultAction }[] {
  const random = seededRandom(seed ^ 0x2c1b3c6d);
  if (random.next() > 0.5 || faults.length === 0) return [];
  return Array.from({ length: random.integer(2, 6) }, () => {
    const ends = (['well', 'crash', 'loss', 'loss'] as const)[random.integer(0, 4)] ?? 'well';
    const atMs = random.integer(300, Math.ceil(chaosMs / 2));
    const forMs = drawMs(random, 3000);
    return { atMs, fault: { kind: 'holdNote', forMs, ends, downMs: drawMs(random, 500) } };
  });
}

/** In some seeds, disks lose acknowledged writes. Uses a separate generator. */
export function drawForgetfulDisks(
  seed: number,
  { chaosMs, faults, nodes }: Parameters,
): readonly { readonly atMs: number; readonly fault: FaultAction }[] {
  const random = seededRandom(seed ^ 0x165667b1);
  if (random.next() > 0.6 || faults.length === 0) return [];
  return Array.from({ length: random.integer(4, 12) }, () => {
    const node = nodes[random.integer(0, nodes.length)] ?? 'leader';
    const atMs = random.integer(600, Math.max(601, chaosMs - 300));
    return { atMs, fault: { kind: 'forget', node, downMs: drawMs(random, 400) } };
  });
}

/** The target of a fault. */
interface Target {
  readonly node: string;
  readonly nodes: readonly string[];
  readonly anyNode: () => string;
}

function drawOfKind(random: Random, kind: FaultKind, nodes: readonly string[]): FaultAction {
  const anyNode = (): string => nodes[random.integer(0, nodes.length)] ?? 'leader';
  const node = random.next() < 0.5 ? 'leader' : anyNode();
  const target = { node, nodes, anyNode };
  switch (kind) {
    case 'crash':
    case 'power':
    case 'stop':
    case 'pause':
    case 'pauseAll':
    case 'wallJump':
      return drawProcessFault(random, kind, target);
    case 'cut':
    case 'oneWayCut':
    case 'isolate':
    case 'bridge':
    case 'split':
    case 'flap':
    case 'slowLink':
    case 'reset':
      return drawNetworkFault(random, kind, target);
    case 'diskStall':
    case 'diskError':
    case 'wipe':
    case 'flipBit':
    case 'fullDisk':
    case 'stateDiscarded':
      return drawDiskFault(random, kind, target);
    case 'dethrone':
      return drawDethrone(random);
    case 'breakPull': {
      const how = (['reset', 'reset', 'crashSource', 'crashPuller'] as const)[random.integer(0, 4)];
      const times = random.integer(1, 4);
      return { kind, how: how ?? 'reset', times, afterMs: Math.round(60 * random.next() ** 2) };
    }
  }
}

/** A random duration, biased towards short ones. */
const drawMs = (random: Random, maxMs: number): number =>
  Math.round(20 + maxMs * random.next() ** 2);

function drawProcessFault(
  random: Random,
  kind: 'crash' | 'power' | 'stop' | 'pause' | 'pauseAll' | 'wallJump',
  { node }: Target,
): FaultAction {
  switch (kind) {
    case 'crash':
    case 'power': {
      const power = kind === 'power';
      if (random.next() < 0.15) return { kind: 'crashAll', power, downMs: drawMs(random, 1000) };
      const inWrite = random.next() < 0.6;
      return { kind: 'crash', node, power, inWrite, downMs: drawMs(random, 3000) };
    }
    case 'stop':
      return { kind, node, downMs: drawMs(random, 1500) };
    case 'pause':
      return { kind, node, forMs: drawMs(random, 2500) };
    case 'pauseAll':
      return { kind, forMs: drawMs(random, 3000) };
    case 'wallJump':
      return { kind, node, byMs: random.integer(-100_000, 100_000) };
  }
}

function drawNetworkFault(
  random: Random,
  kind: 'cut' | 'oneWayCut' | 'isolate' | 'bridge' | 'split' | 'flap' | 'slowLink' | 'reset',
  { node, nodes, anyNode }: Target,
): FaultAction {
  const others = nodes.filter((other) => other !== node);
  switch (kind) {
    case 'cut': {
      const to = others.filter(() => random.next() < 0.5);
      return { kind: 'cut', from: node, to, bothWays: true, forMs: drawMs(random, 3000) };
    }
    case 'oneWayCut': {
      const to = others.filter(() => random.next() < 0.7);
      return { kind: 'cut', from: node, to, bothWays: false, forMs: drawMs(random, 3000) };
    }
    case 'isolate':
      return { kind: 'cut', from: node, to: others, bothWays: true, forMs: drawMs(random, 3000) };
    case 'bridge':
    case 'split': {
      const side = nodes.filter(() => random.next() < 0.5);
      const bridge = kind === 'bridge' ? node : '';
      return { kind: 'split', side, node: bridge, forMs: drawMs(random, 3000) };
    }
    case 'flap':
      return { kind, node, times: random.integer(2, 6), everyMs: random.integer(50, 500) };
    case 'slowLink': {
      const from = anyNode();
      const to = anyNode();
      return { kind, from, to, by: random.integer(5, 60), forMs: drawMs(random, 3000) };
    }
    case 'reset':
      return { kind, from: node, to: anyNode() };
  }
}

function drawDiskFault(
  random: Random,
  kind: 'diskStall' | 'diskError' | 'wipe' | 'flipBit' | 'fullDisk' | 'stateDiscarded',
  { node, nodes }: Target,
): FaultAction {
  switch (kind) {
    case 'diskStall':
      return { kind, node, forMs: drawMs(random, 1500), dies: random.next() < 0.4 };
    case 'diskError': {
      const what = (['write', 'write', 'read', 'state'] as const)[random.integer(0, 4)] ?? 'write';
      return { kind, node, what };
    }
    case 'wipe':
    case 'flipBit':
      return { kind, node, downMs: drawMs(random, 800) };
    case 'stateDiscarded':
      return { kind: 'discardState', node, downMs: drawMs(random, 800) };
    case 'fullDisk': {
      if (random.next() < 0.5) return { kind, node, forMs: 1000 + drawMs(random, 4000) };
      // Disks fill up together, for longer than it takes to detect and report it.
      const forMs = 2000 + drawMs(random, 4000);
      const others = nodes.filter((other) => other !== node && random.next() < 0.7);
      return { kind, node, forMs, others };
    }
  }
}

/**
 * Uses intervals close to the election time, so that some leaders fail before committing anything
 * in their term.
 */
function drawDethrone(random: Random): FaultAction {
  const how = (['cut', 'cut', 'crash', 'pause'] as const)[random.integer(0, 4)] ?? 'cut';
  const times = random.integer(2, 6);
  return {
    kind: 'dethrone',
    how,
    times,
    forMs: random.integer(250, 1200),
    everyMs: random.integer(300, 1300),
  };
}
