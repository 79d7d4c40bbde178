// Schedules faults in rounds: each fault once by itself, or drawn from a seed. A drawn round has up
// to three overlapping faults that leave a majority. Everything is then healed and left idle
// briefly, so that rounds are independent.
import { assert } from '../../../src/shared/lib/assert.ts';
import { type Random, seededRandom } from '../../../src/shared/lib/random.ts';
import { faults } from './faults/catalog.ts';
import type { FaultKind } from './faults/consequences.ts';

export interface PlannedFault {
  readonly kind: FaultKind;
  /** The offset from the start of the round. */
  readonly afterMs: number;
  readonly durationMs: number;
  /** Determines the fault's targets and parameters. */
  readonly seed: number;
}

export interface Round {
  /** Starts at 1. */
  readonly number: number;
  /** In start order. */
  readonly faults: readonly PlannedFault[];
  /** The idle time after the round. */
  readonly idleMs: number;
}

export interface ScheduleSettings {
  readonly seed: number;
  readonly nodes: number;
  /** Non-empty, without duplicates. */
  readonly kinds: readonly FaultKind[];
}

export type Schedule = (settings: ScheduleSettings) => Iterable<Round>;

/** Membership changes are serialized, so two of these faults would block each other. */
const memberChanges: ReadonlySet<FaultKind> = new Set(['wipe', 'corruptLog', 'changeMembers']);

/** Whether a fault may be injected while the others are active. */
export function canOverlap(others: readonly FaultKind[], kind: FaultKind, nodes: number): boolean {
  if (others.length === 0) return true;
  const all = [...others, kind];
  if (others.includes(kind) || all.some((one) => faults[one].exclusive)) return false;
  if (all.filter((one) => memberChanges.has(one)).length > 1) return false;
  const taken = all.reduce((sum, one) => sum + faults[one].nodesDown(nodes), 0);
  return taken <= Math.floor((nodes - 1) / 2);
}

const maxConcurrent = 3;
/** The probability of adding another compatible fault to a round. */
const addChance = 0.6;
/** All faults of a round begin within this time, so that they overlap. */
const spreadMs = 1200;

const idleMsOf = (random: Random): number => random.integer(1600, 2400);

/** One round per kind, in the given order. */
export function* sequential({ seed, kinds }: ScheduleSettings): Generator<Round> {
  const random = seededRandom(seed);
  for (const [position, kind] of kinds.entries()) {
    const durationMs = faults[kind].durationMs(random);
    const planned = { kind, afterMs: 0, durationMs, seed: random.integer(1, 2 ** 31) };
    yield { number: position + 1, faults: [planned], idleMs: idleMsOf(random) };
  }
}

/** Generates rounds forever. Every kind is injected once before any repeats. */
export function* randomRounds({ seed, nodes, kinds }: ScheduleSettings): Generator<Round, never> {
  assert(kinds.length > 0, 'a schedule has faults to draw from');
  const random = seededRandom(seed);
  const deck: FaultKind[] = [];
  for (let number = 1; ; number++) {
    if (deck.length === 0) deck.push(...shuffled(random, kinds));
    const chosen: FaultKind[] = [];
    do {
      const next = deck.findIndex((kind) => canOverlap(chosen, kind, nodes));
      if (next < 0) break;
      chosen.push(...deck.splice(next, 1));
    } while (chosen.length < maxConcurrent && random.next() < addChance);
    const planned = chosen.map((kind, position) => ({
      kind,
      afterMs: position === 0 ? 0 : random.integer(0, spreadMs),
      durationMs: faults[kind].durationMs(random),
      seed: random.integer(1, 2 ** 31),
    }));
    yield {
      number,
      faults: planned.toSorted((one, two) => one.afterMs - two.afterMs),
      idleMs: idleMsOf(random),
    };
  }
}

function shuffled<T>(random: Random, items: readonly T[]): T[] {
  return items
    .map((item) => ({ item, key: random.next() }))
    .toSorted((one, two) => one.key - two.key)
    .map(({ item }) => item);
}
