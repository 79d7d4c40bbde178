// Load balancing under a closed loop of requests on a simulated clock: weights hold among equally
// fast instances at any concurrency, and slow instances are avoided.
import { describe, expect, test } from 'vitest';
import type { Picked } from '../../../../src/client/balancer/picked.ts';
import { type PolicyName, policyNames } from '../../../../src/client/balancer/policies.ts';
import { Rollcall } from '../../../../src/client/rollcall.ts';
import { memoryApi } from '../../../../src/client/testing/memory-api.ts';
import { MemoryRegistry } from '../../../../src/client/testing/memory-registry.ts';
import { ManualClock } from '../../../../src/client/testing/manual-clock.ts';
import { type Random, seededRandom } from '../../../../src/shared/lib/random.ts';

const REQUESTS = 10_000;

/** The response time of the `count`th request, sent to the instance at `index`. */
type ResponseMs = (random: Random, index: number, count: number) => number;

interface Load {
  readonly policy: PolicyName;
  readonly weights: readonly number[];
  readonly inFlight: number;
  readonly responseMs: ResponseMs;
}

/** A service whose instances have these weights and their index as id, on a clock that is set. */
async function serviceWith(policy: PolicyName, weights: readonly number[], seed = 1) {
  const clock = new ManualClock();
  const time = { nowMs: 0 };
  const random = seededRandom(seed);
  // Set directly: `advance` takes a macrotask for each step.
  clock.now = () => time.nowMs;
  clock.random = () => random.next();
  const api = memoryApi(new MemoryRegistry(clock));
  const instances = weights.map((weight, index) => ({
    service_name: 'pay',
    instance_id: String(index),
    host: '10.0.0.1',
    port: 8000 + index,
    weight,
  }));
  await api.registerBatch({ instances });
  const client = new Rollcall({ api, namespace: 'default', logger: undefined });
  const service = client.service('pay', { policy });
  await service.ready({ min: weights.length });
  return { service, time, [Symbol.asyncDispose]: () => client.close() };
}

/** The share of the requests that each instance received. */
async function sharesUnder({ policy, weights, inFlight, responseMs }: Load): Promise<number[]> {
  await using fixture = await serviceWith(policy, weights);
  const { service, time } = fixture;
  const random = seededRandom(inFlight);
  const shares = weights.map(() => 0);
  const open: { readonly picked: Picked; readonly endMs: number }[] = [];
  for (let count = 0; count < REQUESTS; count += 1) {
    const picked = service.pick();
    const index = Number(picked.instance.id);
    shares[index] = (shares[index] ?? 0) + 1 / REQUESTS;
    open.push({ picked, endMs: time.nowMs + responseMs(random, index, count) });
    open.sort((left, right) => right.endMs - left.endMs);
    const done = open.length < inFlight ? undefined : open.pop();
    time.nowMs = done?.endMs ?? time.nowMs;
    done?.picked.answered();
    done?.picked[Symbol.dispose]();
  }
  return shares;
}

const exponential = (random: Random): number => -Math.log(1 - random.next());

const DISTRIBUTIONS: Readonly<Record<string, ResponseMs>> = {
  constant: () => 5,
  exponential: (random) => 5 * exponential(random),
  bimodal: (random) => (random.next() < 0.3 ? 100 : 1),
  'cold start and pauses': (random, _, count) =>
    count < 2 || random.next() < 0.005 ? 50 : 0.5 + random.next() / 2,
};

describe.for(policyNames)('%s', (policy) => {
  test.for(Object.entries(DISTRIBUTIONS))('follows weights: %s', async ([, responseMs]) => {
    for (const weights of [
      [10, 90],
      [90, 10],
      [10, 30, 30, 30],
    ]) {
      for (const inFlight of [1, 2, 4, 8, 20, 32]) {
        const [share = 0] = await sharesUnder({ policy, weights, inFlight, responseMs });
        const error = Math.abs(share * 100 - (weights[0] ?? 0));
        expect.soft(error, `weights ${weights.join()}, ${inFlight} in flight`).toBeLessThan(2);
      }
    }
  });
});

const oneSlow: ResponseMs = (random, index) => (index === 0 ? 50 : 5) * (0.5 + random.next());
const oneSlowAtFirst: ResponseMs = (_, index, count) => (index === 0 && count < 3000 ? 50 : 5);

describe.for([1, 8, 32])('balanced with %i in flight', (inFlight) => {
  const load = { policy: 'balanced', weights: [100, 100, 100, 100], inFlight } as const;

  test('avoids an instance that is ten times slower', async () => {
    const [slow] = await sharesUnder({ ...load, responseMs: oneSlow });
    expect(slow).toBeLessThan(0.02);
  });

  test('returns to an instance that has recovered', async () => {
    const [recovered] = await sharesUnder({ ...load, responseMs: oneSlowAtFirst });
    expect(recovered).toBeGreaterThan(0.13);
  });
});

test('balanced avoids a slow and a failing instance from the start', async () => {
  const [SLOW, FAILING, RUNS, CALLS] = [0, 1, 20, 700];
  const calls = Array.from({ length: 10 }, () => 0);
  for (let seed = 0; seed < RUNS; seed += 1) {
    await using fixture = await serviceWith(
      'balanced',
      calls.map(() => 100),
      seed,
    );
    const { service, time } = fixture;
    // Each instance serves one request at a time, and a request arrives every 7 ms.
    const busyUntilMs = calls.map(() => 0);
    const due = new Map<number, Picked[]>();
    for (time.nowMs = 0; time.nowMs < CALLS * 7; time.nowMs += 1) {
      for (const picked of due.get(time.nowMs) ?? []) {
        if (picked.instance.id === String(FAILING)) picked.fail();
        else picked.answered();
        picked[Symbol.dispose]();
      }
      if (time.nowMs % 7 !== 0) continue;
      const picked = service.pick();
      const index = Number(picked.instance.id);
      const serviceMs = { [SLOW]: 300, [FAILING]: 1 }[index] ?? 30;
      const endMs = Math.max(time.nowMs, busyUntilMs[index] ?? 0) + serviceMs;
      busyUntilMs[index] = endMs;
      due.set(endMs, [...(due.get(endMs) ?? []), picked]);
      calls[index] = (calls[index] ?? 0) + 1 / (RUNS * CALLS);
    }
  }
  expect(calls[SLOW]).toBeLessThan(0.01);
  expect(calls[FAILING]).toBeLessThan(0.005);
});
