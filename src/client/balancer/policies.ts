// Load-balancing policies. Each gives equally fast instances traffic in proportion to weight.
import type { Endpoint } from './endpoint.ts';
import type { WeightTable } from './weight-table.ts';

/** `balanced`: weighted random choice that avoids slow, overloaded and failing instances. */
export type PolicyName = 'balanced' | 'round-robin' | 'least-connections' | 'random';

export interface PickContext {
  readonly nowMs: number;
  readonly random: () => number;
  readonly mayUse: (endpoint: Endpoint) => boolean;
  /** Slow start: randomly false for a new instance, which gets only part of its share. */
  readonly passesSlowStart: (endpoint: Endpoint) => boolean;
}

/** Returns undefined if none of the endpoints that it examined is usable. */
export type Policy = (table: WeightTable, ctx: PickContext) => Endpoint | undefined;

const POLICIES: Readonly<Record<PolicyName, () => Policy>> = {
  balanced,
  'round-robin': roundRobin,
  'least-connections': () => leastConnections,
  random: () => random,
};

export const policyNames = Object.keys(POLICIES) as readonly PolicyName[];

/** Throws a TypeError for an unknown policy. */
export function parsePolicyName(name: string): PolicyName {
  if (Object.hasOwn(POLICIES, name)) return name as PolicyName;
  const known = policyNames.join(', ');
  throw new TypeError(`policy: invalid value ${JSON.stringify(name)}: use one of ${known}`);
}

/** Creates a policy for one service, since some policies are stateful. */
export const createPolicy = (name: PolicyName): Policy => POLICIES[name]();

function random(table: WeightTable, ctx: PickContext): Endpoint | undefined {
  const endpoint = table.at(ctx.random());
  const mayUse = endpoint !== undefined && ctx.mayUse(endpoint) && ctx.passesSlowStart(endpoint);
  return mayUse ? endpoint : undefined;
}

/** Caps the credit: the extra requests that an instance gets later for having been skipped. */
const MAX_CREDIT = 256;
/** An instance is skipped if its load or latency exceeds that of another by this factor. */
const TOLERANCE = 2;
/** One in this many requests probes an instance that was just found to be slow. */
const PROBE_ONE_IN = 16;
/** The maximum number of draws to find a candidate that has not failed recently. */
const MAX_DRAWS = 3;

/**
 * Adds credit up to MAX_CREDIT, and returns the amount added. The caller subtracts that amount from
 * the chosen endpoint, so that all credits sum to zero.
 */
function addCredit(endpoint: Endpoint, requests: number): number {
  const granted = Math.min(requests, MAX_CREDIT - endpoint.credit);
  endpoint.credit += granted;
  return granted;
}

/**
 * Returns a generator of evenly spread positions in [0, 1): a golden-ratio sequence with a random
 * start. Unlike random draws, even a few hundred such positions distribute requests by weight.
 */
export function evenPositions(): (start: () => number) => number {
  let position: number | undefined;
  return (start) => (position = ((position ?? start()) + GOLDEN_RATIO) % 1);
}

function balanced(): Policy {
  const nextPosition = evenPositions();
  return (table, ctx) => {
    const first = candidate(table, ctx, () => nextPosition(ctx.random));
    const second = first && candidate(table, ctx, ctx.random, first);
    return first === undefined || second === undefined ? first : pickBetter(first, second, ctx);
  };
}

/**
 * Power of two choices, where the first draw wins unless it is clearly worse. Noise makes healthy
 * instances look worse now and then, so an instance that loses a request earns a credit, which is
 * repaid with a later request.
 */
function pickBetter(first: Endpoint, second: Endpoint, ctx: PickContext): Endpoint {
  const isDiverted =
    isWorse(first, second, ctx) ||
    (second.credit > first.credit + 1 && !isWorse(second, first, ctx));
  if (!isDiverted) return afterSlowStart(first, second, ctx);
  second.credit -= addCredit(first, 1);
  return second;
}

/**
 * Draws an endpoint, and draws again if it has failed recently. Otherwise the other candidate would
 * win the comparison even if it is slow.
 */
function candidate(
  table: WeightTable,
  ctx: PickContext,
  position: () => number,
  excluded?: Endpoint,
): Endpoint | undefined {
  for (let draws = 1; ; draws += 1) {
    const endpoint = usableAt(table, ctx, position(), excluded);
    if (draws === MAX_DRAWS || endpoint?.hasFailedRecently(ctx.nowMs) !== true) return endpoint;
  }
}

/** An instance in slow start leaves some of its requests to `other`, unless `other` is worse. */
const afterSlowStart = (chosen: Endpoint, other: Endpoint, ctx: PickContext): Endpoint =>
  ctx.passesSlowStart(chosen) || isWorse(other, chosen, ctx) ? chosen : other;

function isWorse(one: Endpoint, other: Endpoint, { nowMs, random: draw }: PickContext): boolean {
  const hasFailed = one.hasFailedRecently(nowMs);
  if (hasFailed !== other.hasFailedRecently(nowMs)) return hasFailed;
  const { fastestMs, averageMs = 0 } = one.latency;
  const weightRatio = one.weight / other.weight;
  const loadRatio = (one.inFlight + 1) / (other.inFlight + 1);
  // Scales the load of `other` by its relative latency, so that load does not push requests to a
  // slow instance.
  const otherSlowdown = Math.max(
    1,
    latencyMs(other, nowMs) / (averageMs || Number.POSITIVE_INFINITY),
  );
  if (one.inFlight > 1 && loadRatio > TOLERANCE * weightRatio * otherSlowdown) return true;
  // An instance with more weight has a longer queue, so allow it proportionally more latency.
  const queueing = Math.max(1, Math.min(weightRatio, loadRatio));
  const otherMs = Math.max(other.latency.averageMs ?? averageMs, other.stalledMs(nowMs));
  const limitMs = TOLERANCE * queueing * otherMs;
  if (limitMs > 0 && one.stalledMs(nowMs) > limitMs) return true;
  if (fastestMs <= limitMs) return false;
  // Only a request can show that a slow instance has recovered, so it still gets an occasional one
  // as a probe. Probes become rarer as its credit grows.
  return one.isWaiting || draw() * (Math.max(0, one.credit) + PROBE_ONE_IN) > 1;
}

const latencyMs = (endpoint: Endpoint, nowMs: number): number =>
  Math.max(endpoint.latency.fastestMs, endpoint.stalledMs(nowMs));

const MAX_SCAN_STEPS = 8;

/** The endpoint at `position`, or the next one after it that may be used. */
function usableAt(
  table: WeightTable,
  { mayUse }: PickContext,
  position: number,
  excluded: Endpoint | undefined,
): Endpoint | undefined {
  const { size } = table;
  const start = table.indexAt(position);
  for (let step = 0; step < Math.min(size, MAX_SCAN_STEPS); step += 1) {
    const endpoint = table.get((start + step) % size);
    if (endpoint !== undefined && endpoint !== excluded && mayUse(endpoint)) return endpoint;
  }
  return undefined;
}

/** The golden ratio: irrational, so that no pattern of weights repeats across passes. */
const GOLDEN_RATIO = (Math.sqrt(5) - 1) / 2;

/**
 * Weighted round robin: steps evenly over the cumulative weights, with a new offset for each pass.
 */
function roundRobin(): Policy {
  let step = -1;
  let offset: number | undefined;
  return (table, ctx) => {
    const { size } = table;
    offset ??= ctx.random();
    for (let tries = 0; tries < size; tries += 1) {
      step += 1;
      if (step >= size) {
        step = 0;
        offset = (offset + GOLDEN_RATIO) % 1;
      }
      const endpoint = table.at((step + offset) / size);
      if (endpoint === undefined || !ctx.mayUse(endpoint)) continue;
      if (ctx.passesSlowStart(endpoint)) return endpoint;
    }
    return undefined;
  };
}

/**
 * Picks the endpoint with the fewest requests in flight relative to its weight: the count is scaled
 * to the smallest weight and rounded down. Smooth weighted round robin breaks ties, so that weights
 * also hold when few requests are in flight.
 */
function leastConnections({ endpoints }: WeightTable, ctx: PickContext): Endpoint | undefined {
  const { nowMs, mayUse } = ctx;
  let totalShare = 0;
  let minShare = Number.POSITIVE_INFINITY;
  const shareOf = (endpoint: Endpoint): number => endpoint.weight * endpoint.slowStartFactor(nowMs);
  const usable = endpoints.filter(mayUse);
  for (const endpoint of usable) {
    totalShare += shareOf(endpoint);
    minShare = Math.min(minShare, shareOf(endpoint));
  }
  let granted = 0;
  let best: Endpoint | undefined;
  let bestLoad = Number.POSITIVE_INFINITY;
  for (const endpoint of usable) {
    granted += addCredit(endpoint, shareOf(endpoint) / totalShare);
    const load = Math.floor(endpoint.inFlight * (minShare / shareOf(endpoint)));
    if (load > bestLoad || (load === bestLoad && endpoint.credit <= (best?.credit ?? 0))) continue;
    best = endpoint;
    bestLoad = load;
  }
  if (best !== undefined) best.credit -= granted;
  return best;
}
