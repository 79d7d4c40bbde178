// Backups and restores. The state is prepared as by `snapshot restore`, and written to the simulated
// disks as core/storage/offline/epoch.ts does. Its revision stays, because the checkers count from 1.
import { FIRST_LEVEL } from '../../../src/shared/model/levels/command-levels.ts';
import { logIndex, term } from '../../../src/shared/lib/ids.ts';
import {
  bootstrapRecord,
  encodeMembership,
  withLevel,
} from '../../../src/core/ports/cluster-record.ts';
import type { MemberIdentity } from '../../../src/core/ports/peer-protocol.ts';
import type { LogStore, StateBatch } from '../../../src/core/ports/ports.ts';
import type { RegistryMeta, StoredRecord } from '../../../src/core/registry/index.ts';
import { prepareRestore } from '../../../src/core/storage/offline/restored-state.ts';
import type { MemoryState } from '../../support/memory-state-store.ts';

export interface Backup {
  readonly meta: RegistryMeta;
  readonly records: readonly StoredRecord[];
}

export function backupOf({ last, records }: MemoryState): Backup | undefined {
  return (
    last && { meta: last.meta, records: Array.from(records, ([key, value]) => ({ key, value })) }
  );
}

export async function restoredFrom(backup: Backup, unixTimeMs: number): Promise<Backup> {
  async function* blocks(): AsyncIterable<readonly StoredRecord[]> {
    yield backup.records;
  }
  const restored = await prepareRestore({ meta: backup.meta, records: blocks }, unixTimeMs);
  const records: StoredRecord[] = [];
  for await (const block of restored.records()) records.push(...block);
  return { meta: restored.meta, records };
}

/** The state at entry 1 of a new cluster, whose only voter is `self`. */
export function epochOf(self: MemberIdentity, restored: Backup): StateBatch {
  const record = withLevel(
    bootstrapRecord('simulated', [self]),
    restored.meta.level ?? FIRST_LEVEL,
  );
  const configuration = { index: logIndex(1), payload: encodeMembership(record) };
  return { ...restored, appliedIndex: logIndex(1), appliedTerm: 1, configuration };
}

/** Compacts an empty log at the epoch's first entry, and closes it. */
export async function writeEpochLog(log: LogStore, epoch: StateBatch): Promise<void> {
  const { appliedIndex: index, configuration } = epoch;
  await log.append({
    sequence: 0,
    term: term(1),
    hardState: { term: term(1), votedFor: undefined, commitIndex: index },
    truncateAfter: undefined,
    compacted: { index, term: term(1), configuration },
    entries: [],
  });
  await log.close();
}
