// A stored log gives the same state in every later version. A node replays old entries when it
// joins or rebuilds its state, and stops if its hash then differs from the others'.
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { inspectState, rebuildState } from '../../../src/core/storage/offline/inspect-state.ts';
import { inspectLog } from '../../../src/core/storage/wal/inspect.ts';
import { assert } from '../../../src/shared/lib/assert.ts';
import { logIndex } from '../../../src/shared/lib/ids.ts';
import { tempDirForAll } from '../../support/hooks.ts';
import { RELEASES } from '../../support/releases.ts';
import { dataDirs, unpackDataDir } from './golden-files.ts';
import { TAIL_INSTANCES } from './uncommitted-tail.ts';

const root = tempDirForAll('replay');

/**
 * Development builds wrote these before their command level was final, so their stored states lack
 * what every release derives from the same entries. These are the hashes that the releases compute.
 */
const RELEASED_HASHES: Readonly<Record<string, string>> = {
  // Level 6 by f6a5cfc3, before e59a3e7b added the journal. Final in 0.2.0.
  'v6/stopped': '1480e87e57afe7c2',
  'v6/marked': '1480e87e57afe7c2',
  'v6/returned': 'd4c6252e7557cebf',
  // Level 20 by 45adb427, before 344cf82a stored an empty service's last instance. Final in 0.5.0.
  'v19/stopped': '790b918f4d925bba',
  'v19/marked': '790b918f4d925bba',
  // Level 21 by 2697bbc5, before 63015c28 stored the team of a stored result. Final in 0.6.0.
  'v20/stopped': '321fed7b864d9010',
  'v20/marked': '321fed7b864d9010',
};

const releases = RELEASES.map(({ commit }) => commit);
const complete = dataDirs.filter(({ expected }) => expected.firstIndex === 1);
const tails = complete.filter(({ which }) => which === 'tail');

test('every release has a complete log, and one with an uncommitted tail', () => {
  const names = complete.map(({ name }) => name);
  expect(names).toEqual(expect.arrayContaining(releases));
  expect(tails.map(({ name }) => name.replace('-tail', ''))).toEqual(
    expect.arrayContaining(releases),
  );
});

test.for(complete)('the log of "$which" of $name replays to its hash', async (dataDir) => {
  const { name, which, expected } = dataDir;
  const log = await inspectLog(join(unpackDataDir(root, name, which), 'wal'), expected.incarnation);
  const { registry } = await rebuildState(log, undefined, logIndex(expected.appliedIndex));
  expect(registry.meta().hash).toBe(RELEASED_HASHES[`${name}/${which}`] ?? expected.stateHash);
});

test.for(tails)('the log of $name keeps its uncommitted tail, which applies', async (dataDir) => {
  const { name, which, expected } = dataDir;
  const directory = unpackDataDir(root, name, which);
  const log = await inspectLog(join(directory, 'wal'), expected.incarnation);
  const { state } = await inspectState(join(directory, 'state'), expected.incarnation, logIndex(0));
  const { lastIndex, hardState } = log.atOpen;
  assert(state.kind === 'verified', 'the state is intact');
  const committed = Math.max(hardState.commitIndex, state.atOpen.appliedIndex);
  expect(lastIndex - committed).toBeGreaterThanOrEqual(TAIL_INSTANCES.length);

  const { registry } = await rebuildState(log, state.atOpen, lastIndex);
  const ids = Array.from(registry.records(), ({ instanceId }) => instanceId);
  expect(ids).toEqual(expect.arrayContaining(TAIL_INSTANCES));
  const replayed = await rebuildState(log, undefined, lastIndex);
  expect(registry.meta()).toEqual(replayed.registry.meta());
});
