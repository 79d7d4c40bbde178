// Scenario: a majority of the members, and then all, start without their logs, as with unmounted
// disks. Each quarantines its log and finds no quorum to readmit it. After the runbook restores
// damaged-log and the disks are mounted, the same cluster runs again.
import { existsSync, mkdirSync, renameSync, rmdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { pollUntil } from '../../../support/poll.ts';
import type { ProcessNode } from '../../../support/process-cluster.ts';
import { contentOf, expectThat, LongLivedClient } from './client.ts';
import { type RecoveryCluster, untilLogged } from './recovery-cluster.ts';

const instances = 40;
const corruptExitCode = 11;

export async function logsPutBack(env: RecoveryCluster): Promise<string> {
  const { nodes } = env.cluster;
  const client = new LongLivedClient(env.node('n1').clientAddress);
  for (let number = 0; number < instances; number++) {
    await client.registerNew(`i${number}`, 8000 + number, `before-${number}`);
  }
  const before = contentOf(await client.list());
  const token = (await client.watch('')).at(-1)?.resume_token ?? '';
  const two = nodes.filter(({ id }) => id !== 'n1');
  await loseLogs(two);
  await untilWaiting(two);
  await restoreLogs(env, two);
  await env.expectHealthy();
  for (const { dataDir } of two) rmSync(join(dataDir, 'discarded'), { recursive: true });
  await loseLogs(nodes);
  await untilExited(env);
  await restoreLogs(env, nodes);
  await env.expectHealthy();
  const after = contentOf(await client.list());
  expectThat(after.join() === before.join(), 'acknowledged writes are missing (G1)');
  const [first] = await client.watch(token);
  expectThat(first?.reset === false, 'the watch did not resume on the same cluster');
  await client.registerNew('last', 9999, 'last');
  return `${instances} acknowledged writes, none lost; the watch resumed`;
}

async function loseLogs(nodes: readonly ProcessNode[]): Promise<void> {
  for (const node of nodes) await node.kill('SIGTERM');
  for (const node of nodes) unmount(node);
  for (const node of nodes) node.start();
}

/** With one intact member but no majority, the nodes keep waiting for readmission. */
async function untilWaiting(nodes: readonly ProcessNode[]): Promise<void> {
  for (const node of nodes) await untilLogged(node, 'cluster needs a leader');
}

async function untilExited({ cluster }: RecoveryCluster): Promise<void> {
  await pollUntil(() => cluster.nodes.every((node) => !node.running), {
    what: 'all nodes to exit',
    timeoutMs: 120_000,
    explain: () => cluster.logTails(),
  });
  for (const { id, exitCode } of cluster.nodes) {
    expectThat(
      exitCode === corruptExitCode,
      `${id} exited with ${exitCode}\n${cluster.logTails()}`,
    );
  }
}

async function restoreLogs(env: RecoveryCluster, nodes: readonly ProcessNode[]): Promise<void> {
  for (const node of nodes) {
    const { id, dataDir } = node;
    await node.kill('SIGTERM');
    expectThat(existsSync(join(dataDir, 'damaged-log')), `${id} has no quarantined log`);
    await env.runStep('reinstate', 'on the host of each node, while it is stopped', { host: id });
    mount(node);
    const found = await env.runStep('check', 'on the host of n1', { host: id });
    expectThat(found.includes('is intact'), `${id} is not intact:\n${found}`);
  }
  for (const node of nodes) node.start();
}

const mountPoint = ({ dataDir }: ProcessNode): string => join(dataDir, 'wal');
const disk = ({ dataDir }: ProcessNode): string => `${dataDir}-disk`;

/** Simulates an unmounted disk, which appears as an empty mount point. */
function unmount(node: ProcessNode): void {
  renameSync(mountPoint(node), disk(node));
  mkdirSync(mountPoint(node));
}

function mount(node: ProcessNode): void {
  rmdirSync(mountPoint(node));
  renameSync(disk(node), mountPoint(node));
}
