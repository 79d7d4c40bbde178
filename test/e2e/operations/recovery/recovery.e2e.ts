// npm run suite -- recovery: runs the runbooks of docs/operations/recovery.md, tls.md and
// operations.md (backup, lost disk, membership changes) on server processes, with clients that keep
// state from before the recovery.
import { print } from '../../../support/print.ts';
import { FULL, scenario } from '../../../support/scenario.ts';
import { allLost } from './all-lost.ts';
import { certificates } from './certificates.ts';
import { diskReplaced } from './disk-replaced.ts';
import { interrupted } from './interrupted.ts';
import { logsPutBack } from './logs-put-back.ts';
import { majorityLost } from './majority-lost.ts';
import { members } from './members.ts';
import { RecoveryCluster } from './recovery-cluster.ts';
import { scheduledBackup } from './scheduled-backup.ts';

const onCluster = (run: (env: RecoveryCluster) => Promise<string>) => async () => {
  await using env = await RecoveryCluster.start();
  try {
    return await run(env);
  } catch (error) {
    print(env.cluster.logTails());
    throw error;
  }
};

scenario('all-lost', onCluster(allLost));
scenario('scheduled-backup', onCluster(scheduledBackup));
scenario('majority-lost', onCluster(majorityLost));
scenario('disk-replaced', onCluster(diskReplaced));
scenario('members', onCluster(members));
// Variants, and scenarios that wait for a node's timeout.
scenario('logs-put-back', onCluster(logsPutBack), FULL);
scenario('interrupted', onCluster(interrupted), FULL);
scenario('certificates', onCluster(certificates), FULL);
