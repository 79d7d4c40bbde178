// Scenario: all nodes are lost and restored from an old backup. A client holds newer revisions,
// tokens, generations and responses, none of which may be reused with a different meaning.
import { defined } from '../../../../src/shared/lib/assert.ts';
import { contentOf, expectThat, failureOf, LongLivedClient, type Registration } from './client.ts';
import { expectFenced } from './former-member.ts';
import type { RecoveryCluster } from './recovery-cluster.ts';

/** What the client had received before the loss. */
interface ClientState {
  /** As of the backup. */
  readonly saved: readonly string[];
  readonly savedAt: number;
  readonly resultBefore: Registration;
  readonly resultAfter: Registration;
  /**
   * The generations of an instance re-registered after the backup, and of one first registered
   * then.
   */
  readonly movedGeneration: string;
  readonly newGeneration: string;
  readonly tokens: readonly string[];
  readonly pageToken: string;
}

const instances = 30;

async function runBeforeLoss(env: RecoveryCluster, client: LongLivedClient): Promise<ClientState> {
  let resultBefore: Registration | undefined;
  for (let number = 0; number < instances; number++) {
    resultBefore = await client.registerNew(`i${number}`, 8000 + number, `before-${number}`);
  }
  await client.deregister('i3');
  const [, early] = [await client.watch(''), await client.watch('')];
  await env.runStep('backup', "on a member's host");
  const saved = contentOf(await client.list());
  const savedAt = client.highest;
  const moved = await client.registerNew('i5', 9005, 'after-moved');
  const resultAfter = await client.registerNew('late', 9100, 'after-late');
  await client.deregister('i7');
  const late = await client.watch('');
  const { next_page_token: pageToken } = await client.list(5);
  return {
    saved,
    savedAt,
    resultBefore: defined(resultBefore, 'something was registered'),
    resultAfter,
    movedGeneration: moved.generation,
    newGeneration: resultAfter.generation,
    tokens: [early, late].map((messages) => messages.at(-1)?.resume_token ?? ''),
    pageToken,
  };
}

async function verify(client: LongLivedClient, state: ClientState): Promise<void> {
  const seen = client.highest;
  const now = await client.list();
  expectThat(Number(now.revision) > seen, `read at revision ${now.revision}, seen ${seen}`);
  expectThat(contentOf(now).join() === state.saved.join(), 'the content differs from the backup');
  await client.untilWatchable();
  for (const token of state.tokens) {
    const [first] = await client.watch(token);
    expectThat(first?.reset === true, 'a watch resumed with a token of the old cluster');
    expectThat(Number(first?.revision) > seen, 'the reset has an old revision');
  }
  const error = await failureOf(client.list(5, state.pageToken));
  expectThat(error.startsWith('page_token'), `an old cluster's page token: ${error}`);
  await verifyGenerations(client, state);
  await verifyRetries(client, state);
}

async function verifyGenerations(client: LongLivedClient, state: ClientState): Promise<void> {
  const [kept = ''] = state.saved.filter((line) => line.startsWith('i9 '));
  const { failures } = await client.heartbeat([
    { instance_id: 'i9', generation: kept.split(' ')[1] ?? '' },
    { instance_id: 'i5', generation: state.movedGeneration },
    { instance_id: 'late', generation: state.newGeneration },
  ]);
  const actual = failures.map(({ instance_id: id, reason }) => `${id} ${reason}`).join(', ');
  expectThat(actual === 'i5 UNKNOWN, late UNKNOWN', `heartbeat failures: ${actual}`);
}

async function verifyRetries(client: LongLivedClient, state: ClientState): Promise<void> {
  const last = instances - 1;
  const same = await client.register(`i${last}`, 8000 + last, `before-${last}`);
  const { revision, generation } = state.resultBefore;
  const equal = same.revision === revision && same.generation === generation;
  expectThat(equal, 'a retried write from before the backup got a different result (G4)');
  const again = await client.registerNew('late', 9100, 'after-late');
  expectThat(again.revision > state.resultAfter.revision, 'a lost write was not reapplied');
  await client.registerNew('i5', 9005, 'after-moved');
}

export async function allLost(env: RecoveryCluster): Promise<string> {
  const client = new LongLivedClient(env.node('n1').clientAddress);
  const state = await runBeforeLoss(env, client);
  const copies = [await env.lose('n1'), await env.lose('n2'), await env.lose('n3')];
  await env.runStep('restore', 'on the host of n1');
  env.startServer('restore', 'start n1', 'n1');
  await env.completeCluster();
  await verify(client, state);
  const [, , third = ''] = copies;
  await expectFenced(env, 'n3', third);
  await client.registerNew('last', 9999, 'last');
  return `revision ${state.savedAt} was saved, ${client.highest} is the newest`;
}
