// npm run suite -- consul-clients: unmodified Consul clients against a three-node cluster.
import { Command, Option } from 'commander';
import { interruption, print, runTrials, summarize, type Trial } from '../../../support/trials.ts';
import { parseUsage, usageOrExit } from '../../../support/usage.ts';
import { consulCli } from './clients/cli.ts';
import { consulTemplate } from './clients/consul-template.ts';
import { goApi, npmConsul, pyConsul } from './clients/libraries.ts';
import { prometheus } from './clients/prometheus.ts';
import { springScenarios } from './clients/spring.ts';
import { traefikScenarios } from './clients/traefik.ts';
import { Cluster } from './cluster.ts';
import { leaderKill } from './leader-kill.ts';
import type { Scenario, Test } from './scenario.ts';

const QUICK = [npmConsul, pyConsul, consulCli, leaderKill];
const ALL = [...QUICK, goApi, prometheus, ...traefikScenarios, consulTemplate, ...springScenarios];

const { quick, only } = usageOrExit((args) => {
  const names = ALL.map(({ name }) => name);
  const command = new Command('npm run suite -- consul-clients')
    .option('--quick', 'only npm, Python, the CLI and one leader kill', false)
    .addOption(new Option('--only <name...>', 'run only these scenarios').choices(names));
  return parseUsage(command, args).opts<{ quick: boolean; only?: readonly string[] }>();
});

let reusable: Cluster | undefined;

async function runOnCluster(test: Test, leavesClusterEmpty: boolean): Promise<string> {
  const cluster = reusable ?? (await Cluster.start());
  reusable = undefined;
  try {
    const summary = await test(cluster);
    if (leavesClusterEmpty) reusable = cluster;
    return summary;
  } finally {
    if (reusable === undefined) await cluster.stop();
  }
}

/** The trial fails if the scenario's client cannot be installed. */
async function trialOf(scenario: Scenario): Promise<Trial> {
  const { name, prepare, leavesClusterEmpty = false } = scenario;
  const replay = `npm run suite -- consul-clients${quick ? ' --quick' : ''} --only ${name}`;
  try {
    const test = await prepare({ quick });
    return { name, replay, run: () => runOnCluster(test, leavesClusterEmpty) };
  } catch (error) {
    return { name, replay, run: () => Promise.reject(error) };
  }
}

const selected = only ? ALL.filter(({ name }) => only.includes(name)) : quick ? QUICK : ALL;
const trials = await Promise.all(selected.map(trialOf));
const counts = await runTrials(trials, print, interruption());
await reusable?.stop();
process.exitCode = summarize(counts, 0, print);
