// `snapshot save` of an earlier build against this one: backup jobs are often upgraded last.
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { NEWEST_LEVEL } from '../../../../src/shared/model/command-levels.ts';
import { pollUntil } from '../../../support/poll.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import type { Build } from './roll.ts';

/** Throws unless this build restores the file and the earlier build rejects it. */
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
