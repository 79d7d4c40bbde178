// Scenario: a member of the former cluster returns with its old data and finds the new cluster at
// the same addresses. It must be rejected without disrupting the cluster (docs/design/storage.md).
import type { StatusResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/StatusResponse.ts';
import type { ProcessNode } from '../../../support/process-cluster.ts';
import { expectThat } from './client.ts';
import { type RecoveryCluster, untilLogged } from './recovery-cluster.ts';

const quietMs = 2000;

/** Verifies for a while that this non-member neither leads nor disrupts the members. */
export async function expectQuiet(
  { cluster }: RecoveryCluster,
  node: ProcessNode,
  expect: (own: StatusResponse__Output) => void = () => undefined,
): Promise<void> {
  const leader = await cluster.waitForLeader(60_000);
  const { term } = await leader.status();
  const untilMs = performance.now() + quietMs;
  while (performance.now() < untilMs) {
    const [own, now] = await Promise.all([node.status(), leader.status()]);
    expectThat(own.role !== 'LEADER', `${node.id} is leader but not a member`);
    expectThat(now.term === term, `the term went from ${term} to ${now.term} (G16)`);
    expect(own);
  }
}

export async function expectFenced(
  env: RecoveryCluster,
  id: string,
  dataDir: string,
): Promise<void> {
  const leader = await env.cluster.waitForLeader(60_000);
  const { revision } = await leader.status();
  const old = await env.revive(id, dataDir);
  await untilLogged(old, 'two different clusters');
  await expectQuiet(env, old, (own) => {
    expectThat(own.leader_id === '', `${id} follows ${own.leader_id}`);
    expectThat(Number(own.revision) < Number(revision), `${id} received new entries`);
  });
  await old.kill('SIGKILL');
}
