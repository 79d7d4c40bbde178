// Scenario: one of three nodes gets an empty disk. It is rejected without disrupting the cluster
// until it is replaced using the runbook in docs/operations/membership.md, and then votes. The
// cluster stays the same, so clients notice nothing.
import { mkdirSync } from 'node:fs';
import { contentOf, expectThat, LongLivedClient } from './client.ts';
import { type RecoveryCluster, untilLogged } from './recovery-cluster.ts';

const instances = 40;

export async function diskReplaced(env: RecoveryCluster): Promise<string> {
  const client = new LongLivedClient(env.node('n1').clientAddress);
  for (let number = 0; number < instances; number++) {
    await client.registerNew(`i${number}`, 8000 + number, `before-${number}`);
  }
  const token = (await client.watch('')).at(-1)?.resume_token ?? '';
  await env.lose('n2');
  await startOnEmptyDisk(env);
  await client.registerNew('meanwhile', 9000, 'meanwhile');
  await env.runStep('replace', "on a member's host");
  env.startServer('replace', 'start the new server', 'n2');
  const table = await env.runStep('replace', 'promote the new node');
  expectThat(table.includes('n2'), `n2 is not in the table:\n${table}`);
  await env.expectHealthy();
  // With another node down, the replaced node must vote and have all acknowledged writes.
  await env.node('n3').kill('SIGKILL');
  await env.cluster.waitForLeader(60_000);
  const last = await client.registerNew('last', 9999, 'last');
  const replaced = new LongLivedClient(env.node('n2').clientAddress);
  replaced.highest = last.revision;
  const [onN1, onN2] = [await client.list(), await replaced.list()];
  expectThat(onN1.instances.length === instances + 2, 'acknowledged writes are missing (G1)');
  expectThat(contentOf(onN2).join() === contentOf(onN1).join(), 'n2 differs from n1 (G12)');
  const [first] = await replaced.watch(token);
  expectThat(first?.reset === false, 'the watch did not resume on the same cluster');
  return `${onN1.instances.length} acknowledged writes, all on the new disk; the watch resumed`;
}

/** A likely operator mistake. The node must not participate under the lost node's name (G14). */
async function startOnEmptyDisk(env: RecoveryCluster): Promise<void> {
  const node = env.node('n2');
  mkdirSync(node.dataDir);
  node.start();
  await untilLogged(node, 'with another data directory');
  await node.kill('SIGTERM');
  env.empty('n2');
}
