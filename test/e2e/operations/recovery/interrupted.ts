// Scenario: the recovery command is repeatedly killed at arbitrary points. It leaves the former
// node, a directory that does not start, or the new cluster, and finally succeeds without loss.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { seededRandom } from '../../../../src/shared/lib/random.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { contentOf, expectThat, LongLivedClient } from './client.ts';
import type { RecoveryCluster } from './recovery-cluster.ts';

const main = join(repositoryRoot(), 'dist', 'cli', 'main.js');
const kills = 12;
const maxDelayMs = 1500;

export async function interrupted(env: RecoveryCluster): Promise<string> {
  const survivor = env.node('n1');
  const client = new LongLivedClient(survivor.clientAddress);
  for (let number = 0; number < 20; number++) {
    await client.registerNew(`i${number}`, 8000 + number, `before-${number}`);
  }
  await env.cluster.waitForEqualHashes(env.cluster.nodes, 60_000);
  const before = contentOf(await client.list());
  await env.lose('n2');
  await env.lose('n3');
  await survivor.kill('SIGKILL');
  const recover = ['recover', '--data-dir', survivor.dataDir, '--yes-i-accept-data-loss'];
  const random = seededRandom(5);
  let killed = 0;
  for (let round = 0; round < kills; round++) {
    const child = spawn(process.execPath, [main, ...recover], { stdio: 'ignore' });
    const exited = once(child, 'exit');
    await Promise.race([exited, delay(random.integer(200, maxDelayMs))]);
    if (child.exitCode === null) {
      killed++;
      child.kill('SIGKILL');
    }
    await exited;
  }
  expectThat(killed > 0, 'inconclusive: every run exited before it was killed');
  const last = spawnSync(process.execPath, [main, ...recover], {
    encoding: 'utf8',
    timeout: 120_000,
  });
  expectThat(last.status === 0, `recover exited with ${last.status}: ${last.stderr}`);
  env.startServer('restore', 'start n1', 'n1');
  await env.run('rollcall status --wait 60\n');
  const after = contentOf(await client.list());
  expectThat(after.join() === before.join(), 'acknowledged writes are missing (G1)');
  await client.registerNew('last', 9999, 'last');
  return `killed ${killed} times while it ran`;
}
