// Verifies a backup and counts what it contains, for `rollcall snapshot inspect`.
import { isCopyId } from '../../../shared/model/routing/copy-id.ts';
import { ACCESS_CONTROL_ENABLED_KEY, grantKey } from '../../registry/index.ts';
import { type BackupSummary, verifyStream } from './backup-file.ts';

export interface BackupContents extends BackupSummary {
  /** Excludes the copies that service definitions make. */
  readonly instances: number;
  /** The namespaces that have instances. */
  readonly namespaces: number;
  readonly grants: number;
  readonly hasAccessControl: boolean;
}

/** Instances are stored under `i/NAMESPACE/ID`. */
const INSTANCE_KEY = /^i\/([^/]+)\/(.*)$/;
const GRANT_PREFIX = grantKey('');

/** Throws the errors of `stream`, CorruptBackupError or UnknownFormatError. */
export async function inspectBackup(
  name: string,
  stream: AsyncIterable<Uint8Array>,
): Promise<BackupContents> {
  const counts = { instances: 0, grants: 0, hasAccessControl: false };
  const namespaces = new Set<string>();
  const summary = await verifyStream(name, stream, (records) => {
    for (const { key } of records) {
      if (key === ACCESS_CONTROL_ENABLED_KEY) counts.hasAccessControl = true;
      if (key.startsWith(GRANT_PREFIX)) counts.grants += 1;
      const [, namespace, instanceId = ''] = INSTANCE_KEY.exec(key) ?? [];
      if (namespace === undefined || isCopyId(instanceId)) continue;
      counts.instances += 1;
      namespaces.add(namespace);
    }
  });
  return { ...summary, ...counts, namespaces: namespaces.size };
}
