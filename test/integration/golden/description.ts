// Summarizes a data directory or a backup as plain values that can be stored and compared.
import { createRegistryLoader, type StoredRecord } from '../../../src/core/registry/index.ts';
import { VerifiedBackup } from '../../../src/core/storage/offline/backup-file.ts';
import { checkData } from '../../../src/core/storage/offline/data-check.ts';
import type { Finding } from '../../../src/core/storage/offline/data-finding.ts';
import { decodeClusterRecord } from '../../../src/core/ports/cluster-record.ts';
import { defined } from '../../../src/shared/lib/assert.ts';

export interface DataDirDescription {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly clusterUuid: string;
  readonly incarnation: string;
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly term: number;
  readonly members: readonly string[];
  /** The state store's index, before the rest of the log is applied. */
  readonly appliedIndex: number;
  readonly revision: number;
  /** The hash after applying every committed entry. */
  readonly stateHash: string;
  /** Namespace, service, id, generation, sorted. */
  readonly instances: readonly string[];
}

/** Throws with the findings unless the directory is intact. */
export async function describeDataDir(directory: string): Promise<DataDirDescription> {
  const check = await checkData(directory);
  const problems = check.findings.filter(isProblem);
  if (problems.length > 0) throw new Error(problems.map(({ text }) => text).join('\n'));
  const identity = defined(check.identity, 'an intact data-dir has an identity');
  const { atOpen } = defined(check.log, 'an intact data-dir has a log');
  const { registry } = defined(check.rebuilt, 'an intact data-dir has a state');
  const { payload } = atOpen.configurations.at(-1) ?? atOpen.compacted.configuration;
  const { revision, hash } = registry.meta();
  const rows = [...registry.records()].map(
    ({ namespace, serviceName, instanceId, generation }) =>
      `${namespace} ${serviceName} ${instanceId} ${generation}`,
  );
  return {
    nodeId: identity.nodeId,
    clusterId: identity.clusterId,
    clusterUuid: identity.clusterUuid,
    incarnation: identity.incarnation,
    firstIndex: atOpen.compacted.index + 1,
    lastIndex: atOpen.lastIndex,
    term: atOpen.hardState.term,
    members: decodeClusterRecord(payload).members.map(({ nodeId }) => nodeId),
    appliedIndex: check.state.kind === 'verified' ? check.state.atOpen.appliedIndex : 0,
    revision,
    stateHash: hash,
    instances: rows.toSorted(),
  };
}

const isProblem = ({ verdict }: Finding): boolean => verdict !== 'sound' && verdict !== 'note';

export interface BackupDescription {
  readonly savedAtMs: number;
  readonly nodeId: string;
  readonly softwareVersion: string;
  readonly clusterId: string;
  readonly clusterUuid: string;
  readonly index: number;
  readonly revision: number;
  readonly stateHash: string;
  readonly records: number;
  readonly instances: number;
}

export async function describeBackup(path: string): Promise<BackupDescription> {
  const backup = await VerifiedBackup.open(path);
  const { fileInfo, header, records } = backup.summary;
  const all: StoredRecord[] = [];
  for await (const part of backup.records()) all.push(...part);
  await backup.close();
  const loader = createRegistryLoader();
  loader.add(all);
  const loaded = defined(loader.finish(header.meta), 'a verified backup has its hash');
  return {
    ...fileInfo,
    clusterId: header.clusterId,
    clusterUuid: header.clusterUuid,
    index: header.index,
    revision: header.meta.revision,
    stateHash: header.meta.hash,
    records,
    instances: loaded.instanceCount,
  };
}
