// A seeded search for definitions with which one namespace exceeds the stated bounds, under a heap
// of 256 MB (docs/reference/limits.md#service-definitions). It counts work instead of timing it.
import { getHeapStatistics } from 'node:v8';
import { afterAll, expect, test } from 'vitest';
import { seededRandom } from '../../../../../src/shared/lib/random.ts';
import { SEARCH_COST_LEVEL } from '../../../../../src/shared/model/levels/replay-levels.ts';
import type { CommandBody, Definition } from '../../../../../src/core/registry/index.ts';
import { integerVariable, TEST_SEED } from '../../../../support/test-variables.ts';
import { WorkCounter } from '../../../../support/work-counter.ts';
import { batch, inShop, leave, padding, range, Tenants } from './tenant-fixture.ts';

const SEEDS = integerVariable('DEFINITION_SEEDS', 2);
/** In records of up to 1 KiB. */
const MAX_ENTRY_COST = 20_000;
/** In executed blocks of code. */
const MAX_ENTRY_WORK = 30_000_000;

const counter = new WorkCounter();
afterAll(() => counter[Symbol.dispose]());

/** Applies a command and its follow-up entries, and checks every bound. */
function writeWithinBounds(tenants: Tenants, body: CommandBody, maxWork = MAX_ENTRY_WORK): void {
  const { written } = tenants;
  const { definitions } = tenants.registry;
  for (const entry of [() => tenants.apply(body), () => tenants.followUp()])
    expect(counter.count(entry)).toBeLessThan(maxWork);
  const entries = tenants.finish();
  const count = definitions.list('shop').length;
  expect(entries).toBeLessThanOrEqual(2 * count + (tenants.written - written) / 100);
  expect(tenants.largestEntry).toBeLessThan(MAX_ENTRY_COST);
  expect(definitions.used).toBeLessThanOrEqual(2 * tenants.limit + 50_000 + 20 * count);
}

function defineAll(
  tenants: Tenants,
  count: number,
  draw: (at: number) => Partial<Definition>,
): void {
  for (const at of range(count)) tenants.apply(tenants.put({ name: `s${at}`, ...draw(at) }));
  tenants.finish();
}

test('the heap is limited', () => {
  expect(getHeapStatistics().heap_size_limit).toBeLessThan(512 * 2 ** 20);
});

const work = (count: number): readonly number[] => {
  const tenants = new Tenants(250_000);
  tenants.write(batch(1, () => ({ tags: ['web'] })));
  const rules = [{ selector: inShop({ tags: ['web'] }) }, { failover: ['web'] }];
  const writeAll = (command: (name: string, at: number) => CommandBody): number =>
    counter.count(() => {
      for (const at of range(count)) tenants.write(command(`s${at}`, at));
    });
  return [
    writeAll((name, at) => tenants.put({ name, ...rules[at % 2] })),
    // Newest first, so that no deletion frees a copy for which other services wait.
    writeAll((_, at) => ({
      kind: 'deleteDefinition',
      namespace: 'shop',
      name: `s${count - 1 - at}`,
    })),
  ];
};

test('writing and deleting 10,000 definitions is at most 15 times the work of 1000', () => {
  const [few, many] = [work(1000), work(10_000)];
  for (const at of [0, 1]) expect((many[at] ?? NaN) / (few[at] ?? NaN)).toBeLessThan(15);
});

test('10,000 definitions select an instance of 14 KiB that registers, drains and leaves', () => {
  const tenants = new Tenants(250_000);
  const tags = ['web', padding(14)];
  defineAll(tenants, 10_000, () => ({ selector: inShop({ tags: ['web'] }) }));
  const register = (lifecycle: 'serving' | 'draining') => batch(1, () => ({ tags, lifecycle }));
  // Hashing the bytes of 500 copies once takes 1,800,000 blocks.
  for (const [body, maxWork, copies] of [
    [register('serving'), 1_200_000, 500],
    [register('draining'), 7_000_000, 500],
    [leave('i0'), 4_500_000, 0],
  ] as const) {
    writeWithinBounds(tenants, body, maxWork);
    expect(tenants.registry.definitions.copiesOf('shop', 'i0')).toHaveLength(copies);
  }
  expect(tenants.maxStoredDefinitions).toBeLessThanOrEqual(500);
});

test('a batch matches 2000 empty services whose split gives it no traffic', () => {
  const tenants = new Tenants(10_000);
  const split = [{ selector: inShop({ version: 'v2' }), percent: 100 }];
  defineAll(tenants, 2000, () => ({ selector: inShop({ services: ['web'] }), split }));
  const body = batch(300, () => ({ tags: ['web', padding(2)], version: 'v1' }));
  expect(counter.count(() => tenants.apply(body))).toBeLessThan(MAX_ENTRY_WORK);
});

test('2500 services lose their only copy, and select their whole failover service', () => {
  const tenants = new Tenants(1000);
  tenants.write(batch(1));
  defineAll(tenants, 2500, () => ({ selector: inShop({ services: ['web'] }), failover: ['web'] }));
  tenants.apply(batch(1000, () => ({ tags: ['web'], version: 'v1' })));
  expect(counter.count(() => tenants.apply(leave('i0')))).toBeLessThan(MAX_ENTRY_WORK);
});

test.for([
  { level: SEARCH_COST_LEVEL - 1, refilled: 243 },
  { level: SEARCH_COST_LEVEL, refilled: 116 },
])('at level $level, services examine their failover service and then search', (row) => {
  const tenants = new Tenants(100, row.level);
  const serving = (): number => range(300).filter((at) => tenants.healthy(`s${at}`) > 0).length;
  const split = [{ selector: inShop({ version: 'v2' }), percent: 1 }];
  const rules = { selector: inShop({ tags: ['web'] }), failover: ['web'], split };
  tenants.write(batch(1, () => ({ tags: ['web'], version: 'v2' })));
  defineAll(tenants, 300, () => rules);
  tenants.apply(batch(1000, (at) => ({ tags: ['web', padding(0)], version: at ? 'v1' : 'v2' })));
  expect(counter.count(() => tenants.apply(leave('i0')))).toBeLessThan(MAX_ENTRY_WORK);
  // The log must replay with the same result, so these counts are part of the command level.
  expect(serving()).toBe(row.refilled);
  tenants.finish();
  expect(serving()).toBe(300);
});

/** One entry compares thousands of copies of 14 KiB with their originals. */
const LARGE_COPIES_SEED = 296_155_594;
const seeds = [LARGE_COPIES_SEED, ...range(SEEDS).map((at) => TEST_SEED + at)];

// A timeout cannot interrupt a synchronous test, and would only fail a seed that has met the bounds:
// they allow each of 10,000 services to examine 1000 instances. `finish` detects endless work.
test.for(seeds)('seed %i stays within the bounds', { timeout: 0 }, (seed) => {
  const random = seededRandom(seed);
  const pick = <T>(...options: readonly [T, ...T[]]): T =>
    options[random.integer(0, options.length)] ?? options[0];
  const tenants = new Tenants(pick(100, 1000, 10_000));
  const drawRules = (): Partial<Definition> => ({
    selector: pick(undefined, inShop({ tags: ['web'] }), inShop({ services: ['web', 'spare'] })),
    failover: pick<readonly string[]>([], ['web'], ['spare', 'web']),
    minHealthy: pick(1, 1, 20, 1000),
    split:
      pick(0, 0, 1, 100, -1) === 0
        ? []
        : [{ selector: inShop({ version: 'v2' }), percent: pick(0, 1, 100) }],
    ports: pick([], [{ name: '', port: 80, targetPort: 8080, targetName: '' }]),
    protection: pick(undefined, { isOn: true, lastResortMs: 0 }),
  });
  const drawBatch = (): CommandBody => {
    const kib = pick(0, 0, 2, 14);
    const tags = [pick('web', 'web', 'other'), padding(kib)];
    const fields = {
      serviceName: pick('web', 'web', 'spare'),
      lifecycle: pick('serving', 'serving', 'serving', 'starting', 'draining'),
    } as const;
    const versions = pick(['v1'], ['v2'], ['v1', 'v2']);
    const count = Math.min(pick(1, 30, 1000), Math.floor(1000 / (1 + kib)));
    return batch(count, (at) => ({ ...fields, tags, version: versions[at % 2] ?? 'v1' }));
  };
  const rules = range(pick(1, 1, 3)).map(drawRules);
  if (pick(true, false)) writeWithinBounds(tenants, drawBatch());
  defineAll(tenants, pick(100, 1000, 3000, 10_000), (at) => rules[at % rules.length] ?? {});
  for (const _ of range(6)) {
    const redefine = (): CommandBody =>
      tenants.put({ ...drawRules(), name: pick('web', 's0'), failover: [] });
    writeWithinBounds(
      tenants,
      pick(drawBatch, drawBatch, drawBatch, () => leave('i0'), redefine)(),
    );
  }
  expect(tenants.failoverOfBank()).toBe(20);
});
