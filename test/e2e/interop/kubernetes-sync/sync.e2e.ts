// npm run suite -- kubernetes-sync: `rollcall mirror kubernetes` between a real API server and a
// Rollcall cluster. Each step builds on the earlier ones.
import { aroundAll } from 'vitest';
import {
  installKubernetes,
  KubernetesCluster,
  type KubernetesTools,
} from '../../../support/kubernetes.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { FULL, scenario, stopAtFirstFailure } from '../../../support/scenario.ts';
import { Environment, installAccount } from './environment.ts';
import { Faults } from './faults.ts';
import { dryRun, instances, permissions, podLabels, pods } from './mapping.ts';

let tools: KubernetesTools;
let environment: Environment;
/** Has the running mirror. */
let faults: Faults;

aroundAll(async (runSteps) => {
  tools = installKubernetes();
  await using kubernetes = await KubernetesCluster.start(tools);
  await using rollcall = await ProcessCluster.start({ nodeFlags: [] });
  using started = new Environment(kubernetes, rollcall, await installAccount(kubernetes));
  environment = started;
  await runSteps();
});

stopAtFirstFailure();
scenario('permissions', () => permissions(environment));
scenario('dry run', () => dryRun(environment));
scenario('pod labels', () => podLabels(environment));
scenario('pods to Rollcall', () => {
  faults = new Faults(environment, environment.startMirror());
  return pods(environment);
});
scenario('instances to Kubernetes', () => instances(environment));
scenario('both directions', () => faults.bothDirections(), FULL);
scenario('API server restart', () => faults.apiServerRestart(), FULL);
scenario('410 Gone', () => faults.gone(), FULL);
scenario('Rollcall outage', () => faults.rollcallOutage(), FULL);
scenario('kill -9', () => faults.killedMirror(), FULL);
scenario('second cluster', () => faults.secondCluster(tools), FULL);
