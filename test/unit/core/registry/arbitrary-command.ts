// Generators of random commands. They use few names, so that ids, generations and request ids
// collide often.
import * as fc from 'fast-check';
import { revision } from '../../../../src/shared/lib/ids.ts';
import type { Command, CommandBody, RegistryLimits } from '../../../../src/core/registry/index.ts';
import { tagged } from '../../../support/properties.ts';
import { checkOf, commandOf, itemOf } from './fixtures.ts';
import { DAY_MS } from './naive-registry.ts';

/** Command levels from before and after changes in semantics. */
export const level = fc.constantFrom(1, 2, 3, 5);

export const NAMESPACES = ['blue', 'green'] as const;
export const SERVICES = ['a', 'b', 'c-1'] as const;
export const INSTANCES = ['1', '10', '2', 'X', 'x:y', 'z.z'] as const;
const TAGS = ['t', 'u', 'ü'] as const;

const namespace = fc.constantFrom(...NAMESPACES);
const instanceId = fc.constantFrom(...INSTANCES);
const lifecycle = fc.constantFrom('serving', 'serving', 'starting', 'draining');
/** Often 0, often a generation that a short history contains, sometimes neither. */
const generation = fc
  .oneof({ arbitrary: fc.constant(0), weight: 3 }, { arbitrary: fc.nat({ max: 12 }), weight: 2 })
  .map(revision);
const item = fc
  .record({
    namespace,
    serviceName: fc.constantFrom(...SERVICES),
    instanceId,
    port: fc.constantFrom(1, 2),
    tags: fc.constantFrom([], ['t'], ['u', 't'], [...TAGS]),
    lifecycle,
    checks: fc.constantFrom([], [], [checkOf('tcp')], [checkOf('tcp'), checkOf('b')]),
  })
  .map(itemOf);

const register = fc.record(
  {
    kind: fc.constant('register' as const),
    item,
    ifGeneration: generation,
    ifAbsent: fc.constant(true as const),
  },
  { requiredKeys: ['kind', 'item', 'ifGeneration'] },
);
const registerBatch = tagged('registerBatch', {
  items: fc.uniqueArray(item, {
    minLength: 1,
    maxLength: 5,
    selector: (one) => `${one.namespace}/${one.instanceId}`,
  }),
});
const deregister = tagged('deregister', {
  namespace,
  instanceId,
  generation,
  reason: fc.constantFrom('', 'why'),
});
const setStatus = tagged('setStatus', {
  namespace,
  instanceId,
  generation,
  lifecycle: fc.option(lifecycle, { nil: undefined }),
  maintenance: fc.option(fc.boolean(), { nil: undefined }),
  reason: fc.constantFrom('', 'why'),
});
const registration = { namespace, instanceId, generation: fc.nat({ max: 12 }).map(revision) };
const expire = fc.record(
  {
    kind: fc.constant('expire' as const),
    items: fc.uniqueArray(fc.record(registration), {
      maxLength: 4,
      selector: (one) => `${one.namespace}/${one.instanceId}`,
    }),
    reason: fc.constant('checks_failed' as const),
  },
  { requiredKeys: ['kind', 'items'] },
);
const verdict = tagged('recordChecks', {
  items: fc.array(
    fc.record({
      ...registration,
      check: fc.constantFrom('tcp', 'tcp', 'b', 'unknown'),
      status: fc.constantFrom('healthy', 'healthy', 'unhealthy'),
      output: fc.constantFrom('', '503'),
      sinceMs: fc.nat({ max: 3 }),
      checkedAtMs: fc.nat({ max: 3 }),
      nodeId: fc.constantFrom('n1', 'n2'),
    }),
    { maxLength: 8 },
  ),
});
const silence = tagged('markMissedTtl', {
  items: fc.array(
    fc.record({
      ...registration,
      removeAtMs: fc.option(fc.integer({ min: 1, max: 9 }), { nil: undefined }),
    }),
    { maxLength: 6 },
  ),
});
const body: fc.Arbitrary<CommandBody> = fc.oneof(
  { arbitrary: register, weight: 4 },
  { arbitrary: registerBatch, weight: 2 },
  { arbitrary: deregister, weight: 2 },
  { arbitrary: setStatus, weight: 2 },
  { arbitrary: expire, weight: 1 },
  { arbitrary: verdict, weight: 3 },
  { arbitrary: silence, weight: 2 },
);

/** The deduplication window of these histories, also used as a time step. */
export const WINDOW_MS = 1_000;

/** Small enough for histories to reach them. */
export const HISTORY_LIMITS: RegistryLimits = {
  maxInstances: 9,
  dedupEntries: 3,
  dedupWindowMs: WINDOW_MS,
};

const step = fc.record({
  body,
  requestId: fc.oneof(fc.constant(''), fc.constantFrom('r1', 'r2', 'r3', 'r4', 'r5')),
  // Time can go back, as after a leader change, or jump by a whole window or a day.
  forwardMs: fc.constantFrom(0, 0, 0, 1, 1, 100, 100, 300, -50, WINDOW_MS, WINDOW_MS, DAY_MS),
});

/** A history of commands with their registry times. */
export const history: fc.Arbitrary<readonly Command[]> = fc
  .array(step, { minLength: 1, maxLength: 40, size: 'max' })
  .map((steps) => {
    let nowMs = 0;
    return steps.map(({ body: given, requestId, forwardMs }, index) => {
      nowMs = Math.max(0, nowMs + forwardMs);
      const times = { registryTimeMs: nowMs, unixTimeMs: index };
      return commandOf(given, { ...times, requestId, limits: HISTORY_LIMITS });
    });
  });
