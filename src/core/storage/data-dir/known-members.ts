// Finds the members that a node with a lost log can contact (docs/design/storage.md), from the
// intact part of the log and from the state. The names and addresses may be outdated, so a node
// that responds is trusted only if it has this cluster's UUID.
import { logIndex } from '../../../shared/lib/ids.ts';
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';
import { decodeClusterRecord } from '../../ports/cluster-record.ts';
import type { LostLog, Member } from '../../ports/peer-protocol.ts';
import type { Configuration } from '../../raft/index.ts';
import { inspectState } from '../offline/inspect-state.ts';
import type { DataDir } from './data-dir.ts';
import { replayAll } from '../wal/open-wal.ts';
import { emptyReplay } from '../wal/replay.ts';
import { diskFiles } from '../wal/wal-files.ts';

/** The other members in the newest readable configuration. The stores must be closed. */
export async function knownMembers(
  dataDir: Pick<DataDir, 'identity' | 'walPath' | 'statePath'>,
): Promise<LostLog['members']> {
  const { identity, walPath, statePath } = dataDir;
  const found = [
    ...(await configsInLog(walPath, identity.incarnation)),
    ...(await configsInState(statePath, identity.incarnation)),
  ];
  const matching = found.flatMap(({ index, payload }) => {
    const members = membersIn(payload, identity.clusterUuid);
    return members === undefined ? [] : [{ index, members }];
  });
  const newest = matching.toSorted((a, b) => a.index - b.index).at(-1);
  return (newest?.members ?? [])
    .filter(({ nodeId }) => nodeId !== identity.nodeId)
    .map(({ nodeId, peerAddress }) => ({ nodeId, peerAddress }));
}

/** Returns the configurations that precede the first corrupt frame of the log. */
async function configsInLog(directory: string, owner: string): Promise<readonly Configuration[]> {
  const replay = emptyReplay(owner);
  try {
    await replayAll({ directory, files: diskFiles }, replay);
  } catch {
    // Keep what was replayed before the error.
  }
  return [replay.compacted.configuration, ...replay.configurations];
}

/**
 * An unreadable state yields no members. A state from a later version throws, so that it is not
 * quarantined with the log.
 */
async function configsInState(directory: string, owner: string): Promise<readonly Configuration[]> {
  try {
    const { state } = await inspectState(directory, owner, logIndex(0));
    const configuration = state.kind === 'verified' ? state.atOpen.configuration : undefined;
    return configuration === undefined ? [] : [configuration];
  } catch (error) {
    if (error instanceof UnknownFormatError) throw error;
    return [];
  }
}

function membersIn(payload: Uint8Array, clusterUuid: string): readonly Member[] | undefined {
  if (payload.length === 0) return undefined;
  const record = decodeClusterRecord(payload);
  return record.clusterUuid === clusterUuid ? record.members : undefined;
}
