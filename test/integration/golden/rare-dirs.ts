// Builds data directories in rare states from files left by real processes: a quarantined log, a
// failed disk, an interrupted recovery and a readmitted member.
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { defined } from '../../../src/shared/lib/assert.ts';
import { nodeId } from '../../../src/shared/lib/ids.ts';
import { openDataDir } from '../../../src/core/storage/data-dir/data-dir.ts';
import { writeFailureMarker } from '../../../src/core/storage/data-dir/disk-failure-marker.ts';
import { NEW_EPOCH_DIR } from '../../../src/core/storage/data-dir/epoch-directory.ts';
import { pollUntil } from '../../support/poll.ts';
import type { ProcessCluster } from '../../support/process-cluster.ts';

const TIMEOUT_MS = 60_000;

/** n1 has quarantined its log and not restarted. Here damaged-log is intact and can be restored. */
export async function makeQuarantinedDir(directory: string): Promise<void> {
  const dataDir = await openDataDir(directory, { nodeId: 'n1', clusterId: 'rollcall' });
  const members = ['n2', 'n3'].map((id) => ({
    nodeId: nodeId(id),
    peerAddress: `${id}.example:7401`,
  }));
  await dataDir.quarantineLog({ found: 'The log is damaged: 0000000001.wal, byte 512', members });
  await dataDir.release();
}

export async function makeFailedDiskDir(directory: string): Promise<void> {
  await writeFailureMarker(directory, {
    reason: 'Syncing the log: EIO',
    unixTimeMs: 1_800_000_000_000,
  });
}

/** Turns the result of `rollcall recover` into its state just before it replaced the old data. */
export function makeInterruptedDir(recovered: string): void {
  const built = join(recovered, NEW_EPOCH_DIR);
  mkdirSync(built);
  for (const part of ['identity.json', 'wal', 'state']) {
    renameSync(join(recovered, part), join(built, part));
  }
}

/** n3 loses its log and is readmitted, so that the other nodes' logs record each step. */
export async function loseLogAndRejoin(cluster: ProcessCluster): Promise<void> {
  const lost = defined(cluster.nodes[2], 'there are three');
  await lost.kill('SIGTERM');
  rmSync(join(lost.dataDir, 'wal'), { recursive: true });
  lost.start();
  await pollUntil(
    async () => {
      const { members } = await lost.status();
      const own = members.find(({ node_id: id }) => id === lost.id);
      return own?.learner === false && !existsSync(join(lost.dataDir, 'damaged-log'));
    },
    { what: 'n3 to rejoin', timeoutMs: TIMEOUT_MS, explain: () => cluster.logTails() },
  );
}
