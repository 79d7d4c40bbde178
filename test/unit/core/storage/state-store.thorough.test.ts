// The LevelDB state store rejects inconsistent contents and releases its stored state after use.
import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { describe, expect, test } from 'vitest';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { logIndex, revision } from '../../../../src/shared/lib/ids.ts';
import type { StateStore } from '../../../../src/core/ports/ports.ts';
import {
  createRegistry,
  createRegistryLoader,
  stateHasher,
  registryDefaults,
} from '../../../../src/core/registry/index.ts';
import { decodeMeta, encodeMeta, type StateMeta } from '../../../../src/core/storage/state/keys.ts';
import { databaseAt } from '../../../../src/core/storage/state/state-database.ts';
import { openSnapshot } from '../../../../src/core/storage/state/state-snapshot.ts';
import { openStateStore } from '../../../../src/core/storage/state/state-store.ts';
import { tempDirForEach } from '../../../support/hooks.ts';
import { deregister, register, type Session, sessionOf } from '../registry/fixtures.ts';
import { contentOf, StateModel, testHasher } from '../../../support/state-batches.ts';

const directory = tempDirForEach('state');

const open = (owner = 'a') => openStateStore(directory, { stateHasher: testHasher, owner });

async function writeSome(): Promise<StateModel> {
  const model = new StateModel();
  const store = await open();
  await store.write(model.next({ put: { a: 'one', b: 'two' } }));
  await store.close();
  return model;
}

/** Modifies the database directly, bypassing the store. */
async function tamper(change: (level: ClassicLevel) => Promise<void>): Promise<void> {
  const level = new ClassicLevel(directory);
  await change(level);
  await level.close();
}

async function expectDiscarded(reason: RegExp, owner = 'a'): Promise<void> {
  const store = await open(owner);
  expect(store.discarded).toMatch(reason);
  expect(store.atOpen.appliedIndex).toBe(0);
  expect(contentOf(store.atOpen.records)).toEqual({});
  const model = new StateModel();
  await store.write(model.next({ put: { fresh: 'start' } }));
  await store.close();
  const again = await open(owner);
  expect(again.discarded).toBeUndefined();
  expect(contentOf(again.atOpen.records)).toEqual({ fresh: 'start' });
  await again.close();
}

describe('inconsistent contents are discarded with the reason', () => {
  test('a changed value', async () => {
    await writeSome();
    await tamper((level) => level.put('r/a', 'ane'));
    await expectDiscarded(/2 records have the hash [0-9a-f]{16} instead of [0-9a-f]{16}/);
  });
  test('a lost record', async () => {
    await writeSome();
    await tamper((level) => level.del('r/b'));
    await expectDiscarded(/1 records have the hash/);
  });
  test('a changed index, which the state hash does not cover', async () => {
    await writeSome();
    await tamper(async (level) => {
      const meta = await level.get('!meta');
      await level.put('!meta', String(meta).replace('[2,3,', '[2,4,'));
    });
    await expectDiscarded(/metadata does not match its checksum/);
  });
  test('lost metadata', async () => {
    await writeSome();
    await tamper((level) => level.del('!meta'));
    await expectDiscarded(/records without metadata/);
  });
  test('a key from another program', async () => {
    await writeSome();
    await tamper((level) => level.put('x', 'y'));
    await expectDiscarded(/an unknown key/);
  });
  test('the state of another node', async () => {
    await writeSome();
    await expectDiscarded(/another node/, 'b');
  });
  test('a directory of unrelated files', async () => {
    await writeSome();
    for (const name of await readdir(directory))
      await writeFile(join(directory, name), 'not a database');
    await expectDiscarded(/LevelDB failed: LEVEL_/);
  });
});

test('a directory that cannot be created is a disk error', async () => {
  const file = join(directory, 'file');
  await writeFile(file, '');
  const opened = openStateStore(join(file, 'state'), { stateHasher: testHasher });
  await expect(opened).rejects.toMatchObject({ name: 'DiskError', exitCode: 10 });
});

test('a second open of the store is rejected and deletes nothing', async () => {
  const model = await writeSome();
  const store = await open();
  await expect(open()).rejects.toThrow('already open');
  await store.write(model.next({ put: { c: 'three' } }));
  await store.close();
  const again = await open();
  expect(contentOf(again.atOpen.records)).toEqual({ a: 'one', b: 'two', c: 'three' });
  await again.close();
});

test('the stored state can be read once and is not retained', async () => {
  await writeSome();
  const store = await open();
  const iterator = store.atOpen.records[Symbol.iterator]();
  const first = iterator.next().value;
  expect(first?.key).toBe('a');
  iterator.next();
  iterator.next();
  expect(() => [...store.atOpen.records]).toThrow('read only once');
  await store.close();
});

describe('the metadata', () => {
  const first: StateMeta = {
    appliedIndex: logIndex(12),
    appliedTerm: 3,
    owner: 'a"b',
    configuration: undefined,
    meta: { revision: revision(7), registryTimeMs: 1.5, hash: '00ff' },
  };
  const payload = new Uint8Array([0, 200, 255, 7]);
  const second: StateMeta = { ...first, configuration: { index: logIndex(9), payload } };
  const formats = [
    ['1', first, '[1,12,3,"a\\"b",7,1.5,"00ff","45a02ae8"]'],
    ['2', second, '[2,12,3,"a\\"b",7,1.5,"00ff",9,"AMj/Bw==","2d7e5d26"]'],
  ] as const;

  test.for(formats)('in format %s matches the golden vector', ([, state, golden]) => {
    expect(Buffer.from(encodeMeta(state)).toString()).toBe(golden);
    expect(decodeMeta(Buffer.from(golden))).toEqual(state);
  });
  test.for(formats)('in format %s is rejected if any bit is flipped', ([, , golden]) => {
    const bytes = Buffer.from(golden);
    for (let at = 0; at < bytes.length * 8; at++) {
      const flipped = Buffer.from(bytes);
      flipped[at >> 3] = (flipped[at >> 3] ?? 0) ^ (1 << (at & 7));
      expect(decodeMeta(flipped)).toBeUndefined();
    }
  });
  test('in a later format is rejected', () => {
    const later = Buffer.from('[3,12,3,"a",7,1.5,"00ff",9,"AMj/Bw==","00000000"]');
    expect(decodeMeta(later)).toBeUndefined();
  });
});

test('a format 1 store opens without a configuration and can snapshot after its next batch', async () => {
  const batch = new StateModel().next({ put: { a: 'one' } });
  const { appliedIndex, appliedTerm, meta } = batch;
  const level = databaseAt(directory);
  const before = { appliedIndex, appliedTerm, owner: 'a', configuration: undefined, meta };
  await level.put('r/a', Buffer.from('one'));
  await level.put('!meta', encodeMeta(before));
  await level.close();
  const store = await open();
  expect(store.discarded).toBeUndefined();
  expect(store.atOpen).toMatchObject({ appliedIndex, appliedTerm, configuration: undefined, meta });
  expect(contentOf(store.atOpen.records)).toEqual({ a: 'one' });
  await expect(store.snapshot()).rejects.toThrow('is still empty');
  await store.write({ ...batch, records: [] });
  await (await store.snapshot()).close();
  await store.close();
  const again = await open();
  expect(again.atOpen.configuration?.index).toBe(batch.configuration.index);
  await again.close();
});

const reopened = (): Promise<StateStore> =>
  openStateStore(directory, { stateHasher, createLoader: createRegistryLoader, owner: 'a' });

/** Writes a registry to the store and closes it. */
async function writeRegistry(): Promise<Session> {
  const session = sessionOf();
  for (const id of ['one', 'two', 'three']) {
    session.apply(register({ instanceId: id }), { requestId: `request-${id}` });
  }
  session.apply(deregister('two'));
  const store = await reopened();
  const batch = new StateModel().next({});
  const records = [...session.contents().records];
  await store.write({ ...batch, records, meta: session.registry.meta() });
  await store.close();
  return session;
}

describe('with a loader', () => {
  test('the stored state contains the loaded registry', async () => {
    const { registry } = await writeRegistry();
    const store = await reopened();
    expect([...store.atOpen.records]).toEqual([]);
    expect(store.atOpen.loaded?.instanceCount).toBe(2);
    const built = createRegistry(registryDefaults, store.atOpen);
    expect(built.meta()).toEqual(registry.meta());
    expect([...built.records()]).toEqual([...registry.records()]);
    expect(built.scrub(100)).toBe(0);
    await store.close();
  });

  test.for([
    ['a value that is not a record', 'r/i/default/one', Buffer.from('garbage')],
    ['a record of another instance', 'r/i/default/two', undefined],
    ['an unknown key', 'r/nonsense', Buffer.from('x')],
    ['a removal record without a service', 'r/s/default/nothing', undefined],
    ['a lost deduplication entry', 'r/d/register/request-one', 'lost'],
  ] as const)('%s discards the state instead of failing', async ([, key, value]) => {
    await writeRegistry();
    const level = databaseAt(directory);
    const source = key.startsWith('r/s/') ? 'r/s/default/payments' : 'r/i/default/one';
    if (value === 'lost') await level.del(key);
    else await level.put(key, value ?? defined(await level.get(source), 'it is stored'));
    await level.close();
    const store = await reopened();
    expect(store.discarded).toMatch(/cannot be read|do not have the hash/);
    expect(store.atOpen.appliedIndex).toBe(0);
    expect(store.atOpen.loaded).toBeUndefined();
    await store.close();
  });
});

test('G13: a snapshot fails with a disk error for corrupt metadata, but not for an empty store', async () => {
  const level = databaseAt(directory);
  await level.open();
  await expect(openSnapshot(level)).rejects.not.toHaveProperty('exitCode');
  await level.put('!meta', Buffer.from('[2,7,"rot"]'));
  await expect(openSnapshot(level)).rejects.toMatchObject({ name: 'DiskError', exitCode: 10 });
  await level.close();
});

test('a chunk of many small records is read from LevelDB in short callbacks', async () => {
  const store = await open();
  const put = Object.fromEntries(Array.from({ length: 2000 }, (_, at) => [`k${at}`, 'v']));
  await store.write(new StateModel().next({ put }));
  await store.close();
  const level = databaseAt(directory);
  await level.open();
  const callbackRows: number[] = [];
  const iterator = level.iterator.bind(level);
  const observed = Object.assign(level, {
    iterator(options: Parameters<typeof iterator>[0]) {
      const rows = iterator(options);
      const nextv = rows.nextv.bind(rows);
      return Object.assign(rows, {
        async nextv(size: number) {
          const page = await nextv(size);
          callbackRows.push(page.length);
          return page;
        },
      });
    },
  });
  const view = await openSnapshot(observed);
  const { records, done } = await view.read('', 1 << 20);
  await view.close();
  await level.close();
  expect([records.length, done]).toEqual([2000, true]);
  expect(Math.max(...callbackRows)).toBeLessThanOrEqual(128);
});

test('closing the store ends its snapshots, so that a failed read is not a disk error', async () => {
  await writeSome();
  const store = await open();
  const view = await store.snapshot();
  expect(view.ended).toBe(false);
  await store.close();
  await expect(view.read('', 100)).rejects.toThrow(/not open/);
  expect(view.ended).toBe(true);
  await view.close();
});
