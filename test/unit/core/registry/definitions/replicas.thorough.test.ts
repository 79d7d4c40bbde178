// Random commands with definitions. The incremental result must equal that of putting the
// definitions anew, and a replica that restarts must stay identical, also at the limits (G12).
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  type CommandBody,
  createRegistry,
  decodeCommand,
  type Definition,
  encodeCommand,
  type Registry,
  registryDefaults,
} from '../../../../../src/core/registry/index.ts';
import {
  commandOf,
  deregister,
  type ItemFields,
  NO_LIMIT,
  register,
  registerBatch,
  selectorOf,
  setStatus,
} from '../fixtures.ts';
import {
  instancesOf,
  label,
  LEGACY_LEVEL,
  MEMBER_LIMIT,
  unprotectedSession,
  portMap,
  put,
  subset,
  undefine,
} from './definition-fixture.ts';

const SERVICES = ['a', 'b', 'c', 'd'];
const service = fc.constantFrom(...SERVICES);
const id = fc.constantFrom('1', '2', '3', '4', '5', '6');

const instance: fc.Arbitrary<ItemFields> = fc.record({
  serviceName: service,
  instanceId: id,
  version: fc.constantFrom('v1', 'v2', 'v3'),
  weight: fc.constantFrom(1, 100, 300),
  metadata: fc.constantFrom(
    label('x').metadata,
    label('y').metadata,
    new Map([
      ['app', 'x'],
      ['rollcall.datacenter', 'w'],
    ]),
  ),
  ports: fc.constantFrom(new Map<string, number>(), new Map([['admin', 9]])),
  lifecycle: fc.constantFrom('serving', 'serving', 'starting'),
});

const definition: fc.Arbitrary<Partial<Definition>> = fc
  .record({
    name: service,
    selector: fc.constantFrom(
      undefined,
      selectorOf(label('x')),
      selectorOf({ services: ['a', 'b'] }),
      selectorOf({ ...label('x'), version: 'v2' }),
    ),
    ports: fc.constantFrom(
      [],
      [portMap({ targetPort: 1 })],
      [portMap({ name: 'p', targetName: 'admin' })],
    ),
    split: fc.constantFrom(
      [],
      [],
      [subset('v2', 10)],
      [subset('v2', 100)],
      [subset('v1', 0), subset('v2', 50)],
    ),
    failover: fc.uniqueArray(service, { maxLength: 2 }),
    minHealthy: fc.constantFrom(1, 2),
  })
  .map((one) => ({ ...one, failover: one.failover.filter((name) => name !== one.name) }));

type Step = CommandBody | Partial<Definition>;

const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 3, arbitrary: instance.map((one) => register(one)) },
  { weight: 2, arbitrary: definition },
  fc
    .uniqueArray(instance, { minLength: 1, selector: (one) => one.instanceId })
    .map((all) => registerBatch(...all)),
  id.map((one) => deregister(one)),
  fc.tuple(id, fc.boolean()).map(([one, maintenance]) => setStatus(one, { maintenance })),
  service.map(undefine),
);

const AUTHOR = { actor: '', unixTimeMs: 0 };

/** Applies each step to a registry and to a replica that is reloaded before every third step. */
function run(
  steps: readonly Step[],
  check: (registry: Registry) => void,
  level?: number,
): Registry {
  const { registry, apply, contents } = unprotectedSession(level);
  let replica = createRegistry(registryDefaults, contents());
  for (const [position, one] of steps.entries()) {
    if (position % 3 === 0) replica = createRegistry(registryDefaults, contents());
    const body = 'kind' in one ? one : put(registry, one);
    const preview =
      body.kind === 'putDefinition' ? registry.definitions.preview(body, AUTHOR) : undefined;
    const { result, group } = apply(body);
    expect(replica.apply(decodeCommand(encodeCommand(commandOf(body)))).result).toEqual(result);
    expect(replica.meta()).toEqual(registry.meta());
    expect(replica.definitions.used).toBe(registry.definitions.used);
    expect({ ...(preview ?? result), revision: result.revision }).toEqual(result);
    const ids = group?.changes.map(({ before, after }) => (after ?? before)?.instanceId) ?? [];
    expect(new Set(ids).size).toBe(ids.length);
    check(registry);
  }
  return registry;
}

/** What clients see, apart from revisions. */
const visible = (registry: Registry): readonly object[] =>
  SERVICES.flatMap((name) => instancesOf(registry, name)).map((one) => ({
    ...one,
    revision: 0,
    generation: 0,
  }));

function expectSameAsRebuilt(registry: Registry): void {
  const rebuilt = unprotectedSession();
  for (const one of SERVICES.flatMap((name) => instancesOf(registry, name))) {
    if (one.copyOf !== '') continue;
    rebuilt.apply(register({ ...one, weight: one.registeredWeight || one.weight }));
    rebuilt.apply(setStatus(one.instanceId, { maintenance: one.maintenance }));
  }
  for (const one of registry.definitions.list('*'))
    rebuilt.apply(put(rebuilt.registry, one.definition));
  expect(visible(registry)).toEqual(visible(rebuilt.registry));
}

test('incremental resolution equals a rebuild, on a replica that restarts too', async () => {
  const steps = fc.array(step, { minLength: 10, maxLength: 30 });
  await fc.assert(
    fc.property(steps, (all) => void run(all, expectSameAsRebuilt)),
    { numRuns: 60 },
  );
});

test('replicas agree on which definition gets the last capacity', async () => {
  const filler = {
    tags: Array.from({ length: 120 }, (_, at) => String(at).padEnd(128)),
    serviceName: 'big',
  };
  const fillers = Array.from({ length: Math.floor(MEMBER_LIMIT / 16) - 1 }, (_, at) => ({
    ...filler,
    instanceId: `big${at}`,
  }));
  // Each filler costs 16, and nine more instances leave room for seven members.
  const small = Array.from({ length: 9 }, (_, at) => ({
    serviceName: 'big',
    instanceId: `s${at}`,
  }));
  const fill = [
    registerBatch(...fillers, ...small),
    { name: 'full', selector: selectorOf({ services: ['big'] }) },
  ];
  let incomplete = 0;
  const count = ({ definitions }: Registry): void =>
    void (incomplete += definitions.incomplete().length);
  const steps = await fc.sample(step, { numRuns: 90, seed: 1 });
  const registry = run([...fill, ...steps], count, LEGACY_LEVEL);
  expect(
    registry.list(selectorOf({ services: ['full'] }), undefined, NO_LIMIT).records,
  ).toHaveLength(fillers.length + small.length);
  expect(incomplete).toBeGreaterThan(0);
});
