// Tests a single node with a corrupt state and a compacted log: it keeps the data and reports the
// problem, and the documented runbooks restore the registry from a backup.
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { afterEach, expect, test } from 'vitest';
import { defined } from '../../src/shared/lib/assert.ts';
import {
  commandsOf,
  localize,
  nodeOf,
  type RunbookNode,
  runCommands,
} from '../support/harness/runbook.ts';
import { pollUntil } from '../support/poll.ts';
import type { ProcessCluster, ProcessNode } from '../support/process-cluster.ts';
import { INSTANCES, compactedCluster } from '../support/interrupted-startup.ts';

let cluster: ProcessCluster | undefined;
afterEach(() => cluster?.stop('SIGKILL'));

async function damageState({ dataDir }: ProcessNode): Promise<void> {
  const level = new ClassicLevel(join(dataDir, 'state'));
  const [key] = await level.keys({ gt: 'r/i/', limit: 1 }).all();
  await level.del(defined(key, 'there are instances'));
  await level.close();
}

const explain = (): string => cluster?.logTails() ?? '';

/** Verifies that the state is kept across restarts. */
async function expectKept(node: ProcessNode): Promise<void> {
  node.start();
  await pollUntil(
    async () => {
      const { problems } = await node.status();
      return problems.some((text) => text.includes('kept in state.doubted'));
    },
    { what: 'the node to report state.doubted', timeoutMs: 60_000, explain },
  );
  await node.kill('SIGTERM');
  expect(readdirSync(join(node.dataDir, 'state.doubted'))).toContain('CURRENT');
}

test('the only copy of a corrupt state is kept and reported, and a backup replaces it', async () => {
  cluster = await compactedCluster(1);
  const [node] = cluster.nodes;
  if (node === undefined) throw new Error('there is one');
  const target = runbookNodeOf(node);
  const backup = join(cluster.directory, 'registry.backup');
  const commands = (runbook: string, part: string): string => {
    const documented = commandsOf(runbook, part);
    return localize(documented, [target], target).replaceAll('/backup/registry.backup', backup);
  };
  const runStep = (runbook: string, part: string): Promise<string> =>
    runCommands(commands(runbook, part), [node.clientAddress]);
  node.start();
  await cluster.waitForLeader(60_000);
  await runStep('backup', "on a member's host");
  await node.kill('SIGTERM');
  await damageState(node);
  await expectKept(node);
  await expectKept(node);
  await expect(runStep('check', 'on the host of n1')).rejects.toMatchObject({
    code: 11,
    stdout: expect.stringContaining('kept in state.doubted'),
  });
  await runStep('corruption', 'on the host of n1, while it is stopped');
  await runStep('restore', 'on the host of n1');
  const server = commands('restore', 'start n1');
  const restored = nodeOf(server, target, join(cluster.directory, 'restored.log'), {});
  cluster.adopt(restored);
  restored.start();
  await pollUntil(async () => Number((await restored.status()).instances) === INSTANCES, {
    what: 'all instances of the backup',
    timeoutMs: 60_000,
    explain,
  });
  expect(existsSync(join(`${node.dataDir}.kept`, 'state.doubted'))).toBe(true);
});

function runbookNodeOf({ id, clientAddress, peerAddress, dataDir }: ProcessNode): RunbookNode {
  return { documented: id, id, clientAddress, peerAddress, dataDir };
}
