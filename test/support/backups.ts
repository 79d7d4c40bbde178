// Builds backups without a node, from a registry with instances and deduplication entries.
import { logIndex, nodeId, term } from '../../src/shared/lib/ids.ts';
import { BackupEncoder } from '../../src/core/ports/backup-stream.ts';
import { bootstrapRecord, encodeClusterRecord } from '../../src/core/ports/cluster-record.ts';
import {
  createRegistry,
  decodeCommand,
  type RegistryMeta,
  registryDefaults,
  type StoredRecord,
} from '../../src/core/registry/index.ts';
import { entriesOf } from './data-dirs.ts';

export interface BackupContent {
  readonly records: readonly StoredRecord[];
  readonly meta: RegistryMeta;
  /** The total that the file declares. Default: the number of records. */
  readonly total?: number;
  readonly savedAtMs?: number;
}

/** The state of a data directory built from this plan (data-dirs.ts). */
export function contentOf(instances: number, changes = 0): BackupContent {
  const registry = createRegistry(registryDefaults);
  for (const { payload } of entriesOf({ instances, changes }))
    registry.apply(decodeCommand(payload));
  const records = registry.takeDirty().filter(({ value }) => value !== undefined);
  return { records, meta: registry.meta() };
}

const record = bootstrapRecord('rollcall', [
  { nodeId: nodeId('n1'), incarnation: 'a'.repeat(32), peerAddress: 'a:1', clientAddress: 'a:2' },
]);

export async function* backupParts(content: BackupContent): AsyncGenerator<Uint8Array> {
  const { records, meta, total = records.length, savedAtMs = 1_800_000_000_000 } = content;
  const encoder = new BackupEncoder();
  yield encoder.fileInfo({ savedAtMs, nodeId: 'n1', softwareVersion: '1.2.3' });
  const header = {
    clusterId: 'rollcall',
    clusterUuid: record.clusterUuid,
    index: logIndex(100),
    term: term(2),
    configuration: { index: logIndex(1), payload: encodeClusterRecord(record) },
    meta,
  };
  const middle = records.length >> 1;
  const first = { header, records: records.slice(0, middle), total: undefined };
  const last = { header: undefined, records: records.slice(middle), total };
  yield encoder.content(first);
  yield encoder.content(last);
}
