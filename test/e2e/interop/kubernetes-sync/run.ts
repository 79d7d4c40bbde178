// npm run suite -- kubernetes-sync: `rollcall mirror kubernetes` between a real API server and a
// Rollcall cluster. Each step builds on the earlier ones.
import { Command } from 'commander';
import { installKubernetes, KubernetesCluster } from '../../../support/kubernetes.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { print } from '../../../support/trials.ts';
import { parseUsage, usageOrExit } from '../../../support/usage.ts';
import { Environment, installAccount } from './environment.ts';
import { Faults } from './faults.ts';
import { dryRun, instances, permissions, pods } from './mapping.ts';

const command = new Command('npm run suite -- kubernetes-sync').option(
  '--quick',
  'leave out the faults',
  false,
);
const { quick } = usageOrExit((args) => parseUsage(command, args).opts<{ quick: boolean }>());

const installation = installKubernetes();
if (installation.kind === 'unavailable') throw new Error(installation.reason);

async function step(name: string, run: () => Promise<string>): Promise<void> {
  const startedMs = performance.now();
  const summary = await run();
  print(`${name}: ${summary} (${Math.round((performance.now() - startedMs) / 1000)} s)`);
}

await using kubernetes = await KubernetesCluster.start(installation.tools);
await using rollcall = await ProcessCluster.start({ nodeFlags: [] });
using environment = new Environment(kubernetes, rollcall, await installAccount(kubernetes));

await step('permissions', () => permissions(environment));
await step('dry run', () => dryRun(environment));
const faults = new Faults(environment, environment.startMirror());
await step('pods to Rollcall', () => pods(environment));
await step('instances to Kubernetes', () => instances(environment));
if (!quick) {
  await step('both directions', () => faults.bothDirections());
  await step('API server restart', () => faults.apiServerRestart());
  await step('410 Gone', () => faults.gone());
  await step('Rollcall outage', () => faults.rollcallOutage());
  await step('kill -9', () => faults.killedMirror());
  await step('second cluster', () => faults.secondCluster(installation.tools));
}
print('passed');
