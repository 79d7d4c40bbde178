// Tests the audit history of instances and tokens with the documented commands: on every node,
// after a full restart, and after restoring a backup.
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { GRANT_CHANGES_LEVEL } from '../../src/shared/model/levels/replay-levels.ts';
import { defined } from '../../src/shared/lib/assert.ts';
import { commandsOf, runCommands } from '../support/harness/runbook.ts';
import { pollUntil } from '../support/poll.ts';
import {
  allocateAddresses,
  ProcessCluster,
  ProcessNode,
  serverCommand,
} from '../support/process-cluster.ts';
import { runAt } from '../unit/programs/cli/live-cli.ts';

let cluster: ProcessCluster;
beforeAll(async () => {
  cluster = await ProcessCluster.start();
  const isAt = async (): Promise<boolean> => {
    const all = await Promise.all(cluster.nodes.map((node) => node.status()));
    return all.every(({ command_level: level }) => level >= GRANT_CHANGES_LEVEL);
  };
  await pollUntil(isAt, { what: 'the command level', timeoutMs: 20_000 });
});
afterAll(() => cluster.stop('SIGKILL'));

const run = (commands: string, ...nodes: readonly ProcessNode[]): Promise<string> =>
  runCommands(
    commands,
    (nodes.length === 0 ? cluster.nodes : nodes).map((one) => one.clientAddress),
  );

/** The whole journal, without node-specific fields. */
const journalOf = async (node: ProcessNode): Promise<unknown> =>
  JSON.parse((await runAt(node.clientAddress, 'history --json --limit 1000')).out).entries;
const tokenHistoryOf = async (node: ProcessNode): Promise<unknown> =>
  JSON.parse((await runAt(node.clientAddress, 'token history --json')).out).entries;

test('the documented commands show who removed an instance, across restarts and a restore', async () => {
  await run(`
    rollcall register --service payment --host 10.0.0.9 --port 8080 --id payment-1 --ttl-ms 600000
    rollcall register --service payment --host 10.0.0.9 --port 8081 --id payment-1 --ttl-ms 600000
    rollcall deregister payment-1 --reason 'scaled in'
    rollcall token create --name ci --allow 'read:*' > /dev/null
    rollcall token revoke ci
  `);
  const who = commandsOf('history', 'explain a removal');
  const read = commandsOf('history', 'list changes');
  const removed =
    /^payment-1 was deregistered by a client at 127\.0\.0\.1 .* ago \(.* UTC\): "scaled in"\.$/m;
  expect(await run(who)).toMatch(removed);
  const table = await run(read);
  expect(table.match(/removed, was healthy at 10\.0\.0\.9:8081 +scaled in$/gm)).toHaveLength(2);
  expect(table).toMatch(
    /127\.0\.0\.1 +payment +payment-1 +address 10\.0\.0\.9:8081, was 10\.0\.0\.9:8080$/m,
  );

  const entries = await journalOf(defined(cluster.nodes[0], 'a node'));
  expect(entries).toHaveLength(3);
  const changes = await tokenHistoryOf(defined(cluster.nodes[0], 'a node'));
  expect(changes).toMatchObject([
    { what: 'revoked, was read:*' },
    { what: 'created, allows read:*' },
  ]);
  for (const node of cluster.nodes) await node.kill('SIGTERM');
  await cluster.startStopped();
  for (const node of cluster.nodes) {
    expect(await journalOf(node)).toEqual(entries);
    expect(await tokenHistoryOf(node)).toEqual(changes);
  }
  // The history is no longer in memory.
  const past = await run(commandsOf('history', 'read at a past revision'));
  expect(past).toMatch(/^payment +payment-1 +10\.0\.0\.9:8081 +healthy /m);

  const target = await allocateAddresses(cluster.directory, 'r1');
  const file = join(cluster.directory, 'registry.backup');
  const listen = `--listen-client ${target.clientAddress} --listen-peer ${target.peerAddress}`;
  await run(`
    rollcall snapshot save ${file}
    rollcall snapshot restore ${file} --node-id r1 --data-dir ${target.dataDir} ${listen}
  `);
  const restored = new ProcessNode(target, { command: serverCommand(target) });
  restored.start();
  try {
    const serves = async (): Promise<boolean> => (await restored.status()).leader_id === 'r1';
    await pollUntil(serves, { what: 'the restored cluster', timeoutMs: 30_000 });
    expect(await journalOf(restored)).toEqual(entries);
    expect(await tokenHistoryOf(restored)).toEqual(changes);
    await run(
      'rollcall register --service payment --host 10.0.0.9 --port 8082 --id payment-2',
      restored,
    );
    expect(await journalOf(restored)).toHaveLength(4);
    expect(await run(who, restored)).toMatch(removed);
  } finally {
    await restored.kill();
  }
});
