// The log checks of `rollcall check-data`: verifies every frame, and that the log belongs to the
// cluster in the identity file.
import { readdir } from 'node:fs/promises';
import { basename } from 'node:path';
import { plural } from '../../../shared/text/plural.ts';
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';
import { decodeClusterRecord } from '../../ports/cluster-record.ts';
import { type AddFinding, findingAdder, advice, type Finding } from './data-finding.ts';
import { DamagedLogError } from '../errors.ts';
import type { Identity } from '../data-dir/identity.ts';
import { type InspectedLog, inspectLog, ownerOfLog } from '../wal/inspect.ts';
import { unfinishedSuffix } from '../wal/segment.ts';

/** Returns undefined if the log cannot be read to its end. */
export async function checkLog(
  walPath: string,
  identity: Identity | undefined,
  findings: Finding[],
): Promise<InspectedLog | undefined> {
  const add = findingAdder(findings, 'log');
  let log: InspectedLog;
  try {
    log = await inspectLog(walPath, identity?.incarnation ?? (await ownerOfLog(walPath)) ?? '');
  } catch (error) {
    if (error instanceof UnknownFormatError) {
      add('later', `${error.message}.`, advice.useNewerVersion);
      return undefined;
    }
    if (!(error instanceof DamagedLogError)) throw error;
    add('damaged', `${error.damage}.`, advice.autoRejoin);
    return undefined;
  }
  const { compacted, lastIndex, hardState } = log.atOpen;
  if (lastIndex === 0) {
    const isLost = identity !== undefined && identity.clusterUuid !== '';
    const joined = identity?.replaces === undefined ? 'joined a cluster' : 'rejoined its cluster';
    if (isLost)
      add('damaged', 'The log is empty, but this node has joined a cluster.', advice.autoRejoin);
    else add('sound', `The log is empty: the node has not ${joined} yet.`);
    return isLost ? undefined : log;
  }
  const first = compacted.index + 1;
  const entries =
    first > lastIndex
      ? `no entry after ${compacted.index}`
      : first === lastIndex
        ? `entry ${first}`
        : `entries ${first} to ${lastIndex}`;
  add(
    'sound',
    `The log is intact: ${log.segments === 1 ? 'one segment' : plural(log.segments, 'segment')} with ${entries}, term ${hardState.term}, known to be committed up to ${hardState.commitIndex}.`,
  );
  if (log.torn !== undefined) {
    const { file, offset, bytes } = log.torn;
    const text = `The last write was torn and never acknowledged: ${plural(bytes, 'byte')} at byte ${offset} of ${basename(file)}.`;
    add(
      'note',
      text,
      'Nothing to do: the next start truncates it. This is expected only after a power failure.',
    );
  }
  const unfinished = (await readdir(walPath)).filter((name) => name.endsWith(unfinishedSuffix));
  if (unfinished.length > 0) {
    add(
      'note',
      `A segment was being prepared: ${unfinished.join(', ')}.`,
      'Nothing to do: the next start removes it.',
    );
  }
  checkCluster(log, identity, add);
  return log;
}

/** Checks that the log and the identity name the same cluster. */
function checkCluster(
  { atOpen }: InspectedLog,
  identity: Identity | undefined,
  add: AddFinding,
): void {
  const { payload } = atOpen.configurations.at(-1) ?? atOpen.compacted.configuration;
  try {
    const record = decodeClusterRecord(payload);
    const members = record.members.map(
      (member) => member.nodeId + (member.learner ? ' (learner)' : ''),
    );
    const isForeign =
      identity !== undefined &&
      (identity.clusterId !== record.clusterId ||
        (identity.clusterUuid !== '' && identity.clusterUuid !== record.clusterUuid));
    if (isForeign) {
      add(
        'damaged',
        `The log belongs to cluster ${record.clusterId} (${record.clusterUuid}), but identity.json belongs to another cluster.`,
        advice.replaceNode,
      );
    } else add('sound', `Cluster members at the end of the log: ${members.join(', ')}.`);
  } catch (error) {
    if (error instanceof UnknownFormatError)
      add('later', `${error.message}.`, advice.useNewerVersion);
    else add('damaged', 'The log contains no cluster membership.', advice.replaceNode);
  }
}
