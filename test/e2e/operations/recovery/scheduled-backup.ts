// Scenario: the nodes write scheduled backups into one directory, all of them are lost, and the
// cluster is restored from such a backup. Also runs the other commands of backup.md.
import { copyFileSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { listenerAddress } from '../../../support/listener-address.ts';
import { pollUntil } from '../../../support/poll.ts';
import { ProcessNode, serverCommand } from '../../../support/process-cluster.ts';
import { contentOf, expectThat, LongLivedClient } from './client.ts';
import { type RecoveryCluster, untilLogged } from './recovery-cluster.ts';

const IDS = ['n1', 'n2', 'n3'] as const;
const POLLING = { timeoutMs: 60_000, everyMs: 100 };

/** The names of a node's complete backups, oldest first. */
const backupsOf = (directory: string, id: string): readonly string[] =>
  readdirSync(directory)
    .filter((name) => name.includes(`_${id}_`) && name.endsWith('.backup'))
    .toSorted();

async function enableBackups(env: RecoveryCluster, directory: string): Promise<void> {
  const flags = ['--backup-dir', directory, '--backup-every', '1s', '--backup-keep', '2'];
  for (const id of IDS) {
    const old = env.node(id);
    await old.kill('SIGTERM');
    const { clientAddress, peerAddress, dataDir } = old;
    const addresses = {
      id,
      clientAddress,
      peerAddress,
      dataDir,
      logFile: `${old.logFile}.backups`,
    };
    const command = [...serverCommand(addresses), ...flags, '--listen-http', '127.0.0.1:0'];
    const node = new ProcessNode(addresses, { command });
    env.cluster.adopt(node);
    node.start();
  }
  await env.expectHealthy();
}

/** Without a quorum, backups fail and are reported, and the existing ones stay. */
async function loseQuorum(env: RecoveryCluster, directory: string): Promise<void> {
  await env.lose('n1');
  await env.lose('n2');
  const node = env.node('n3');
  await untilLogged(node, 'the scheduled backup to');
  const address = await listenerAddress(node.logFile, 'http');
  const metrics = await (await fetch(`http://${address}/metrics`)).text();
  expectThat(/^rollcall_backup_failing 1$/m.test(metrics), 'the metrics do not show the failure');
  expectThat(readFileSync(node.logFile, 'utf8').includes('backup_failed'), 'nothing was logged');
  expectThat(backupsOf(directory, 'n3').length === 2, 'n3 does not have two backups');
}

export async function scheduledBackup(env: RecoveryCluster): Promise<string> {
  const directory = join(env.cluster.directory, 'backups');
  const client = new LongLivedClient(env.node('n1').clientAddress);
  for (let number = 0; number < 10; number++)
    await client.registerNew(`i${number}`, 8000 + number, `before-${number}`);
  const saved = contentOf(await client.list());
  await enableBackups(env, directory);
  const hasRotated = (id: string): boolean =>
    /_(?!000001)\d{6}_/.test(backupsOf(directory, id)[0] ?? '');
  await pollUntil(() => IDS.every(hasRotated), { what: 'all nodes to rotate', ...POLLING });
  await env.runStep('backup', 'create a token');
  const piped = await env.runStep('backup', 'through a pipe');
  expectThat(piped.includes('standard input is intact'), `the piped backup: ${piped}`);
  await loseQuorum(env, directory);
  await env.lose('n3');
  const newest = defined(backupsOf(directory, 'n3').at(-1), 'n3 has a backup');
  copyFileSync(join(directory, newest), env.backup);
  const report = await env.runStep('backup', 'inspect');
  expectThat(report.includes('10 in 1 namespace'), `the scheduled backup: ${report}`);
  await env.runStep('restore', 'on the host of n1');
  env.startServer('restore', 'start n1', 'n1');
  await env.completeCluster();
  const restored = contentOf(await client.list());
  expectThat(restored.join() === saved.join(), 'the content differs from the backup');
  return `restored from ${newest}`;
}
