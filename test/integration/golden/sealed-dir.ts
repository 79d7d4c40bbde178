// Builds the rarest startup state: a peer's snapshot was received and sealed and the log starts
// after it, but the process died before the snapshot replaced the state.
import { logIndex, term } from '../../../src/shared/lib/ids.ts';
import {
  createRegistry,
  decodeCommand,
  stateHasher,
  registryDefaults,
} from '../../../src/core/registry/index.ts';
import { openDataDir } from '../../../src/core/storage/data-dir/data-dir.ts';
import { openStateStore } from '../../../src/core/storage/state/state-store.ts';
import { openWal } from '../../../src/core/storage/wal/open-wal.ts';
import { entriesOf, makeDataDir, options } from '../../support/data-dirs.ts';

const received = 40;

export async function makeSealedDir(directory: string): Promise<void> {
  await makeDataDir(directory, { instances: 8, flushedAt: 5 });
  const dataDir = await openDataDir(directory, options);
  const owner = dataDir.identity.incarnation;
  const wal = await openWal(dataDir.walPath, { owner, segmentBytes: 1 << 17 });
  const [configuration] = wal.atOpen.configurations;
  if (configuration === undefined) throw new Error('the log begins with the members');
  const registry = createRegistry(registryDefaults);
  for (const { payload } of entriesOf({ instances: received })) {
    registry.apply(decodeCommand(payload));
  }
  const index = logIndex(received + 1);
  const state = await openStateStore(dataDir.statePath, { stateHasher, owner });
  const stage = await state.stage({ index, term: term(2), configuration, meta: registry.meta() });
  await stage.add(registry.takeDirty().toSorted((a, b) => (a.key < b.key ? -1 : 1)));
  await stage.seal();
  await wal.append({
    sequence: 0,
    term: term(2),
    hardState: { ...wal.atOpen.hardState, commitIndex: index },
    truncateAfter: undefined,
    compacted: { index, term: term(2), configuration },
    entries: [],
  });
  await state.close();
  await wal.close();
  await dataDir.release();
}
