// Backups across releases.
import { execFileSync, spawnSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { callNode } from '../../../support/grpc-client.ts';
import { NEWEST_LEVEL } from '../../../../src/shared/model/levels/command-levels.ts';
import { pollUntil } from '../../../support/poll.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { type Build, startAs, startCluster, untilNewestLevel } from './roll.ts';

/** Backup jobs are often upgraded last. This build restores the file, and the earlier one rejects it. */
export async function saveWithEarlier(earlier: Build, current: Build): Promise<string> {
  await using cluster = await ProcessCluster.start({ nodes: 1, main: current.main });
  const node = await cluster.waitForLeader();
  await pollUntil(async () => (await node.status()).command_level === NEWEST_LEVEL, {
    what: 'the newest command level',
    timeoutMs: 60_000,
  });
  const run = ({ name, main }: Build, succeeds: boolean, args: readonly string[]): string => {
    const env = { ...process.env, ROLLCALL_ENDPOINTS: node.clientAddress };
    const { status, stdout, stderr } = spawnSync(process.execPath, [main, ...args], {
      env,
      encoding: 'utf8',
    });
    if ((status === 0) === succeeds) return stdout + stderr;
    throw new Error(`${name}: ${args.join(' ')} exited with ${status}: ${stderr}`);
  };
  const checkFlags = `--host 127.0.0.1 --port ${node.clientAddress.split(':')[1]} --check /up --check-status 400`;
  run(current, true, `register --service a ${checkFlags}`.split(' '));
  const file = join(cluster.directory, 'backup');
  run(earlier, true, ['snapshot', 'save', file]);
  const restore = (name: string): readonly string[] => {
    const flags = ['--node-id', 'n1', '--data-dir', join(cluster.directory, name)];
    return ['snapshot', 'restore', file, ...flags];
  };
  run(current, true, restore('restored'));
  return `saved and restored; its own restore fails: ${run(earlier, false, restore('refused')).trim()}`;
}

const snapshot = ({ main }: Build, ...args: readonly string[]): unknown =>
  execFileSync(process.execPath, [main, 'snapshot', ...args], { stdio: 'pipe' });

/** The backup is restored at its level, which the single voter then raises. */
export async function restoreEarlierBackup(earlier: Build, current: Build): Promise<string> {
  await using cluster = await startCluster(earlier, 1);
  const node = await cluster.waitForLeader();
  const { clientAddress, peerAddress, dataDir } = node;
  const register = (id: string, port: number): Promise<unknown> =>
    callNode(clientAddress, 60_000, 'register', {
      instance: { service_name: 'a', instance_id: id, host: '127.0.0.1', port, ttl_ms: 3_600_000 },
    });
  await register('saved', 1);
  const file = join(cluster.directory, 'backup');
  snapshot(earlier, 'save', file, '--endpoints', clientAddress);
  await node.kill('SIGTERM');
  rmSync(dataDir, { recursive: true });
  const addresses = ['--listen-client', clientAddress, '--listen-peer', peerAddress];
  snapshot(current, 'restore', file, '--node-id', node.id, '--data-dir', dataDir, ...addresses);
  startAs(cluster, node, current);
  await untilNewestLevel(cluster);
  await register('later', 2);
  const { instances } = await callNode(clientAddress, 60_000, 'listInstances', {});
  expect(instances.map(({ instance_id: id }) => id)).toEqual(['later', 'saved']);
  return `restored, and raised to level ${NEWEST_LEVEL}`;
}
