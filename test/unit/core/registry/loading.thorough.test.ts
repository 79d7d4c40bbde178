// Loading a state incrementally and installing it atomically must give the same state as a restart.
import { deepStrictEqual } from 'node:assert/strict';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  createRegistryLoader,
  type LoadedRegistry,
  type Registry,
  type StoredRegistry,
  type StoredRecord,
} from '../../../../src/core/registry/index.ts';
import { forAll } from '../../../support/properties.ts';
import { HISTORY_LIMITS, history, level } from './arbitrary-command.ts';
import {
  deregister,
  register,
  registerBatch,
  selectorOf,
  type Session,
  sessionOf,
  NO_LIMIT,
} from './fixtures.ts';

function load(contents: StoredRegistry, slice = 3): LoadedRegistry | undefined {
  const loader = createRegistryLoader();
  const records = [...contents.records];
  for (let at = 0; at < records.length; at += slice) loader.add(records.slice(at, at + slice));
  return loader.finish(contents.meta);
}

function install(target: Registry, contents: StoredRegistry, slice?: number): void {
  const loaded = load(contents, slice);
  if (loaded === undefined) throw new Error('the stored state failed to load');
  expect(loaded.instanceCount).toBe(
    [...contents.records].filter(({ key }) => key[0] === 'i').length,
  );
  target.replace(loaded);
}

/** Everything visible to clients. */
function viewOf(registry: Registry): unknown {
  return {
    meta: registry.meta(),
    revision: registry.revision,
    count: registry.instanceCount,
    records: [...registry.records()].toSorted((a, b) =>
      `${a.namespace} ${a.instanceId}` < `${b.namespace} ${b.instanceId}` ? -1 : 1,
    ),
    services: registry.services('*', undefined, 1000),
    list: registry.list(selectorOf({ namespace: '*' }), undefined, NO_LIMIT),
  };
}

/**
 * Two services, one removal, and deduplication entries whose insertion order differs from their key
 * order.
 */
function busySession(): Session {
  const session = sessionOf();
  for (const id of ['z', 'm', 'a', 'q']) {
    session.apply(register({ instanceId: id }), { requestId: `r-${id}`, registryTimeMs: 10 });
  }
  session.apply(registerBatch({ instanceId: 'b', serviceName: 'other', tags: ['t'] }));
  session.apply(deregister('m'), { requestId: 'gone', registryTimeMs: 20 });
  return session;
}

/** Distinct ids in shuffled order. */
const idOf = (n: number): string => `r-${(n * 7919) % 100_003}`;

describe('replace', () => {
  test('after any history matches a restart, also for later commands', async () => {
    await forAll(
      [history, history, history, level, fc.integer({ min: 1, max: 9 })],
      { numRuns: 100 },
      (past, other, future, at, slice) => {
        const source = sessionOf(HISTORY_LIMITS, undefined, at);
        for (const command of past) source.registry.apply(command);
        const contents = source.contents();
        const target = sessionOf(HISTORY_LIMITS);
        for (const command of other) target.registry.apply(command);
        install(target.registry, contents, slice);
        // Ten times faster than `toEqual`, which matters for this many runs.
        deepStrictEqual(target.registry.takeDirty(), []);
        deepStrictEqual(viewOf(target.registry), viewOf(source.registry));
        for (const command of future) {
          deepStrictEqual(target.registry.apply(command), source.registry.apply(command));
        }
        deepStrictEqual(viewOf(target.registry), viewOf(source.registry));
        deepStrictEqual(target.registry.takeDirty(), source.registry.takeDirty());
      },
    );
  });

  test('accepts records in any order', () => {
    const source = busySession();
    const contents = source.contents();
    const records = [...contents.records];
    for (const order of [
      records.toReversed(),
      records.toSorted((a, b) => (a.key.slice(2) < b.key.slice(2) ? -1 : 1)),
    ]) {
      const target = sessionOf();
      install(target.registry, { ...contents, records: order });
      expect(viewOf(target.registry)).toEqual(viewOf(source.registry));
    }
  });

  test('G4: a result from before the snapshot is still returned, and is evicted in order', () => {
    const source = busySession();
    const target = sessionOf({ dedupEntries: 5 });
    install(target.registry, source.contents());
    const again = { requestId: 'r-z', registryTimeMs: 30 };
    const { result } = target.apply(register({ instanceId: 'z' }), again);
    expect(result).toEqual({ kind: 'registered', revision: 1, generations: [1] });
    // A sixth entry evicts the oldest, that of z, and not the first by key.
    target.apply(register({ instanceId: 'new' }), { requestId: 'r-new', registryTimeMs: 31 });
    const keys = target.registry.takeDirty().filter(({ value }) => value === undefined);
    expect(keys.map(({ key }) => key)).toEqual(['d/register/r-z']);
  });

  test('G4: thousands of results are evicted in insertion order', () => {
    const count = 2500;
    const limits = { dedupEntries: count };
    const source = sessionOf(limits);
    for (let n = 0; n < count; n++) {
      source.apply(register({ instanceId: 'a', port: 1 + n }), { requestId: idOf(n) });
    }
    const target = sessionOf(limits);
    install(target.registry, source.contents(), 100);
    const evicted: string[] = [];
    for (let n = 0; n < count; n++) {
      target.apply(deregister('nobody'), { requestId: `new-${n}` });
      for (const { key, value } of target.registry.takeDirty()) {
        if (value === undefined) evicted.push(key);
      }
    }
    expect(evicted).toEqual(Array.from({ length: count }, (_, n) => `d/register/${idOf(n)}`));
  });

  test('leaves nothing of the old state, whatever was queried before', () => {
    const target = sessionOf();
    for (let n = 0; n < 50; n++) target.apply(register({ instanceId: `old-${n}`, tags: ['x'] }));
    target.registry.services('*', undefined, 10);
    target.registry.scrub(7);
    const source = busySession();
    install(target.registry, source.contents());
    expect(target.registry.get('default', 'old-3')).toBeUndefined();
    expect(target.registry.resultIfUnchanged(register({ instanceId: 'old-3', tags: ['x'] }))).toBe(
      undefined,
    );
    expect(viewOf(target.registry)).toEqual(viewOf(source.registry));
  });

  test('G12: the scrubber restarts on the new state', () => {
    const target = sessionOf();
    for (let n = 0; n < 50; n++) target.apply(register({ instanceId: `old-${n}` }));
    target.registry.scrub(20);
    const source = busySession();
    install(target.registry, source.contents());
    const record = target.registry.get('default', 'q');
    if (record === undefined) throw new Error('it was registered');
    record.encoded[5] = (record.encoded[5] ?? 0) ^ 1;
    expect(target.registry.scrub(1000)).toBe(1);
    expect(target.registry.scrub(1000)).toBe(0);
  });

  test('G12: corruption detected earlier stays in the hash', () => {
    const target = busySession();
    const record = target.registry.get('default', 'q');
    if (record === undefined) throw new Error('it was registered');
    record.encoded[5] = (record.encoded[5] ?? 0) ^ 1;
    expect(target.registry.scrub(1000)).toBe(1);
    const source = busySession();
    install(target.registry, source.contents());
    expect(target.registry.meta().hash).not.toBe(source.registry.meta().hash);
    expect(target.registry.scrub(1000)).toBe(0);
  });

  test('accepts a loaded state only once', () => {
    const target = sessionOf();
    const loaded = load(busySession().contents());
    if (loaded === undefined) throw new Error('the stored state failed to load');
    target.registry.replace(loaded);
    expect(() => target.registry.replace(loaded)).toThrow('once');
  });
});

describe('a loader', () => {
  test('rejects a stored state with any record missing, including deduplication and last-removal records', () => {
    const contents = busySession().contents();
    const records = [...contents.records];
    expect(new Set(records.map(({ key }) => key[0]))).toEqual(new Set(['d', 'i', 's']));
    for (const omitted of records) {
      const rest = records.filter((record) => record !== omitted);
      // A missing last-removal record leaves a valid service; missing instances orphan the service
      // record.
      expect(load({ ...contents, records: rest })).toBeUndefined();
    }
  });

  test('rejects a different revision or registry time', () => {
    const contents = busySession().contents();
    const { revision, registryTimeMs } = contents.meta;
    const other = { ...contents.meta, registryTimeMs: registryTimeMs + 1 };
    expect(load({ ...contents, meta: other })).toBeUndefined();
    const later = { ...contents.meta, revision: (revision + 1) as typeof revision };
    expect(load({ ...contents, meta: later })).toBeUndefined();
  });

  test('rejects a duplicate record', () => {
    const contents = busySession().contents();
    const records = [...contents.records];
    for (const type of ['i', 's', 'd']) {
      const twice = records.filter(({ key }) => key[0] === type).slice(0, 1);
      const attempt = (): LoadedRegistry | undefined =>
        load({ ...contents, records: [...records, ...twice] });
      if (type === 'i') expect(attempt()).toBeUndefined();
      else expect(attempt).toThrow('once');
    }
  });

  test('throws on invalid records', () => {
    const invalid: readonly StoredRecord[] = [
      { key: 'x/a/b', value: new Uint8Array(3) },
      { key: 'nonsense', value: new Uint8Array(3) },
      { key: 'i/default/a', value: undefined },
    ];
    for (const record of invalid) {
      expect(() => createRegistryLoader().add([record])).toThrow(/record|deletions/);
    }
    const loader = createRegistryLoader();
    const removals = [...busySession().contents().records].filter(({ key }) => key[0] === 's');
    loader.add(removals);
    expect(() => loader.finish(busySession().registry.meta())).toThrow('last-removal record');
  });

  test('retains no reference to the input buffers', () => {
    const source = busySession();
    const contents = source.contents();
    const records = [...contents.records].map(({ key, value = new Uint8Array() }) => {
      const shared = new Uint8Array(value.length + 8);
      shared.set(value, 4);
      return { key, value: shared.subarray(4, 4 + value.length), shared };
    });
    const target = sessionOf();
    const loaded = load({ ...contents, records });
    for (const { shared } of records) shared.fill(0xff);
    if (loaded === undefined) throw new Error('the stored state failed to load');
    target.registry.replace(loaded);
    expect(target.registry.scrub(1000)).toBe(0);
    expect(viewOf(target.registry)).toEqual(viewOf(source.registry));
    const retry = { requestId: 'gone', registryTimeMs: 21 };
    expect(target.apply(deregister('m'), retry).result).toMatchObject({ existed: true });
  });

  test('accepts no records after finish', () => {
    const loader = createRegistryLoader();
    loader.finish(sessionOf().registry.meta());
    expect(() => loader.add([])).toThrow('after finish');
    expect(() => loader.finish(sessionOf().registry.meta())).toThrow('once');
  });
});
