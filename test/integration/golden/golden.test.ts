// Golden file tests: data written by any version opens with the same content in every later one
// (docs/reference/compatibility.md). Each version directory was written once by `npm run suite --
// golden` and never changes.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { recordEntry } from '../../../src/integrations/consul/format/entries.ts';
import { defined } from '../../../src/shared/lib/assert.ts';
import { logIndex, revision } from '../../../src/shared/lib/ids.ts';
import { decodeClusterRecord } from '../../../src/core/ports/cluster-record.ts';
import {
  createRegistry,
  createRegistryLoader,
  fingerprintOf,
  stateHasher,
  instanceBefore,
  loadBlockEntries,
  registryDefaults,
} from '../../../src/core/registry/index.ts';
import { checkData } from '../../../src/core/storage/offline/data-check.ts';
import { openDataDir } from '../../../src/core/storage/data-dir/data-dir.ts';
import { readFailureMarker } from '../../../src/core/storage/data-dir/disk-failure-marker.ts';
import { readIdentity } from '../../../src/core/storage/data-dir/identity.ts';
import { openStateStore } from '../../../src/core/storage/state/state-store.ts';
import { recoverSurvivor } from '../../../src/core/storage/offline/recover.ts';
import { inspectLog } from '../../../src/core/storage/wal/inspect.ts';
import { openWal } from '../../../src/core/storage/wal/open-wal.ts';
import { tempDirForAll } from '../../support/hooks.ts';
import { instancesOf, weightsOf } from '../../unit/core/registry/definitions/definition-fixture.ts';
import { commandOf, deregister } from '../../unit/core/registry/fixtures.ts';
import { dataDirs, golden, unpackDataDir, versions } from './golden-files.ts';
import { describeDataDir, describeBackup } from './description.ts';
import { samples, samplesInHex } from './samples.ts';

const root = tempDirForAll('golden');

const quarantined = versions.flatMap(({ name, manifest }) =>
  Object.entries(manifest.givenUp ?? {}).map(([which, expected]) => ({ name, which, expected })),
);
const interrupted = versions.flatMap(({ name, manifest }) =>
  Object.entries(manifest.entering ?? {}).map(([which, expected]) => ({ name, which, expected })),
);
const backups = versions.flatMap(({ name, manifest }) =>
  Object.entries(manifest.backups).map(([which, expected]) => ({ name, which, expected })),
);
const texts = versions.flatMap(({ name, manifest }) =>
  Object.entries(manifest.samples).map(([which, hex]) => ({ name, which, hex })),
);

test('golden files exist for the first version, the first release and the current format', () => {
  expect(versions.map(({ name }) => name)).toEqual(
    expect.arrayContaining([
      '5c4543f',
      'dd80a71',
      'v1',
      'v2',
      'v3',
      'v4',
      'v5',
      'v6',
      'v7',
      'v8',
      'v9',
      'v10',
      'v11',
      'v12',
      'v13',
      'v14',
      'v15',
      'v16',
      'v17',
      'v18',
      'v19',
      'v20',
      'v21',
      'v22',
      'a6967ec',
      // Written by 0.3.0 with byte order marks and lone surrogates; that release cannot open it.
      'a6967ec-text',
      'c66c229',
      'e4e68b3',
      '6e9394ed',
      'e60c0173',
    ]),
  );
  expect(dataDirs.length).toBeGreaterThanOrEqual(14);
  expect(quarantined.length).toBeGreaterThanOrEqual(1);
  expect(interrupted.length).toBeGreaterThanOrEqual(1);
  expect(texts.length).toBeGreaterThanOrEqual(33);
});

const unpacked = (name: string, which: string): string => unpackDataDir(root, name, which);

describe.for(dataDirs)('the data-dir "$which" of $name', ({ name, which, expected }) => {
  test('is intact and has the recorded content and state hash', async () => {
    expect(await describeDataDir(unpacked(name, which))).toEqual(expected);
  });

  test('opens as at startup without discarding anything', async () => {
    const directory = unpacked(name, which);
    const { nodeId, clusterId } = expected;
    const dataDir = await openDataDir(directory, { nodeId, clusterId });
    const owner = dataDir.identity.incarnation;
    const wal = await openWal(dataDir.walPath, { owner, formed: true });
    const { compacted, lastIndex } = wal.atOpen;
    const state = await openStateStore(dataDir.statePath, {
      stateHasher,
      createLoader: createRegistryLoader,
      owner,
      compactedIndex: compacted.index,
    });
    expect([compacted.index + 1, lastIndex]).toEqual([expected.firstIndex, expected.lastIndex]);
    expect(state.discarded).toBeUndefined();
    expect(state.atOpen.appliedIndex).toBe(expected.appliedIndex);
    // Every entry after the compaction point must be readable.
    const next = logIndex(compacted.index + 1);
    const entries = next > lastIndex ? [] : await wal.read(next, lastIndex, 1 << 30);
    expect(entries.length).toBe(lastIndex - compacted.index);
    await state.close();
    await wal.close();
    await dataDir.release();
  });
});

async function openState(directory: string) {
  const { incarnation: owner } = defined(await readIdentity(directory), 'the identity');
  const options = { stateHasher, createLoader: createRegistryLoader, owner };
  return openStateStore(join(directory, 'state'), options);
}

test.for(['stopped', 'restored'])(
  'the data-dir "%s" keeps the virtual addresses of its services',
  async (which) => {
    const state = await openState(unpacked('v5', which));
    const { virtualIps } = createRegistry(registryDefaults, state.atOpen);
    expect(virtualIps).toMatchObject({ waiting: 0, taken: 10 });
    const address = '127.79.152.239';
    expect(virtualIps.of('default', 'service-3')).toMatchObject({ address, port: 8003 });
    await state.close();
  },
);

test.for(['stopped', 'restored'])(
  'the data-dir "%s" keeps the actors of changes and the grants',
  async (which) => {
    const state = await openState(unpacked('v7', which));
    const { grants, journal } = createRegistry(registryDefaults, state.atOpen);
    const everything = { namespace: '*', serviceName: '', instanceId: '', sinceMs: 0 };
    const positions = journal.find({ ...everything, view: undefined }, Infinity, 1000);
    const newest = defined(journal.block(defined(positions[0], 'a change')), 'its block');
    const [stored] = await state.read([newest.key]);
    const entries = loadBlockEntries(defined(newest.cached ?? stored, 'its content'));
    await state.close();
    const removal = defined(entries.at(-1), 'the newest change');
    expect(positions).toHaveLength({ stopped: 42, restored: 302 }[which] ?? 0);
    expect(removal).toMatchObject({
      instanceId: 'instance-2',
      from: '127.0.0.1',
      reason: 'golden',
    });
    expect(instanceBefore(removal)).toHaveProperty('serviceName', 'service-7');
    expect(grants.enabled).toBe(true);
    expect(grants.all().map(({ name, credential }) => `${name} ${credential.kind}`)).toEqual([
      'ann certificate',
      'anyone network',
      'bootstrap token',
      'ci token',
    ]);
  },
);

test.for(['stopped', 'restored'])(
  'the data-dir "%s" remembers a write that succeeded after another token was denied',
  async (which) => {
    const state = await openState(unpacked('v8', which));
    const registry = createRegistry(registryDefaults, state.atOpen);
    await state.close();
    const named = { namespace: 'default', instanceId: 'instance-3' };
    const body = { kind: 'deregister', ...named, generation: revision(0), reason: '' } as const;
    const request = { body, requestId: 'golden-token', fingerprint: fingerprintOf(body) };
    const resultFor = (name: string): unknown =>
      registry.deduplicatedResult({ ...request, grant: registry.grants.byName(name)?.number });
    const done = { kind: 'deregistered', existed: true };
    expect(resultFor('anyone')).toMatchObject(done);
    expect(resultFor('bootstrap')).toMatchObject(done);
    expect(resultFor('ci')).toMatchObject({ kind: 'denied' });
  },
);

test.for(['stopped', 'restored'])(
  'the data-dir "%s" keeps the actors of token changes',
  async (which) => {
    const state = await openState(unpacked('v9', which));
    const { grants } = createRegistry(registryDefaults, state.atOpen);
    await state.close();
    const changes = grants.changes({ name: '', sinceMs: 0, beforeRevision: Infinity, limit: 9 });
    expect(changes.map(({ name, from }) => `${name} ${from}`)).toEqual(
      ['bootstrap', 'ci', 'ann', 'anyone'].map((name) => `${name} 127.0.0.1`),
    );
  },
);

test.for(['stopped', 'restored', 'recovered'])(
  'the data-dir "%s" keeps its service definitions, which go on following their instances',
  async (which) => {
    const { rebuilt } = await checkData(unpacked('v12', which));
    const { registry } = defined(rebuilt, 'the state');
    const names = registry.definitions.list('*').map(({ definition }) => definition.name);
    expect(names).toEqual(['canary', 'shop', 'standby']);
    expect(weightsOf(registry, 'shop')).toEqual({ 'shop-v1': 54_000, 'shop-v2': 6000 });
    expect(weightsOf(registry, 'standby')).toEqual({ 'shop-v1@standby': 7, 'shop-v2@standby': 7 });
    expect(instancesOf(registry, 'canary')).toMatchObject([{ copyOf: 'shop-v2', port: 9090 }]);
    const grant = defined(registry.grants.byName('bootstrap'), 'the grant').number;
    registry.apply(commandOf(deregister('shop-v2'), { grant }));
    expect(weightsOf(registry, 'standby')).toEqual({ 'shop-v1@standby': 7 });
    expect(instancesOf(registry, 'canary')).toEqual([]);
  },
);

test('a restored data-dir keeps a grant with the backup permission', async () => {
  const { rebuilt } = await checkData(unpacked('v14', 'restored'));
  const { grants } = defined(rebuilt, 'the state').registry;
  expect(grants.byName('nightly')?.rules).toMatchObject([{ permissions: ['backup'] }]);
});

test.for(['stopped', 'restored', 'recovered'])(
  'the data-dir "%s" keeps its agents and reported checks',
  async (which) => {
    const { rebuilt } = await checkData(unpacked('v13', which));
    const { agents } = defined(rebuilt, 'the state').registry;
    expect(agents.maintenanceOf('default', '127.0.0.1')).toBe('golden');
    const [record, ...others] = agents.instances('default', '127.0.0.1');
    expect(others).toHaveLength(1);
    const entry = recordEntry(defined(record, 'an instance'), 'dc1');
    expect(entry.Service).toMatchObject({ Service: 'Order_Api', Weights: { Passing: 3 } });
    expect(Object.fromEntries(entry.Checks.map((one) => [one.CheckID, one.Status]))).toEqual({
      serfHealth: 'passing',
      _node_maintenance: 'critical',
      up: 'passing',
      db: 'warning',
      disk: 'critical',
    });
  },
);

test.for(quarantined)('the quarantined log in "$which" of $name can be restored', async (one) => {
  const directory = unpacked(one.name, one.which);
  const { identity, former } = one.expected;
  expect(await readIdentity(directory)).toEqual(identity);
  expect(await describeDataDir(join(directory, 'damaged-log'))).toEqual(former);
  const { findings } = await checkData(directory);
  expect(findings.map(({ verdict }) => verdict)).not.toContain('damaged');
  const { nodeId, clusterId } = identity;
  const dataDir = await openDataDir(directory, { nodeId, clusterId });
  expect(dataDir.identity).toEqual(identity);
  expect(identity.replaces?.incarnations).toEqual([former.incarnation]);
  await dataDir.release();
  expect(await describeDataDir(join(directory, 'damaged-log'))).toEqual(former);
});

test.for(interrupted)('the interrupted recovery "$which" of $name resumes', async (one) => {
  const directory = unpacked(one.name, one.which);
  const { nodeId, clusterId } = one.expected;
  await expect(openDataDir(directory, { nodeId, clusterId })).rejects.toThrow(/interrupted/);
  const { kind } = await recoverSurvivor(directory, {
    peerAddress: undefined,
    clientAddress: undefined,
    aboveRevision: 0,
    unixNowMs: 1_800_000_000_000,
    confirm: () => Promise.reject(new Error('it was confirmed before')),
  });
  expect(kind).toBe('completed');
  expect(await describeDataDir(directory)).toEqual(one.expected);
});

test('the disk failure marker is read, and the log of a readmission identifies the returning member', async () => {
  expect(await readFailureMarker(unpacked('v3', 'marked'))).toContain('EIO');
  const directory = unpacked('v3', 'returned');
  const identity = defined(await readIdentity(directory), 'the identity');
  const log = await inspectLog(join(directory, 'wal'), identity.incarnation);
  const { compacted, lastIndex } = log.atOpen;
  const entries = await log.read(logIndex(compacted.index + 1), lastIndex, Number.MAX_SAFE_INTEGER);
  const records = entries
    .filter(({ kind }) => kind === 'membership')
    .map(({ payload }) => decodeClusterRecord(payload));
  expect(
    records.map(({ pendingRejoins = [] }) => pendingRejoins.map(({ member }) => member.nodeId)),
  ).toEqual([['n3'], ['n3'], []]);
});

test.for(backups)('the backup "$which" of $name is intact', async ({ name, which, expected }) => {
  const path = join(root, `${name}-${which}.backup`);
  const bytes = readFileSync(join(golden, name, `${which}.backup.br`));
  writeFileSync(path, brotliDecompressSync(bytes));
  expect(await describeBackup(path)).toEqual(expected);
});

test.for(texts)('"$which" of $name decodes to the same value', async ({ which, hex }) => {
  const sample = samples.find(({ name }) => name === which);
  expect(await sample?.decode(Buffer.from(hex, 'hex'))).toEqual(sample?.value);
});

test('this version writes the same bytes as the newest golden files', async () => {
  const newest = versions
    .filter(({ name }) => /^v\d+$/.test(name))
    .toSorted((one, other) => Number(one.name.slice(1)) - Number(other.name.slice(1)))
    .at(-1);
  expect(await samplesInHex()).toEqual(newest?.manifest.samples);
});
