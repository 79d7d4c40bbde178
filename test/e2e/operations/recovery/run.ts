// npm run suite -- recovery: runs the runbooks of docs/operations/recovery.md, tls.md and
// operations.md (backup, lost disk, membership changes) on server processes, with clients that keep
// state from before the recovery.
import { summarize, interruption, print, runTrials, type Trial } from '../../../support/trials.ts';
import { usageOrExit } from '../../../support/usage.ts';
import { allLost } from './all-lost.ts';
import { certificates } from './certificates.ts';
import { diskReplaced } from './disk-replaced.ts';
import { interrupted } from './interrupted.ts';
import { logsPutBack } from './logs-put-back.ts';
import { majorityLost } from './majority-lost.ts';
import { members } from './members.ts';
import { parseOptions, type RecoveryOptions, type ScenarioName, scenarioNames } from './options.ts';
import { RecoveryCluster } from './recovery-cluster.ts';
import { scheduledBackup } from './scheduled-backup.ts';

const scenarios: Readonly<Record<ScenarioName, (env: RecoveryCluster) => Promise<string>>> = {
  'all-lost': allLost,
  'scheduled-backup': scheduledBackup,
  'majority-lost': majorityLost,
  'disk-replaced': diskReplaced,
  'logs-put-back': logsPutBack,
  interrupted,
  members,
  certificates,
};

/** Variants, and scenarios that wait for a node's timeout. */
const slow: ReadonlySet<ScenarioName> = new Set(['logs-put-back', 'interrupted', 'certificates']);

const trialOf = (name: ScenarioName): Trial => ({
  name,
  replay: `npm run suite -- recovery --only ${name}`,
  run: async () => {
    await using env = await RecoveryCluster.start();
    try {
      return await scenarios[name](env);
    } catch (error) {
      print(env.cluster.logTails());
      throw error;
    }
  },
});

async function recover({ only, quick }: RecoveryOptions): Promise<number> {
  const chosen = scenarioNames.filter((name) =>
    only === undefined ? quick !== true || !slow.has(name) : name === only,
  );
  const results = await runTrials(chosen.map(trialOf), print, interruption());
  return summarize(results, 0, print);
}

process.exitCode = await recover(usageOrExit(parseOptions));
