// Scenario: two of three nodes are lost permanently. The survivor forms a new cluster with every
// acknowledged write that it has.
import { pollUntil } from '../../../support/poll.ts';
import { contentOf, expectThat, failureOf, LongLivedClient } from './client.ts';
import { expectFenced } from './former-member.ts';
import type { RecoveryCluster } from './recovery-cluster.ts';

const instances = 40;

export async function majorityLost(env: RecoveryCluster): Promise<string> {
  const survivor = env.node('n1');
  const client = new LongLivedClient(survivor.clientAddress);
  for (let number = 0; number < instances; number++) {
    await client.registerNew(`i${number}`, 8000 + number, `before-${number}`);
  }
  await env.cluster.waitForEqualHashes(env.cluster.nodes, 60_000);
  const before = contentOf(await client.list());
  const token = (await client.watch('')).at(-1)?.resume_token ?? '';
  const oldCopy = await env.lose('n2');
  await env.lose('n3');
  // A leader that has not stepped down yet would accept the write with an unknown outcome.
  await pollUntil(async () => (await survivor.status()).leader_id === '', {
    what: 'n1 to know of no leader',
    timeoutMs: 60_000,
    everyMs: 50,
  });
  const error = await failureOf(client.register('none', 1, 'none'));
  expectThat(error.startsWith('no_quorum'), `without a majority a write got: ${error}`);
  await survivor.kill('SIGTERM');
  const report = await env.runStep('check', 'on the host of n1');
  expectThat(report.includes('is intact'), `the survivor is not intact:\n${report}`);
  const output = await env.runStep('recover', 'on the host of n1', { typed: 'n1' });
  expectThat(output.includes('the only member of a new cluster'), `recover printed:\n${output}`);
  env.startServer('restore', 'start n1', 'n1');
  await env.completeCluster();
  const after = await client.list();
  expectThat(contentOf(after).join() === before.join(), 'acknowledged writes are missing (G1)');
  expectThat(Number(after.revision) > client.highest, 'the revision did not jump');
  await client.untilWatchable();
  const [first] = await client.watch(token);
  expectThat(first?.reset === true, 'a watch resumed with a token of the old cluster');
  await expectFenced(env, 'n2', oldCopy);
  await client.registerNew('last', 9999, 'last');
  return `${instances} acknowledged writes, none lost`;
}
