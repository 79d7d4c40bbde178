// npm run suite -- helm: the Helm chart on a real API server, with its pods as local processes.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Command } from 'commander';
import { messageOf } from '../../../../src/lib/errors.ts';
import {
  installKubernetes,
  KubernetesCluster,
  type KubernetesTools,
} from '../../../support/kubernetes.ts';
import { interruption, print, runTrials, summarize, type Trial } from '../../../support/trials.ts';
import { parseUsage, usageOrExit } from '../../../support/usage.ts';
import { Kubelet } from './kubelet.ts';
import { stepsOf } from './lifecycle.ts';
import { Release, type ReleaseContext } from './release.ts';
import { Sandboxes } from './sandbox.ts';
import { rejectInvalidValues, validate } from './validation.ts';

const SUITE = 'npm run suite -- helm';
const UNSHARE = ['--map-root-user', '--mount', '--net'];
/** Set for the run that this program starts in private namespaces. */
const ISOLATED = 'HELM_SUITE_ISOLATED';

const { only = '' } = usageOrExit((args) =>
  parseUsage(
    new Command(SUITE)
      .description(
        'validates the Helm chart, and runs docs/operations/kubernetes.md on local processes',
      )
      .option('--only <text>', 'only the trials whose name contains this text'),
    args,
  ).opts<{ readonly only?: string }>(),
);
const signal = interruption();

const trialOf = (name: string, run: () => Promise<string>): readonly Trial[] =>
  name.includes(only) ? [{ name, replay: `${SUITE} --only '${name}'`, run }] : [];

const validationTrials = (cluster: KubernetesCluster): readonly Trial[] => [
  ...trialOf('chart: invalid values', () => rejectInvalidValues(cluster)),
  ...trialOf('chart: default values', () => validate(cluster, 'default')),
  ...trialOf('chart: all options', () => validate(cluster, 'all')),
];

async function runRelease(
  context: ReleaseContext,
  directory: string,
  secure: boolean,
): Promise<string> {
  const { kubelet } = context;
  const release = new Release(context, join(directory, secure ? 'secure' : 'plain'), secure);
  await release.shell('kubectl delete namespace rollcall --ignore-not-found');
  kubelet.problems.length = 0;
  const steps = stepsOf(secure);
  for (const [name, run] of steps) {
    try {
      print(`  ${name}: ${await run(release, kubelet)}`);
    } catch (error) {
      throw new Error(`${name}: ${messageOf(error)}\n${kubelet.describe()}`, { cause: error });
    }
  }
  return `${steps.length} steps`;
}

async function runIsolated(tools: KubernetesTools, directory: string): Promise<number> {
  const sandboxes = new Sandboxes(directory);
  await using cluster = await KubernetesCluster.start(tools);
  await using kubelet = new Kubelet(cluster, sandboxes, directory);
  const context = { tools, cluster, kubelet, signal };
  const trials = [
    ...validationTrials(cluster),
    ...trialOf('pods: plaintext', () => runRelease(context, directory, false)),
    ...trialOf('pods: TLS and tokens', () => runRelease(context, directory, true)),
  ];
  return summarize(await runTrials(trials, print, signal), 0, print);
}

async function main(): Promise<number> {
  const installation = installKubernetes();
  if (installation.kind === 'unavailable') throw new Error(installation.reason);
  const directory = process.env[ISOLATED];
  // A new network namespace has no addresses, so a stray variable cannot change the host's network.
  if (directory !== undefined && Object.keys(networkInterfaces()).length === 0) {
    return runIsolated(installation.tools, directory);
  }
  if (spawnSync('unshare', [...UNSHARE, 'ip', 'link', 'add', 'type', 'veth']).status !== 0) {
    print('skipped: running pods needs Linux with user namespaces, unshare, nsenter and ip');
    await using cluster = await KubernetesCluster.start(installation.tools);
    return summarize(await runTrials(validationTrials(cluster), print, signal), 2, print);
  }
  const temporary = mkdtempSync(join(tmpdir(), 'rollcall-helm-'));
  const program = [process.execPath, '--enable-source-maps', fileURLToPath(import.meta.url)];
  const child = spawn('unshare', [...UNSHARE, ...program, '--only', only], {
    stdio: 'inherit',
    env: { ...process.env, [ISOLATED]: temporary },
    // Its own group, so that Ctrl-C reaches it only once, through this process.
    detached: true,
  });
  signal.addEventListener('abort', () => child.kill('SIGTERM'));
  await once(child, 'exit');
  rmSync(temporary, { recursive: true, force: true });
  return child.exitCode ?? 1;
}

process.exitCode = await main();
