// npm run suite -- compose: tests docker-compose.cluster.yml and docker-compose.secure.yml with the
// commands of docs/operations/containers.md. Covers build, start, recovery from kill -9, stop and
// restart, restore, the demo, and upgrades from releases under load. Needs a container engine.
import { Command, Option } from 'commander';
import { ComposeCluster, addressesInUse } from './compose-cluster.ts';
import { failOverConsole } from './console-failover.ts';
import { runDemo } from './demo-profile.ts';
import { type Engine, findEngine } from './engine.ts';
import { buildImage, firstStart } from './first-start.ts';
import { healFromKill, survivesDown } from './heal.ts';
import { images, removeImages } from './images.ts';
import { replaceLostVolume } from './lost-volume.ts';
import { restoreBackup } from './restore.ts';
import { runSecured } from './secured.ts';
import type { Trial } from './trial.ts';
import { buildBefore, buildNext, type Release, releases, rollUpgrade } from './upgrade.ts';

interface Flags {
  readonly quick?: true;
  readonly from?: string;
  readonly secure?: true;
  readonly console?: true;
  readonly json?: true;
  readonly seed: string;
}

type Scenario = (trial: Trial) => Promise<void>;

async function runAll(trial: Trial, quick: boolean): Promise<void> {
  await buildImage(trial);
  const first = await firstStart(trial);
  await healFromKill(trial, first);
  if (!quick) {
    await survivesDown(trial);
    await replaceLostVolume(trial);
    await restoreBackup(trial);
  }
  await runDemo(trial);
}

const upgradeFrom =
  ({ commit, order }: Release): Scenario =>
  async (trial) => {
    const from = await buildBefore(trial, commit);
    await buildNext(trial);
    await rollUpgrade(trial, from, order);
  };

async function runWithTls(trial: Trial): Promise<void> {
  await buildImage(trial);
  await runSecured(trial);
}

async function runWithBrowser(trial: Trial): Promise<void> {
  await buildImage(trial);
  await firstStart(trial);
  await failOverConsole(trial);
}

async function upgradeToItself(trial: Trial): Promise<void> {
  await buildNext(trial);
  await rollUpgrade(trial, images.local, 'n1 first');
}

/**
 * Each scenario starts without containers and may end in any state. Quick mode skips those that
 * need another build or start.
 */
function scenarios({ quick, from, secure, console: isConsole }: Flags): readonly Scenario[] {
  if (isConsole === true) return [runWithBrowser];
  if (secure === true) return [runWithTls];
  if (from !== undefined) return releases.filter(({ commit }) => commit === from).map(upgradeFrom);
  if (quick !== true)
    return [
      (trial) => runAll(trial, false),
      runWithTls,
      runWithBrowser,
      ...releases.map(upgradeFrom),
    ];
  return [(trial) => runAll(trial, true), runWithTls, upgradeToItself];
}

/** Runs `work` on a cluster and removes the cluster afterwards, even on failure or interruption. */
async function withCluster(
  engine: Engine,
  print: (line: string) => void,
  work: (cluster: ComposeCluster) => Promise<void>,
): Promise<void> {
  const cluster = new ComposeCluster({ engine, image: images.local });
  let interrupted = false;
  const onSignal = (signal: NodeJS.Signals): void => {
    if (interrupted) return;
    interrupted = true;
    print(`${signal}: removing containers, volumes and images`);
    const code = signal === 'SIGINT' ? 130 : 143;
    void cluster.remove().finally(() => {
      removeImages();
      process.exit(code);
    });
  };
  for (const signal of stopSignals) process.on(signal, onSignal);
  try {
    await work(cluster);
  } catch (error) {
    // Ignore errors caused by an interruption; the signal handler exits the process.
    if (interrupted) await new Promise(() => undefined);
    print(cluster.logTails(30));
    throw error;
  } finally {
    await cluster.remove();
    for (const signal of stopSignals) process.off(signal, onSignal);
  }
}

const stopSignals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

async function runScenarios(engine: Engine, flags: Flags, print: (line: string) => void) {
  const metrics = new Map<string, number>();
  // Remove the leftovers of a killed earlier run.
  await new ComposeCluster({ engine, image: images.local }).remove();
  const { nodes } = new ComposeCluster({ engine, image: images.local });
  const addresses = nodes.flatMap(({ clientAddress, httpAddress }) => [clientAddress, httpAddress]);
  const inUse = await addressesInUse(addresses);
  if (inUse.length > 0) {
    throw new Error(`${inUse.join(', ')} in use: stop the process, such as \`rollcall dev\``);
  }
  const seed = Number(flags.seed);
  let passed = 0;
  try {
    for (const scenario of scenarios(flags)) {
      await withCluster(engine, print, (cluster) => scenario({ cluster, print, metrics, seed }));
      passed++;
    }
  } finally {
    removeImages();
  }
  return { passed, figures: metrics };
}

async function runCompose(flags: Flags): Promise<void> {
  const beganMs = performance.now();
  const stream = flags.json === true ? process.stderr : process.stdout;
  const print = (line: string): void => {
    const seconds = ((performance.now() - beganMs) / 1000).toFixed(1).padStart(6);
    stream.write(`${seconds} s  ${line}\n`);
  };
  const engine = findEngine();
  if (engine.kind === 'none') {
    process.stderr.write(`suite compose: ${engine.reason}\n`);
    process.exitCode = 2;
    return;
  }
  print(`${engine.versions}${flags.quick === true ? ', quick' : ''}, seed ${flags.seed}`);
  try {
    const { passed, figures: metrics } = await runScenarios(engine, flags, print);
    const report = { passed, failed: 0, engine: engine.versions, ...Object.fromEntries(metrics) };
    if (flags.json === true) process.stdout.write(`${JSON.stringify(report)}\n`);
    else stream.write(`${passed} passed, 0 failed\n`);
  } catch (error) {
    stream.write(`0 passed, 1 failed\n`);
    throw error;
  }
}

await new Command('npm run suite -- compose')
  .description('tests docker-compose.cluster.yml by the commands of docs/operations/containers.md')
  .option('--quick', 'skip lost volumes; upgrade only to the same code, in one node order')
  .addOption(
    new Option('--from <commit>', 'only the upgrade from this release')
      .choices(releases.map(({ commit }) => commit))
      .conflicts('quick'),
  )
  .addOption(new Option('--secure', 'only docker-compose.secure.yml').conflicts(['quick', 'from']))
  .addOption(
    new Option('--console', 'only the failover of the web console').conflicts([
      'quick',
      'from',
      'secure',
    ]),
  )
  .option('--seed <n>', 'seed for the workload', '1')
  .option('--json', 'print measurements as JSON on stdout, and progress on stderr')
  .action((flags: Flags) => runCompose(flags))
  .parseAsync();
