// npm run suite -- helm: the Helm chart on a real API server, with its pods as local processes.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { aroundAll, type TestContext } from 'vitest';
import { messageOf } from '../../../../src/shared/lib/errors.ts';
import { tempDir } from '../../../support/disposable.ts';
import {
  installKubernetes,
  KubernetesCluster,
  type KubernetesTools,
} from '../../../support/kubernetes.ts';
import { print } from '../../../support/print.ts';
import { FULL, scenario } from '../../../support/scenario.ts';
import { stuckRollout, variants, withoutLookup } from './deployment.ts';
import { isIsolated } from './isolation.ts';
import { Kubelet } from './kubelet.ts';
import { IPV6_STEPS, SMOKE_STEPS, stepsOf } from './lifecycle.ts';
import { Release } from './release.ts';
import { Sandboxes } from './sandbox.ts';
import { rejectInvalidValues, validate } from './validation.ts';

let tools: KubernetesTools;
let directory: string;
let cluster: KubernetesCluster;
/** Undefined outside the private namespaces. */
let kubelet: Kubelet | undefined;
let sandboxes: Sandboxes | undefined;

aroundAll(async (runScenarios) => {
  tools = installKubernetes();
  using temp = tempDir('helm');
  directory = temp.path;
  sandboxes = isIsolated() ? new Sandboxes(directory) : undefined;
  await using kubernetes = await KubernetesCluster.start(tools);
  await using pods = sandboxes && new Kubelet(kubernetes, sandboxes, directory);
  [cluster, kubelet] = [kubernetes, pods];
  await runScenarios();
});

async function runRelease(
  { signal, skip, task }: TestContext,
  secure: boolean,
  steps = stepsOf(secure),
): Promise<string> {
  if (kubelet === undefined) {
    return skip('running pods needs Linux with user namespaces, unshare, nsenter and ip');
  }
  const context = { tools, cluster, kubelet, signal };
  const release = new Release(context, join(directory, task.id), secure);
  await release.shell('kubectl delete namespace rollcall --ignore-not-found');
  kubelet.problems.length = 0;
  for (const [name, run] of steps) {
    try {
      print(`  ${name}: ${await run(release, kubelet)}`);
    } catch (error) {
      throw new Error(`${name}: ${messageOf(error)}\n${kubelet.describe()}`, { cause: error });
    }
  }
  return `${steps.length} steps`;
}

scenario('chart: invalid values', () => rejectInvalidValues(cluster));
scenario('chart: default values', () => validate(cluster, 'default'));
scenario('chart: all options', () => validate(cluster, 'all'));
scenario('chart: without lookup', () => withoutLookup(cluster));
scenario('chart: stuck rollout', () => stuckRollout(cluster));
scenario('chart: variants', () => variants(cluster, directory));
scenario('pods: smoke test', (context) => runRelease(context, false, SMOKE_STEPS), FULL);
scenario(
  'pods: IPv6 only',
  (context) => {
    context.skip(!existsSync('/proc/net/if_inet6'), 'this host has no IPv6');
    if (sandboxes !== undefined) context.onTestFinished(sandboxes.useIpv6());
    return runRelease(context, false, IPV6_STEPS);
  },
  FULL,
);
scenario('pods: plaintext', (context) => runRelease(context, false), FULL);
scenario('pods: TLS and tokens', (context) => runRelease(context, true), FULL);
