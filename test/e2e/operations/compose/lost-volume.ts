// Replaces a node that lost its volume, under the same compose service, with the commands of
// docs/operations/compose.md.
import { expect } from 'vitest';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { finalList } from '../../../support/harness/final-list.ts';
import { containerCommands } from './first-start.ts';
import type { Trial } from './trial.ts';

const incarnationIn = (table: string): string =>
  defined(/^n2 .* yes +([0-9a-f]{32})/m.exec(table)?.[1], `n2 votes in\n${table}`);

export async function replaceLostVolume({ cluster, print }: Trial): Promise<void> {
  const lost = defined(cluster.nodes[1], 'n2');
  const beganMs = performance.now();
  const old = await cluster.run(containerCommands('members'));
  const replace = containerCommands('replace the member');
  await expect(cluster.run(replace)).rejects.toThrow('n2 has data, so it was not replaced');
  await cluster.compose('rm', '-sf', lost.id);
  await cluster.docker('volume', 'rm', `${cluster.project}_${lost.id}-data`);
  await cluster.run(replace);
  const now = await cluster.run(containerCommands('members'));
  if (incarnationIn(old) === incarnationIn(now)) throw new Error('n2 kept its incarnation');
  await cluster.waitForEqualHashes();
  const [first, second] = await Promise.all(
    [0, 1].map((n) => finalList(`n${n + 1}`, defined(cluster.endpoints[n], 'three'))),
  );
  if (first?.instances.size !== second?.instances.size) throw new Error('n2 differs from n1');
  const seconds = ((performance.now() - beganMs) / 1000).toFixed(1);
  print(`a lost volume replaced in ${seconds} s; n2 has ${second?.instances.size} instances again`);
}
