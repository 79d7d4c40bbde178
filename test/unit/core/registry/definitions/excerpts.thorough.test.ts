// Large services with copies, which are resolved from an excerpt. The reference is the command level
// before that, at which each entry examines all members.
import { expect, test } from 'vitest';
import { COHORT_LEVEL } from '../../../../../src/shared/model/levels/command-levels.ts';
import { type Random, seededRandom } from '../../../../../src/shared/lib/random.ts';
import type { CommandBody, Definition } from '../../../../../src/core/registry/index.ts';
import { TEST_SEED } from '../../../../support/test-variables.ts';
import { deregister, type ItemFields, registerBatch, selectorOf, sessionOf } from '../fixtures.ts';
import { Protected } from '../protection/protection-fixture.ts';
import {
  finish,
  followUp,
  instancesOf,
  newSession,
  portMap,
  put,
  subset,
  undefine,
  unprotectedSession,
} from './definition-fixture.ts';

const SIZE = 4500;
const NO_LIMIT = 250_000;
const FROM_WEB = { selector: selectorOf({ services: ['web'] }) };
const KINDS = [
  { kind: 'selector', rules: FROM_WEB },
  { kind: 'failover', rules: { failover: ['web'] } },
];

const range = (count: number, from = 0): readonly number[] =>
  Array.from({ length: count }, (_, at) => from + at);

/** An agent may move its instances to another service. */
const OF_AGENT: ItemFields = { ttlMs: 0, origin: { source: 'agent', agent: 'a', details: '' } };

const items = (ids: readonly number[], fields: ItemFields = {}): readonly ItemFields[] =>
  ids.map((at) => ({ serviceName: 'web', instanceId: `i-${at}`, ...OF_AGENT, ...fields }));

const batch = (ids: readonly number[], fields?: ItemFields): CommandBody =>
  registerBatch(...items(ids, fields));

/** A leader, and from `reload` on a follower that must stay identical. */
function cluster(session = unprotectedSession(), memberLimit = NO_LIMIT) {
  const { registry } = session;
  let follower: typeof session | undefined;
  const state = { wasEmpty: false };
  const apply = (body: CommandBody): void => {
    expect(session.apply(body).result.kind).not.toBe('taken');
    follower?.apply(body);
    expect((follower ?? session).registry.meta()).toEqual(registry.meta());
    state.wasEmpty ||= !registry.hasHealthy('default', 'alias');
  };
  const define = (rules: Partial<Definition>): void =>
    apply({ ...put(registry, { name: 'alias', ...rules }), memberLimit });
  return {
    registry,
    state,
    apply,
    define,
    run: (step: Step) => ('kind' in step ? apply(step) : define(step)),
    settle: () => finish({ registry, apply }, memberLimit),
    followUp: () => {
      const body = followUp(registry, memberLimit);
      if (body !== undefined) apply(body);
    },
    reload: () => {
      follower = sessionOf({}, session.contents(), registry.level);
    },
    /** The weights of a split depend on the order of the entries. */
    visible: () =>
      instancesOf(registry, 'alias').map((one) =>
        [
          [one.instanceId, one.status, one.condition, one.version, one.port, one.region.length],
          [one.subset, one.subset === '' ? one.weight : 0],
        ].join(),
      ),
  };
}

type Step = CommandBody | Partial<Definition>;

function drawStep(random: Random): Step {
  const pick = <T>(...choices: readonly T[]): T => choices[random.integer(0, choices.length)] as T;
  const ids = (count: number): readonly number[] => range(count, random.integer(0, SIZE - count));
  const fields = (): ItemFields => ({
    serviceName: pick('web', 'web', 'web', 'web', 'west', 'other'),
    version: pick('v1', 'v1', 'v2'),
    port: pick(80, 80, 81, 0),
    region: pick('', '', '', 'x'.repeat(1100)),
    lifecycle: pick('serving', 'serving', 'serving', 'starting', 'draining'),
  });
  const rules = (): Partial<Definition> => ({
    selector: pick(undefined, undefined, FROM_WEB.selector, selectorOf({ version: 'v1' })),
    ports: pick([], [], [portMap({ targetPort: 9 })]),
    split: pick([], [], [], [], [], [subset('v2', 10)]),
    failover: pick(['web'], ['west', 'web'], ['web', 'west'], []),
    minHealthy: pick(1, 3, 700),
  });
  const own = (): ItemFields => ({ ...fields(), serviceName: 'alias' });
  return pick<() => Step>(
    rules,
    rules,
    () => batch(ids(pick(1, 5, 600)), fields()),
    () => batch(ids(pick(1, 1500, 2600)), fields()),
    () => batch(ids(2600), { version: 'v1' }),
    () => batch(ids(pick(1, 4)), own()),
    () => deregister(`i-${random.integer(0, SIZE)}`),
    pick<() => Step>(
      () => undefine('alias'),
      () => ({ name: 'web', split: pick([], [], [subset('v2', 0)]) }),
      () => batch(ids(1), { metadata: new Map([['rollcall.datacenter', 'far']]) }),
    ),
  )();
}

test.for(range(2, TEST_SEED))('random changes give the same records: seed %i', (seed) => {
  const random = seededRandom(seed);
  const [subject, reference] = [cluster(), cluster(unprotectedSession(COHORT_LEVEL - 1))];
  const start = [batch(range(SIZE), { version: 'v1' }), KINDS[seed % 2]?.rules ?? {}];
  for (const step of start) for (const one of [subject, reference]) one.run(step);
  for (let round = 0; round < 8; round++) {
    const steps = range(random.integer(1, 4)).map(() => drawStep(random));
    for (const step of steps) {
      for (let entries = random.integer(0, 7); entries > 0; entries--) subject.followUp();
      if (random.next() < 0.3) subject.reload();
      for (const one of [subject, reference]) one.run(step);
    }
    for (const one of [subject, reference]) one.settle();
    expect(subject.visible()).toEqual(reference.visible());
    expect(subject.registry.definitions.incomplete()).toEqual([]);
  }
});

test.for(KINDS)('a replica that reloads while a $kind fills stays identical', ({ rules }) => {
  const { registry, apply, define, followUp: next, reload, settle } = cluster();
  apply(batch(range(SIZE)));
  define(rules);
  for (const at of range(7)) {
    next();
    apply(deregister(`i-${at * 601}`));
    apply(batch([SIZE + at]));
    if (at % 2 === 1) reload();
  }
  settle();
  expect(registry.countOf('default', 'alias')).toBe(SIZE);
});

test.for(KINDS)('a $kind stays within the limit, and takes freed capacity', ({ rules }) => {
  const { registry, apply, define, settle } = cluster(unprotectedSession(), 3200);
  apply(batch(range(SIZE)));
  define(rules);
  settle();
  const { definitions } = registry;
  expect([definitions.used, definitions.incomplete()]).toEqual([3200, ['default/alias']]);
  apply(batch(range(SIZE - 3000), { serviceName: 'other' }));
  settle();
  expect([definitions.used, definitions.incomplete()]).toEqual([3000, []]);
});

test.for(KINDS)('a $kind is never empty while all its instances are replaced', ({ rules }) => {
  const { registry, state, apply, define, settle } = cluster();
  const [old, next] = [range(3000), range(3000, 3000)];
  apply(registerBatch(...items(old), ...items(next, { lifecycle: 'starting' })));
  apply(batch(range(3000, 6000), { serviceName: 'west' }));
  define(rules);
  settle();
  state.wasEmpty = false;
  apply(registerBatch(...items(old, { lifecycle: 'starting' }), ...items(next)));
  settle();
  for (const other of [{ failover: ['west'] }, rules]) {
    define(other);
    settle();
  }
  expect([state.wasEmpty, registry.definitions.status('default', 'alias').healthy]).toEqual([
    false,
    3000,
  ]);
});

test.for(KINDS)('the last resort of a $kind begins and ends as in the reference', ({ rules }) => {
  const [subject, reference] = [COHORT_LEVEL, COHORT_LEVEL - 1].map((level) => {
    const session = newSession(level);
    session.apply({ kind: 'setProtection', isOn: true, lastResortMs: 0 });
    const { apply, define, settle, visible } = cluster(session);
    const failures = new Protected(session);
    const ids = range(2600).map((at) => `i-${at}`);
    apply(
      registerBatch(...ids.map((id, at) => ({ serviceName: 'web', instanceId: id, port: 1 + at }))),
    );
    define(rules);
    settle();
    return [true, false].map((hasMissed) => {
      apply(failures.missedTtl(ids, hasMissed));
      settle();
      return visible();
    });
  });
  expect(subject?.[0]?.filter((one) => one.includes('last_resort'))).toHaveLength(2600);
  expect(subject).toEqual(reference);
});
