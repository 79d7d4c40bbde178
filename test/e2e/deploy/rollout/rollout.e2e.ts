// npm run suite -- rollout: a rolling deployment under 300 calls per second. No call may fail, even
// if the leader dies meanwhile. As a control, some calls must fail without draining.
import { systemRuntime } from '../../../../src/programs/server/system-clock.ts';
import { ClientError, RegistryClient } from '../../../../src/client/index.ts';
import { describeFailure } from '../../../support/deployment/calls.ts';
import {
  Deployment,
  type Launch,
  serviceCommand,
  underRun,
} from '../../../support/deployment/deployment.ts';
import { pollUntil } from '../../../support/poll.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { FULL, scenario } from '../../../support/scenario.ts';
import { rollFrameworks } from './frameworks.ts';

const REPLACEMENTS = 20;
const CALLS_PER_SECOND = 300;
const APPLY_MS = 50;
/** Much longer than any scheduling delay on a busy machine. */
const CALL_TIMEOUT_MS = 20_000;
const DRAIN_MS = 30_000;
const DONE = 'all watchers have stopped using it';

/** `drainMs` 0 waits for no client. */
const launchWith =
  (drainMs: number): Launch =>
  (placement) => {
    const service = serviceCommand({ id: placement.id, ports: [placement.port] });
    return underRun(placement, `--drain-ms ${drainMs}`, service);
  };
const draining = launchWith(DRAIN_MS);

/**
 * Starts a client on each node, which takes `applyMs` to apply a change, and two instances, so that
 * one is always available.
 */
async function populate(
  deployment: Deployment,
  endpoints: readonly string[],
  applyMs: number,
  launch: Launch,
): Promise<void> {
  for (const at of endpoints.keys()) {
    deployment.addCaller({
      route: 'acknowledging-watch',
      endpoints: [...endpoints.slice(at), ...endpoints.slice(0, at)],
      applyMs,
      callsPerSecond: CALLS_PER_SECOND / endpoints.length,
      timeoutMs: CALL_TIMEOUT_MS,
    });
  }
  await deployment.add(launch);
  await deployment.add(launch);
}

async function withoutFailure(deployment: Deployment, summary: string): Promise<string> {
  const calls = await deployment.finish();
  const [first] = deployment.failures;
  if (first !== undefined) throw new Error(`${calls}, the first: ${describeFailure(first)}`);
  return `${summary}; ${calls}`;
}

function expectSafe(lastLine: string): void {
  if (!lastLine.includes(DONE)) throw new Error(`the drain did not complete: ${lastLine}`);
}

async function replaced({ endpoints }: ProcessCluster): Promise<string> {
  await using deployment = new Deployment({ endpoints });
  await populate(deployment, endpoints, APPLY_MS, draining);
  for (let replacement = 0; replacement < REPLACEMENTS; replacement++) {
    await deployment.add(draining);
    expectSafe(await deployment.removeOldest());
  }
  return await withoutFailure(deployment, `${REPLACEMENTS} replacements`);
}

/** Kills the leader while clients are still applying a change, which some received from it. */
async function leaderKilled(cluster: ProcessCluster): Promise<string> {
  const { endpoints } = cluster;
  await using deployment = new Deployment({ endpoints });
  await populate(deployment, endpoints, 1500, draining);
  await deployment.add(draining);
  const lastLine = await deployment.removeOldest(async (id) => {
    await untilGone(endpoints, id);
    const leader = await cluster.waitForLeader();
    await leader.kill('SIGKILL');
    leader.start();
  });
  expectSafe(lastLine);
  await cluster.waitForLeader();
  return await withoutFailure(deployment, 'the drain continued');
}

async function untilGone(endpoints: readonly string[], id: string): Promise<void> {
  const client = new RegistryClient({ endpoints, runtime: systemRuntime });
  const isGone = (): Promise<boolean> =>
    client.getInstance({ instance_id: id }).then(
      () => false,
      (error: unknown) => error instanceof ClientError && error.status === 'NOT_FOUND',
    );
  await pollUntil(isGone, { what: `${id} to be deregistered`, timeoutMs: 30_000 });
  client.close();
}

async function withoutDrain({ endpoints }: ProcessCluster): Promise<string> {
  await using deployment = new Deployment({ endpoints });
  const launch = launchWith(0);
  await populate(deployment, endpoints, APPLY_MS, launch);
  for (let replacement = 1; replacement <= REPLACEMENTS; replacement++) {
    await deployment.add(launch);
    await deployment.removeOldest();
    const [first] = deployment.failures;
    if (first !== undefined)
      return `a call failed at replacement ${replacement}: ${describeFailure(first)}`;
  }
  throw new Error(`inconclusive: no call failed: ${await deployment.finish()}`);
}

const onCluster = (run: (cluster: ProcessCluster) => Promise<string>) => async () => {
  await using cluster = await ProcessCluster.start();
  return await run(cluster);
};
const frameworks = (withSdk: boolean) => onCluster((cluster) => rollFrameworks(cluster, withSdk));

scenario('replaced', onCluster(replaced));
scenario('leader-killed', onCluster(leaderKilled));
scenario('not-waited-for', onCluster(withoutDrain));
scenario('frameworks', frameworks(false), FULL);
scenario('frameworks-sdk', frameworks(true), FULL);
