// Scenario: membership changes under load, with the commands of docs/operations/membership.md. A
// fourth node joins, is promoted, becomes leader and is removed while leading.
import { Load } from '../../../support/harness/load.ts';
import { pollUntil } from '../../../support/poll.ts';
import { expectThat } from './client.ts';
import { expectQuiet } from './former-member.ts';
import { type RecoveryCluster, untilLogged } from './recovery-cluster.ts';

const onMember = "on a member's host";

export async function members(env: RecoveryCluster): Promise<string> {
  const { cluster } = env;
  await using load = await Load.begin(cluster);
  await env.prepare('n4');
  const fourth = await env.addNode('n4');
  const { members: all } = await env.node('n1').status();
  const voters = all.filter(({ learner }) => !learner).map(({ node_id: id }) => id);
  expectThat(voters.includes('n4'), `the voters are ${voters.join()}`);
  await untilLeads(env, 'n3', () => env.runStep('transfer', onMember));
  await untilLeads(env, 'n4', () => env.run('rollcall transfer-leader n4\n'));
  await load.untilMore(100, 'writes at the new leader');
  await env.runStep('remove', onMember, { host: 'n4' });
  // The removed node keeps running and must not disrupt the cluster, even after a restart.
  cluster.forget(fourth);
  await untilLogged(fourth, 'removed');
  await expectQuiet(env, fourth);
  await fourth.kill('SIGKILL');
  fourth.start();
  await untilLogged(fourth, 'removed');
  await expectQuiet(env, fourth);
  return await load.verify();
}

/** Retries if the leadership transfer times out, as it can on a busy machine. */
function untilLeads(
  { cluster }: RecoveryCluster,
  id: string,
  transfer: () => Promise<unknown>,
): Promise<void> {
  return pollUntil(
    async () => {
      await transfer();
      return (await cluster.waitForLeader()).id === id;
    },
    { what: `${id} to lead`, timeoutMs: 60_000, explain: () => cluster.logTails() },
  );
}
