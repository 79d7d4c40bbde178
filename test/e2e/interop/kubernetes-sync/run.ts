// npm run suite -- kubernetes-sync: `rollcall mirror kubernetes` between a real API server and a
// Rollcall cluster. Each step builds on the earlier ones.
import { installKubernetes, KubernetesCluster } from '../../../support/kubernetes.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { print } from '../../../support/trials.ts';
import { Environment, installAccount } from './environment.ts';
import { Faults } from './faults.ts';
import { dryRun, instances, permissions, pods } from './mapping.ts';

const installation = installKubernetes();
if (installation.kind === 'unavailable') {
  print(`skipped: ${installation.reason}`);
  process.exit(3);
}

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
await step('both directions', () => faults.bothDirections());
await step('API server restart', () => faults.apiServerRestart());
await step('410 Gone', () => faults.gone());
await step('Rollcall outage', () => faults.rollcallOutage());
await step('kill -9', () => faults.killedMirror());
await step('second cluster', () => faults.secondCluster(installation.tools));
print('passed');
