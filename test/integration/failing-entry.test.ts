// Follows the runbook for an entry that throws in apply. No request is known to produce one, so the
// test appends a registration with a malformed body to the log of a stopped node.
import { expect, test } from 'vitest';
import { defined } from '../../src/shared/lib/assert.ts';
import { logIndex } from '../../src/shared/lib/ids.ts';
import { encodeCommand } from '../../src/core/registry/index.ts';
import { readIdentity } from '../../src/core/storage/data-dir/identity.ts';
import { openWal } from '../../src/core/storage/wal/open-wal.ts';
import { run } from '../support/cli-run.ts';
import { callNode } from '../support/grpc-client.ts';
import { commandsOf, localize, runCommands } from '../support/harness/runbook.ts';
import { pollUntil } from '../support/poll.ts';
import { ProcessCluster, type ProcessNode } from '../support/process-cluster.ts';
import { commandOf, itemOf, NONE, register } from '../unit/core/registry/fixtures.ts';

/** Returns the index of the failing entry. */
async function appendEntries({ dataDir }: ProcessNode, isCommitted: boolean): Promise<number> {
  const owner = defined(await readIdentity(dataDir), 'an identity').incarnation;
  const wal = await openWal(`${dataDir}/wal`, { owner, segmentBytes: 1 << 20 });
  const { lastIndex, hardState } = wal.atOpen;
  const { term } = hardState;
  const item = { ...itemOf({ instanceId: 'bad', ttlMs: 0 }), body: Uint8Array.of(0x0f, 1) };
  const entries = [
    register({ instanceId: 'before', ttlMs: 3_600_000 }),
    { kind: 'register', item, ifGeneration: NONE } as const,
    register({ instanceId: 'after' }),
  ].map((body, at) => ({
    index: logIndex(lastIndex + 1 + at),
    term,
    kind: 'command' as const,
    payload: encodeCommand(commandOf(body, { actor: 'ci' })),
  }));
  const commitIndex = logIndex(lastIndex + (isCommitted ? 3 : 0));
  await wal.append({
    sequence: 0,
    term,
    hardState: { ...hardState, commitIndex },
    truncateAfter: undefined,
    compacted: undefined,
    entries,
  });
  await wal.close();
  return lastIndex + 2;
}

test.for([false, true])(
  'a failing entry is named, found and dropped (committed: %s)',
  async (isCommitted) => {
    await using cluster = await ProcessCluster.start({ nodes: 1 });
    const node = defined(cluster.nodes[0], 'a node');
    await node.kill('SIGTERM');
    const index = await appendEntries(node, isCommitted);
    const named = `entry ${index} (register default/bad by ci) cannot be applied`;
    const found = await run(`check-data --data-dir ${node.dataDir}`);
    expect(found).toMatchObject({ exitCode: 11, out: expect.stringContaining(named) });
    node.start();
    await pollUntil(() => !node.running, { what: 'the node to exit', timeoutMs: 60_000 });
    expect([node.exitCode, cluster.logTails()]).toEqual([13, expect.stringContaining(named)]);

    const recover = `recover --data-dir ${node.dataDir} --yes-i-accept-data-loss`;
    expect((await run(recover)).err).toContain(`--stop-before ${index}`);
    expect((await run(`${recover} --stop-before 1`)).err).toContain('already includes');
    expect((await run(`${recover} --stop-before 999`)).err).toContain('this log ends at');
    const { id, clientAddress, peerAddress, dataDir } = node;
    const host = { documented: id, id, clientAddress, peerAddress, dataDir };
    const documented = commandsOf('entry', 'on the host of n1').replace('5311', String(index));
    const output = await runCommands(`echo n1 | ${localize(documented, [host], host)} 2>&1`, []);
    expect(output).toContain(`entry ${index + 1} (register default/after by ci)`);

    node.start();
    await cluster.waitForLeader(60_000);
    const { instances } = await callNode(clientAddress, 30_000, 'ListInstances', { selector: {} });
    expect(instances).toMatchObject([{ instance_id: 'before' }]);
  },
);
